/** What must hold before a script moves a CA into place. openssl is a fake here, and real in the lab's test. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { readdirSync, readFileSync, rmSync, symlinkSync } from "node:fs";
import { join, relative } from "node:path";
import { test, type TestContext } from "node:test";
import {
  installEtcdCaShell,
  installFolderShell,
  installSerialShell,
} from "../../../providers/cluster/master/ca-transfer.ts";
import { sha256Hex } from "../../../providers/formats/text/sha256.ts";
import { FakeShellHost } from "../../support/fake-host.ts";

type Files = Readonly<Record<string, string>>;

const etcdCa = { "ca/ca.crt": "crt", "ca/ca.key": "key", "ca/serial": "0A", "generated_certs/a": "new" };
const before = {
  "ca.crt": "crt",
  "ca.key": "key",
  "ca.serial.txt": "01",
  "ca/serial": "01",
  "generated_certs/a": "old",
};
const etcdCaDigest = sha256Hex(
  Object.entries(etcdCa)
    .map(([path, text]) => `${sha256Hex(text)}  ${path}\n`)
    .join(""),
);

const scripts = {
  etcd: [installEtcdCaShell, etcdCa, etcdCaDigest],
  serial: [installSerialShell, { "ca.serial.txt": "0A" }, sha256Hex("0A")],
  folder: [installFolderShell, { "logging/ca.key": "key" }, ""],
} as const;

const openssl = `case $* in
  verify*) echo "certificate: OK" ;;
  *-subject) echo CN=openshift-masters-proof-r1 ;;
  *-pubkey) echo key ;; esac`;

interface TransferFault {
  /** More files of the source and of the target. */
  readonly sent?: Files;
  readonly there?: Files;
  readonly hasLink?: true;
  /** openshift-ansible leaves an empty CA folder on every etcd host but the first. */
  readonly hasEmptyCa?: true;
  /** A branch of a `case` on openssl's arguments. */
  readonly answer?: string;
}

async function install(
  t: TestContext,
  kind: keyof typeof scripts,
  { sent, there, hasLink, hasEmptyCa, answer = "" }: TransferFault = {},
) {
  const host = new FakeShellHost(["tar", "find", "mkdir", "rmdir", "sha256sum", "xargs", "wc", "du"]);
  t.after(() => host.remove());
  const [script, files, digest] = scripts[kind];
  for (const [path, text] of Object.entries({ ...files, ...sent })) host.file(`source/${path}`, text);
  for (const [path, text] of Object.entries({ ...before, ...there })) host.file(`target/${path}`, text);
  if (hasEmptyCa) rmSync(host.at("target/ca/serial"));
  if (hasLink) symlinkSync("ca.key", host.at("source/logging/link"));
  host.fake("openssl", `case $* in ${answer} esac\n${openssl}`);
  host.fake("dd", ":");
  execFileSync("tar", ["-C", host.at("source"), "-cf", host.at("tar"), "."]);
  const folder = host.at("target");
  const options = { members: [], root: ".", gzip: false, run: "r1", digest, folder, name: "logging" };
  const result = await host.run(`exec <"$HERE/tar"\n${script(options)}`);
  const paths = readdirSync(folder, { recursive: true, withFileTypes: true }).flatMap((entry) =>
    entry.isDirectory() ? [] : join(entry.parentPath, entry.name),
  );
  return {
    ...result,
    names: readdirSync(folder),
    files: Object.fromEntries(paths.map((path) => [relative(folder, path), readFileSync(path, "utf8")])),
  };
}

test("etcd's CA replaces the old one, which is kept beside any earlier copy", async (t) => {
  const there = { "ca.before-r1/serial": "00" };
  const { stdout, files } = await install(t, "etcd", { there });
  const kept = { "ca.before-r1.1/serial": "01", "generated_certs.before-r1/a": "old" };
  assert.deepEqual([stdout, files], [`digest ${etcdCaDigest}\n`, { ...before, ...there, ...etcdCa, ...kept }]);
});

test("an empty CA folder is not kept", async (t) => {
  const { code, names } = await install(t, "etcd", { hasEmptyCa: true });
  assert.deepEqual([code, names.filter((name) => name.includes(".before-"))], [0, ["generated_certs.before-r1"]]);
});

test("the serial replaces the old one, which is kept", async (t) => {
  const { stdout, files } = await install(t, "serial");
  const changed = { "ca.serial.txt": "0A", "ca.serial.txt.before-r1": "01" };
  assert.deepEqual([stdout, files], [`digest ${sha256Hex("0A")}\n`, { ...before, ...changed }]);
});

test("an additional CA is installed, but replaces nothing", async (t) => {
  assert.deepEqual((await install(t, "folder")).files, { ...before, "logging/ca.key": "key" });
  const there = { "logging/ca.key": "own" };
  const { code, files } = await install(t, "folder", { there });
  assert.deepEqual([code, files], [0, { ...before, ...there }]);
});

const faults: [keyof typeof scripts, string, TransferFault, RegExp][] = [
  ["etcd", "the files have changed", { sent: { "ca/serial": "0B" } }, /expected checksum/],
  ["etcd", "the CA cannot sign", { answer: "'x509 -req'*) exit 1 ;;" }, /could not sign/],
  ["etcd", "the cluster does not trust the CA", { answer: "verify*) echo error 20; exit ;;" }, /does not trust/],
  ["serial", "the file has changed", { sent: { "ca.serial.txt": "0B" } }, /expected checksum/],
  ["serial", "the target has no key", { there: { "ca.key": "" } }, /ca\.key is missing/],
  ["serial", "the target trusts no CA", { there: { "ca.crt": "" } }, /ca\.crt .* is missing/],
  ["serial", "another key was signed", { answer: "req*-pubkey) echo other; exit ;;" }, /does not match the request/],
  ["folder", "it has a link", { hasLink: true }, /not a regular file or a folder/],
];
for (const [kind, what, fault, reason] of faults)
  test(`${kind}: nothing changes if ${what}`, async (t) => {
    const { code, stderr, files } = await install(t, kind, fault);
    assert.match(stderr, reason);
    assert.deepEqual([code, files], [1, { ...before, ...fault.there }]);
  });
