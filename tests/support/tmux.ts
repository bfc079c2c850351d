/** A real terminal for a test. */
import { execFileSync } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout } from "node:timers/promises";

export class Terminal {
  readonly #folder = mkdtempSync(join(tmpdir(), "tmux-"));

  constructor(columns: number, rows: number, cwd: string, env: NodeJS.ProcessEnv) {
    const size = ["-x", String(columns), "-y", String(rows)];
    const args = ["-f", "/dev/null", "-u", "new-session", "-d", ...size, "bash --norc --noprofile"];
    execFileSync("tmux", [...this.#socket, ...args], { cwd, env: { ...env, PS1: "$ ", HISTFILE: "/dev/null" } });
  }

  get #socket(): string[] {
    return ["-S", join(this.#folder, "socket")];
  }

  #tmux(...args: readonly string[]): string {
    return execFileSync("tmux", [...this.#socket, ...args], { encoding: "utf8" });
  }

  /** @param keys texts, or names of keys such as `Enter` and `C-c` */
  press(...keys: readonly string[]): void {
    this.#tmux("send-keys", ...keys);
  }

  /** Runs a command on an empty screen. It ends with a line such as `exit status 0`. */
  async start(command: string): Promise<void> {
    this.press("clear", "Enter");
    await this.#poll((screen) => /^\S* ?\s*$/.test(screen));
    this.#tmux("clear-history");
    this.press(`${command}; echo "exit status $?"`, "Enter");
  }

  /** @param options `-e` includes the colours, `-S-` the lines that have scrolled away, and `-J` joins wrapped lines */
  screen(...options: readonly string[]): string {
    return this.#tmux("capture-pane", "-p", ...options);
  }

  /** Returns the visible screen once it matches. Fails if the command ends without that. */
  async waitFor(pattern: RegExp): Promise<string> {
    const screen = await this.#poll((text) => pattern.test(text) || /^exit status \d+$/m.test(text));
    if (!pattern.test(screen)) throw new Error(`${String(pattern)} did not appear:\n${this.screen("-S-")}`);
    return screen;
  }

  async #poll(isAwaited: (screen: string) => boolean): Promise<string> {
    for (const deadline = Date.now() + 300_000; Date.now() < deadline;) {
      const screen = this.screen();
      if (isAwaited(screen)) return screen;
      await setTimeout(100);
    }
    throw new Error(`The terminal did not change as expected:\n${this.screen("-S-")}`);
  }

  close(): void {
    this.#tmux("kill-server");
    rmSync(this.#folder, { recursive: true });
  }
}
