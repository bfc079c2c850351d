/**
 * Boots a whole cluster. The masters share this machine's processors. If all their API servers started at once on a slow
 * machine, the stock liveness probes would kill each before it is ready, again and again. So they take turns.
 */
import { availableParallelism } from "node:os";
import pLimit from "p-limit";
import { apiPod, controllersPod, masterPaths } from "../providers/cluster/paths.ts";
import { type LabHosts, isMasterName } from "./cluster.ts";
import { checkLabHealth, healthText, waitHealthy } from "./health.ts";
import { runInHost, startHosts, waitForLab } from "./hosts.ts";
import type { Programs } from "./programs.ts";
import { type Shape, labApiPort } from "./shapes.ts";

/** Takes the arguments of `startHosts`, and returns when the cluster is healthy. */
export async function bootCluster(
  hosts: LabHosts,
  programs: Programs,
  trees: string,
  { shape, data }: { shape: readonly Shape[]; data?: string },
): Promise<void> {
  const healthUrls = {
    [apiPod.manifest]: `${labApiPort(shape)}/healthz/ready`,
    [controllersPod.manifest]: `${controllersPod.port}/healthz`,
  };
  await startHosts(hosts, programs, trees, { shape, data, hiddenPods: Object.keys(healthUrls) });
  await waitForLab("every etcd member is healthy", async () => {
    const { etcds, members } = await checkLabHealth(hosts, shape);
    return etcds === members;
  });
  const masters = Object.entries(hosts).filter(([host]) => isMasterName(host));
  await pLimit(availableParallelism()).map(masters, async ([host, address]) => {
    for (const [manifest, url] of Object.entries(healthUrls)) {
      // A shape may have disabled the pod.
      const moved = await runInHost(host, 'cd "$1"; [ ! -e ".$2" ] || mv -v ".$2" "$2"', masterPaths.pods, manifest);
      if (moved === "") continue;
      await waitForLab(
        `the pod of ${manifest} is healthy on ${host}`,
        async () => (await healthText(`https://${address}:${url}`)) === "ok",
      );
    }
  });
  await waitHealthy(hosts, shape);
}
