/** A healthy cluster of four masters in which some or all etcd members run on dedicated hosts. */
import { type MasterFacts, parseMasterFacts, parseNodeFacts } from "../../providers/cluster/master/facts.ts";
import type { World } from "../../providers/engine/model/world.ts";
import {
  type FakePart,
  healthyWorld,
  inventoryOfFile,
  inventoryText,
  master,
  masterAddress,
  masterParts,
  missingService,
  nodeAddresses,
  nodeParts,
  probeOutput,
  runningService,
} from "./world.ts";

const count = 4;
export const etcdHost = (n: number): string => `etcd-${n}.example.com`;
export const etcdAddress = (n: number): string => `192.168.55.${41 + n}`;
const numbers = [0, 1, 2, 3];

/** The host of each etcd member, by the member's number. */
export type EtcdHosts = readonly string[];
export const threeDedicatedHosts: EtcdHosts = [etcdHost(0), etcdHost(1), etcdHost(2)];
/** The layout of Red Hat's example with several masters and a single etcd member. */
export const singleMember: EtcdHosts = [master(0)];
/** Two members on masters, and one on a dedicated host. */
export const mixed: EtcdHosts = [master(0), master(1), etcdHost(2)];

/** Replaces the name and address of each master whose member runs on a dedicated host with those of that host. */
const onEtcdHosts =
  (etcdHosts: EtcdHosts) =>
  (text: string): string =>
    etcdHosts.reduce(
      (result, name, n) =>
        name === master(n) ? result : result.replaceAll(master(n), name).replaceAll(masterAddress(n), etcdAddress(n)),
      text,
    );
const edited = (given: FakePart, edit: (text: string) => string): FakePart =>
  typeof given === "string" ? edit(given) : Array.isArray(given) ? [edit(String(given[0])), Number(given[1])] : given;

const textOfPart = (given: FakePart | undefined): string => (typeof given === "string" ? given : "");

/** Returns the probe output for the host of member `n`. */
function memberParts(n: number, etcdHosts: EtcdHosts): Record<string, FakePart> {
  const parts = masterParts(n, etcdHosts.length);
  return Object.fromEntries(
    Object.entries(parts).map(([name, given]) => [name, edited(given, onEtcdHosts(etcdHosts))]),
  );
}

const etcdPartNames = ["etcd.conf", "manifest", "members", "status", "health", "alarms", "v2"] as const;
export const clientUrlsOn = (etcdHosts: EtcdHosts): string[] => etcdHosts.map((name) => `https://${name}:2379`);

function masterFactsWith(n: number, etcdHosts: EtcdHosts): MasterFacts {
  const parts = masterParts(n, count);
  const member = etcdHosts[n] === master(n) ? memberParts(n, etcdHosts) : undefined;
  const partsWithoutEtcd: Record<string, FakePart> = {
    ...parts,
    ...Object.fromEntries(etcdPartNames.map((name) => [name, { state: "absent" }])),
    pods: "apiserver.yaml\ncontroller.yaml\n",
    "etcd-data": "",
    started: textOfPart(parts["started"]).replace(/^2379.*\n/, ""),
    authority: textOfPart(parts["authority"]).replace(/^\/etc\/etcd.*\n/m, ""),
    trust: textOfPart(parts["trust"]).replace(/^\/etc\/etcd.*\n/m, ""),
    certificates: "",
  };
  const config = textOfPart(parts["master-config"]).replace(/( {2}- https.*\n)+/, () =>
    clientUrlsOn(etcdHosts)
      .map((url) => `  - ${url}\n`)
      .join(""),
  );
  const flanneld = textOfPart(parts["flanneld"]).replace(/(?<=ENDPOINTS=).*/, clientUrlsOn(etcdHosts).join());
  const etcdParts = Object.fromEntries(etcdPartNames.flatMap((name) => (member?.[name] ? [[name, member[name]]] : [])));
  return parseMasterFacts(
    probeOutput({ ...(member ? { ...parts, ...etcdParts } : partsWithoutEtcd), "master-config": config, flanneld }),
  );
}

function etcdHostFacts(n: number, etcdHosts: EtcdHosts): MasterFacts {
  const { authority, ...parts } = memberParts(n, etcdHosts);
  return parseMasterFacts(
    probeOutput({
      ...parts,
      "machine-id": `${String(n).repeat(32)}\n`,
      "full-name": "",
      addresses: "",
      "master-config": { state: "absent" },
      "master.env": { state: "absent" },
      flanneld: { state: "absent" },
      manifest: { state: "absent" },
      "service:etcd": runningService,
      "service:origin-node": missingService,
      "service:flanneld": missingService,
      pods: "",
      started: textOfPart(parts["started"]).split("\n")[0] ?? "",
      authority: textOfPart(authority).replace(/^\/etc\/origin.*\n/m, ""),
      trust: textOfPart(parts["trust"]).replace(/^\/etc\/origin.*\n/m, ""),
      ready: "healthz/ready\n\n000\n",
    }),
  );
}

/** Returns the entries of the setting `etcd.hosts`. */
export const etcdHostEntries = (etcdHosts: EtcdHosts): Record<string, { address: string }> =>
  Object.fromEntries(
    numbers.filter((n) => etcdHosts[n] === etcdHost(n)).map((n) => [etcdHost(n), { address: etcdAddress(n) }]),
  );

/** @param declared whether the dedicated etcd hosts are in the configuration, and therefore have facts */
export function worldWithEtcdOn(etcdHosts: EtcdHosts, leaving: readonly number[] = [], declared = true): World {
  const others = numbers.filter((n) => etcdHosts[n] === etcdHost(n));
  return {
    ...healthyWorld(count, leaving.map(master)),
    hosts: Object.fromEntries([
      ...numbers.map((n) => [master(n), masterFactsWith(n, etcdHosts)] as const),
      ...(declared ? others.map((n) => [etcdHost(n), etcdHostFacts(n, etcdHosts)] as const) : []),
    ]),
    nodes: Object.fromEntries(
      Object.keys(nodeAddresses).map((name) => [
        name,
        parseNodeFacts(
          probeOutput({
            ...nodeParts(name, count),
            flanneld: `FLANNEL_ETCD_ENDPOINTS=${clientUrlsOn(etcdHosts).join()}\n`,
          }),
        ),
      ]),
    ),
    inventory: inventoryOfFile(
      "/srv/stack/hosts",
      inventoryText(count).replace(`master-[0:${count - 1}].example.com`, etcdHosts.join("\n")),
    ),
  };
}
