/** Verifies that the cluster works as before, and reports on each retired host. Both steps are read-only. */
import { queryVerificationFacts } from "../../actions/collect-cluster.ts";
import { probeCredentials } from "../../cluster/credentials/collect.ts";
import { credentialsOf } from "../../cluster/credentials/table.ts";
import type { StepContext } from "../../engine/lifecycle/session.ts";
import { pollUntilDone, remoteHostOf } from "../../engine/lifecycle/step-context.ts";
import { aliasesByHost, leavingAs, recordedDependents, stayingMasters } from "../../engine/model/change-hosts.ts";
import { everyRole, forRoles } from "../../engine/model/nodes.ts";
import type { Step } from "../../engine/model/step.ts";
import type { RetirementRecord } from "../../engine/pages/follow-up.ts";
import type { ClusterVerification } from "../../engine/pages/summary-page.ts";
import { ownValue } from "../../formats/collections.ts";
import { joinSentences } from "../../formats/text/explained-error.ts";
import { maxVerifySeconds } from "./plan.ts";
import { renderReport, retirementRecord } from "./record.ts";
import { type Regression, emptyProgress, findRegressions, updateProgress } from "./regressions.ts";

/** Builds and logs the report on a retired host. If the host is unreachable, the report says so instead of failing. */
export async function reportRetirement(context: StepContext, step: Step<"report">): Promise<RetirementRecord> {
  const backupDirectory = context.change.settings.backup.directory;
  const paths = context.change.hosts[step.host]?.credentialPaths;
  const credentialKinds = credentialsOf(step.host, backupDirectory, step.as, paths);
  const record = retirementRecord({
    name: step.host,
    reportedAt: new Date().toISOString(),
    findings: step.findings,
    notSwept: step.notSwept,
    credentialFacts:
      step.gone === undefined
        ? await probeCredentials(remoteHostOf(context, step.host), credentialKinds)
        : { unreachable: step.gone },
    backupDirectory,
    as: step.as,
    paths,
    auditLogs: context.change.hosts[step.host]?.auditLogs,
    dependents: ownValue(recordedDependents(context.change), step.host),
    destroyed: step.destroyed === true,
  });
  for (const line of renderReport(step.host, record)) context.log(line);
  return record;
}

/** Polls quickly at first, because leases are renewed every 2 s, then slower, as kubelets report only every 10 s. */
const pollIntervalSeconds = (pollCount: number): number => (pollCount < 6 ? 1.5 : 4);

export async function verifyCluster(context: StepContext, step: Step<"prove-cluster">): Promise<ClusterVerification> {
  const { sharedFacts, change } = context;
  const hostByNodeName = new Map(
    Object.entries(aliasesByHost(change)).flatMap(([name, { node }]) => (node ? [[node, name]] : [])),
  );
  const masters = stayingMasters(change);
  const startedAt = Date.now();
  let [progress, queryCount] = [{ ...emptyProgress, first: sharedFacts.heartbeats }, 0];
  const problems = await pollUntilDone(
    context,
    "the cluster is as healthy as before the run",
    maxVerifySeconds,
    async () => {
      // Query the masters in turn, in case one of them cannot answer.
      const facts = await queryVerificationFacts(context, masters[queryCount++ % masters.length] ?? step.host);
      const now = Date.now() / 1000;
      const elapsedSeconds = now - startedAt / 1000;
      progress = updateProgress(progress, facts, now);
      const foundRegressions: Regression[] = findRegressions(facts, progress, now, {
        initialState: sharedFacts.initialCluster,
        leavingHosts: Object.keys(leavingAs(forRoles(everyRole, change), "node")),
        hostOfNode: (node) => hostByNodeName.get(node) ?? node,
        lastApiStart: step.since,
        elapsedSeconds,
      });
      // Finish just before `pollUntilDone` would time out, because problems are reported here and do not fail the run.
      return elapsedSeconds >= maxVerifySeconds - 1 || !foundRegressions.some(({ isTransient }) => isTransient)
        ? { done: foundRegressions.map(({ message }) => message) }
        : { seen: joinSentences(foundRegressions.map(({ message }) => message)) };
    },
    pollIntervalSeconds,
  );
  for (const line of problems) context.log(line);
  if (problems.length === 0)
    context.log("verified that every Node is Ready, the controllers have a leader, and no evicted pod is Pending");
  return { troubles: problems };
}
