/** Storage that runs on a leaving master: refused, with the volumes that have data there. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { World } from "../../providers/change/world.ts";
import { isStoragePod, volumeFacts as volumesIn } from "../../providers/node-drain/stored-volumes.ts";
import type { PodFacts } from "../../providers/openshift/cluster/facts.ts";
import { isReachable } from "../../providers/openshift/host/facts.ts";
import { checkStoredVolumes } from "../../providers/preflight/drain.ts";
import { changeWithout, master, masterAddress, mastersOf, probed, removalPlanOf } from "../change/world.ts";
import { inTexts } from "./judged.ts";

const leavingMaster = master(3);
const answer = (volumes: string, endpoints: string): string =>
  probed({ volumes: [volumes, 0], endpoints: [endpoints, 0] });
const hosts = { [leavingMaster]: [masterAddress(3)] };

describe("which volumes have data on a host", () => {
  const cases: [what: string, volume: string, expected: object[]][] = [
    [
      "gluster, whose endpoints name it",
      "pv-1|demo/data||glusterfs-dynamic-data||| ",
      [{ name: "pv-1", claim: "demo/data", host: leavingMaster, only: false }],
    ],
    [
      "gluster, with endpoints of another namespace",
      "registry|default/registry|app-storage|heketi||| ",
      [{ name: "registry", claim: "default/registry", host: leavingMaster, only: false }],
    ],
    ["gluster elsewhere", "pv-2|demo/other||glusterfs-dynamic-other||| ", []],
    [
      "a disk of the node",
      `disk|/|||/mnt/disks/a|${leavingMaster}| `,
      [{ name: "disk", claim: "", host: leavingMaster, only: true }],
    ],
    ["a disk of another node", `disk|/|||/mnt/disks/a|${master(2)}| `, []],
    [
      "ceph, one of whose monitors it is",
      `rbd|demo/db|||||${masterAddress(2)}:6789 ${masterAddress(3)}:6789`,
      [{ name: "rbd", claim: "demo/db", host: leavingMaster, only: false }],
    ],
    ["a server outside", "nfs|demo/files||||| ", []],
  ];
  const endpoints = [
    `demo/glusterfs-dynamic-data|${masterAddress(2)} ${masterAddress(3)}`,
    `app-storage/heketi|${masterAddress(3)}`,
    `demo/glusterfs-dynamic-other|${masterAddress(1)} ${masterAddress(3)}0`,
  ];
  for (const [what, volume, expected] of cases)
    it(what, () => assert.deepEqual(volumesIn(answer(`${volume}\n`, `${endpoints.join("\n")}\n`), hosts), expected));

  it("a cluster that does not answer", () => {
    const refused = probed({ volumes: ["error: Forbidden\n", 1], endpoints: ["", 0] });
    assert.deepEqual(volumesIn(refused, hosts), { unknown: "error: Forbidden" });
  });
});

it("servers of storage are told from what only uses it", () => {
  const pod = (controller: string): PodFacts => ({
    namespace: "storage",
    name: `${controller}-x1`,
    uid: "",
    owner: "DaemonSet",
    controller,
    mirror: false,
    localData: false,
    phase: "Running",
  });
  for (const server of ["glusterfs-storage", "glusterfs-registry", "rook-ceph-osd-0", "rook-ceph-mon-a", "portworx"])
    assert.ok(isStoragePod(pod(server)), server);
  for (const other of ["glusterblock-provisioner", "csi-rbdplugin", "rook-ceph-agent", "sdn", "ceph-monitoring"])
    assert.ok(!isStoragePod(pod(other)), other);
});

describe("a leaving master that stores data", () => {
  const change = changeWithout(4, [3]);
  const gluster: PodFacts = {
    namespace: "app-storage",
    name: "glusterfs-storage-x1",
    uid: "1",
    owner: "DaemonSet",
    controller: "glusterfs-storage",
    mirror: false,
    localData: false,
    phase: "Running",
  };
  const storing = (volumes: World["volumes"]): World => {
    const { world } = removalPlanOf(4, [3]);
    assert.ok(isReachable(world.cluster));
    return {
      ...world,
      cluster: { ...world.cluster, pods: { [leavingMaster]: [gluster] } },
      ...(volumes !== undefined && { volumes }),
    };
  };
  const volume = { name: "pv-1", claim: "demo/data", host: leavingMaster, only: false };
  const judged = (world: World, acknowledged: readonly string[] = []) =>
    inTexts(checkStoredVolumes(world, changeWithout(4, [3], acknowledged), mastersOf(4)));

  it("is refused with the pod and the volumes", () =>
    assert.deepEqual(judged(storing([volume, { ...volume, name: "disk", claim: "", only: true }])).refusals, [
      `${leavingMaster} stores data of the cluster: it runs storage that no drain moves (app-storage/glusterfs-storage-x1), it has the only copy of the volume disk, it has perhaps a replica of the volume pv-1 (demo/data). Move that away first (gluster: \`heketi-cli node disable\`, then \`node remove\`), or acknowledge \`lost-replicas:${leavingMaster}\``,
    ]));

  it("acknowledged: told", () => {
    const { refusals, notes } = judged(storing([volume]), [`lost-replicas:${leavingMaster}`]);
    assert.deepEqual(refusals, []);
    assert.match(notes?.[0] ?? "", /takes its share of the cluster's storage with it: .*pv-1 \(demo\/data\)/);
  });

  it("whose volumes could not be asked for is refused until they can", () =>
    assert.match(
      judged(storing({ unknown: "no answer" })).passing?.[0] ?? "",
      /could not be asked \(no answer\); make `oc get persistentvolumes` work first/,
    ));

  it("whose Node is gone has left already", () => {
    const world = storing([volume]);
    assert.ok(isReachable(world.cluster));
    const nodes = world.cluster.nodes.filter(({ name }) => name !== leavingMaster);
    assert.deepEqual(checkStoredVolumes({ ...world, cluster: { ...world.cluster, nodes } }, change, mastersOf(4)), {
      refusals: [],
      passing: [],
      notes: [],
      routine: [],
      left: [],
      room: [],
    });
  });
});
