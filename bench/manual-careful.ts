/**
 * The script with which a careful administrator would retire the last master without losing a request. In addition to
 * the vendor's steps, it copies the backups off the hosts and compares them, takes every master out of the pools before
 * its API stops, waits for open sessions by the same rule as `up`, and verifies leases, members, pools and Nodes.
 * Independent steps run in parallel. It has no plan, lock, audit record or test restore, and cannot resume after a
 * failure.
 */
import { spawn } from "node:child_process";
import { createHash } from "node:crypto";
import { once } from "node:events";
import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { buffer } from "node:stream/consumers";
import { everyHost, workFolder } from "../lab/cluster.ts";
import { labSshArgs } from "../lab/lab.ts";
import { stackFiles } from "../lab/stack.ts";
import {
  type ManualSteps,
  etcdctlAsFirst,
  firstMaster,
  ocWithKubeconfig,
  restartApiScript,
  runOnHost,
  stopPodScript,
  vendorSteps,
} from "./manual-quick.ts";

const balancers = ["lb-0", "lb-1"];

/** Runs a script that writes the file, copies the file to this machine, and compares the hashes. */
async function backUpFile(host: string, path: string, script: string): Promise<void> {
  const [remoteHash] = (
    await runOnHost(host, `mkdir -p /backup\n{ ${script}\n} >/dev/null 2>&1\nsha256sum ${path}`)
  ).split(" ");
  const copy = spawn("ssh", labSshArgs(host, [`cat ${path}`]), { stdio: ["ignore", "pipe", "inherit"] });
  const [bytes] = await Promise.all([buffer(copy.stdout), once(copy, "close")]);
  await writeFile(join(workFolder, `by-hand-${host}${path.replaceAll("/", "-")}`), bytes, { mode: 0o600, flush: true });
  if (createHash("sha256").update(bytes).digest("hex") !== remoteHash)
    throw new Error(`${host}: the copy of ${path} differs`);
}

const backUpAsTar = (host: string, name: string, paths: string): Promise<void> =>
  backUpFile(host, `/backup/${name}.tar.gz`, `tar -czf /backup/${name}.tar.gz -C / ${paths}`);

/** Waits until no session is open, or no session has closed for 5 s, or 60 s have passed. */
const sessionsScript = (address: string): string => `least=999999 begun=$(date +%s%3N) fell=$begun
while left=$(ss -Htn state established dst ${address}:8443 | wc -l) now=$(date +%s%3N)
  [ $left -ge $least ] || least=$left fell=$now
  [ $left -gt 0 ] && [ $((now - fell)) -lt 5000 ] && [ $((now - begun)) -lt 60000 ]; do sleep 0.2; done`;

const haproxyFile = "/etc/haproxy/haproxy.cfg";
const haproxyCommand = (words: string): string => `echo '${words}' | socat stdio /var/lib/haproxy/stats`;
const serverName = (host: string): string => host.replace("-", "");

/** Edits haproxy.cfg, and waits until a new haproxy process has loaded it. */
const reloadWith = (edit: string): string => `sed -i '${edit}' ${haproxyFile}
haproxy -c -f ${haproxyFile} >/dev/null
old=$(${haproxyCommand("show info")} | grep ^Pid)
systemctl reload haproxy
until now=$(${haproxyCommand("show info")} 2>/dev/null | grep ^Pid) && [ "$now" != "$old" ]; do sleep 0.2; done`;

/** haproxy reports a server as UP before its first check has finished, so servers in the INI state are not counted. */
const serversUpScript = (hosts: readonly string[]): string =>
  `until [ "$(${haproxyCommand("show stat")} | grep -E ',(${hosts.map(serverName).join("|")}),' | grep ,UP, | grep -vc INI,)" = ${hosts.length} ]; do sleep 0.2; done`;

/** Uses the runtime socket on lb-1, where it is admin-level, and edits the file on the other load balancer. */
function switchServer(balancer: string, host: string, state: "drain" | "ready"): string {
  if (balancer === "lb-1") return haproxyCommand(`set server atomic-openshift-api/${serverName(host)} state ${state}`);
  return reloadWith(`/^ *server *${serverName(host)} /s/${state === "drain" ? "$/ disabled" : " disabled$/"}/`);
}

const onEveryBalancer = (script: (balancer: string) => string): Promise<unknown> =>
  Promise.all(balancers.map((balancer) => runOnHost(balancer, script(balancer))));

/** 3.11 has no Lease objects, and `oc` prints nothing at all if one of the kinds is unknown. */
const holdersScript = `{ ${ocWithKubeconfig} get configmaps,endpoints,leases -n kube-system -o json 2>/dev/null || ${ocWithKubeconfig} get configmaps,endpoints -n kube-system -o json; } | grep holderIdentity`;

/** @param masters the number of masters before the retirement */
export function carefulSteps(masters: number): ManualSteps {
  const { staying, leaving, name, address, ...vendor } = vendorSteps(masters);
  const endpoints = staying.map((host) => `https://${everyHost[host] ?? ""}:2379`).join();
  const healthy = `until ${etcdctlAsFirst("endpoint health", endpoints)}; do sleep 0.2; done`;
  const restart = (host: string): ManualSteps => [
    [
      "out of the pools",
      () =>
        onEveryBalancer(
          (balancer) => `${switchServer(balancer, host, "drain")}\n${sessionsScript(everyHost[host] ?? "")}`,
        ),
    ],
    ["restart API", () => runOnHost(host, restartApiScript)],
    [
      "into the pools",
      () => onEveryBalancer((balancer) => `${switchServer(balancer, host, "ready")}\n${serversUpScript([host])}`),
    ],
  ];
  return [
    ["health", () => runOnHost(firstMaster, healthy)],
    [
      "back up",
      () =>
        Promise.all([
          ...[...staying, leaving].flatMap((host) => [
            backUpAsTar(host, "files", "etc/origin etc/etcd etc/sysconfig"),
            backUpAsTar(host, "etcd-config", "etc/etcd"),
          ]),
          backUpFile(
            firstMaster,
            "/backup/etcd.db",
            `${etcdctlAsFirst("snapshot save /backup/etcd.db")} && ${etcdctlAsFirst("snapshot status /backup/etcd.db")}`,
          ),
          backUpFile(
            firstMaster,
            "/backup/v2.tar.gz",
            "ETCDCTL_API=2 etcdctl backup --data-dir /var/lib/etcd --backup-dir /backup/v2 && tar -czf /backup/v2.tar.gz -C /backup v2",
          ),
        ]),
    ],
    [
      "balancers",
      () =>
        onEveryBalancer(
          () => `cp -p ${haproxyFile} /root/haproxy.cfg.old
${reloadWith(`/^ *server .* ${address}:8443/d`)}
${serversUpScript(staying)}
${sessionsScript(address)}`,
        ),
    ],
    ["drain", vendor.drain],
    [
      "switch off",
      async () => {
        await runOnHost(leaving, stopPodScript("controller.yaml", 8444));
        await runOnHost(firstMaster, `while ${holdersScript} | grep -q ${leaving}; do sleep 0.5; done`);
        await runOnHost(leaving, stopPodScript("apiserver.yaml", 8443));
      },
    ],
    [
      "etcd",
      async () => {
        await runOnHost(firstMaster, healthy);
        // etcd 3.2 only gives up its leadership when it stops.
        const isLeader = (
          await runOnHost(firstMaster, etcdctlAsFirst("endpoint status", `https://${address}:2379`))
        ).includes(", true,");
        if (isLeader) {
          await runOnHost(leaving, stopPodScript("etcd.yaml", 2379));
          await runOnHost(
            firstMaster,
            `until ${etcdctlAsFirst("endpoint status", endpoints)} | grep -q ', true,'; do sleep 0.2; done`,
          );
        }
        await vendor.removeMember();
        await runOnHost(firstMaster, healthy);
      },
    ],
    ["edit", vendor.editMasters],
    ...staying.flatMap(restart),
    ["flannel", vendor.flannel],
    ["node", vendor.removeNode],
    [
      "inventory",
      async () => {
        const lines = (await readFile(stackFiles.inventory, "utf8")).split("\n");
        await writeFile(stackFiles.inventory, lines.filter((line) => !line.startsWith(name)).join("\n"));
      },
    ],
    [
      "prove",
      () =>
        runOnHost(
          firstMaster,
          `while ${ocWithKubeconfig} get endpoints kubernetes -n default -o yaml | grep -qw ${address}; do sleep 0.5; done
while ${ocWithKubeconfig} get nodes --no-headers | grep -q NotReady; do sleep 0.5; done
${healthy}`,
        ),
    ],
  ];
}
