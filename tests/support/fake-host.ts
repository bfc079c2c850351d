/**
 * A fake host for our shell scripts. It uses the real sh and basic tools. Programs that this machine lacks, or that a
 * test must not call, are fakes on a private PATH. haproxy's main process is a folder: the fake systemctl prints a
 * MainPID that makes `/proc/$main` resolve to that folder. The lab tests use real hosts.
 */
import { spawn, spawnSync } from "node:child_process";
import {
  chmodSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { delimiter, dirname, join, relative } from "node:path";
import { sampleOf } from "./samples.ts";

/** Returns the path of a tool, skipping the shims of version managers, or undefined if it is not installed. */
export const findTool = (name: string): string | undefined =>
  (process.env["PATH"] ?? "")
    .split(delimiter)
    .filter((folder) => !folder.endsWith("/shims"))
    .map((folder) => join(folder, name))
    .find((path) => existsSync(path));

const tools =
  "sh base64 cut tr tail head sort grep awk sed stat readlink date timeout cat ls hostname sleep env rm mv".split(" ");

/** The installed shells that a host may have as sh: bash as on RHEL, and dash. The sample has only dash. */
export const shells = sampleOf(["bash", "dash"]).filter((name) => findTool(name) !== undefined);

export interface FakeHostResult {
  readonly code: number | null;
  readonly stdout: string;
  readonly stderr: string;
}

export class FakeShellHost {
  readonly folder = mkdtempSync(join(tmpdir(), "played-host-"));
  readonly #bin = join(this.folder, "bin");

  /** @param extraTools real tools to add to the basic ones, such as `bash`, `python3` or `socat` */
  constructor(extraTools: readonly string[] = []) {
    mkdirSync(this.#bin);
    for (const name of [...tools, ...extraTools]) {
      const path = findTool(name);
      if (path !== undefined) symlinkSync(path, join(this.#bin, name));
    }
  }

  at(...path: string[]): string {
    return join(this.folder, ...path);
  }
  /** Writes a file, and creates its parent folders. */
  file(path: string, text: string): string {
    const fullPath = path.startsWith("/") ? path : this.at(path);
    mkdirSync(dirname(fullPath), { recursive: true });
    // The path may be a link to a real tool, which must not be overwritten.
    rmSync(fullPath, { force: true });
    writeFileSync(fullPath, text);
    return fullPath;
  }
  read(path: string): string {
    return existsSync(this.at(path)) ? readFileSync(this.at(path), "utf8") : "";
  }
  /** Creates a fake program on the private PATH, or at a path inside the host's folder. `$HERE` is that folder. */
  fake(name: string, script: string): string {
    const path = this.file(name.includes("/") ? name : join("bin", name), `#!/bin/sh\n${script}\n`);
    chmodSync(path, 0o755);
    return path;
  }

  /**
   * Installs a fake systemctl. `systemctl show` prints the given properties, such as `ActiveState`. Any other command
   * is logged to the file `told`, and runs the shell code `onCommand`.
   */
  unit(properties: Readonly<Record<string, string>>, onCommand = ":"): void {
    this.file(
      "unit",
      Object.entries(properties)
        .map((pair) => `${pair.join("=")}\n`)
        .join(""),
    );
    this.fake(
      "systemctl",
      `if [ "$1" != show ]; then echo "$*" >>"$HERE/told"; ${onCommand}; exit; fi
while [ $# -gt 0 ]; do [ "$1" != -p ] || { shift; grep "^$1=" "$HERE/unit"; }; shift; done`,
    );
  }

  /**
   * Installs a fake `date` and `sleep`. Time advances only in `sleep`, rounded up to whole seconds. Each sleep runs the
   * shell code `onSleep`, in which `$now` is the number of seconds since the start.
   */
  clock(onSleep = ":"): void {
    this.file("clock", "0");
    this.fake("date", 'echo $((1700000000 + $(cat "$HERE/clock")))');
    this.fake(
      "sleep",
      `case $1 in *.*) set -- $((\${1%.*} + 1)) ;; esac; now=$(($(cat "$HERE/clock") + $1)); echo $now >"$HERE/clock"; ${onSleep}`,
    );
  }
  /**
   * Installs a fake socat for haproxy's stats socket. Commands are logged to the file `orders`, and `show stat` prints
   * the file `stat`. `answers` adds branches to the script's `case`.
   */
  socket(rows: string, answers = ""): void {
    this.file("stat", rows);
    this.fake(
      "socat",
      `read -r order; echo "$order" >>"$HERE/orders"; echo "$*" >>"$HERE/socat"
case $order in ${answers}
  "show stat") cat "$HERE/stat" ;;
  *) echo ;; esac`,
    );
  }

  /** Creates a folder that looks like the /proc entry of the unit's main process. Returns the MainPID that leads to it. */
  process(
    argv: readonly string[],
    options: { exe?: string; cwd?: string; environ?: Readonly<Record<string, string>> } = {},
  ): string {
    const at = this.at("proc");
    rmSync(at, { recursive: true, force: true });
    this.file("proc/cmdline", argv.map((word) => `${word}\0`).join(""));
    this.file(
      "proc/environ",
      Object.entries(options.environ ?? {})
        .map(([key, value]) => `${key}=${value}\0`)
        .join(""),
    );
    symlinkSync(options.exe ?? argv[0] ?? "", join(at, "exe"));
    symlinkSync(options.cwd ?? "/", join(at, "cwd"));
    return relative("/proc", at);
  }

  /** Installs a fake ps that lists the folder from `process`, which the real one cannot see. */
  listsProcess(): void {
    this.fake("ps", `echo ${relative("/proc", this.at("proc"))} 1 5000`);
  }

  /** Runs a script as the SSH transport does: with sh, LC_ALL=C and no standard input. */
  run(script: string, shell = "dash"): Promise<FakeHostResult> {
    const child = spawn(findTool(shell) ?? shell, ["-c", script], {
      argv0: "sh",
      env: { PATH: this.#bin, LC_ALL: "C", HERE: this.folder },
      stdio: ["ignore", "pipe", "pipe"],
      timeout: 60_000,
    });
    const answer = { stdout: "", stderr: "" };
    for (const name of ["stdout", "stderr"] as const)
      child[name].setEncoding("utf8").on("data", (text: string) => (answer[name] += text));
    return new Promise((resolve, reject) => {
      child.once("error", reject);
      child.once("close", (code) => resolve({ code, ...answer }));
    });
  }

  remove(): void {
    rmSync(this.folder, { recursive: true, force: true });
  }
}

/** Returns the syntax errors that the shell finds in the script, or an empty string. */
export const syntaxErrorsOf = (script: string, shell: string): string =>
  spawnSync(findTool(shell) ?? shell, ["-n", "-c", script], { encoding: "utf8", argv0: "sh" }).stderr;
