/** Runs the real probes against small file systems, in a mount and network namespace of their own. */
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { describe, it } from "node:test";
import { promisify } from "node:util";
import { probeFitness } from "../../../providers/cluster/host/collect.ts";
import {
  type FitnessFacts,
  type FitnessQuery,
  fitnessProbe,
  parseFitnessFacts,
} from "../../../providers/cluster/host/fitness.ts";
import { parseMasterFacts } from "../../../providers/cluster/master/facts.ts";
import { masterProbe } from "../../../providers/cluster/master/probe.ts";
import { masterPaths, volumeFolderName } from "../../../providers/cluster/paths.ts";
import { sh } from "../../../providers/formats/text/quote.ts";
import { sshCommandLine } from "../../../providers/remote/ssh/command-line.ts";
import { machineTool } from "../../support/machine-tool.ts";

/** `hang` mounts a FUSE file system whose server never answers. `pod` listens on a port, and has its own /mnt/private. */
const prelude = String.raw`set -e; mount -t tmpfs none /mnt; cd /mnt; mkdir bin private; cp -a /etc etc; mount --bind etc /etc
rm -rf /etc/origin; mkdir -p ${masterPaths.pods} ${masterPaths.masterFolder}; PATH=/mnt/bin:$PATH
disk() { mkdir "$1"; mount -t tmpfs -o "$2" none "$1"; }
hang() { mkdir -p "$1"; exec {fd}<>/dev/fuse; mount -i -t fuse -o fd=$fd,rootmode=40000,user_id=0,group_id=0 none "$1"; }
fake() { printf '#!/bin/sh\n%s\n' "$2" >"$1"; chmod +x "$1"; }
pod() { mkfifo up; export -f fake
  unshare -m bash -c "mount -t tmpfs none private; $2; exec $NODE -e 'net.createServer((client) => client.destroy()).listen($1, () => console.log())'" >up &
  read -r <up; }`;

async function runInNamespace(setup: string, script: string): Promise<string> {
  const args = ["-mnpf", "--mount-proc", "bash", "-c", `${prelude}\n${setup}\nsh -c "$0" | cat`, script];
  const env = { ...process.env, NODE: process.execPath, LC_ALL: "C" };
  return (await promisify(execFile)(machineTool("unshare"), args, { env })).stdout;
}

const nothingAsked: FitnessQuery = { paths: [], pods: false, mounts: false, files: [], peers: [] };
const fitnessQueryWith = (asked: Partial<FitnessQuery>): FitnessQuery => ({ ...nothingAsked, ...asked });

async function fitnessAfter(setup: string, asked: Partial<FitnessQuery>): Promise<FitnessFacts> {
  const query = fitnessQueryWith(asked);
  return parseFitnessFacts(await runInNamespace(setup, fitnessProbe(query)), query);
}

const disks = `disk ro ro; disk full size=4k,nr_inodes=50; echo >full/a; disk few size=1m,nr_inodes=1; hang nfs; ln -s ro/a link`;

describe("the probes on a sick host", { concurrency: true }, () => {
  it("tell full, read-only and hanging disks apart, and wait for a hanging one only once", async () => {
    const paths = ["ro/new/it's", "link", "full/a", "few", "nfs/a", "nfs/b"].map((path) => `/mnt/${path}`);
    const { space } = await fitnessAfter(disks, { paths });
    assert.deepEqual(
      paths.map((path) => space[path]),
      ["read-only", "read-only", { bytes: 0, inodes: 48 }, { bytes: 2 ** 20, inodes: 0 }, "hung", undefined],
    );
  });

  for (const folder of ["ro", "full", "few", "nfs"])
    it(`find no space for a backup on the disk "${folder}"`, async () => {
      const script = masterProbe({ address: "127.0.0.1", backupFolder: `/mnt/${folder}/backup` });
      assert.equal(parseMasterFacts(await runInNamespace(disks, script), () => undefined).freeForBackup, 0);
    });

  it("find that NFS gave the backup folder to another user, and ask the API at its own address", async () => {
    const setup = `mkdir backup; chown nobody backup
fake bin/stat '[ "$2" != %T ] || exec echo nfs; exec /usr/bin/stat "$@"'
fake bin/curl 'case $* in *//127.0.0.11:8443/*) printf "ok\\n200" ;; *) printf "\\n000" ;; esac'
echo 'servingInfo: { bindAddress: 127.0.0.11:8443 }' >${masterPaths.masterConfig}`;
    const script = masterProbe({ address: "127.0.0.1", backupFolder: "/mnt/backup" });
    const facts = parseMasterFacts(await runInNamespace(setup, script), () => undefined);
    assert.deepEqual([facts.freeForBackup, facts.isRootSquashed, facts.readiness.ready], [0, true, true]);
  });

  it("start in / if the home folder is closed to them, as it is to root on NFS", async () => {
    const line = sshCommandLine("find /mnt -maxdepth 0 2>&1; pwd", { become: false, stdin: false });
    const script = sh`cd /mnt/private && chmod 700 . && exec setpriv --reuid 65534 sh -c ${line}`;
    assert.equal(await runInNamespace(":", script), "/mnt\n/\n");
  });

  it("report the space for a backup as unknown if df fails", async () => {
    const script = masterProbe({ address: "127.0.0.1", backupFolder: "/mnt/few" });
    const factsAfter = async (setup: string) => parseMasterFacts(await runInNamespace(setup, script), () => undefined);
    assert.equal((await factsAfter("disk few size=1m")).freeForBackup, 2 ** 20);
    assert.match((await factsAfter("fake bin/df 'echo no df >&2; exit 1'")).notChecked?.join() ?? "", /no df/);
  });

  it("name every pod volume that hangs", async () => {
    const paths = ["a", "b"].map((uid) => `/mnt/${volumeFolderName}/pods/${uid}/volumes/data`);
    const { hungMounts } = await fitnessAfter(paths.map((path) => `hang ${path}`).join("\n"), { mounts: true });
    assert.deepEqual(hungMounts.toSorted(), paths);
  });

  it("ask the runtime that the kubelet uses", async () => {
    const clients = "fake bin/docker 'exec sleep 600'; fake bin/crictl 'echo no socket >&2; exit 1'";
    const crio = `echo '- /var/run/crio/crio.sock' >${masterPaths.nodeFolder}/node-config.yaml`;
    assert.equal((await fitnessAfter(clients, { pods: true })).runtimeError, "timed out");
    assert.equal((await fitnessAfter(`${clients}; ${crio}`, { pods: true })).runtimeError, "no socket");
  });

  // Each case has the answers to `ps` for the API server, to `inspect` and to `exec`.
  const runtimes: Record<string, [string, string, string, string | undefined]> = {
    "lists from memory, but cannot exec": ["echo 1", ":", "sleep 600", "timed out"],
    "cannot inspect": ["echo 1", "echo deadlock >&2; false", ":", "deadlock"],
    "has no control plane container": [":", "false", "false", undefined],
    "had a container that has just exited": ["[ -e /mnt/gone ] || echo 1", ":", "touch /mnt/gone; false", undefined],
    works: ["echo 1; echo 2", "[ $2 = 1 ]", "[ $2 = 1 ]", undefined],
  };
  for (const [situation, [list, inspect, exec, error]] of Object.entries(runtimes))
    it(`judge a runtime that ${situation}`, async () => {
      const docker = `case "$*" in ps*=api) ${list} ;; inspect*) ${inspect} ;; exec*) ${exec} ;; esac`;
      assert.equal((await fitnessAfter(`fake bin/docker '${docker}'`, { pods: true })).runtimeError, error);
    });

  const volume = `/mnt/${volumeFolderName}/pods/a/volumes/data`;
  for (const [part, stall, asked] of [
    ["disk", "hang nfs", { paths: ["/mnt/nfs/a"] }],
    ["volume", `hang ${volume}`, { mounts: true }],
    ["runtime", "fake bin/docker 'exec sleep 600'", { pods: true }],
  ] as const)
    it(`report a ${part} as hung only if it times out twice`, async () => {
      const isHungAfter = async (...setups: string[]): Promise<boolean> => {
        const ask = async (script: string) => {
          const stdout = await runInNamespace(setups.shift() ?? assert.fail("asked too often"), script);
          return { code: 0, stdout, stderr: "", bytes: Buffer.from(stdout), took: 0 };
        };
        const facts = await probeFitness({ name: "m0", ask, run: ask }, fitnessQueryWith(asked));
        assert.ok(!("unknown" in facts), JSON.stringify(facts));
        return facts.space["/mnt/nfs/a"] === "hung" || facts.hungMounts.length > 0 || facts.runtimeError !== undefined;
      };
      const healthy = "fake bin/docker :";
      const verdicts = [isHungAfter(healthy), isHungAfter(stall, healthy), isHungAfter(stall, stall)];
      assert.deepEqual(await Promise.all(verdicts), [false, false, true]);
    });

  it("report the runtime as not checked if its client is missing", async () => {
    const setup = `while client=$(command -v docker) && [ -x "$client" ]; do mount --bind /dev/null "$client"; done`;
    const { runtimeError, notChecked } = await fitnessAfter(setup, { pods: true });
    assert.deepEqual([runtimeError, notChecked], [undefined, ["its container runtime (docker is not installed)"]]);
  });

  it("read the manifests that the kubelet reads, however they were saved", async () => {
    const setup = String.raw`cd ${masterPaths.pods}; mkdir disabled
printf 'metadata:\n  name: master-api\n  namespace: kube-system\n' | tee apiserver.yaml .swp disabled/a >'a copy~'
{ printf '\357\273\277'; sed 's/$/\r/' apiserver.yaml; } >windows; tr '\n' '\r' <apiserver.yaml >mac
echo '{"metadata": {"name": "other"}}' >other.json; echo '{ notes' >README; : >empty`;
    const api = "kube-system/master-api";
    assert.deepEqual((await fitnessAfter(setup, { pods: true })).manifests, {
      "a copy~": api,
      "apiserver.yaml": api,
      "other.json": "default/other",
      windows: api,
      mac: api,
    });
  });

  it("look for configured files where the pod looks", async () => {
    const [lost, onHost, inImage] = [
      `${masterPaths.masterFolder}/lost`,
      "/mnt/private/host",
      "/mnt/private/image",
    ] as const;
    const files = [{ port: 8443, paths: [lost, onHost, inImage, "/etc/passwd"] }];
    const running = await fitnessAfter(`touch ${onHost}; pod 8443 'touch ${inImage}'`, { files });
    assert.deepEqual(running.missingFiles, { [lost]: "missing", [onHost]: "unmounted" });
    assert.deepEqual((await fitnessAfter("", { files })).missingFiles, { [lost]: "missing" });
  });

  it("count a host as cut off only if no peer accepts a connection", async () => {
    const peers = ["https://127.0.0.1:2380", "https://127.0.0.1:2381"];
    assert.equal((await fitnessAfter("ip link set lo up", { peers })).isCutOff, true);
    assert.equal((await fitnessAfter("ip link set lo up; pod 2381 :", { peers })).isCutOff, undefined);
  });

  it("reach the pod's etcdctl while the runtime hangs, and stop at etcd's first failure", async () => {
    const setup = `fake bin/docker 'exec sleep 600'; fake bin/oc 'exec sleep 600'
[ ! -e /usr/bin/etcdctl ] || mount --bind /dev/null /usr/bin/etcdctl
pod 2379 "PATH=/mnt/private:$PATH; fake private/etcdctl 'echo asked >>/mnt/log; echo context deadline exceeded; exit 1'"`;
    const probe = masterProbe({ address: "127.0.0.1", backupFolder: "/mnt" });
    const output = await runInNamespace(setup, `${probe}\ncat /mnt/log`);
    assert.equal(parseMasterFacts(output, () => undefined).etcdOutput, "context deadline exceeded");
    assert.deepEqual(output.match(/^asked$/gm), ["asked"]);
  });
});
