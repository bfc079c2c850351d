/** Tests `credentials: destroy` with the real scripts on generated files, and which hosts must not be changed. */
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import {
  closeSync,
  existsSync,
  linkSync,
  mkdirSync,
  openSync,
  readFileSync,
  readlinkSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import fileSystem from "node:fs/promises";
import { syncBuiltinESMExports } from "node:module";
import { dirname, join } from "node:path";
import { afterEach, beforeEach, describe, it } from "node:test";
import { planBackups } from "../../../providers/backup/plan.ts";
import { findReasonNotToDestroy } from "../../../providers/checks/destroying-credentials.ts";
import { destroyFilesScript, plannedShredCommands } from "../../../providers/cluster/credentials/destroy-script.ts";
import { hashedFilesScript, parseHashedFiles } from "../../../providers/cluster/credentials/facts.ts";
import { destroyableCredentials } from "../../../providers/cluster/credentials/table.ts";
import { masterPaths } from "../../../providers/cluster/paths.ts";
import { declaredResources } from "../../../providers/engine/lifecycle/declared-resources.ts";
import type { Session, StepContext } from "../../../providers/engine/lifecycle/session.ts";
import { withLeaving, withStaying } from "../../../providers/engine/model/change-edits.ts";
import { noSharedFacts } from "../../../providers/engine/model/shared-facts.ts";
import type { Change, KnownIdentities, World } from "../../../providers/engine/model/world.ts";
import { ifReachable, isReachable } from "../../../providers/formats/facts.ts";
import { HaproxyConfig } from "../../../providers/formats/haproxy/config.ts";
import { machineOf, systemUuidPath } from "../../../providers/formats/machines.ts";
import { asEtcdMembers, asNodes } from "../../../providers/formats/roles.ts";
import type { Refusal } from "../../../providers/formats/text/refusal.ts";
import type { CommandOptions } from "../../../providers/remote/host/host.ts";
import { readLocalMachine } from "../../../providers/remote/machine/local-host.ts";
import { resourceChain, retirementChain } from "../../../providers/resources/chain.ts";
import { destroyCredentials } from "../../../providers/resources/retirement-report/apply-destroy-credentials.ts";
import { planReport, planVerification } from "../../../providers/resources/retirement-report/plan.ts";
import { FakeShellHost, shells } from "../../support/fake-host.ts";
import {
  changeWithout,
  master,
  masterAddress,
  probeOutput,
  removalPlanOf,
  unreachable,
  withCluster,
  withEtcd,
  withMaster,
  worldAfter,
} from "../../support/world.ts";
import { listingTools, localMounts, ownAuthority, stockKubeconfig } from "./credential-tree.ts";

const name = master(3);
const table = destroyableCredentials(name, "/backup");
const sha256 = (text: string): string => createHash("sha256").update(text).digest("hex");

const before = removalPlanOf(4, [3]);
const change: Change = {
  ...before.change,
  settings: { ...before.change.settings, credentials: "destroy" },
};
/** The Change after all earlier resources have run. */
const retiredChange = declaredResources(retirementChain, change.settings)
  .filter(({ kind }) => kind.always !== true)
  .reduce(
    (world, { kind, inputs }) => kind.plan(world, change, inputs, resourceChain).reduce(worldAfter, world),
    before.world,
  );
const facts = retiredChange.hosts[name];
const machine = isReachable(facts) ? facts.identity.machineId : assert.fail("not reachable");
const identities: KnownIdentities = { [name]: { machine: machineOf(machine) } };
const withUuid = machineOf(machine, "4c4c4544-0042-3510-8054-b4c04f4e3332");
const storedWithUuid = { lastUpIdentities: { [name]: { machine: withUuid } } };

const leavesEtcd = (of: Change): Change => withLeaving(of, asEtcdMembers({ [name]: masterAddress(3) }));

function withClone(hostname: string): World {
  const world = withMaster(retiredChange, name, ({ identity }) => ({ identity: { ...identity, ...withUuid } }));
  return withMaster(world, master(1), ({ identity }) => ({ identity: { ...identity, machineId: machine, hostname } }));
}

/** Files on the fake host, by their paths below the temporary folder. */
const saved = {
  "/etc/origin/master/admin.kubeconfig": "admin",
  "/etc/origin/master/ca.key": "ca key",
  "/etc/origin/master/master-config.yaml": "bindPassword: x",
  "/etc/origin/master/named_certificates/the shop's.key": "shop",
  "/etc/origin/node/certificates/kubelet-client-1.pem": "node",
  "/etc/etcd/generated_certs/etcd-a/server.key": "server",
  "/etc/etcd/generated_certs/etcd-a/ca.crt": "public",
  "/root/.kube/config": stockKubeconfig,
  "/etc/origin/openshift-backup-1.tgz": "keys",
};
const unsaved = { "/root/.docker/config.json": "made since" };
const notOurs = {
  "/etc/etcd/ca/ca.crt": "public",
  "/etc/machine-id": `${machine}\n`,
  "/root/.ssh/id_rsa": "ssh",
  "/root/.ssh/authorized_keys": "who may log in",
  [`/backup/${name}/x.tar.gz`]: "backup",
  "/proc/mounts": localMounts,
  "/etc/origin/master/ca.crt": ownAuthority,
  "/var/lib/etcd/member/snap/db": "db",
  "/etc/pki/shop.key": "elsewhere",
};

let host: FakeShellHost;
let lines: string[];
const root = (): string => host.at("root");
const at = (path: string): string => join(root(), path);
const there = (paths: object): string[] => Object.keys(paths).filter((path) => existsSync(at(path)));
const archive = (): string => host.at("archive", name, `${name}-20261123-101500-abc123.tar.gz`);

/** Creates an archive and its manifest in the same format as `backup/apply-archive.ts`. */
function archived(files: Readonly<Record<string, string>>, more: object = {}, file = archive()): void {
  mkdirSync(dirname(file), { recursive: true });
  writeFileSync(file, `archive of ${Object.keys(files).join()}`);
  const entries = [
    ...Object.entries(files).map(([path, text]) => ({
      path: path.slice(1),
      type: "file",
      size: 1,
      sha256: sha256(text),
    })),
    {
      path: "etc/etcd/generated_certs/linked.crt",
      type: "link",
      size: 0,
      target: "etc/etcd/generated_certs/etcd-a/ca.crt",
    },
    { path: "etc/etcd/generated_certs/linked.key", type: "link", size: 0, target: "etc/origin/master/ca.key" },
  ];
  const whole = sha256(readFileSync(file, "utf8"));
  const manifest = { host: name, machineId: machine, sha256: whole, takenAt: "2026-11-23T10:15:00.000Z", entries };
  writeFileSync(`${file}.json`, JSON.stringify({ ...manifest, ...more }));
}

const context = (world: World = retiredChange, more: object = {}): StepContext => ({
  change,
  log: (text) => lines.push(text),
  sharedFacts: { ...noSharedFacts, identities },
  session: {
    archive: host.at("archive"),
    forget: () => undefined,
    collectFacts: (asked: Change) => Promise.resolve({ world, change: asked }),
    host: (asked: string) => {
      const run = (script: string) => {
        // The scripts must never run on this machine's own files.
        assert.ok(asked === name && script.includes(`cd ${root()}/ ||`), script);
        return host.run(script);
      };
      return { name: asked, ask: run, run };
    },
    ...more,
  } as unknown as Session,
});
const destroy = (): Promise<void> => destroyCredentials(context(), { host: name }, root());

describe("on the host", () => {
  beforeEach(() => {
    host = new FakeShellHost(listingTools);
    for (const [path, text] of Object.entries({ ...saved, ...unsaved, ...notOurs })) host.file(`root${path}`, text);
    symlinkSync("kubelet-client-1.pem", at("/etc/origin/node/certificates/kubelet-client-current.pem"));
    symlinkSync(at("/etc/pki/shop.key"), at("/etc/origin/master/named_certificates/linked.key"));
    linkSync(at("/etc/etcd/ca/ca.crt"), at("/etc/etcd/generated_certs/linked.crt"));
    linkSync(at("/etc/origin/master/ca.key"), at("/etc/etcd/generated_certs/linked.key"));
    archived(saved);
    lines = [];
  });
  afterEach(() => host.remove());

  it("destroys only the files that an archive holds, and a second run has nothing to do", async () => {
    await destroy();
    assert.deepEqual(there(saved), []);
    assert.deepEqual(there(unsaved), Object.keys(unsaved));
    for (const [path, text] of Object.entries(notOurs)) assert.equal(readFileSync(at(path), "utf8"), text, path);
    assert.deepEqual(lines, [
      `${name}: destroyed 11 credential files; the backup archives in ${host.at("archive", name)} contain copies`,
      `${name}: did not destroy these credential files, because no backup archive has a copy: /root/.docker/config.json`,
    ]);
    host.file("root/root/.docker/config.json", "made since");
    await destroy();
    assert.match(lines.at(-1) ?? "", /did not destroy these credential files/);
  });
  it("[slow] the next run finishes after a kill", async () => {
    const files = parseHashedFiles((await host.run(hashedFilesScript(table, root()))).stdout, table) ?? assert.fail();
    await host.run(destroyFilesScript(machineOf(machine), files.slice(0, 3), root()));
    assert.ok(there(saved).length > 0 && there(saved).length < Object.keys(saved).length);
    await destroy();
    assert.deepEqual(there(saved), []);
  });
  it("[slow] reports files that cannot be destroyed, with the command to do it manually", async () => {
    host.fake("shred", 'echo "shred: $3: Operation not permitted" >&2; exit 1');
    await assert.rejects(destroy(), ({ message }: Error) => {
      assert.match(
        message,
        /^Could not destroy 9 credential files on master-3\.example\.com\.[^]*\| shred: .*not permitted/,
      );
      assert.match(
        message,
        /manually, as root on master-3\.example\.com:\n {2}shred -u -- .*'\/etc\/origin\/master\/named_certificates\/the/,
      );
      return true;
    });
  });
  for (const shell of shells)
    it(`with ${shell}, changes nothing on another machine or if the content differs`, async () => {
      const files = parseHashedFiles((await host.run(hashedFilesScript(table, root()), shell)).stdout, table) ?? [];
      assert.equal(files.length, 12);
      const other = await host.run(destroyFilesScript(machineOf("0".repeat(32)), files, root()), shell);
      assert.deepEqual(
        [other.code, other.stderr],
        [3, "the machine ID or system UUID has changed, so this is a different machine and no file was destroyed\n"],
      );
      const uuid = "4C4C4544-0042-3510-8054-B4C04F4E3332";
      const onMachine = async (expected: string, toDestroy: typeof files) =>
        (await host.run(destroyFilesScript(machineOf(machine, expected), toDestroy, root()), shell)).code;
      assert.equal(await onMachine(uuid, files), 3);
      host.file(root() + systemUuidPath, `${uuid}\n`);
      assert.deepEqual([await onMachine(uuid.replace("3332", "3333"), files), await onMachine(uuid, [])], [3, 0]);
      const changed = files.map(({ path }) => ({ path, sha256: sha256("before") }));
      assert.deepEqual(await host.run(destroyFilesScript(machineOf(machine), changed, root()), shell), {
        code: 0,
        stdout: "",
        stderr: "",
      });
      assert.deepEqual(there(saved), Object.keys(saved));
    });
  it("a file is kept if it has changed since it was listed, or is now a link, a folder or on a network mount", async () => {
    const victim = host.file("root/opt/config", "same");
    host.file("root/proc/mounts", `${localMounts}nas:/x /nas nfs4 rw 0 0\n`);
    const contents = { "/nas/key": "same", "/nas/.kube/config": "same", "/home/ops/.kube/config": "new" };
    for (const [path, text] of Object.entries(contents)) host.file(at(path), text);
    symlinkSync(victim, at("/etc/link.key"));
    const files = [...Object.keys(contents), "/etc/link.key", "/opt"].map((path) => ({
      path,
      sha256: sha256("same"),
      ...(path.includes(".kube") && { inUserHome: true as const }),
    }));
    const { stderr } = await host.run(destroyFilesScript(machineOf(machine), files, root()));
    assert.equal(stderr, "/nas/.kube/config is not on a local file system\n/nas/key is not on a local file system\n");
    for (const [path, text] of Object.entries({ ...contents, "/opt/config": "same" }))
      assert.equal(readFileSync(at(path), "utf8"), text, path);
  });
  for (const shell of shells)
    it(`with ${shell}, overwrites a user's file, but not through a link that was created later`, async () => {
      const path = "/home/ops/.kube/config";
      const script = destroyFilesScript(
        machineOf(machine),
        [{ path, sha256: sha256("same"), inUserHome: true }],
        root(),
      );
      const victim = host.file("root/opt/config", "same");
      const links = [
        () => symlinkSync(dirname(victim), dirname(at(path))),
        ...[symlinkSync, linkSync].map((link) => () => {
          mkdirSync(dirname(at(path)));
          link(victim, at(path));
        }),
      ];
      mkdirSync(at("/home/ops"), { recursive: true });
      for (const link of links) {
        link();
        await host.run(script, shell);
        assert.equal(readFileSync(victim, "utf8"), "same");
        rmSync(dirname(at(path)), { recursive: true });
      }
      // The user replaces the file after it was checked, and before it is opened.
      host.file(at(path), "same");
      symlinkSync(victim, `${at(path)}.link`);
      await host.run(
        `cd() { command cd "$@" && { [ ! -L config.link ] || mv config.link config; }; }\n${script}`,
        shell,
      );
      assert.deepEqual([readlinkSync(at(path)), readFileSync(victim, "utf8")], [victim, "same"]);
      const open = openSync(host.file(at(path), "same"), "r");
      assert.equal((await host.run(script, shell)).stderr, "");
      assert.deepEqual([existsSync(at(path)), readFileSync(open, "latin1").startsWith("same")], [false, false]);
      closeSync(open);
    });
  it("a host cannot add a file that is not in the table of credentials", () => {
    const paths = ["/etc/passwd", "/root/.ssh/authorized_keys", "/etc/etcd/../passwd", "/etc/etcd/peer.key"];
    const files = [
      ...paths.map((path) => `file 0 ${path}\nsha256 ${sha256("")}`),
      `folder 0 1 /etc/origin/logging\nheld ${sha256("")}  ./etc/shadow\nend`,
    ].join("\n");
    assert.deepEqual(parseHashedFiles(probeOutput({ files }), table), [
      { path: "/etc/etcd/peer.key", sha256: sha256("") },
    ]);
    assert.equal(parseHashedFiles(probeOutput({ files: "" }), table), undefined);
  });
});

describe("on a host that only records its scripts", () => {
  type Files = Readonly<Record<string, string>>;
  const [caKey, masterConfig, kubeconfig] = [
    "/etc/origin/master/ca.key",
    masterPaths.masterConfig,
    "/root/.kube/config",
  ];
  const key: Files = { [caKey]: "ca key" };
  const hashed = (files: Files) => Object.entries(files).map(([path, text]) => ({ path, sha256: sha256(text) }));
  const destroying = (files: Files): string => destroyFilesScript(machineOf(machine), hashed(files), root());
  const numberedKeys = (count: number): Files =>
    Object.fromEntries(Array.from({ length: count }, (_, n) => [`/etc/etcd/generated_certs/${n}.key`, `key ${n}`]));
  const archiveOfDay = (day: number, files: Files, more: object = {}): string => {
    const file = host.at("archive", name, `${name}-2026110${day}-101500-abc123.tar.gz`);
    archived(files, { takenAt: `2026-11-0${day}T10:15:00.000Z`, ...more }, file);
    return file;
  };

  let sent: [script: string, deadline: number][];
  const scripts = (): string[] => sent.map(([script]) => script);
  beforeEach(() => {
    [lines, sent, host] = [[], [], new FakeShellHost()];
  });
  afterEach(() => host.remove());

  interface Situation {
    readonly world?: World;
    readonly known?: KnownIdentities;
    readonly change?: Change;
    /** The credentials that the host must be asked for. */
    readonly searched?: typeof table;
    /** The paths that links resolve to. */
    readonly real?: Files;
    /** If set, the files survive. */
    readonly stderr?: string;
  }

  function destroyRecorded(files: Files, situation: Situation = {}): Promise<void> {
    const { world = retiredChange, known = identities, searched = table, real = {}, stderr } = situation;
    const ask = (script: string) => {
      assert.equal(script, hashedFilesScript(searched, root()));
      const listing = hashed(files)
        .filter(
          ({ path }) =>
            stderr !== undefined ||
            !scripts()
              .join()
              .includes(real[path] ?? path),
        )
        .map(({ path, sha256 }) => `file 0 ${path}\nreal ${real[path] ?? path}\nsha256 ${sha256}\n`);
      return Promise.resolve({ stdout: probeOutput({ files: `${listing.join("")}end\n` }) });
    };
    const run = (script: string, { deadline }: CommandOptions) => {
      sent.push([script, deadline]);
      return Promise.resolve({ stderr: stderr ?? "" });
    };
    // The cache still shows a host that has left.
    let facts = retiredChange;
    const { session, ...rest } = context(world, {
      forget: () => (facts = world),
      collectFacts: (asked: Change) => Promise.resolve({ world: facts, change: asked }),
      host: (asked: string) => (asked === name ? { name, ask, run } : assert.fail(asked)),
    });
    const sharedFacts = { ...noSharedFacts, identities: known };
    return destroyCredentials(
      { ...rest, session, sharedFacts, change: situation.change ?? change },
      { host: name },
      root(),
    );
  }

  const refused = async (why: RegExp, situation?: Situation): Promise<void> => {
    await assert.rejects(destroyRecorded(key, situation), (error: Refusal) => {
      assert.equal(error.code, "credentials-kept");
      assert.match(error.message, /^The credentials on master-3\S+ were not destroyed/);
      assert.match(error.message, why);
      assert.match(
        error.message,
        /fix the cause and run `pulumi up`\. To finish the retirement without this step, set `openshift-masters:credentials` to `keep`/,
      );
      return true;
    });
    assert.deepEqual(sent, []);
  };

  it("users' kubeconfigs go first, then master-config.yaml, then the rest", async () => {
    const files = { ...key, [masterConfig]: "config", [kubeconfig]: "user" };
    archived(files);
    await destroyRecorded(files);
    assert.deepEqual(sent, [[destroying({ [kubeconfig]: "user", [masterConfig]: "config", ...key }), 48]]);
    assert.equal(lines.length, 1);
  });
  it("skips the permission check if there are no credentials", async () => {
    await destroyRecorded({}, { world: before.world });
    assert.deepEqual(lines, [`${name}: found no credentials to destroy`]);
  });
  it("one command destroys 50 files, and their copies", async () => {
    const [files, copy] = [numberedKeys(100), { [caKey]: "key 0" }];
    archived({ ...files, ...copy });
    await destroyRecorded({ ...files, ...copy });
    const second = Object.fromEntries(Object.entries(files).slice(50));
    assert.deepEqual(scripts(), [destroying({ ...numberedKeys(50), ...copy }), destroying(second)]);
  });
  it("the search depends on the role, the backup folder and the host's configured paths", async () => {
    const credentialPaths = { files: ["/srv/tls/key"], folders: [] };
    const hosts = { ...change.hosts, [name]: { ...change.hosts[name], credentialPaths } };
    await destroyRecorded(
      {},
      { change: { ...change, hosts }, searched: destroyableCredentials(name, "/backup", "master", credentialPaths) },
    );
    await destroyRecorded(
      {},
      { change: leavesEtcd(change), searched: destroyableCredentials(name, "/backup", "etcd") },
    );
    assert.deepEqual(sent, []);
  });
  for (const archivedAs of [caKey, "/srv/ca.key"])
    it(`a file behind a linked folder is destroyed if it is archived as ${archivedAs}`, async () => {
      archived({ [archivedAs]: "ca key" });
      await destroyRecorded(key, { real: { [caKey]: "/srv/ca.key" } });
      assert.deepEqual(scripts(), [destroying({ "/srv/ca.key": "ca key" })]);
    });
  it("files that survive are reported with the host's errors, and a command that destroys the first 12", async () => {
    archived(numberedKeys(13));
    const command = `shred -u -- ${Object.keys(numberedKeys(12)).join(" ")}\n`;
    await assert.rejects(
      destroyRecorded(numberedKeys(13), { stderr: "shred: not permitted\n" }),
      ({ message }: Error) => {
        assert.match(
          message,
          /^Could not destroy 13 credential files on master-3\.example\.com\..*first 12 of 13[^]*\| shred: not permitted$/,
        );
        return message.includes(command);
      },
    );
  });

  const entry = { path: caKey.slice(1), type: "file", size: 1, sha256: sha256("ca key") };
  const otherFile = { ...entry, path: "etc/other" };
  const link = { path: entry.path, type: "link", size: 0, target: otherFile.path };
  const entriesCases: Record<string, [entries: object[], isDestroyed: boolean]> = {
    "a hard link to its content": [[otherFile, link], true],
    "a symbolic link to its content": [[otherFile, { ...link, type: "symlink" }], false],
    "a hard link to nothing": [[link], false],
    "its content under another name": [[otherFile], false],
    "other content": [[{ ...entry, sha256: sha256("before") }], false],
    "no regular file": [[{ ...entry, type: "other" }], false],
    "a file that is too large to restore": [[{ ...entry, size: 2 ** 40 }], false],
  };
  for (const [what, [entries, isDestroyed]] of Object.entries(entriesCases))
    it(`a file is ${isDestroyed ? "destroyed" : "kept"} if the archive has ${what}`, async () => {
      archived(key, { entries });
      await destroyRecorded(key);
      assert.deepEqual(scripts(), isDestroyed ? [destroying(key)] : []);
      assert.equal(lines.at(-1)?.endsWith(`no backup archive has a copy: ${caKey}`), !isDestroyed);
    });
  it("the intact archives add up, and an altered one adds nothing", async () => {
    const [config, user] = [{ [masterConfig]: "config" }, { [kubeconfig]: "user" }];
    archiveOfDay(1, { ...key, ...config });
    writeFileSync(archiveOfDay(2, user), "altered");
    archiveOfDay(3, { ...key, ...numberedKeys(1) });
    await destroyRecorded({ ...key, ...config, ...user, ...numberedKeys(1) });
    assert.deepEqual(scripts(), [destroying({ ...config, ...key, ...numberedKeys(1) })]);
  });
  it("an older archive is not read if the newest has all that it could add", async (t) => {
    archiveOfDay(1, { ...key, "/etc/other": "x" });
    const newest = archiveOfDay(2, key);
    const open = t.mock.method(fileSystem, "open");
    syncBuiltinESMExports();
    try {
      await destroyRecorded(key);
    } finally {
      open.mock.restore();
      syncBuiltinESMExports();
    }
    assert.deepEqual(
      open.mock.calls.map((call) => call.arguments[0]),
      [newest],
    );
  });
  it("an encrypted archive is checked by the hash of the stored file", async () => {
    archived(key, { encrypted: {}, sha256: sha256("plain"), stored: { sha256: sha256(`archive of ${caKey}`) } });
    await destroyRecorded(key);
    assert.deepEqual(scripts(), [destroying(key)]);
  });

  for (const [what, manifest] of Object.entries({
    "has no valid manifest": { entries: undefined },
    "was altered": { sha256: sha256("before") },
    "is from another machine": { machineId: "0".repeat(32) },
    "is from another host": { host: master(2) },
    "is encrypted, and its hash is unknown": { encrypted: {} },
  }))
    it(`nothing is destroyed if the archive ${what}`, () => {
      archived(key, manifest);
      return refused(/archive\/master-3\S+ has no intact backup archive of these credentials/);
    });
  it("nothing is destroyed if the archive is gone", () => {
    rmSync(archiveOfDay(1, key));
    return refused(/has no intact backup archive/);
  });
  it("nothing is destroyed unless fresh facts show that the host has left", async () => {
    archived(key);
    await refused(/the host is still an etcd member/, {
      world: before.world,
    });
    await refused(/the host is unreachable/, { world: unreachable(retiredChange, name) });
  });
  it("nothing is destroyed on the machine that runs this program", async () => {
    const local = await readLocalMachine();
    const own = { ...local, machineId: local.machineId || machine, hostname: local.hostname ?? "" };
    archived(key, own);
    const world = withMaster(retiredChange, name, ({ identity }) => ({ identity: { ...identity, ...own } }));
    await refused(/pulumi is running on the retired host itself/, { world, known: { [name]: { machine: own } } });
  });
});

describe("a reason not to destroy", () => {
  const node = { unit: "origin-node", active: false, enabled: true, stale: false };
  const well = before.world.hosts[master(0)];
  const members = (isReachable(well) ? well.etcd?.members : undefined) ?? assert.fail();
  const hostWithKey = { ...change.hosts[name], credentialPaths: { files: ["/srv/tls/key"], folders: [] } };
  const withKey = { change: { ...change, hosts: { ...change.hosts, [name]: hostWithKey } } };
  const withOwnHaproxy = (line: string): World => {
    const facts = ifReachable(retiredChange.balancers["lb-0.example.com"]) ?? assert.fail();
    const config = new HaproxyConfig(facts.config.files.map((file) => ({ ...file, text: `${file.text}${line}\n` })));
    return { ...retiredChange, balancers: { [name]: { ...facts, config } } };
  };
  const cases: readonly (readonly [
    string,
    World,
    RegExp | undefined,
    Partial<Parameters<typeof findReasonNotToDestroy>[1]>?,
  ])[] = [
    ["it has left", retiredChange, undefined],
    [
      "its haproxy uses a configured key",
      withOwnHaproxy("  bind :443 ssl crt /srv/tls/"),
      /use \/srv\/tls\/key/,
      withKey,
    ],
    ["its haproxy has its own copy", withOwnHaproxy("  bind :443 ssl crt /srv/t # /srv/tls"), undefined, withKey],
    ["it cannot be reached", unreachable(retiredChange, name), /is unreachable\. .*Timed out/],
    ["its machine was never seen", retiredChange, /machine id was never recorded/, { lastUpIdentities: {} }],
    [
      "it is another machine",
      retiredChange,
      /a different machine may now answer at the address of master-3/,
      { lastUpIdentities: { [name]: { machine: machineOf("ab") } } },
    ],
    [
      "pulumi runs on it",
      retiredChange,
      /pulumi is running on the retired host itself/,
      { localMachine: machineOf(machine) },
    ],
    [
      "pulumi runs on it, and only pulumi can read the system UUID",
      retiredChange,
      /pulumi is running on the retired host itself/,
      { localMachine: withUuid },
    ],
    [
      "pulumi runs on it, and cannot read the machine id",
      retiredChange,
      /pulumi is running on the retired host itself/,
      { localMachine: { machineId: "", hostname: name } },
    ],
    ["pulumi's machine has no id", retiredChange, undefined, { localMachine: { machineId: "", hostname: "laptop" } }],
    [
      "its address is a declared node's",
      retiredChange,
      /belongs to node-9, which is listed in `openshift-masters:nodes`/,
      { change: { ...change, settings: { ...change.settings, nodes: { "node-9": { address: masterAddress(3) } } } } },
    ],
    [
      "a declared host is the same machine",
      withMaster(retiredChange, master(1), ({ identity }) => ({ identity: { ...identity, machineId: machine } })),
      /master-1\.example\.com has the same machine id/,
    ],
    ["a clone has no system UUID, but another name", withClone(master(1)), undefined, storedWithUuid],
    ["a clone has no system UUID, and the same name", withClone(name), /has the same machine id/, storedWithUuid],
    [
      "the cluster cannot be queried",
      { ...retiredChange, cluster: { unreachable: "x" } },
      /the remaining masters could not be queried/,
    ],
    [
      "the Nodes could not be listed",
      withCluster(retiredChange, { nodes: [], unknown: ["nodes: no response"] }),
      /the remaining masters could not be queried/,
    ],
    ["no member of etcd answers", withEtcd(retiredChange, { healthy: false }), /masters could not be queried/],
    ["it is a member of etcd", withEtcd(retiredChange, { members }), /still an etcd member \(id ed4f0efd277d7599\)/],
    [
      "its Node still exists",
      withCluster(retiredChange, isReachable(before.world.cluster) ? { nodes: before.world.cluster.nodes } : {}),
      /its Node object still exists/,
    ],
    [
      "its API is serving",
      withCluster(retiredChange, ({ endpoints }) => ({ endpoints: { ...endpoints, addresses: [masterAddress(3)] } })),
      /still listed in the Endpoints of the kubernetes service/,
    ],
    ["its haproxy needs none of the files", withOwnHaproxy("# /etc/origin/master/ca.crt"), undefined],
    [
      "its haproxy uses one of the files",
      withOwnHaproxy("  default-server ca-file /etc/origin/master/ca.crt"),
      /haproxy on the host still uses files/,
    ],
    ["a manifest is back", withMaster(retiredChange, name, { pods: ["apiserver.yaml"] }), /apiserver\.yaml is still/],
    ["etcd runs", withMaster(retiredChange, name, { listeners: [{ port: 2379, since: 0 }] }), /listening on port 2379/],
    [
      "the node service would start",
      withMaster(retiredChange, name, { nodeService: node }),
      /origin-node is still running or enabled/,
    ],
  ];
  for (const [what, world, why, more] of cases)
    it(what, () => {
      const objection = findReasonNotToDestroy(name, {
        world,
        change,
        lastUpIdentities: identities,
        ...more,
      });
      if (why === undefined) assert.equal(objection, undefined);
      else assert.match(objection ?? "", why);
    });
});

describe("the plan", () => {
  const keeps: Change = before.change;
  it("destroys before it reports, and shows the commands", () => {
    const [first, second, ...more] = planReport(before.world, change, resourceChain);
    assert.deepEqual([first?.do, second?.do, more], ["destroy-credentials", "report", []]);
    const commands = first?.commands?.join("\n") ?? "";
    assert.match(commands, /^shred -u -- \/etc\/origin\/master\/admin\.kubeconfig /);
    assert.match(commands, /^find \/etc\/etcd\/generated_certs -xdev -type f -exec shred -u -- \{\} \+$/m);
    assert.match(commands, /^shred -u -- ~\/\.kube\/config\* +# .* in every home folder and shreds only kubeconfigs /m);
    assert.match(
      commands,
      /^shred -u -- \/etc\/origin\/\*\* \/etc\/etcd\/\*\* \/etc\/cni\/\*\* \/etc\/calico\/\*\* +# .* shreds only private keys$/m,
    );
    assert.doesNotMatch(commands, /\.ssh|\/backup|\/tmp|\/var\/lib\/etcd/);
  });
  it("only reports with `credentials: keep`, or if the host is unreachable", () => {
    for (const [world, of] of [
      [before.world, keeps],
      [unreachable(before.world, name), change],
    ] as const)
      assert.deepEqual(
        planReport(world, of, resourceChain).map((step) => [step.do, "destroyed" in step]),
        [["report", false]],
      );
  });
  it("destroys the credentials of a host that leaves etcd only if it is neither a master nor a node", () => {
    const kinds = (world: World, of: Change) => planReport(world, leavesEtcd(of), resourceChain).map((step) => step.do);
    const staysMaster = { ...changeWithout(4, []), settings: change.settings };
    assert.deepEqual(kinds(before.world, staysMaster), ["report"]);
    assert.deepEqual(kinds(before.world, change), ["report"]);
    const withoutNode = withCluster(before.world, ({ nodes }) => ({
      nodes: nodes.filter((node) => node.name !== name),
    }));
    const [first, second] = planReport(withoutNode, leavesEtcd(change), resourceChain);
    assert.deepEqual([first?.do, second?.do === "report" && second.as], ["destroy-credentials", "etcd"]);
    assert.deepEqual(first?.commands, plannedShredCommands(destroyableCredentials(name, "/backup", "etcd")));
  });
  it("only reports on a node, which has no backup", () => {
    const leavesAsNode = withLeaving(change, asNodes({ [name]: masterAddress(3) }));
    assert.deepEqual(
      planReport(before.world, leavesAsNode, resourceChain).map((step) => step.do === "report" && step.as),
      ["node"],
    );
  });
  it("only the first report runs beside the verification, and a master's names no role", () => {
    const steps = planReport(before.world, changeWithout(4, [2, 3]), resourceChain);
    assert.deepEqual(
      steps.map((step) => [step.host, step.beside, "as" in step]),
      [
        [master(2), true, false],
        [name, undefined, false],
      ],
    );
  });
  it("the verification counts from the start of an API server only, and needs a master", () => {
    const since = 2e9;
    const listeners = [
      { port: 2379, since: since + 1 },
      { port: 8443, since },
    ];
    const world = withMaster(before.world, master(1), { listeners });
    assert.deepEqual(
      planVerification(world, change).map((step) => "since" in step && step.since),
      [since],
    );
    assert.deepEqual(planVerification(world, withStaying(change, {})), []);
  });
  it("only the leaving host's backup includes credentials outside the usual folders", () => {
    const backups = (of: Change) => planBackups(before.world, of).map((step) => step.withCredentials === true);
    assert.deepEqual(backups(change), [true, false, false, false]);
    assert.deepEqual(backups(keeps), [false, false, false, false]);
  });
  it("the setting is not an input of any resource, so changing it alone causes no update", () => {
    const inputs = (settings: Change["settings"]) =>
      declaredResources(retirementChain, settings).map((declared) => declared.inputs);
    assert.deepEqual(inputs(change.settings), inputs(keeps.settings));
  });
});
