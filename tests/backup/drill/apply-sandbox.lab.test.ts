/** Tests the drill's sandbox from the inside, with real namespaces and with listeners and files that the test creates. */
import assert from "node:assert/strict";
import { type ChildProcessWithoutNullStreams, execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { type AddressInfo, createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Readable } from "node:stream";
import { text } from "node:stream/consumers";
import { after, test } from "node:test";
import { type Sandbox, inSandbox } from "../../../providers/backup/drill/apply-sandbox.ts";
import { unpackScript } from "../../../providers/cluster/drill/boot-scripts.ts";
import { sh } from "../../../providers/formats/text/quote.ts";
import { eventually } from "../../lab/stack.ts";
import { processesWith } from "../../resources/etcd-snapshot/etcd.ts";

const folder = mkdtempSync(join(tmpdir(), "sandbox-"));
after(() => rmSync(folder, { recursive: true }));

const layout = { bytes: 2 ** 24, addresses: ["192.0.2.8"], programs: {} };
const quickly = { what: "trying", deadline: 60 };
const printed = async (sandbox: Sandbox, script: string): Promise<string> => (await sandbox(script, quickly)).output;

/** Runs `code` in another process, with `inSandbox` and `layout` defined. `before` is a wrapper command for it. */
function otherProcess(code: string, before: readonly string[] = []): ChildProcessWithoutNullStreams {
  const module = join(import.meta.dirname, "../../../providers/backup/drill/apply-sandbox.ts");
  const script = `const { inSandbox } = await import(${JSON.stringify(module)}); const layout = ${JSON.stringify(layout)};\n${code}`;
  const [program, ...words] = [...before, process.execPath, "--no-warnings", "--input-type=module"];
  const child = spawn(program, words);
  child.stdin.end(script);
  return child;
}

test("a process in the sandbox cannot reach a listener outside, and has no route to any address", async (context) => {
  let connections = 0;
  const server = createServer((socket) => void ((connections += 1), socket.end())).listen(0, "127.0.0.1");
  context.after(() => server.close());
  await once(server, "listening");
  const { port } = server.address() as AddressInfo;
  await inSandbox(layout, async (sandbox) => {
    assert.match(await printed(sandbox, `bash -c ': </dev/tcp/127.0.0.1/${port}'`), /Connection refused/);
    assert.match(await printed(sandbox, "ip route get 192.0.2.9"), /Network is unreachable/);
    assert.match(await printed(sandbox, "ip route get 192.0.2.8"), /^local 192\.0\.2\.8 dev lo/);
    assert.match(await printed(sandbox, "ip route add default dev lo"), /not permitted/);
  });
  assert.equal(connections, 0);
});

test("a listener in the sandbox, even on port 443, is not reachable from outside and stops with the sandbox", async () => {
  const mark = `listener-${process.pid}`;
  await inSandbox({ ...layout, programs: { node: process.execPath } }, async (sandbox) => {
    const listener = sh`/programs/node -e ${"net.createServer(s => s.end('inside')).listen(443)"} ${mark} >/dev/null 2>&1 &`;
    const answer = await printed(
      sandbox,
      `${listener} until bash -c 'cat </dev/tcp/192.0.2.8/443' 2>/dev/null; do sleep 0.1; done`,
    );
    assert.equal(answer, "inside");
    const pid = processesWith(mark)[0]?.pid;
    assert.ok(pid !== undefined);
    assert.doesNotMatch(execFileSync("ss", ["-lnp"], { encoding: "utf8" }), new RegExp(`pid=${pid},`));
  });
  assert.deepEqual(processesWith(mark), []);
});

test("the sandbox sees no local files, processes or variables, and cannot modify the programs it was given", async () => {
  const [secret, program] = [join(folder, "secret"), join(folder, "a program")];
  for (const path of [secret, program]) writeFileSync(path, "#!/bin/sh\necho runs\n", { mode: 0o700 });
  process.env["SANDBOX_CANARY"] = "1";
  await inSandbox({ ...layout, programs: { "libexec/a program": program } }, async (sandbox) => {
    assert.equal(
      await printed(
        sandbox,
        sh`ls -d ${secret} /root /home /sys /etc/shadow 2>/dev/null; env | grep CANARY; find / -xdev -type s`,
      ),
      "",
    );
    assert.ok(Number(await printed(sandbox, "ls /proc | grep -c '^[0-9]'")) < 10);
    assert.equal(await printed(sandbox, "'/programs/libexec/a program'"), "runs\n");
    assert.notEqual((await sandbox("mount -o remount,bind,rw '/programs/libexec/a program'", quickly)).code, 0);
    assert.match(await printed(sandbox, "echo more >>'/programs/libexec/a program'"), /Read-only file system/);
    assert.equal(await printed(sandbox, "stat -c %a /"), "700\n");
  });
});

test("an archive is unpacked inside the sandbox, regardless of its modes and links", async () => {
  const script = `mkdir -p tree/etc/origin/shut tree/usr/share tree/usr/local/etc; cd tree; echo key >etc/origin/shut/key; : >usr/share/zone; echo local >usr/local/etc/a
ln -s ${folder} etc/outside; chmod 0 etc/origin/shut/key etc/origin/shut; tar -cz etc usr`;
  const archive = execFileSync("sh", ["-ec", script], { cwd: folder });
  await inSandbox(layout, async (sandbox) => {
    assert.deepEqual(
      await sandbox(unpackScript(archive.length, true), { ...quickly, data: Readable.from([archive]) }),
      { code: 0, output: "" },
    );
    assert.equal(
      await printed(sandbox, "cat /etc/origin/shut/key /usr/local/etc/a; ls /etc/outside/ 2>/dev/null"),
      "key\nlocal\n",
    );
  });
});

test("a hanging command or truncated input gives a clear error, and endless output is limited", async () => {
  await assert.rejects(
    inSandbox(layout, (sandbox) => sandbox("sleep 600", { what: "waiting", deadline: 0.2 })),
    {
      code: "drill-impossible",
      message:
        /^The drill failed while waiting\. That step timed out after 0\.2 s\. Check whether this machine is overloaded, then run the drill again\.$/,
    },
  );
  assert.ok((await inSandbox(layout, (sandbox) => printed(sandbox, "yes"))).length <= 65_536);
  const data: Readable = new Readable({ read: () => data.destroy(new Error("invalid tag")) });
  await assert.rejects(
    inSandbox(layout, (sandbox) => sandbox("head -c 9 <&4", { ...quickly, data })),
    { code: "drill-failed", message: /failed while trying\. invalid tag\.$/ },
  );
});

test("an unprivileged user can create the sandbox, and nothing is left of it after a kill", async () => {
  const mark = `600.${process.pid}`;
  const child = otherProcess(`process.setgid(65534); process.setuid(65534);
await inSandbox(layout, async (sandbox) => {
  console.log((await sandbox("echo key >/etc/key; sleep ${mark} >/dev/null & cat /etc/key", { what: "", deadline: 60 })).output);
  await sandbox("sleep ${mark}", { what: "", deadline: 600 });
});`);
  assert.match(String(await Promise.race([once(child.stdout, "data"), text(child.stderr)])), /^key\n/);
  await eventually("both run", 60, () => Promise.resolve(processesWith(mark).length === 2 ? undefined : "not yet"));
  const pid = processesWith(mark)[0]?.pid ?? 0;
  assert.equal(readFileSync(`/proc/${pid}/root/etc/key`, "utf8"), "key\n");
  assert.throws(
    () => execFileSync("cat", [`/proc/${pid}/root/etc/key`], { uid: 65533, gid: 65533, stdio: "pipe" }),
    /Permission denied/,
  );
  child.kill("SIGKILL");
  await eventually("the room is gone", 60, () => Promise.resolve(processesWith(mark)[0]?.line));
  assert.doesNotMatch(readFileSync("/proc/self/mountinfo", "utf8"), / drill /);
});

test("reports a machine that does not allow namespaces", async () => {
  // The limit is changed only inside the test's own namespace.
  const forbidding = [
    "unshare",
    "--user",
    "--map-root-user",
    "sh",
    "-c",
    'echo 0 >/proc/sys/user/max_user_namespaces && exec "$@"',
    "sh",
  ];
  const child = otherProcess(
    "await inSandbox(layout, async () => {}).catch((error) => console.log(error.code, error.message));",
    forbidding,
  );
  assert.match(
    await text(child.stdout),
    /^drill-impossible Could not create an isolated sandbox for the drill \(test boot\) on this machine\..* for the current user\. Error during the setup: unshare: .*user\.max_user_namespaces/,
  );
});
