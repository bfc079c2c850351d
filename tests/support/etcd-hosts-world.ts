/** A healthy cluster of four masters in which some or all etcd members run on dedicated hosts. */
import { type MasterFacts, masterFacts, nodeFacts } from "../../providers/cluster/master/facts.ts";
import type { World } from "../../providers/engine/model/world.ts";
import {
  type Given,
  healthyWorld,
  inventoryOfFile,
  inventoryText,
  master,
  masterAddress,
  masterParts,
  nodeAddresses,
  nodeParts,
  probed,
  runningService,
} from "./world.ts";

const count = 4;
export const etcdHost = (n: number): string => `etcd-${n}.example.com`;
export const etcdAddress = (n: number): string => `192.168.55.${41 + n}`;
const numbers = [0, 1, 2, 3];

/** The host of each etcd member, by the member's number. */
export type EtcdHosts = readonly string[];
export const threeApart: EtcdHosts = [etcdHost(0), etcdHost(1), etcdHost(2)];
/** The layout of Red Hat's example with several masters and a single etcd member. */
export const singleMember: EtcdHosts = [master(0)];
/** Two members on masters, and one on a dedicated host. */
export const mixed: EtcdHosts = [master(0), master(1), etcdHost(2)];

/** Replaces the name and address of each master whose member runs on a dedicated host with those of that host. */
const onEtcdHosts =
  (places: EtcdHosts) =>
  (text: string): string =>
    places.reduce(
      (now, name, n) =>
        name === master(n) ? now : now.replaceAll(master(n), name).replaceAll(masterAddress(n), etcdAddress(n)),
      text,
    );
const edited = (given: Given, edit: (text: string) => string): Given =>
  typeof given === "string" ? edit(given) : Array.isArray(given) ? [edit(String(given[0])), Number(given[1])] : given;

const textGiven = (given: Given | undefined): string => (typeof given === "string" ? given : "");

/** Returns the probe output for the host of member `n`. */
function memberOn(n: number, places: EtcdHosts): Record<string, Given> {
  const parts = masterParts(n, places.length);
  return Object.fromEntries(Object.entries(parts).map(([name, given]) => [name, edited(given, onEtcdHosts(places))]));
}

const ofEtcd = ["etcd.conf", "manifest", "members", "status", "health", "alarms", "v2"] as const;
export const clientUrlsOn = (places: EtcdHosts): string[] => places.map((name) => `https://${name}:2379`);

function masterOn(n: number, places: EtcdHosts): MasterFacts {
  const parts = masterParts(n, count);
  const member = places[n] === master(n) ? memberOn(n, places) : undefined;
  const without: Record<string, Given> = {
    ...Object.fromEntries(Object.entries(parts).filter(([name]) => !(ofEtcd as readonly string[]).includes(name))),
    "etcd.conf": { state: "absent" },
    pods: "apiserver.yaml\ncontroller.yaml\n",
    "etcd-data": "",
    started: textGiven(parts["started"]).replace(/^2379.*\n/, ""),
    authority: textGiven(parts["authority"]).replace(/^\/etc\/etcd.*\n/m, ""),
    trust: textGiven(parts["trust"]).replace(/^\/etc\/etcd.*\n/m, ""),
    certificates: "",
  };
  const config = textGiven(parts["master-config"]).replace(/( {2}- https.*\n)+/, () =>
    clientUrlsOn(places)
      .map((url) => `  - ${url}\n`)
      .join(""),
  );
  const flanneld = textGiven(parts["flanneld"]).replace(/(?<=ENDPOINTS=).*/, clientUrlsOn(places).join());
  const etcdParts = Object.fromEntries(ofEtcd.flatMap((name) => (member?.[name] ? [[name, member[name]]] : [])));
  return masterFacts(probed({ ...(member ? { ...parts, ...etcdParts } : without), "master-config": config, flanneld }));
}

function etcdOn(n: number, places: EtcdHosts): MasterFacts {
  const { authority, ...parts } = memberOn(n, places);
  return masterFacts(
    probed({
      ...parts,
      "machine-id": `${String(n).repeat(32)}\n`,
      "master-config": { state: "absent" },
      "master.env": { state: "absent" },
      flanneld: { state: "absent" },
      manifest: { state: "absent" },
      "service:etcd": runningService,
      "service:origin-node": "",
      "service:flanneld": "",
      pods: "ls: cannot access '/etc/origin/node/pods': No such file or directory\n",
      started: textGiven(parts["started"]).split("\n")[0] ?? "",
      authority: textGiven(authority).replace(/^\/etc\/origin.*\n/m, ""),
      trust: textGiven(parts["trust"]).replace(/^\/etc\/origin.*\n/m, ""),
      ready: "healthz/ready\n\n000\n",
    }),
  );
}

/** Returns the entries of the setting `etcd.hosts`. */
export const etcdHostLines = (places: EtcdHosts): Record<string, { address: string }> =>
  Object.fromEntries(
    numbers.filter((n) => places[n] === etcdHost(n)).map((n) => [etcdHost(n), { address: etcdAddress(n) }]),
  );

/** @param declared whether the dedicated etcd hosts are in the configuration, and therefore have facts */
export function worldWithEtcdOn(places: EtcdHosts, leaving: readonly number[] = [], declared = true): World {
  const others = numbers.filter((n) => places[n] === etcdHost(n));
  return {
    ...healthyWorld(count, leaving.map(master)),
    hosts: Object.fromEntries([
      ...numbers.map((n) => [master(n), masterOn(n, places)] as const),
      ...(declared ? others.map((n) => [etcdHost(n), etcdOn(n, places)] as const) : []),
    ]),
    nodes: Object.fromEntries(
      Object.keys(nodeAddresses).map((name) => [
        name,
        nodeFacts(
          probed({ ...nodeParts(name, count), flanneld: `FLANNEL_ETCD_ENDPOINTS=${clientUrlsOn(places).join()}\n` }),
        ),
      ]),
    ),
    inventory: inventoryOfFile(
      "/srv/stack/hosts",
      inventoryText(count).replace(`master-[0:${count - 1}].example.com`, places.join("\n")),
    ),
  };
}
