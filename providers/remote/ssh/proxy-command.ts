/** Runs a `ProxyCommand` from the ssh configuration. The host key is verified as on any other connection. */
import { spawn } from "node:child_process";
import { existsSync, statSync } from "node:fs";
import { dirname, resolve } from "node:path";
import { Duplex } from "node:stream";
import { escapeControls, lastLines } from "../../formats/text/quote.ts";
import { envWithoutSecrets, signalProcessGroup } from "../machine/local-host.ts";

/** Returns the folder that has most of a command's files: the current one, that of `config`, or Ansible's above it. */
export function proxyFolder(command: string, config: string): string {
  const words = command.split(/[\s"'=]+/).map((word) => word.replace(/^-[Fi]/, ""));
  const countFiles = (folder: string): number =>
    words.map((word) => resolve(folder, word)).filter((path) => existsSync(path) && statSync(path).isFile()).length;
  const own = dirname(resolve(config));
  const folders = [".", own, ...(existsSync(resolve(own, "../ansible.cfg")) ? [dirname(own)] : [])];
  return folders.reduce((best, folder) => (countFiles(folder) > countFiles(best) ? folder : best));
}

/** Starts a ProxyCommand, which runs until the stream is closed. Errors omit the command, as it may hold a password. */
export function startProxyCommand(command: string, cwd?: string): Duplex {
  const { SHELL = "" } = process.env;
  const shell = /sh$/.test(SHELL) ? SHELL : "/bin/sh";
  // The command gets its own process group, so that Ctrl-C does not cut the connection while a step is finishing.
  const child = spawn(shell, ["-c", `exec ${command}`], { cwd, env: envWithoutSecrets(), detached: true });
  const stream = new Duplex({
    read: () => child.stdout.resume(),
    // A broken pipe is ignored here, because it is reported when the command exits.
    write: (chunk: Buffer, _encoding, done) => child.stdin.write(chunk, () => done()),
    final: (done) => child.stdin.end(() => done()),
    destroy(error, done) {
      signalProcessGroup(child, "SIGHUP");
      for (const pipe of [child.stdin, child.stdout, child.stderr]) pipe.destroy();
      child.unref();
      done(error);
    },
  });
  let stderrTail = "";
  child.stderr.on("data", (chunk: Buffer) => (stderrTail = (stderrTail + chunk.toString()).slice(-2000)));
  child.stdout.on("data", (chunk: Buffer) => stream.push(chunk) || child.stdout.pause());
  child.stdin.on("error", () => undefined);
  child.once("error", (error) => stream.destroy(error));
  child.once("close", (code, signal) => {
    const parts = [
      `the ProxyCommand exited with ${code === null ? `signal ${signal ?? ""}` : `code ${code}`}`,
      ...lastLines(stderrTail, 2),
    ];
    stream.destroy(new Error(escapeControls(parts.join(": "))));
  });
  return stream.on("error", () => undefined);
}
