import { type ChildProcess, spawn } from "node:child_process";
import type { Readable } from "node:stream";
import { FakeShellHost, findTool } from "../../support/fake-host.ts";

/** Runs a script like the SSH transport does, with a standard input that stays open until the caller closes it. */
export function beginDrainScript(
  host: FakeShellHost,
  script: string,
  shell: string,
  stdin: "pipe" | Readable = "pipe",
): { child: ChildProcess; ended: Promise<{ code: number | null; stdout: string }> } {
  const child = spawn(findTool(shell) ?? shell, ["-c", script], {
    argv0: "sh",
    env: { PATH: host.at("bin"), LC_ALL: "C", HERE: host.folder },
    stdio: [stdin, "pipe", "pipe"],
    timeout: 30_000,
  });
  let stdout = "";
  child.stdout?.setEncoding("utf8").on("data", (text: string) => (stdout += text));
  const ended = new Promise<{ code: number | null; stdout: string }>((resolve) =>
    // `close` fires when no process has the output open any more, which is when sshd reports the command as finished.
    child.once("close", (code) => resolve({ code, stdout })),
  );
  return { child, ended };
}
