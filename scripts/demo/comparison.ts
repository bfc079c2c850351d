/** Builds a table that shows where each master is listed before and after the retirement. */
import { type LabHosts, isMasterName, qualifiedName } from "../../lab/cluster.ts";
import { inventoryGroups, readInventories } from "../../providers/formats/inventory/files.ts";
import { alignColumns } from "../../providers/remote/record/show.ts";

export interface MasterMentions {
  /** The output of `etcdctl member list`. */
  readonly members: string;
  /** The server lines of each load balancer's configuration. */
  readonly servers: Readonly<Record<string, string>>;
  /** The endpoint addresses of the kubernetes service. */
  readonly endpoints: string;
  /** The text of the Ansible inventory. */
  readonly inventory: string;
}

/** Maps each place, such as etcd or the inventory, to the masters that it lists. */
export type MastersByPlace = Readonly<Record<string, readonly string[]>>;

export function mastersByPlace(
  { members, servers, endpoints, inventory }: MasterMentions,
  hosts: LabHosts,
): MastersByPlace {
  const masters = Object.keys(hosts).filter(isMasterName);
  const byAddress = (text: string) => {
    const addresses = new Set(text.match(/\d+(?:\.\d+){3}/g));
    return masters.filter((name) => addresses.has(hosts[name] ?? ""));
  };
  const listed = inventoryGroups(readInventories([{ path: "hosts", text: inventory }]))["all"] ?? [];
  return {
    "etcd member": byAddress(members),
    ...Object.fromEntries(Object.entries(servers).map(([host, lines]) => [`backend on ${host}`, byAddress(lines)])),
    Endpoints: byAddress(endpoints),
    inventory: masters.filter((name) => listed.includes(qualifiedName(name))),
  };
}

export function comparisonTable(before: MastersByPlace, after: MastersByPlace): string {
  const places = Object.keys(before);
  const hosts = [...new Set([before, after].flatMap((state) => Object.values(state).flat()))].sort();
  const rows = hosts.map((host) => [
    host,
    ...places.map((place) => {
      const [oldValue, newValue] = [before, after].map((state) =>
        state[place]?.includes(host) === true ? "yes" : "no",
      );
      return oldValue === newValue ? (newValue ?? "") : `${oldValue} → ${newValue}`;
    }),
  ]);
  return alignColumns([["", ...places], ...rows]).join("\n");
}
