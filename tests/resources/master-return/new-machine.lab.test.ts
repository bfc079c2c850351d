/** Tests restoring a master's real tar archive on an empty machine, which is a folder behind a temporary sshd. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { appendFileSync, mkdirSync, mkdtempSync, realpathSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { locateOnHost } from "../../../providers/backup/collect-credentials.ts";
import { verifySnapshotSet } from "../../../providers/backup/collect-snapshot-sets.ts";
import { collectNewMachine } from "../../../providers/backup/new-machine/collect.ts";
import { writeSavedProject } from "../../../providers/backup/project/apply.ts";
import { hashFile, manifestPath } from "../../../providers/backup/store/local-archive.ts";
import { openTar } from "../../../providers/backup/store/open-archive.ts";
import { readEntries } from "../../../providers/backup/store/tar-entries.ts";
import { parseMasterFacts } from "../../../providers/cluster/master/facts.ts";
import { parseMissingSoftware, prerequisitesProbe } from "../../../providers/cluster/master/prerequisites.ts";
import type { MasterArchive, NewMachineFacts } from "../../../providers/cluster/master/return-facts.ts";
import type { FactSource } from "../../../providers/engine/lifecycle/fact-access.ts";
import type { ProbeContext } from "../../../providers/engine/lifecycle/probes.ts";
import type { ArchiveEntry } from "../../../providers/formats/archive-entries.ts";
import { parseBackupSetId } from "../../../providers/formats/backup-names.ts";
import { ifKnown } from "../../../providers/formats/facts.ts";
import type { CommandOptions, RemoteHost } from "../../../providers/remote/host/host.ts";
import { ConnectionPool } from "../../../providers/remote/ssh/connections.ts";
import { portCheckScript } from "../../../providers/resources/master-return/new-machine/apply-first-start.ts";
import { unpackMaster } from "../../../providers/resources/master-return/new-machine/apply.ts";
import { storeBackup } from "../../backup/stored-files.ts";
import { type Sshd, startSshd } from "../../remote/sshd.ts";
import { rowsPart } from "../../support/oc-output.ts";
import { changeWithout, emptyHostParts, probeOutput, sha256OfText } from "../../support/world.ts";
import { machineTool } from "../../support/machine-tool.ts";

const top = realpathSync(mkdtempSync(join(tmpdir(), "new-machine-")));
const machine = "0123456789abcdef0123456789abcdef";
const defaults = changeWithout(3, []).settings;
const settings = { ...defaults, backup: { ...defaults.backup, directory: join(top, "backup") } };
let sshd: Sshd;
let connections: ConnectionPool;
before(async () => {
  sshd = await startSshd();
  connections = new ConnectionPool(sshd.settings());
});
after(async () => {
  await connections.close();
  await sshd.stop();
  rmSync(top, { recursive: true, force: true });
});

const shell = (script: string, cwd = top): string => execFileSync("sh", ["-ec", script], { cwd, encoding: "utf8" });
const pem = "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n";
const oldMaster = `put() { mkdir -p "$(dirname "$1")"; printf '%s\\n' "\${2:-$1}" >"$1"; }
for file in etc/origin/master/master-config.yaml etc/origin/master/a.key etc/origin/node/pods/etcd.yaml etc/sysconfig/docker \\
  etc/sysconfig/network-scripts/ifcfg-eth0 etc/pki/entitlement/a.pem etc/pki/ca-trust/source/anchors/a.crt srv/audit/policy \\
  etc/origin/node/certificates/client-2026.pem etc/systemd/system/origin-node.service usr/local/bin/master-restart \\
  etc/sysconfig/KUBELET_HOSTNAME_OVERRIDE etc/origin/openvswitch/conf.db etc/cni/net.d/80-openshift-network.conf; do put $file; done
put etc/origin/node/pods/apiserver.yaml 'spec:
  containers:
  - image: r/cp:v3.11
  volumes: [{hostPath: {path: /etc/pki}}, {hostPath: {path: /srv/audit/}}]'
put etc/origin/master/ca.crt '# the authority
${pem}'
put packages.txt origin-node-3.11.0-1.el7.x86_64
chmod 600 etc/origin/master/a.key; chmod 500 usr/local/bin/master-restart; chmod 700 etc/origin
ln etc/origin/master/a.key etc/origin/master/b.key; ln -s client-2026.pem etc/origin/node/certificates/client-current.pem`;

async function archived(name: string, year: number, more = ""): Promise<string> {
  const [archive, tree] = [
    join(top, name, `${name}-${year}0101-000000-abcdef.tar.gz`),
    mkdtempSync(join(top, "tree-")),
  ];
  mkdirSync(join(top, name), { recursive: true });
  const names =
    "etc/origin etc/sysconfig etc/pki etc/cni etc/multipath.conf srv/audit etc/systemd/system/* usr/local/bin/*";
  const paths = shell(`${oldMaster}\n${more}\nls -d ${names} 2>/dev/null || :`, tree).trim().split("\n");
  shell(`${machineTool("tar")} --sort=name -czf ${archive} *.txt ${paths.join(" ")}`, tree);
  const entries: ArchiveEntry[] = [];
  await readEntries(await openTar(archive), { each: (entry) => entries.push(entry) });
  const about = {
    host: name,
    machineId: "ab",
    takenAt: `${year}-01-01T00:00:00.000Z`,
    paths: paths.map((path) => `/${path}`),
  };
  writeFileSync(manifestPath(archive), JSON.stringify({ ...about, sha256: await hashFile(archive), entries }));
  return archive;
}

/** Collects the facts of a machine that has no files, no OpenShift packages and no images. */
function collectEmptyMachine(
  name: string,
  hasMultipathConf = false,
  hasPeer = true,
  namedSet?: string,
): Promise<NewMachineFacts> {
  const own = `file 600 0 0 ${"0".repeat(64)}`;
  const files = (list: Buffer): string =>
    [...String(list).matchAll(/(\d+)\0([^\0]*)\0[^\0]*\0/g)]
      .map(([, n = "", path]) => `${n} ${hasMultipathConf && path === "etc/multipath.conf" ? own : "absent"}\n`)
      .join("");
  const ask = (_script: string, { stdin }: CommandOptions) =>
    Promise.resolve({
      stdout: stdin
        ? files(stdin as Buffer)
        : probeOutput({
            "etcd-data": "there\n",
            "backup-size": "",
            packages: "bash-4.2-1.x86_64\n",
            images: "",
            runtime: "docker",
            sandbox: "",
          }),
    });
  const peer = {
    ask: () =>
      Promise.resolve({
        stdout: probeOutput({ sandbox: rowsPart(), "openshift-sdn": rowsPart(), "openshift-node": rowsPart() }),
      }),
  } as unknown as RemoteHost;
  const session = { settings, archive: top, namedSet, once: (_name, work) => work() } as FactSource;
  return collectNewMachine(
    session,
    { name, ask } as unknown as RemoteHost,
    parseMasterFacts(probeOutput(emptyHostParts())),
    hasPeer ? [peer] : [],
  );
}

async function archiveFor(name: string, hasMultipathConf = false): Promise<MasterArchive> {
  const { archive } = await collectEmptyMachine(name, hasMultipathConf);
  return "unknown" in archive ? assert.fail(archive.unknown) : archive;
}

describe("the archive", () => {
  it("without a peer, gives the API's port and the kubelet's expiry, and a saved project gives the images", async () => {
    await archived(
      "alone",
      2025,
      `put etc/origin/master/master-config.yaml 'servingInfo: { bindAddress: "[::]:443" }'
      certificate() { openssl req -x509 -newkey rsa:2048 -nodes -keyout k.pem -subj /CN=n -days $1 2>/dev/null; }
      put etc/origin/master/admin.kubeconfig "    client-certificate-data: $(certificate 2 | base64 -w0)"
      put etc/origin/node/node.kubeconfig '    client-certificate: certificates/own.pem'
      cd etc/origin/node/certificates; certificate 3 >c.pem; ln -s /etc/origin/node/certificates/c.pem own.pem
      certificate 1 >kubelet-client-current.pem; cd ../../../..`,
    );
    const collect = () => collectEmptyMachine("alone", false, false);
    const { facts, archive } = await collect();
    const days = ((facts.certificates.at(-1)?.ends ?? 0) - Date.now() / 1000) / 86_400;
    assert.deepEqual(
      [facts.apiPort, Math.round(days), ifKnown(archive)?.lacks.images],
      [443, 3, ["docker pull r/cp:v3.11"]],
    );
    const images = { node: { daemonSetImages: ["r/node:1"] }, digests: { "r/cp:v3.11": "r/cp@sha256:ab" } };
    const place = { archive: top, directory: "/backup", date: "20250101", run: "000000-abcdef" };
    await writeSavedProject({ format: 1, settings: {}, gaps: [], images }, "alone", place);
    await writeSavedProject({ format: 1, settings: {}, gaps: [] }, "alone", { ...place, date: "20250102" });
    assert.deepEqual(ifKnown((await collect()).archive)?.lacks.images, [
      "docker pull r/cp@sha256:ab && docker tag r/cp@sha256:ab r/cp:v3.11",
      "docker pull r/node:1",
    ]);
    appendFileSync(join(top, "alone/project-alone-20250101-000000-abcdef.json.gz"), "altered");
    assert.match(
      ifKnown((await collect()).archive)?.unreadDigests?.join() ?? "",
      /20250101.* does not match its manifest/,
    );
  });

  it("is named for each encryption key that a snapshot of its set needs", async () => {
    const keys = "[{ name: used, secret: YQ== }, { name: spare, secret: Yg== }]";
    const archive = await archived(
      "keys",
      2019,
      `put etc/origin/master/master-config.yaml 'kubernetesMasterConfig: { apiServerArguments: { experimental-encryption-provider-config: [e.yaml] } }'
      put etc/origin/master/e.yaml 'resources: [{ resources: [secrets], providers: [{ aescbc: { keys: ${keys} } }] }]'`,
    );
    const set = parseBackupSetId(archive);
    const snapshot = storeBackup({ archive: top }, "etcd-snapshot", "keys", set);
    const pages = "\0k8s:enc:aescbc:v1:used:\x01\0k8s:enc:aescbc:v1:retired:\x02";
    writeFileSync(snapshot.archive, pages);
    writeFileSync(
      manifestPath(snapshot.archive),
      JSON.stringify({ ...snapshot, sha256: sha256OfText(pages), bytes: pages.length }),
    );
    const context = { archive: top, settings, once: (_name, work) => work() } as ProbeContext;
    const needed = async (where = context) =>
      (await verifySnapshotSet(where, set)).keys.map(({ name, saved }) => [name, saved?.archive]);
    assert.deepEqual(await needed(), [["used", archive]]);
    // Another master's archive is only off-site, and cannot be fetched from this store.
    const store = { setNamed: () => ({ files: [{ kind: "master", host: "other" }] }) };
    const once = (name: string, work: () => unknown) => Promise.resolve(name === "off-site" ? { store } : work());
    assert.deepEqual(await needed({ ...context, once } as ProbeContext), [
      ["retired", undefined],
      ["used", archive],
    ]);
    appendFileSync(archive, "altered");
    assert.deepEqual(await needed(), [
      ["retired", undefined],
      ["used", undefined],
    ]);
  });

  it("says where to look for etcd data that survived the reinstallation", async () => {
    await archived("g", 2025);
    assert.equal((await collectEmptyMachine("g")).facts.etcdData, true);
  });

  it("is the newest intact one, and the machine's facts are computed as if it were restored", async () => {
    await archived("a", 2023);
    const newest = await archived("a", 2024);
    appendFileSync(await archived("a", 2025), "altered");
    await archived("a", 2026, "rm etc/origin/node/pods/apiserver.yaml");
    const { archive, passedOver, lacks } = await archiveFor("a");
    assert.equal(archive, newest);
    assert.match(passedOver.join(), /^The archive \S+a-2025\S+\.tar\.gz is damaged or was modified/);
    assert.deepEqual(
      [lacks.packages, lacks.images],
      ["yum install origin-node-3.11.0-1.el7.x86_64", ["docker pull r/cp:v3.11"]],
    );
    const { facts } = await collectEmptyMachine("a");
    assert.deepEqual([facts.disabledPods, facts.nodeService?.unit], [["apiserver.yaml", "etcd.yaml"], "origin-node"]);
    assert.equal(facts.trust.openshift[1], sha256OfText(pem));
  });

  it("is that of the named set, if that set has one", async () => {
    const [older, newer] = [await archived("n", 2024), await archived("n", 2025)];
    for (const [year, expected] of [
      [2024, older],
      [2023, newer],
    ] as const) {
      const { archive } = await collectEmptyMachine("n", false, true, `${year}0101-000000-abcdef`);
      assert.equal("archive" in archive && archive.archive, expected);
    }
  });

  it("is not one with a damaged manifest or a future date, and both are reported", async () => {
    const whole = await archived("d", 2024);
    writeFileSync(manifestPath(await archived("d", 2025)), '{"host":');
    await archived("d", 2999);
    const { archive, passedOver } = await archiveFor("d");
    assert.equal(archive, whole);
    assert.match(
      passedOver.join(),
      /^The manifest of \S+d-2025\S+ is missing or damaged\.,\S+d-2999\S+ is dated in the future\.$/,
    );
  });

  it("of an earlier release works, and a note lists what it lacks", async () => {
    await archived("e", 2024);
    assert.match(
      String((await archiveFor("e")).notes),
      /copy \/etc\/firewalld, \/etc\/multipath\.conf, \/etc\/tuned from another master to e\. .* did not save these settings/,
    );
  });

  it("does not replace the machine's own multipath.conf", async () => {
    await archived("f", 2024, "put etc/multipath.conf; put absent.txt '/etc/firewalld\n/etc/tuned'");
    const [without, withOwn] = [await archiveFor("f"), await archiveFor("f", true)];
    assert.deepEqual([without.paths.includes("/etc/multipath.conf"), without.notes], [true, []]);
    assert.ok(!withOwn.paths.includes("/etc/multipath.conf"));
    assert.match(
      String(withOwn.notes),
      /^\/etc\/multipath\.conf will not be restored on f\. The new machine has its own settings in this file/,
    );
  });

  const cases: [string, string | undefined, RegExp][] = [
    ["none", undefined, /no intact backup archive of none/],
    [
      "older",
      "rm -r etc/systemd usr",
      /lacks the node service's systemd unit or \/usr\/local\/bin\/master-restart\. .* before release 0\.8\.0/,
    ],
    [
      "atomic",
      "echo WorkingDirectory=/var/lib/containers/atomic/node.0 >etc/systemd/system/origin-node.service",
      /is from an Atomic Host/,
    ],
    [
      "linked",
      "ln etc/pki/entitlement/a.pem srv/audit/x",
      /hard link \S*srv\/audit\/x\S* In the backup archive, this link points to \S*\/etc\/pki\/entitlement\/a\.pem\S* which this program does not restore/,
    ],
  ];
  for (const [name, more, message] of cases)
    it(`is rejected: ${name}`, async () => {
      if (more !== undefined) await archived(name, 2025, more);
      assert.match(JSON.stringify((await collectEmptyMachine(name)).archive), message);
    });
});

describe("restoring the archive", () => {
  const listing =
    "find . ! -type d -printf '%p %m %n %l\\n' | LC_ALL=C sort; stat -c '%n %a' etc/origin var/lib/etcd srv/data srv/data/etcd";

  async function emptyMachine(name: string) {
    await archived(name, 2025);
    const [root, due] = [mkdtempSync(join(top, "root-")), await archiveFor(name)];
    shell(
      `mkdir -p etc/sysconfig srv usr var; echo ${machine} >etc/machine-id; echo packaged >etc/sysconfig/docker; chmod 644 etc/machine-id`,
      root,
    );
    const host = connections.host({ name, address: "127.0.0.1" });
    return {
      root,
      unpack: (id: string) =>
        unpackMaster(
          host,
          { ...due, privateFolders: ["/srv/data/etcd"] },
          { settings, machine: { machineId: id }, run: "1-a", root },
        ),
    };
  }

  it("restores modes and links, disables the manifests, omits hardware and SDN state, and is safe to repeat", async () => {
    const { root, unpack } = await emptyMachine("b");
    await unpack(machine);
    const first = shell(listing, root);
    assert.deepEqual(
      first
        .replaceAll(/ 6[46]4 1 $| $/gm, "")
        .trim()
        .split("\n"),
      [
        "./etc/machine-id",
        "./etc/origin/master/a.key 600 2",
        "./etc/origin/master/b.key 600 2",
        "./etc/origin/master/ca.crt",
        "./etc/origin/master/master-config.yaml",
        "./etc/origin/node/certificates/client-2026.pem",
        "./etc/origin/node/certificates/client-current.pem 777 1 client-2026.pem",
        "./etc/origin/node/pods/disabled/apiserver.yaml",
        "./etc/origin/node/pods/disabled/etcd.yaml",
        "./etc/pki/ca-trust/source/anchors/a.crt",
        "./etc/sysconfig/KUBELET_HOSTNAME_OVERRIDE",
        "./etc/sysconfig/docker",
        "./etc/sysconfig/docker.before-restore-1-a 600 1",
        "./etc/systemd/system/origin-node.service",
        "./srv/audit/policy",
        "./usr/local/bin/master-restart 500 1",
        "etc/origin 700",
        "var/lib/etcd 700",
        "srv/data 755",
        "srv/data/etcd 700",
      ],
    );
    await unpack(machine);
    assert.equal(shell(listing, root), first);
  });

  it("writes nothing to a machine with a different id", async () => {
    const { root, unpack } = await emptyMachine("c");
    await assert.rejects(unpack("f".repeat(32)), /No files were restored, because its machine id is 0123/);
    assert.equal(shell("ls etc", root), "machine-id\nsysconfig\n");
  });
});

describe("credentials", () => {
  const place = (links: string, path: string) => {
    const root = mkdtempSync(join(top, "root-"));
    shell(links, root);
    const entry: ArchiveEntry = { path, type: "file", mode: "0600", uid: 0, gid: 0, size: 0 };
    const host = connections.host({ name: "atomic", address: "127.0.0.1" });
    return locateOnHost(host, [{ entry, bytes: Buffer.alloc(0) }], root);
  };

  it("follow Atomic Host's link from /root", async () => {
    const { differences } = await place("mkdir -p var/roothome/.kube; ln -s var/roothome root", "root/.kube/config");
    assert.deepEqual(
      differences.map(({ entry, state }) => [entry.path, state]),
      [["var/roothome/.kube/config", "new"]],
    );
  });

  it("do not follow a link that a user may have made", () =>
    assert.rejects(
      place("mkdir -p home/u etc; ln -s ../../etc home/u/.kube", "home/u/.kube/config"),
      /has a parent folder that is a symbolic link/,
    ));
});

describe("packages and images", () => {
  const lacksOn = (tools: string, listed: string) =>
    parseMissingSoftware(
      shell(
        `timeout() { shift; "$@"; }\n${tools}\n${prerequisitesProbe(["r/a:1", "r/b:1"], "r/pod:1").replace("/etc/crio/", "")}`,
      ),
      listed,
      ["r/a:1", "r/b:1"],
    );

  it("needs the same OpenShift version and any version of its dependencies, and only reports other packages", () => {
    const tools = `rpm() { printf '%s\\n' atomic-openshift-node-3.11.43-1.git.0.el7.x86_64 docker-1.13.1-209.el7.x86_64; }
docker() { [ "$3" = r/a:1 ] || ! echo "Error: No such image: $3" >&2; }; systemctl() { false; }`;
    const listed =
      "atomic-openshift-node-3.11.784-1.git.0.el7.x86_64\r\ndocker-1.13.1-75.el7.x86_64\nflannel-0.7.1-4.el7.x86_64\nkernel-3.10.0-1.el7.x86_64\nkernel-3.10.0-2.el7.x86_64\n$(reboot)-1-1\n";
    assert.deepEqual(lacksOn(tools, listed), {
      packages: "yum install atomic-openshift-node-3.11.784-1.git.0.el7.x86_64 flannel",
      tool: "docker",
      images: ["r/b:1", "r/pod:1"],
      optionalMissing: ["kernel"],
    });
  });

  it("queries cri-o if it is running, and dpkg if rpm lists nothing", () => {
    const { packages, tool, images } = lacksOn(
      `rpm() { :; }; crictl() { [ "$2" = r/b:1 ] || ! echo "no such image $2 present" >&2; }; systemctl() { :; }; echo 'pause_image = "r/pause:1"' >crio.conf`,
      "cri-o\t1.11\ndash\t0.1\n",
    );
    assert.deepEqual([packages, tool, images], ["apt-get install cri-o", "crictl", ["r/a:1", "r/pause:1"]]);
  });

  it("does not call an image missing if docker cannot be asked", () =>
    assert.throws(
      () => lacksOn("docker() { ! echo Cannot connect >&2; }; systemctl() { false; }", ""),
      /Cannot connect/,
    ));

  it("rejects truncated output", () =>
    assert.throws(() => parseMissingSoftware("", "", []), /response was empty or cut off/));
});

it("distinguishes a port that accepts connections from a free port", async () => {
  const server = createServer((socket) => socket.destroy());
  await once(server.listen(0, "127.0.0.1"), "listening");
  const { port } = server.address() as { port: number };
  assert.equal(shell(portCheckScript("127.0.0.1", [port])), `${port} open\n`);
  await once(server.close(), "close");
  assert.equal(shell(portCheckScript("127.0.0.1", [port])), `${port} free\n`);
});
