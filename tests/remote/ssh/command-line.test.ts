/** Variables from a host's shell profile must not affect our commands. */
import assert from "node:assert/strict";
import { execFile, execFileSync, spawnSync } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { type Server, createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { parseSudoError, sshCommandLine } from "../../../providers/remote/ssh/command-line.ts";

const asSent = (script: string): string => sshCommandLine(script, { become: false, stdin: false, deadline: 20 });
const run = (shell: string, script: string, env: Record<string, string>): string =>
  execFileSync(shell, ["-c", asSent(script)], { encoding: "utf8", env });

const profile = {
  PATH: "/usr/bin:/bin",
  HOME: "/root",
  LANG: "de_DE.UTF-8",
  LC_ALL: "POSIX",
  https_proxy: "http://127.0.0.1:9",
  HTTPS_PROXY: "http://127.0.0.1:9",
  no_proxy: ".example.com",
  ETCDCTL_ENDPOINTS: "https://another.example.com:2379",
  ETCDCTL_API: "2",
  ETCDCTL_CACERT: "/nowhere",
  KUBECONFIG: "/root/another-cluster",
  GREP_OPTIONS: "--color=always",
  ANSIBLE_CONFIG: "/etc/ansible/ours.cfg",
};

for (const shell of ["dash", "bash"])
  test(`${shell}: removes proxy, cluster and locale variables, and keeps the others`, () => {
    const seen = Object.fromEntries(
      run(shell, "env", profile)
        .split("\n")
        .map((line) => [line.split("=")[0] ?? "", line.slice(line.indexOf("=") + 1)]),
    );
    const { PATH = "", LC_ALL, LANG, HOME, ANSIBLE_CONFIG } = seen;
    assert.deepEqual(
      { LC_ALL, LANG, HOME, ANSIBLE_CONFIG },
      { ...pick("LANG", "HOME", "ANSIBLE_CONFIG"), LC_ALL: "C" },
    );
    assert.ok(PATH.includes("/usr/bin:/bin:") && PATH.split(":").includes("/usr/local/bin"), PATH);
    for (const name of Object.keys(seen)) assert.doesNotMatch(name, /proxy|ETCDCTL|KUBECONFIG|GREP/i);
  });

test("with bash as sh, an exported TMOUT does not limit `read`", () => {
  const line = asSent('echo "${BASH_VERSION:+bash} ${TMOUT-unset}"').replaceAll("/bin/sh", "bash --posix");
  // Hardening guides also make the variable read-only, which a new shell does not inherit.
  const login = `readonly TMOUT=600; export TMOUT; ${line}`;
  assert.equal(execFileSync("bash", ["-c", login], { encoding: "utf8", env: profile }), "bash unset\n");
});

const pick = (...names: (keyof typeof profile)[]): Record<string, string> =>
  Object.fromEntries(names.map((name) => [name, profile[name]]));

let api: Server;
before(async () => {
  api = createServer((_asked, answer) => answer.end("ok"));
  await new Promise<void>((listening) => api.listen(0, "127.0.0.1", listening));
});
after(() => api.close());

test("curl connects directly, even if the host's profile sets a proxy", async () => {
  const { port } = api.address() as AddressInfo;
  const output = await new Promise<string>((resolve, reject) =>
    execFile(
      "bash",
      ["-c", asSent(`curl -s --max-time 10 http://127.0.0.1:${port}/`)],
      { env: { ...profile, http_proxy: "http://127.0.0.1:9", no_proxy: "" } },
      (error, stdout) => (error === null ? resolve(stdout) : reject(new Error(error.message))),
    ),
  );
  assert.equal(output, "ok");
});

test("the refusals of sudo 1.8.23 are recognized, and a script's own errors are not", () => {
  const table: [stderr: string, seen: RegExp][] = [
    ["sudo: a password is required", /requires a password/],
    ["sudo: sorry, you must have a tty to run sudo", /requires a terminal/],
    ["sudo: account validation failure, is your account locked?", /expired or locked/],
    ["sudo: Password expired, contact your system administrator", /expired or locked/],
    ["sudo: PAM account management error: Permission denied", /PAM does not allow ops/],
    ["ops is not in the sudoers file.  This incident will be reported.", /sudo does not allow ops/],
    ["ops is not allowed to run sudo on lb-0.  This incident will be reported.", /sudo does not allow ops/],
    ["Sorry, user ops is not allowed to execute '/bin/sh -c true' as root on lb-0.", /sudo does not allow ops/],
    ["/usr/bin/env: sudo: Datei oder Verzeichnis nicht gefunden", /sudo is not installed/],
    ["/usr/bin/env: « sudo »: Aucun fichier ou dossier de ce type", /sudo is not installed/],
    ["sudo: unable to resolve host lb-0\nthe pod is not allowed to run as root", /^none$/],
  ];
  for (const [stderr, seen] of table) assert.match(parseSudoError(`${stderr}\n`, "ops")?.seen ?? "none", seen, stderr);
});

test("a missing sudo and its refusals are recognized whatever the login's language", (t) => {
  const folder = mkdtempSync(join(tmpdir(), "sudo-"));
  t.after(() => rmSync(folder, { recursive: true }));
  const refusal = (): string | undefined => {
    const line = sshCommandLine("true", { become: true, stdin: false });
    const env = { PATH: folder, LANG: "de_DE.UTF-8", LC_ALL: "de_DE.UTF-8" };
    return parseSudoError(spawnSync("/bin/sh", ["-c", line], { encoding: "utf8", env }).stderr, "ops")?.seen;
  };
  assert.match(refusal() ?? "", /^sudo is not installed/);
  const sudo = `#!/bin/sh
if [ "$LC_ALL" = C ]; then echo sudo: a password is required; else echo sudo: Ein Passwort ist notwendig; fi >&2; exit 1`;
  writeFileSync(join(folder, "sudo"), sudo, { mode: 0o755 });
  assert.equal(refusal(), "sudo requires a password for ops");
});
