/** What administrators and playbooks have left unusual about a master. An undo of its retirement must keep each. */
import { masterPaths } from "../../providers/cluster/paths.ts";
import { dropMember } from "../../providers/formats/etcd/conf.ts";
import { dropEndpoint } from "../../providers/formats/flanneld.ts";
import { dropNoProxy } from "../../providers/formats/master-config.ts";
import type { Cluster } from "./cluster.ts";
import { type Machine, nodeUnit, peerUrlOf, textOf } from "./machine.ts";
import { haproxyPath, serverLine } from "./texts.ts";

/** Edits a file as if long ago, so that no service is older than its configuration. */
function editOldFile(machine: Machine | undefined, path: string, edit: (text: string) => string): void {
  const file = machine?.files[path];
  if (machine === undefined || file === undefined) return;
  machine.files[path] = { ...file, text: edit(file.text) };
  if (machine.haproxy) machine.haproxy.loaded = textOf(machine, haproxyPath);
}

function unlist(machine: Machine | undefined, { name, address }: Machine): void {
  const identity = { name, addresses: [address] };
  editOldFile(machine, masterPaths.masterConfig, (text) => text.replace(`  - https://${name}:2379\n`, ""));
  editOldFile(machine, masterPaths.masterEnv, (text) => dropNoProxy(text, identity).text);
  editOldFile(machine, masterPaths.flanneld, (text) => dropEndpoint(text, identity).text);
  editOldFile(
    machine,
    masterPaths.etcdConf,
    (text) => dropMember(text, { name, peerURLs: [peerUrlOf({ address })] }).text,
  );
}

const peerOf = (cluster: Cluster, master: Machine): Machine | undefined =>
  cluster.servingMasters.findLast((other) => other !== master);

/** Apply these after the first `up`, which refuses a master that a load balancer lacks. */
export const masterDeviations = {
  "a cordon": (cluster, { name }) => (cluster.node(name).unschedulable = true),
  "disabled controllers": (cluster, master) => cluster.setManifest(master, "controller.yaml", "disabled"),
  "a node service that is not enabled": (_cluster, { services }) =>
    (services[nodeUnit] = { enabled: false, since: services[nodeUnit]?.since }),
  "gaps in another master's lists": (cluster, master) => unlist(peerOf(cluster, master), master),
  "gaps in its own lists": (cluster, master) => {
    const peer = peerOf(cluster, master);
    if (peer) unlist(master, peer);
  },
  "a gap in a node's flannel endpoints": ({ machines }, master) =>
    unlist(
      machines.find(({ name }) => name.startsWith("node")),
      master,
    ),
  "a gap in [etcd]": ({ inventory }, { name }) =>
    (inventory.text = inventory.text.replace(/^\[etcd\][^[]*/m, (group) => group.replace(`${name}\n`, ""))),
  "a disabled server line": ({ balancers }, master) =>
    editOldFile(balancers[0], haproxyPath, (text) => text.replace(serverLine(master, 8443).trim(), "$& disabled")),
  "a missing server line": ({ balancers }, master) =>
    editOldFile(balancers[1], haproxyPath, (text) => text.replace(serverLine(master, 8443), "")),
} satisfies Record<string, (cluster: Cluster, master: Machine) => unknown>;
