/** Checks that the lab is healthy by querying the hosts, rather than by waiting for a fixed time. */
import { spawn } from "node:child_process";
import { availableParallelism, loadavg } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { Failed } from "../tools/command.ts";
import { type LabHosts, buildOutputs, etcdHostsIn, isMasterName, labFrontends } from "./cluster.ts";
import { runInHost } from "./hosts.ts";
import { kubernetesFolder } from "./kubernetes.ts";
import { type Shape, labApiPort } from "./shapes.ts";

/** The counts from one check: the first three are what the lab has, and the others are what responds. */
export interface LabHealth {
  masters: number;
  members: number;
  frontends: number;
  apis: number;
  etcds: number;
  endpoints: number;
  balancers: number;
}

const outputOrNothing = (command: string, args: readonly string[]): Promise<string> =>
  new Promise((resolve) => {
    const child = spawn(command, args, { stdio: ["ignore", "pipe", "ignore"], timeout: 5000 });
    let text = "";
    child.stdout.setEncoding("utf8").on("data", (part: string) => (text += part));
    child.on("error", () => resolve(""));
    child.on("close", () => resolve(text));
  });
export const healthText = (url: string, ...more: string[]): Promise<string> =>
  outputOrNothing("curl", ["-sk", "--max-time", "3", ...more, url]);

/** Runs kubectl as system:admin. By default, `server` is the address of lb-0. */
export const labKubectl = (args: readonly string[], port = 8443, server = "192.168.55.5"): Promise<string> =>
  outputOrNothing(join(kubernetesFolder(), "kubectl"), [
    "--kubeconfig",
    join(buildOutputs.pki, "admin.kubeconfig"),
    "--server",
    `https://${server}:${port}`,
    // The API's certificate has no address of a load balancer.
    "--tls-server-name=kubernetes",
    ...args,
  ]);

export async function checkLabHealth(hosts: LabHosts, shape: readonly Shape[]): Promise<LabHealth> {
  const port = labApiPort(shape);
  const members = etcdHostsIn(hosts, shape).map((name) => hosts[name] ?? "");
  const masters = Object.entries(hosts).filter(([name]) => isMasterName(name));
  const first = masters[0]?.[0] ?? "master-0";
  const client = [
    "--cacert",
    join(buildOutputs.pki, "etcd-ca/ca.crt"),
    "--cert",
    join(buildOutputs.pki, first, "master.etcd-client.crt"),
    "--key",
    join(buildOutputs.pki, first, "master.etcd-client.key"),
  ];
  const count = (texts: readonly string[], pattern: RegExp) => texts.filter((text) => pattern.test(text)).length;
  const [apis, etcds, balancers, endpoints] = await Promise.all([
    Promise.all(masters.map(([, address]) => healthText(`https://${address}:${port}/healthz/ready`))),
    Promise.all(members.map((address) => healthText(`https://${address}:2379/health`, ...client))),
    Promise.all(labFrontends(shape).map((frontend) => healthText(`https://${frontend}/healthz/ready`))),
    labKubectl(
      ["get", "endpoints", "kubernetes", "-o", "jsonpath={.subsets[0].addresses[*].ip}"],
      port,
      masters[0]?.[1],
    ),
  ]);
  return {
    masters: masters.length,
    members: members.length,
    frontends: balancers.length,
    apis: count(apis, /^ok$/),
    etcds: count(etcds, /"health":\s*"?true/),
    balancers: count(balancers, /^ok$/),
    endpoints: endpoints.split(/\s+/).filter(Boolean).length,
  };
}

export const isHealthy = (h: LabHealth): boolean =>
  [h.apis, h.endpoints].every((n) => n === h.masters) && h.etcds === h.members && h.balancers === h.frontends;

const apiReportScript = `restarts=$(timeout 10 docker ps -l -f name=k8s_api_ --format '{{.Label "annotation.io.kubernetes.container.restartCount"}}')
  echo "API's restarts: $restarts; its last line: $(timeout 10 master-logs api api --tail 1 2>&1 | cut -c1-200)"`;

/** Reports each API server's restarts and last log line, which help to tell a busy machine from a broken lab. */
async function apiReports(hosts: LabHosts): Promise<string[]> {
  const report = async (master: string): Promise<string> =>
    `${master}: ${(await runInHost(master, apiReportScript).catch(() => "its API has no log")).trim()}`;
  return Promise.all(Object.keys(hosts).filter(isMasterName).map(report));
}

/**
 * Polls until all etcd members, API servers, endpoints and load balancers are healthy.
 * @param deadline in seconds
 * @throws Failed with what was still missing at the deadline
 */
export async function waitHealthy(hosts: LabHosts, shape: readonly Shape[] = [], deadline = 600): Promise<void> {
  const end = Date.now() + deadline * 1000;
  for (;;) {
    const health = await checkLabHealth(hosts, shape);
    if (isHealthy(health)) return;
    if (Date.now() > end) {
      const load = `load ${loadavg()[0]?.toFixed(1)} on ${availableParallelism()} processors`;
      const missing = `The lab is not healthy after ${deadline} s: ${JSON.stringify(health)}; ${load}.`;
      throw new Failed([missing, ...(await apiReports(hosts))].join("\n"));
    }
    await sleep(1000);
  }
}
