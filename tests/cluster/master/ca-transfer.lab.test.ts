import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import {
  chmodSync,
  chownSync,
  cpSync,
  existsSync,
  linkSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  readdirSync,
  realpathSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { buffer } from "node:stream/consumers";
import { after, before, beforeEach, describe, test } from "node:test";
import tar from "tar-stream";
import {
  packCaShell,
  installEtcdCaShell,
  installFolderShell,
  installSerialShell,
} from "../../../providers/cluster/master/ca-transfer.ts";
import { RemoteError } from "../../../providers/remote/host/errors.ts";
import type { RemoteHost } from "../../../providers/remote/host/host.ts";
import { ConnectionPool } from "../../../providers/remote/ssh/connections.ts";
import { type Sshd, startSshd } from "../../remote/sshd.ts";
import {
  ansibleConfiguration,
  createCaIn,
  etcdTree,
  fileDigest,
  describeFileTree,
  minimalConfiguration,
  treeDigest,
} from "../../resources/certificate-authority/fixtures.ts";

let sshd: Sshd;
let connections: ConnectionPool;
let host: RemoteHost;
/** The folders of two CAs, which are created once for all tests. */
let caFolders: { cluster: string; foreign: string };
/** The source and target folders, which represent two hosts. Their paths contain characters that need quoting. */
let from: string;
let to: string;
const isRoot = process.getuid?.() === 0;
const runName = "101500-abc123";
before(async () => {
  sshd = await startSshd();
  connections = new ConnectionPool(sshd.settings());
  host = connections.host({ name: "master-1.example.com", address: "127.0.0.1" });
  caFolders = { cluster: join(sshd.folder, "cluster"), foreign: join(sshd.folder, "foreign") };
  createCaIn(caFolders.cluster, "etcd-signer@1700000000");
  createCaIn(caFolders.foreign, "etcd-signer@1800000000");
});
after(async () => {
  await connections.close();
  await sshd.stop();
});
beforeEach(() => {
  const folder = mkdtempSync(join(realpathSync(sshd.folder), "it's a $folder "));
  [from, to] = [join(folder, "from"), join(folder, "to")];
  for (const path of [from, to]) mkdirSync(path, { mode: 0o700 });
  cpSync(join(caFolders.cluster, "ca.crt"), join(to, "ca.crt"));
});

const runOptions = { what: "handing over", deadline: 60 } as const;
const pack = async (folder: string, ...names: string[]): Promise<Buffer> =>
  (await host.run(packCaShell(folder, names), { ...runOptions, limit: 1 << 27 })).bytes;
const tree = ["ca", "generated_certs"];
type Overrides = Partial<Parameters<typeof installEtcdCaShell>[0]>;
const installEtcdCa = async (stdin: Buffer, digest: string, overrides: Overrides = {}): Promise<string> => {
  const options = { members: [], root: ".", gzip: false, digest, run: runName, folder: to, ...overrides };
  return (await host.run(installEtcdCaShell(options), { ...runOptions, stdin })).stdout;
};
const installSerial = async (stdin: Buffer, digest: string, overrides: Overrides = {}): Promise<string> => {
  const options = { members: [], root: ".", gzip: false, digest, run: runName, folder: to, ...overrides };
  return (await host.run(installSerialShell(options), { ...runOptions, stdin })).stdout;
};
/** Asserts that the work fails for this reason, and that the target is unchanged. */
async function assertRefused(work: () => Promise<unknown>, reason: RegExp): Promise<void> {
  const original = describeFileTree(to);
  await assert.rejects(work, (error) => {
    assert.ok(error instanceof RemoteError, String(error));
    assert.match(error.message, reason);
    assert.doesNotMatch(error.message, /PRIVATE KEY|CANARY/);
    return true;
  });
  assert.deepEqual(describeFileTree(to), original);
}
/** Asserts that the copy has the source's file types, modes, owners and contents, and that no temporary file remains. */
function assertCopied(kept: readonly string[] = []): void {
  const source = describeFileTree(from);
  const target = describeFileTree(to);
  for (const [name, what] of Object.entries(source)) assert.equal(target[name], what, name);
  const others = Object.keys(target).filter(
    (name) => !(name in source) && !kept.some((entry) => name === entry || name.startsWith(`${entry}/`)),
  );
  assert.deepEqual(others, ["ca.crt"]);
}

describe("transferring etcd's CA from a host", () => {
  for (const [what, configuration] of [
    ["a minimal openssl.cnf", minimalConfiguration],
    ["openshift-ansible's openssl.cnf, with SAN from the environment", ansibleConfiguration],
    [
      "a custom openssl.cnf, whose CA section is found only through default_ca",
      minimalConfiguration.replaceAll("etcd_ca", "my-ca"),
    ],
    ["no openssl.cnf", undefined],
  ] as const)
    test(`${what}: verifies and installs the CA without changing its index and serial`, async () => {
      etcdTree(from, caFolders.cluster, "0A\n", configuration);
      const digest = treeDigest(from);
      const stdout = await installEtcdCa(await pack(from, ...tree), digest);
      assert.equal(stdout, `digest ${digest}\n`);
      assert.equal(treeDigest(to), digest);
      assertCopied();
    });

  test("preserves owners and modes", { skip: !isRoot }, async () => {
    etcdTree(from, caFolders.cluster, "0A", minimalConfiguration);
    chownSync(join(from, "ca"), 998, 996);
    chownSync(join(from, "ca/serial"), 998, 996);
    chmodSync(join(from, "ca/serial"), 0o640);
    chmodSync(join(from, "ca"), 0o2751);
    await installEtcdCa(await pack(from, ...tree), treeDigest(from));
    assertCopied();
  });

  test("keeps the old CA, without overwriting an earlier copy from the same run", async () => {
    etcdTree(from, caFolders.cluster, "0A", minimalConfiguration);
    etcdTree(to, caFolders.cluster, "05", minimalConfiguration);
    const old = describeFileTree(join(to, "ca"));
    for (const kept of [`ca.before-${runName}`, `ca.before-${runName}.1`]) {
      await installEtcdCa(await pack(from, ...tree), treeDigest(from));
      assert.deepEqual(describeFileTree(join(to, `ca.before-${runName}`)), old);
      assert.ok(existsSync(join(to, kept)));
    }
    assertCopied(
      ["ca", "generated_certs"].flatMap((name) => [`${name}.before-${runName}`, `${name}.before-${runName}.1`]),
    );
  });

  test("moves the target's generated_certs aside if the source has none", async () => {
    etcdTree(from, caFolders.cluster, "0A", minimalConfiguration);
    etcdTree(to, caFolders.cluster, "05", minimalConfiguration);
    rmSync(join(from, "generated_certs"), { recursive: true });
    await installEtcdCa(await pack(from, ...tree), treeDigest(from));
    assert.equal(treeDigest(to), treeDigest(from));
    assert.ok(existsSync(join(to, `generated_certs.before-${runName}`)));
  });

  test("accepts a CA that is the second certificate of the trusted bundle", async () => {
    etcdTree(from, caFolders.cluster, "0A", minimalConfiguration);
    const bundle = ["foreign", "cluster"].map((name) => readFileSync(join(sshd.folder, name, "ca.crt"), "utf8"));
    writeFileSync(join(to, "ca.crt"), `# both\n${bundle.join("")}`);
    await installEtcdCa(await pack(from, ...tree), treeDigest(from));
    assert.equal(treeDigest(to), treeDigest(from));
  });

  test("recovers in the next run after being killed between any two renames, and keeps the old CA", async () => {
    etcdTree(from, caFolders.cluster, "0A", minimalConfiguration);
    etcdTree(to, caFolders.cluster, "05", minimalConfiguration);
    const old = [describeFileTree(join(to, "ca")), describeFileTree(join(to, "generated_certs"))];
    const digest = treeDigest(from);
    const stdin = await pack(from, ...tree);
    const script = installEtcdCaShell({ members: [], root: ".", gzip: false, digest, run: runName, folder: to });
    for (const point of ["keep generated_certs\n", "keep ca\n"]) {
      assert.ok(script.includes(`\n${point}`));
      // SIGKILL runs no trap, so the temporary folder and the completed renames remain.
      const killed = script.split(`\n${point}`).join(`\n${point}kill -9 $$\n`);
      await assert.rejects(host.run(killed, { ...runOptions, stdin }));
      assert.notEqual(treeDigest(to), digest);
      assert.ok(readdirSync(to).some((name) => name.startsWith(".openshift-masters-authority.")));
      assert.ok(!existsSync(join(to, "ca/serial")) || readFileSync(join(to, "ca/serial"), "utf8") === "05");
    }
    await installEtcdCa(stdin, digest);
    assert.equal(treeDigest(to), digest);
    assert.deepEqual(
      [
        describeFileTree(join(to, `ca.before-${runName}`)),
        describeFileTree(join(to, `generated_certs.before-${runName}`)),
      ],
      old,
    );
    assert.deepEqual(
      readdirSync(to).filter((name) => name.startsWith(".")),
      [],
    );
  });
});

describe("transferring etcd's CA from an archive", () => {
  const archive = (root: string, ...options: string[]): Buffer =>
    execFileSync("tar", [...options, "-cf", "-", "-C", root, "etc"], { maxBuffer: 1 << 27 });
  /** Creates a host's /etc with the CA in the given folder. */
  const hostTree = (folder: string): string => {
    const root = join(from, "root");
    etcdTree(join(root, folder), caFolders.cluster, "0A", ansibleConfiguration);
    mkdirSync(join(root, "etc/sysconfig"), { recursive: true });
    writeFileSync(join(root, "etc/sysconfig/docker"), "x".repeat(100_000));
    symlinkSync("/etc/passwd", join(root, "etc/sysconfig/link"));
    return root;
  };
  for (const [folder, options] of [
    ["etc/etcd", ["-z"]],
    ["etc/etcd", []],
    ["etc/origin/master/etc/etcd", ["-z"]],
  ] as const)
    test(`${folder} ${options.join(" ")}: extracts only the CA, and preserves hard links inside it`, async () => {
      const root = hostTree(folder);
      const digest = treeDigest(join(root, folder));
      await installEtcdCa(archive(root, ...options), digest, {
        members: tree.map((name) => `${folder}/${name}`),
        root: folder,
        gzip: options.length > 0,
      });
      assert.equal(treeDigest(to), digest);
      assert.deepEqual(readdirSync(to).toSorted(), ["ca", "ca.crt", "generated_certs"]);
    });

  test("handles a hard link to a file outside the CA by extracting that file too", async () => {
    const root = hostTree("etc/etcd");
    linkSync(join(root, "etc/sysconfig/docker"), join(root, "etc/etcd/generated_certs/docker"));
    const bytes = execFileSync("tar", ["-cf", "-", "-C", root, "etc/sysconfig", "etc/etcd"]);
    const digest = treeDigest(join(root, "etc/etcd"));
    const members = tree.map((name) => `etc/etcd/${name}`);
    await assertRefused(
      () => installEtcdCa(bytes, digest, { members, root: "etc/etcd" }),
      /could not extract the archive|hard link/,
    );
    await installEtcdCa(bytes, digest, { members: [...members, "etc/sysconfig/docker"], root: "etc/etcd" });
    assert.equal(treeDigest(to), digest);
  });

  test("refuses a hard link to a file on the target, by absolute path or by `..`", async () => {
    const secret = join(realpathSync(sshd.folder), "secret");
    writeFileSync(secret, "secret");
    for (const linkname of [secret, `${"../".repeat(12)}${secret.slice(1)}`]) {
      const archive = tar.pack();
      archive.entry({ name: "ca/", type: "directory" });
      archive.entry({ name: "ca/ca.key", type: "link", linkname });
      archive.finalize();
      await assertRefused(
        async () => installEtcdCa(await buffer(archive), "0".repeat(64)),
        /could not extract the archive/,
      );
    }
  });

  test("refuses an archive that is truncated, corrupt, empty, not an archive, or lacks the CA", async () => {
    const root = hostTree("etc/etcd");
    const digest = treeDigest(join(root, "etc/etcd"));
    const whole = archive(root, "-z");
    const options = { members: tree.map((name) => `etc/etcd/${name}`), root: "etc/etcd", gzip: true };
    const flipped = Buffer.from(whole);
    flipped.writeUInt8(flipped.readUInt8(whole.length >> 1) ^ 1, whole.length >> 1);
    for (const bytes of [whole.subarray(0, whole.length >> 1), flipped, Buffer.alloc(0), Buffer.from("no archive")])
      await assertRefused(
        () => installEtcdCa(bytes, digest, options),
        /could not extract the archive|do not have the expected checksum/,
      );
    await assertRefused(
      () => installEtcdCa(whole, digest, { ...options, members: ["etc/etcd/gone"] }),
      /could not extract the archive/,
    );
  });
});

describe("etcd's CA is not installed if there is a problem", () => {
  const cases: [what: string, spoil: () => void, reason: RegExp][] = [
    [
      "a symbolic link in it",
      () => symlinkSync("ca.crt", join(from, "ca/link")),
      /not a regular file or a folder: \/ca\/link|not a regular file or a folder: .*ca\/link/,
    ],
    [
      "a link that leads out",
      () => symlinkSync("/etc", join(from, "generated_certs/out")),
      /not a regular file or a folder: .*generated_certs\/out/,
    ],
    ["a fifo", () => execFileSync("mkfifo", [join(from, "ca/fifo")]), /not a regular file or a folder/],
    [
      "ca is a link",
      () => {
        renameSync(join(from, "ca"), join(from, "real"));
        symlinkSync("real", join(from, "ca"));
      },
      /not a regular file or a folder/,
    ],
    [
      "the key of another",
      () => cpSync(join(caFolders.foreign, "ca.key"), join(from, "ca/ca.key")),
      /could not sign a test certificate \(openssl ca\)/,
    ],
    [
      "another CA",
      () => cpSync(caFolders.foreign, join(from, "ca"), { recursive: true }),
      /the cluster does not trust a test certificate .*\(openssl verify/,
    ],
    ["no key", () => rmSync(join(from, "ca/ca.key")), /has no ca\.key or no ca\.crt/],
    ["no index", () => rmSync(join(from, "ca/index.txt")), /has no serial file or no index\.txt/],
    [
      "a serial that openssl does not take",
      () => writeFileSync(join(from, "ca/serial"), "xyz"),
      /could not sign a test certificate \(openssl ca\)/,
    ],
    [
      "a broken openssl.cnf",
      () => writeFileSync(join(from, "ca/openssl.cnf"), "[ etcd_ca ]\npolicy = nowhere\n"),
      /could not sign a test certificate \(openssl ca\)/,
    ],
    [
      "an openssl.cnf without a CA",
      () => writeFileSync(join(from, "ca/openssl.cnf"), "[ req ]\n"),
      /neither an etcd_ca section nor a default_ca/,
    ],
    [
      "the wrong key and no openssl.cnf",
      () => {
        rmSync(join(from, "ca/openssl.cnf"));
        cpSync(join(caFolders.foreign, "ca.key"), join(from, "ca/ca.key"));
      },
      /could not sign a test certificate \(openssl x509 -req\)/,
    ],
  ];
  for (const [n, [what, corrupt, reason]] of cases.entries())
    test(`${what}${n % 2 === 0 ? "" : ", with an older one there"}`, async () => {
      etcdTree(from, caFolders.cluster, "0A", minimalConfiguration);
      if (n % 2 !== 0) etcdTree(to, caFolders.cluster, "05", minimalConfiguration);
      corrupt();
      const bytes = await pack(from, ...tree);
      const digest = treeDigest(from);
      await assertRefused(() => installEtcdCa(bytes, digest === "links" ? "0".repeat(64) : digest), reason);
    });

  test("the digest differs from the one that was read", async () => {
    etcdTree(from, caFolders.cluster, "0A", minimalConfiguration);
    const digest = treeDigest(from);
    writeFileSync(join(from, "ca/serial"), "0B");
    const bytes = await pack(from, ...tree);
    await assertRefused(
      () => installEtcdCa(bytes, digest),
      /the copied CA files do not have the expected checksum\. The CA may have changed/,
    );
  });
  test("the trusted ca.crt is missing, or belongs to another CA", async () => {
    etcdTree(from, caFolders.cluster, "0A", minimalConfiguration);
    const bytes = await pack(from, ...tree);
    cpSync(join(caFolders.foreign, "ca.crt"), join(to, "ca.crt"));
    await assertRefused(() => installEtcdCa(bytes, treeDigest(from)), /the cluster does not trust a test certificate/);
    rmSync(join(to, "ca.crt"));
    await assertRefused(
      () => installEtcdCa(bytes, treeDigest(from)),
      /ca\.crt \(the CA certificate that the cluster trusts\) is missing/,
    );
  });
  test("the target folder or the source is missing", async () => {
    etcdTree(from, caFolders.cluster, "0A", minimalConfiguration);
    const bytes = await pack(from, ...tree);
    await assert.rejects(installEtcdCa(bytes, treeDigest(from), { folder: join(to, "gone") }), /gone does not exist/);
    rmSync(join(from, "ca"), { recursive: true });
    rmSync(join(from, "generated_certs"), { recursive: true });
    await assert.rejects(pack(from, ...tree), /the CA files no longer exist/);
  });
});

describe("OpenShift's serial", () => {
  const name = "ca.serial.txt";
  beforeEach(() => {
    cpSync(join(caFolders.cluster, "ca.key"), join(to, "ca.key"));
    writeFileSync(join(from, name), "3A7F", { mode: 0o640 });
  });
  test("is verified with the target's CA, and installed with its mode and owner", async () => {
    if (isRoot) chownSync(join(from, name), 998, 996);
    const stdout = await installSerial(await pack(from, name), fileDigest(join(from, name)));
    assert.equal(stdout, `digest ${fileDigest(join(from, name))}\n`);
    assert.equal(describeFileTree(to)[name], describeFileTree(from)[name]);
    assert.deepEqual(readdirSync(to).toSorted(), ["ca.crt", "ca.key", name]);
  });
  test("keeps a copy of the old serial", async () => {
    writeFileSync(join(to, name), "05\n");
    await installSerial(await pack(from, name), fileDigest(join(from, name)));
    assert.equal(readFileSync(join(to, `${name}.before-${runName}`), "utf8"), "05\n");
    assert.equal(readFileSync(join(to, name), "utf8"), "3A7F");
  });
  test("can come from an archive", async () => {
    mkdirSync(join(from, "etc/origin/master"), { recursive: true });
    renameSync(join(from, name), join(from, "etc/origin/master", name));
    const bytes = execFileSync("tar", ["-czf", "-", "-C", from, "etc"]);
    const folder = "etc/origin/master";
    await installSerial(bytes, fileDigest(join(from, folder, name)), {
      members: [`${folder}/${name}`],
      root: folder,
      gzip: true,
    });
    assert.equal(readFileSync(join(to, name), "utf8"), "3A7F");
  });
  const cases: [what: string, spoil: () => void, reason: RegExp][] = [
    [
      "a serial that is not a number",
      () => writeFileSync(join(from, name), "3A7G"),
      /could not sign a test certificate/,
    ],
    [
      "a link",
      () => {
        renameSync(join(from, name), join(from, "real"));
        symlinkSync("real", join(from, name));
      },
      /not a regular file or a folder/,
    ],
    ["a missing CA key", () => rmSync(join(to, "ca.key")), /ca\.key is missing/],
    [
      "the key of another",
      () => cpSync(join(caFolders.foreign, "ca.key"), join(to, "ca.key")),
      /could not sign a test certificate/,
    ],
  ];
  for (const [what, corrupt, reason] of cases)
    test(`is not installed: ${what}`, async () => {
      writeFileSync(join(to, name), "05");
      corrupt();
      const bytes = await pack(from, name);
      await assertRefused(() => installSerial(bytes, fileDigest(join(from, name))), reason);
    });
  test("is not installed if its digest differs from the one that was read", async () => {
    const bytes = await pack(from, name);
    await assertRefused(() => installSerial(bytes, "0".repeat(64)), /The serial number may have changed/);
  });
});

describe("the folder of another CA", () => {
  const name = "logging";
  const installFolder = async (stdin: Buffer) =>
    host.run(installFolderShell({ members: [], root: ".", gzip: false, run: runName, folder: to, name }), {
      ...runOptions,
      stdin,
    });
  beforeEach(() => {
    mkdirSync(join(from, name), { mode: 0o750 });
    writeFileSync(join(from, name, "ca.key"), "key", { mode: 0o600 });
  });

  test("is copied unchanged", async () => {
    await installFolder(await pack(from, name));
    assert.deepEqual(describeFileTree(join(to, name)), describeFileTree(join(from, name)));
    assert.deepEqual(readdirSync(to).sort(), ["ca.crt", name]);
  });
  test("does not replace an existing folder", async () => {
    mkdirSync(join(to, name));
    await installFolder(await pack(from, name));
    assert.deepEqual(readdirSync(join(to, name)), []);
  });
  test("is refused if it contains a link, with instructions for a manual copy", async () => {
    symlinkSync("/etc/passwd", join(from, name, "link"));
    const packed = await pack(from, name);
    await assert.rejects(
      installFolder(packed),
      /not a regular file or a folder: .*logging\/link\. Copy the CA folder to .*logging on this host manually/s,
    );
    assert.deepEqual(readdirSync(to), ["ca.crt"]);
  });
});
