/**
 * The quick script with which an administrator would retire the last master. It runs the vendor's steps in order,
 * handles the backups and the load balancers in parallel, and restarts the APIs one by one, waiting until each is
 * ready. It checks only haproxy.cfg, the member list and readiness, and stops at the first command that fails.
 */
import { everyHost, qualifiedName } from "../lab/cluster.ts";
import { apiProcessScript } from "../tests/lab/control-plane.ts";
import { runScriptOn } from "../tests/lab/stack.ts";

/** A script's named steps, in order. A name may occur more than once. */
export type ManualSteps = readonly (readonly [name: string, work: () => Promise<unknown>])[];

export const ocWithKubeconfig = "KUBECONFIG=/etc/origin/master/admin.kubeconfig oc";
export const firstMaster = "master-0";

export async function runOnHost(host: string, script: string): Promise<string> {
  const { code, output } = await runScriptOn(host, `set -e\n${script}`);
  if (code !== 0) throw new Error(`${host}: ${script}\n${output.slice(-2000)}`);
  return output;
}
export const runOnEach = (hosts: readonly string[], script: string): Promise<unknown> =>
  Promise.all(hosts.map((host) => runOnHost(host, script)));

export const etcdctlAsFirst = (words: string, endpoints = `https://${everyHost[firstMaster] ?? ""}:2379`): string =>
  `ETCDCTL_API=3 etcdctl --cacert /etc/etcd/ca.crt --cert /etc/etcd/peer.crt --key /etc/etcd/peer.key --endpoints ${endpoints} ${words}`;
export const stopPodScript = (manifest: string, port: number): string => `mkdir -p /etc/origin/node/pods/disabled
[ ! -e /etc/origin/node/pods/${manifest} ] || mv /etc/origin/node/pods/${manifest} /etc/origin/node/pods/disabled/
while ss -Hltn 'sport = :${port}' | grep -q .; do sleep 0.2; done`;

/** Restarts a master's API, and waits until a new process is ready. */
export const restartApiScript = `old=$(${apiProcessScript})
master-restart api
until now=$(${apiProcessScript}) && [ "$now" != "$old" ]; do sleep 0.2; done
until [ "$(curl -sk -o /dev/null -w '%{http_code}' https://127.0.0.1:8443/healthz/ready)" = 200 ]; do sleep 0.2; done`;

/** The hosts, and the vendor's steps that the quick script and the careful script share. */
interface VendorSteps extends Readonly<
  Record<"drain" | "removeMember" | "editMasters" | "flannel" | "removeNode", () => Promise<unknown>>
> {
  readonly staying: readonly string[];
  readonly leaving: string;
  /** The fully qualified name of the leaving master. */
  readonly name: string;
  readonly address: string;
}

/** @param masters the number of masters before the retirement */
export function vendorSteps(masters: number): VendorSteps {
  const staying = Array.from({ length: masters - 1 }, (_, n) => `master-${n}`);
  const leaving = `master-${masters - 1}`;
  const name = qualifiedName(leaving);
  const address = everyHost[leaving] ?? "";
  return {
    staying,
    leaving,
    name,
    address,
    drain: () =>
      // Finished pods would block the drain forever.
      runOnHost(
        firstMaster,
        `${ocWithKubeconfig} get pods --all-namespaces --field-selector spec.nodeName=${name},status.phase=Succeeded -o 'jsonpath={range .items[*]}{.metadata.namespace} {.metadata.name}{"\\n"}{end}' |
while read -r namespace pod; do ${ocWithKubeconfig} delete pod -n "$namespace" "$pod"; done
${ocWithKubeconfig} adm drain ${name} --ignore-daemonsets --delete-local-data --force --timeout=120s >/dev/null`,
      ),
    removeMember: async () => {
      const members = (await runOnHost(firstMaster, etcdctlAsFirst("member list"))).split("\n");
      const member = members.find((line) => line.includes(`//${address}:2380`)) ?? "";
      await runOnHost(firstMaster, etcdctlAsFirst(`member remove ${member.split(",")[0] ?? ""}`));
      await runOnHost(leaving, stopPodScript("etcd.yaml", 2379));
    },
    editMasters: () =>
      runOnEach(
        staying,
        `sed -i -E 's#,?${name}=https://${address}:2380##' /etc/etcd/etcd.conf
sed -i -e '\\#- https://${name}:2379#d' -e 's/masterCount: ${masters}/masterCount: ${masters - 1}/' /etc/origin/master/master-config.yaml
sed -i -E 's#,${name.replaceAll(".", String.raw`\.`)}##' /etc/origin/master/master.env`,
      ),
    flannel: async () => {
      for (const host of [...staying, "node-0"])
        await runOnHost(
          host,
          `sed -i -E 's#,https://[^,]*${leaving}[^,"]*:2379##' /etc/sysconfig/flanneld
systemctl --job-mode=ignore-dependencies restart flanneld`,
        );
    },
    removeNode: async () => {
      await runOnHost(leaving, "systemctl disable --now origin-node 2>/dev/null");
      await runOnHost(firstMaster, `${ocWithKubeconfig} delete node ${name}`);
    },
  };
}

/** @param masters the number of masters before the retirement */
export function quickSteps(masters: number): ManualSteps {
  const { staying, leaving, address, ...vendor } = vendorSteps(masters);
  return [
    [
      "back up",
      async () => {
        await runOnEach(
          [...staying, leaving],
          "mkdir -p /backup && tar -czf /backup/by-hand.tar.gz -C / etc/origin etc/etcd etc/sysconfig",
        );
        await runOnHost(
          firstMaster,
          `${etcdctlAsFirst("snapshot save /backup/by-hand.db")}\nsha256sum /backup/by-hand.db`,
        );
      },
    ],
    [
      "balancers",
      () =>
        runOnEach(
          ["lb-0", "lb-1"],
          `cp -p /etc/haproxy/haproxy.cfg /root/haproxy.cfg.old
sed -i '/^ *server .* ${address}:8443/d' /etc/haproxy/haproxy.cfg
haproxy -c -f /etc/haproxy/haproxy.cfg >/dev/null
systemctl reload haproxy`,
        ),
    ],
    ["drain", vendor.drain],
    [
      "switch off",
      () => runOnHost(leaving, `${stopPodScript("controller.yaml", 8444)}\n${stopPodScript("apiserver.yaml", 8443)}`),
    ],
    ["etcd", vendor.removeMember],
    ["edit", vendor.editMasters],
    ...staying.map((host) => ["restart API", () => runOnHost(host, restartApiScript)] as const),
    ["flannel", vendor.flannel],
    ["node", vendor.removeNode],
  ];
}
