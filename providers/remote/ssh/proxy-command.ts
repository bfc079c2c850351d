/** Runs a `ProxyCommand` of ssh's configuration. The host's key is verified through it, as on any other connection. */
import { spawn } from "node:child_process";
import { Duplex } from "node:stream";
import { escapeControls, lastLines } from "../../formats/text/quote.ts";
import { administratorsEnvironment, signalGroup } from "../machine/local-host.ts";

/** The command's input and output; it is ended with them. Its text is in no error: it may hold a password. */
export function startProxyCommand(command: string): Duplex {
  const { SHELL = "" } = process.env;
  const shell = /sh$/.test(SHELL) ? SHELL : "/bin/sh";
  // in a group of its own, Ctrl-C does not cut the step that is being finished
  const child = spawn(shell, ["-c", `exec ${command}`], { env: administratorsEnvironment(), detached: true });
  const stream = new Duplex({
    read: () => child.stdout.resume(),
    // a broken pipe is told by the command's end
    write: (chunk: Buffer, _encoding, done) => child.stdin.write(chunk, () => done()),
    final: (done) => child.stdin.end(() => done()),
    destroy(error, done) {
      signalGroup(child, "SIGHUP");
      for (const pipe of [child.stdin, child.stdout, child.stderr]) pipe.destroy();
      child.unref();
      done(error);
    },
  });
  let complaint = "";
  child.stderr.on("data", (chunk: Buffer) => (complaint = (complaint + chunk.toString()).slice(-2000)));
  child.stdout.on("data", (chunk: Buffer) => stream.push(chunk) || child.stdout.pause());
  child.stdin.on("error", () => undefined);
  child.once("error", (error) => stream.destroy(error));
  child.once("close", (code, signal) => {
    const words = [`its ProxyCommand ended with ${code ?? signal ?? ""}`, ...lastLines(complaint, 2)];
    stream.destroy(new Error(escapeControls(words.join(": "))));
  });
  return stream.on("error", () => undefined);
}
