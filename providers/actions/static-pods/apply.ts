/** Stops and starts static pods by moving their manifests out of the pods directory and back. */
import { parseClusterFacts } from "../../cluster/api/facts.ts";
import { leaseHolders } from "../../cluster/api/leases.ts";
import { leasesProbe } from "../../cluster/api/probe.ts";
import { masterLogsCommand } from "../../cluster/commands.ts";
import { apiSocketShell } from "../../cluster/host/probe.ts";
import { apiPod, masterPaths } from "../../cluster/paths.ts";
import type { StepContext } from "../../engine/lifecycle/session.ts";
import { fastPollSeconds, pollUntilDone, queryInStep, remoteHostOf } from "../../engine/lifecycle/step-context.ts";
import { stayingMasters } from "../../engine/model/change-hosts.ts";
import { withDeclaredNames } from "../../engine/model/host-names.ts";
import type { Step } from "../../engine/model/step.ts";
import { sh } from "../../formats/text/quote.ts";
import { withdrawEndpoint } from "../apply-withdraw-endpoint.ts";
import { endBackOff } from "./apply-new-pod.ts";
import { findLeavingLeader } from "./plan.ts";

/** If `disabled/` already has a manifest of the same name, that file is kept as a numbered backup. */
export const moveManifestScript = (manifest: string): string => {
  const [sourcePath, targetPath] = [`${masterPaths.pods}/${manifest}`, `${masterPaths.disabled}/${manifest}`];
  return sh`mkdir -p ${masterPaths.disabled} && if [ -e ${sourcePath} ]; then mv -T --backup=numbered ${sourcePath} ${targetPath}; fi && [ ! -e ${sourcePath} ]`;
};

/** Moves the manifest away and waits for the pod's port to close. The kubelet reacts in 20 s and allows 30 s to stop. */
export async function disableManifest(
  context: StepContext,
  name: string,
  manifest: string,
  port: number,
): Promise<void> {
  const script = moveManifestScript(manifest);
  await remoteHostOf(context, name).run(script, {
    what: `moving ${manifest} to ${masterPaths.disabled}`,
    deadline: 30,
  });
  await waitForPort(context, name, port, "closed");
}

/** Starts a static pod at once, even if it has been crashing. */
export async function moveManifestBack(context: StepContext, name: string, manifest: string): Promise<void> {
  const cause = await endBackOff(remoteHostOf(context, name), context.session.run, manifest);
  if (cause !== undefined)
    context.log(`${name}: if the pod of ${manifest} has been crashing, it may take five minutes to start. ${cause}`);
  const [sourcePath, targetPath] = [`${masterPaths.disabled}/${manifest}`, `${masterPaths.pods}/${manifest}`];
  const script = sh`[ -e ${targetPath} ] || mv -T ${sourcePath} ${targetPath}`;
  await remoteHostOf(context, name).run(script, {
    what: `moving ${manifest} back to ${masterPaths.pods}`,
    deadline: 30,
  });
}

export async function waitForPort(
  context: StepContext,
  name: string,
  port: number,
  state: "open" | "closed",
): Promise<void> {
  const host = remoteHostOf(context, name);
  const check = async (): Promise<{ done: true } | { seen: string }> => {
    const script = apiSocketShell + sh`listeners ${`sport = :${port}`}`;
    const { stdout } = await host.ask(script, { what: `checking port ${port}`, deadline: 20 });
    const isOpen = stdout.trim() !== "";
    return isOpen === (state === "open")
      ? { done: true }
      : { seen: isOpen ? "a process is still listening" : "no process is listening" };
  };
  const fix =
    state === "closed"
      ? `Run \`ss -ltnp\` on ${name} to see which process listens on port ${port}. Also check that the node service is running: it is needed to stop static pods. Then try again.`
      : `Check the node service and the logs of the static pods on ${name}, then try again.`;
  await pollUntilDone(context, { what: `port ${port} on ${name} is ${state}`, fix }, 120, check, fastPollSeconds);
}

/** Stops a static pod. If `step.lease` is set, also waits until other masters hold the controllers' leases. */
export async function stopStaticPod(context: StepContext, step: Step<"disable-manifest">): Promise<void> {
  const isApi = step.manifest === apiPod.manifest;
  if (isApi) await withdrawEndpoint(context, step.host);
  await disableManifest(context, step.host, step.manifest, step.port);
  if (isApi) await withdrawEndpoint(context, step.host);
  if (!step.lease) return;
  const [master = ""] = stayingMasters(context.change);
  const what = "reading the controllers' leader leases";
  const holderNames = await pollUntilDone(
    context,
    {
      what: "the remaining masters hold the controllers' leader leases",
      fix: `Check the controllers on the remaining masters with \`${masterLogsCommand("controllers")}\`, then try again.`,
    },
    120,
    async () => {
      const facts = await queryInStep(context, master, leasesProbe(), what, 60, parseClusterFacts);
      const leases = withDeclaredNames(facts, context.change).controllers;
      const leader = findLeavingLeader(leases, context.change);
      return leader === undefined ? { done: leaseHolders(leases) } : { seen: leader };
    },
    // A controller's lease takes 15 s to expire if it was not released, so poll slowly at first.
    (attempt) => (attempt < 4 ? 3 : 0.5),
  );
  context.log(`the controllers' leader leases are now held by ${holderNames.join(" and ")}`);
}
