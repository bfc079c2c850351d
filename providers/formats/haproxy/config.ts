import { type HostIdentity, hostApiPort } from "../addresses.ts";
import { type FileEntry, hostServerEntries } from "./edit.ts";
import { type ConfigFile, type ConfigLine, readConfigLines } from "./lines.ts";
import { type ServerLine, serverLines } from "./servers.ts";

/** The files that haproxy reads, in the order of its command line; each is parsed once, when first needed. */
export class HaproxyConfig<T extends ConfigFile = ConfigFile> {
  readonly files: readonly T[];
  #lines: readonly ConfigLine[] | undefined;
  #servers: readonly ServerLine[] | undefined;

  constructor(files: readonly T[]) {
    this.files = files;
  }

  get lines(): readonly ConfigLine[] {
    return (this.#lines ??= readConfigLines(this.files));
  }

  /**
   * Every `server` line of the backends and listens, in file order.
   * @throws Refusal each time, when such a line has an open quote or lacks its address.
   */
  get servers(): readonly ServerLine[] {
    return (this.#servers ??= serverLines(this.lines));
  }

  /** The configuration with other texts. Unchanged files, and an unchanged configuration, keep their identity. */
  withTexts(textOf: (file: ConfigFile) => string): HaproxyConfig {
    const files = this.files.map((file): ConfigFile => {
      const text = textOf(file);
      return text === file.text ? file : { ...file, text };
    });
    return files.every((file, at) => file === this.files[at]) ? this : new HaproxyConfig(files);
  }
}

/** The host's server lines for its API: when that restarts, its other services stay in the pool. */
export const apiLines = (config: HaproxyConfig, node: HostIdentity): FileEntry[] =>
  hostServerEntries(config, node).filter((entry) => isApiLine(entry, node));

/** A line without a port takes the client's. */
export const isApiLine = ({ port, clientPorts }: FileEntry, node: HostIdentity): boolean =>
  port === undefined ? clientPorts.length === 0 || clientPorts.includes(hostApiPort(node)) : port === hostApiPort(node);
