/** Queries when each kubelet last reported, to verify that the cluster still works after a change. */
import { type ProofFacts, proofFacts, proofProbe } from "../cluster/api/progress.ts";
import type { StepContext } from "../engine/lifecycle/session.ts";
import { askForOutput } from "../engine/lifecycle/step-context.ts";
import { stayingMasters } from "../engine/model/change-hosts.ts";
import { messageOf } from "../formats/text/refusal.ts";

/** For when nothing is restarted any more: whoever is heard from then on is proved, so the proof waits less. */
export async function noteHeartbeats(context: StepContext): Promise<void> {
  const [host] = stayingMasters(context.change);
  if (host === undefined || Object.keys(context.session.learnt.heard).length > 0) return;
  const { nodes } = await askForProof(context, host);
  context.session.learn({ heard: Object.fromEntries(nodes.map(({ name, heard }) => [name, heard])) });
}

export async function askForProof(context: StepContext, host: string): Promise<ProofFacts> {
  try {
    return proofFacts(await askForOutput(context, host, proofProbe(), "asking how the cluster goes on", 60));
  } catch (error) {
    return { nodes: [], leases: {}, pending: [], unknown: [messageOf(error)] };
  }
}
