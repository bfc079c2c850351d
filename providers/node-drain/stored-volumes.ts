/** Asks the cluster for the volumes whose data lies on leaving hosts. */
import type { PodFacts } from "../openshift/cluster/facts.ts";
import { clusterShell } from "../openshift/cluster/oc-environment.ts";
import { type Unknown, partInBrief, partLines } from "../openshift/host/facts.ts";
import { answerParts, scriptInParts } from "../openshift/host/framed-answers.ts";
import { quote } from "../text/quote.ts";

export interface StoredVolume {
  readonly name: string;
  /** Who has claimed it, `namespace/name`; empty: nobody. */
  readonly claim: string;
  /** The leaving host. */
  readonly host: string;
  /** Nobody else has the data. */
  readonly only: boolean;
}

const volumeFields = [
  "{.metadata.name}",
  "{.spec.claimRef.namespace}/{.spec.claimRef.name}",
  // endpoints of a dynamically made volume lie in the namespace of its claim
  "{.spec.glusterfs.endpointsNamespace}",
  "{.spec.glusterfs.endpoints}",
  "{.spec.local.path}",
  "{.spec.nodeAffinity.required.nodeSelectorTerms[*].matchExpressions[*].values[*]}",
  "{.spec.cephfs.monitors[*]} {.spec.rbd.monitors[*]}",
].join('{"|"}');

/** @param addresses of the hosts that leave */
export const volumeProbe = (addresses: readonly string[]): string =>
  scriptInParts(`${clusterShell}
naming() { found=$(o get endpoints --all-namespaces -o ${quote('jsonpath={range .items[*]}{.metadata.namespace}/{.metadata.name}|{.subsets[*].addresses[*].ip}{"\\n"}{end}')}) || { printf %s "$found"; return 1; }
  printf '%s\\n' "$found" | grep -Fw ${addresses.map((address) => `-e ${quote(address)}`).join(" ")} || :; }
checked volumes o get persistentvolumes -o ${quote(`jsonpath={range .items[*]}${volumeFields}{"\\n"}{end}`)}
checked endpoints naming`);

/** @param hosts those that leave: name → addresses and other names */
export function volumeFacts(
  stdout: string,
  hosts: Readonly<Record<string, readonly string[]>>,
): readonly StoredVolume[] | Unknown {
  const parts = answerParts(stdout);
  const rows = (name: string) => partLines(parts.get(name)).map((line) => line.split("|"));
  for (const name of ["volumes", "endpoints"]) {
    const part = parts.get(name);
    if (part?.state !== 0) return { unknown: part === undefined ? "no answer" : partInBrief(part) };
  }
  const servedBy = new Map(rows("endpoints").map(([name = "", some = ""]) => [name, some.split(" ")]));
  return rows("volumes").flatMap(([name = "", claim = "", namespace = "", endpoints = "", local = "", ...more]) => {
    const [nodes = "", monitors = ""] = more;
    const at = `${namespace === "" ? claim.split("/")[0] : namespace}/${endpoints}`;
    const servers = [...(endpoints === "" ? [] : (servedBy.get(at) ?? [])), ...monitors.split(" ").map(withoutPort)];
    return Object.entries(hosts).flatMap(([host, addresses]): StoredVolume[] => {
      const words = [host, ...addresses];
      const only = local !== "" && nodes.split(" ").some((node) => words.includes(node));
      const isNamed = only || words.some((word) => servers.includes(word));
      return isNamed ? [{ name, claim: claim === "/" ? "" : claim, host, only }] : [];
    });
  });
}

const withoutPort = (server: string): string => server.replace(/:\d+$/, "");

/**
 * Servers of replicated storage that run as pods. Their data is on the host, and a drain leaves those of daemon sets
 * where they are: openshift-ansible's own are called `glusterfs-<name>`.
 */
const storagePodNames =
  /gluster(?!.*(?:provisioner|exporter))|ceph-(?:osd|mon)(?!itor)|portworx|^px-|storageos|quobyte/;

export const isStoragePod = ({ name, controller, phase }: PodFacts): boolean =>
  phase === "Running" && storagePodNames.test(controller === "" ? name : controller);
