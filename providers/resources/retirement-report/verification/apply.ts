/** Checks after the last restart that the cluster works as before. It reports, and never fails the run. */
import { type ProofFacts, proofFacts, proofProbe } from "../../../cluster/api/progress.ts";
import type { StepContext } from "../../../engine/lifecycle/session.ts";
import { askForOutput, waitForAnswer } from "../../../engine/lifecycle/step-context.ts";
import { hostNamesOf, leavingAs, stayingMasters } from "../../../engine/model/change-hosts.ts";
import { withLeavingNodes } from "../../../engine/model/nodes.ts";
import type { Step } from "../../../engine/model/step.ts";
import { messageOf } from "../../../formats/text/refusal.ts";
import { type ClusterProof, mostProofSeconds } from "./plan.ts";
import { type Trouble, addAnswer, noProgress, troublesOf } from "./regressions.ts";

/** Seconds between two questions: leases are renewed every 2, kubelets are heard every 10. */
const secondsBetweenAnswers = (pauses: number): number => (pauses < 6 ? 1.5 : 4);

/** For when nothing is restarted any more: whoever is heard from then on is proved, so the proof waits less. */
export async function noteHeartbeats(context: StepContext): Promise<void> {
  const [host] = stayingMasters(context.change);
  if (host === undefined || Object.keys(context.session.learnt.heard).length > 0) return;
  context.session.learn({ heard: addAnswer(noProgress, await askForProof(context, host), 0).first });
}

export async function proveCluster(context: StepContext, step: Step<"prove-cluster">): Promise<ClusterProof> {
  const { learnt, change } = context;
  const names = new Map(
    Object.entries(hostNamesOf(change)).flatMap(([name, { node }]) => (node ? [[node, name]] : [])),
  );
  const masters = stayingMasters(change);
  const started = Date.now();
  let [proof, questions] = [{ ...noProgress, first: learnt.heard }, 0];
  const troubles = await waitForAnswer(
    context,
    "the cluster goes on as before",
    mostProofSeconds,
    async () => {
      // the masters take turns, in case one of them cannot answer
      const facts = await askForProof(context, masters[questions++ % masters.length] ?? step.host);
      const now = Date.now() / 1000;
      const elapsed = now - started / 1000;
      proof = addAnswer(proof, facts, now);
      const current: Trouble[] = troublesOf(facts, proof, now, {
        before: learnt.before,
        leaving: Object.keys(leavingAs(withLeavingNodes(change), "node")),
        declared: (node) => names.get(node) ?? node,
        since: step.since,
        elapsed,
      });
      // end before `waitForAnswer` would call it a failure
      return elapsed >= mostProofSeconds - 1 || !current.some(({ passes }) => passes)
        ? { done: current.map(({ says }) => says) }
        : { seen: current.map(({ says }) => says).join("; ") };
    },
    secondsBetweenAnswers,
  );
  for (const line of troubles) context.say(line);
  if (troubles.length === 0) context.say("every Node is Ready, the controllers are led, and no moved pod waits");
  return { troubles };
}

async function askForProof(context: StepContext, host: string): Promise<ProofFacts> {
  try {
    return proofFacts(await askForOutput(context, host, proofProbe(), "asking how the cluster goes on", 60));
  } catch (error) {
    return { nodes: [], leases: {}, pending: [], unknown: [messageOf(error)] };
  }
}
