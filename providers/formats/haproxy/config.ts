import { refuseLoneCr } from "../text/lines.ts";
import { withRefusalContext } from "../text/refusal.ts";
import { type ConfigFile, type ConfigLine, parseConfigLines } from "./lines.ts";
import { type ServerLine, parseServerLines } from "./servers.ts";

/** The configuration files that haproxy reads, in command-line order. They are parsed once, on first use. */
export class HaproxyConfig<T extends ConfigFile = ConfigFile> {
  readonly files: readonly T[];
  #lines: readonly ConfigLine[] | undefined;
  #servers: readonly ServerLine[] | undefined;

  constructor(files: readonly T[]) {
    this.files = files;
  }

  get lines(): readonly ConfigLine[] {
    return (this.#lines ??= parseConfigLines(this.files));
  }

  /** All `server` lines in file order. @throws Refusal if one has an unclosed quote or no address, or follows a CR */
  get servers(): readonly ServerLine[] {
    if (this.#servers !== undefined) return this.#servers;
    for (const { path, text } of this.files) withRefusalContext(path, () => refuseLoneCr(text, "server[ \t]"));
    return (this.#servers = parseServerLines(this.lines));
  }

  /** Returns a configuration with each file's text replaced. Unchanged files and configurations are not copied. */
  withTexts(textOf: (file: ConfigFile) => string): HaproxyConfig {
    const files = this.files.map((file): ConfigFile => {
      const text = textOf(file);
      return text === file.text ? file : { ...file, text };
    });
    return files.every((file, index) => file === this.files[index]) ? this : new HaproxyConfig(files);
  }
}
