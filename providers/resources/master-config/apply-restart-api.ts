/** Restarts the API of a remaining master, which is taken out of every load balancer during the restart. */
import { withdrawEndpoint } from "../../actions/apply-withdraw-endpoint.ts";
import { putBackInAllPools, takeOutOfPools } from "../../actions/pools/apply-out-of-service.ts";
import { annotateManifest, readHostTime } from "../../actions/static-pods/apply-new-pod.ts";
import { apiRestartSeconds, findListeningPid, queryReadiness } from "../../actions/static-pods/collect-api.ts";
import {
  type LeaseHistories,
  describeStaleLeases,
  parseRenewals,
  updateLeaseHistory,
} from "../../cluster/api/leases.ts";
import { leasesProbe } from "../../cluster/api/probe.ts";
import { masterLogsCommand, restartApiCommand } from "../../cluster/commands.ts";
import { parseFramedOutput } from "../../cluster/host/sections.ts";
import {
  type RestartRequest,
  apiLogTailScript,
  backOffsScript,
  hasCrashed,
  isFatal,
  isNewLogMessage,
  lastErrorIn,
  parseBackOffs,
} from "../../cluster/master/crash-log.ts";
import { apiManifestPath } from "../../cluster/master/restart-annotation.ts";
import type { StepContext } from "../../engine/lifecycle/session.ts";
import {
  fastPollAtFirst,
  fastPollSeconds,
  pollUntilDone,
  queryInStep,
  remoteHostOf,
  requireChangeAllowed,
} from "../../engine/lifecycle/step-context.ts";
import { stayingMasters } from "../../engine/model/change-hosts.ts";
import type { Step } from "../../engine/model/step.ts";
import type { FileFacts } from "../../formats/facts.ts";
import { explanationsOf } from "../../formats/text/explained-error.ts";
import { pulumiCli } from "../../formats/text/own-command.ts";
import { redact } from "../../remote/host/errors.ts";
import { readFile } from "../../remote/host/files.ts";
import type { RemoteHost } from "../../remote/host/host.ts";

export async function restartMaster(context: StepContext, step: Step<"restart-master">): Promise<void> {
  const { host: name, port } = step;
  const restartData = await prepareRestart(remoteHostOf(context, name));
  await takeOutOfPools(context, step.balancers, step.node, () => awaitControllerLeaders(context, name));
  const oldPid = await findListeningPid(context, name, port);
  await requireChangeAllowed(context);
  await withdrawEndpoint(context, name);
  const request = await requestRestart(context, name, restartData);
  const { restartOutput: restartNote } = request;
  if (request.method === "new pod" && oldPid !== "") {
    const seen = `the old API server still listens on port ${port}. Check that the node service is running on ${name}.`;
    const isStopped = async () =>
      (await findListeningPid(context, name, port)) === oldPid ? { seen } : { done: true };
    await pollUntilDone(
      context,
      `the kubelet on ${name} has stopped the old API server pod`,
      apiStopSeconds,
      isStopped,
      fastPollSeconds,
    );
  }
  await withdrawEndpoint(context, name);
  const readLastLog = watchSlowStart(context, name, port, request);
  // Looking up the listening process is expensive for the host, so it is skipped once the new API process answers.
  let [pid, isAnswering] = ["", false];
  const readiness = await pollUntilDone(
    context,
    {
      what: `the API server on ${name} is ready again`,
      fix: `To find the cause, run \`${masterLogsCommand("api")}\` on ${name}. Fix the problem, then run \`${pulumiCli("up")}\` again.`,
    },
    apiRestartSeconds,
    async () => {
      if (!isAnswering) pid = await findListeningPid(context, name, port);
      if (pid === oldPid && pid !== "")
        return { seen: joinClauses(`the old API server still listens on port ${port}`, restartNote) };
      if (pid === "") {
        const logLines = await readLastLog();
        const logText = logLines === "" ? "" : `last API server log: ${logLines}`;
        return { seen: joinClauses(`nothing listens on port ${port}`, restartNote, logText) };
      }
      const answer = await queryReadiness(context, name);
      isAnswering = answer.isAnswering;
      return answer.ready ? { done: answer.seen } : { seen: `the API server is not ready (${answer.seen})` };
    },
    fastPollAtFirst,
  );
  context.log(`${name}: the API server is ready (${readiness})`);

  await putBackInAllPools(context, step.balancers, step.node);
}

/** The maximum wait for the old API to stop. The kubelet reads manifests every 20 s, then allows 30 s for a shutdown. */
const apiStopSeconds = 120;

const joinClauses = (...parts: readonly string[]): string => parts.filter((part) => part !== "").join("; ");

/** The maximum wait for the controllers to elect a leader. A lease expires after 15 s. */
const leaderElectionSeconds = 120;

/**
 * Waits until every controller lease has been renewed. The previous restart may have stopped the leading controllers,
 * because they exit when their own API is down for 10 s. @param name the master whose API restarts next
 */
export async function awaitControllerLeaders(context: StepContext, name: string): Promise<void> {
  const [viaMaster = ""] = stayingMasters(context.change);
  let leases: LeaseHistories = {};
  const what = `the controllers have a leader, so that the API server on ${name} can be restarted`;
  const fix = `To find the cause, run \`${masterLogsCommand("controllers")}\` on each master. Fix the problem, then run \`${pulumiCli("up")}\` again.`;
  await pollUntilDone(context, { what, fix }, leaderElectionSeconds, async () => {
    const sections = await queryInStep(
      context,
      viaMaster,
      leasesProbe(),
      "querying the controller leases",
      60,
      parseFramedOutput,
    );
    const now = Date.now() / 1000;
    leases = updateLeaseHistory(leases, parseRenewals(sections), now);
    const staleLeases = describeStaleLeases(leases, now);
    return staleLeases.length === 0 ? { done: true } : { seen: staleLeases.join("; ") };
  });
}

/** The API's log is read if its port is still closed after this time. On an idle host, the port opens after 13 s. */
const logDelaySeconds = 25;
const logPollSeconds = 10;

const maxCrashReports = 5;

/**
 * Reports a kubelet back-off and the last log lines of a crashing API, so that the user can fix it during the wait.
 * @returns a function to call while the API's port is closed; it returns those log lines, or "" if it is too early
 */
function watchSlowStart(context: StepContext, name: string, port: number, request: RestartRequest) {
  const { log } = context.session.pages;
  const startedAt = Date.now();
  const reportedLogs: string[] = [];
  let [queriedAt, lastLog, isBackOffReported] = [0, "", false];
  return async (): Promise<string> => {
    const now = Date.now();
    const delaySeconds = request.method === "master-restart" ? logPollSeconds / 2 : logDelaySeconds;
    if (now - startedAt < delaySeconds * 1000 || now - queriedAt < logPollSeconds * 1000) return lastLog;
    queriedAt = now;
    const [logLines, backOffs] = await Promise.all([
      queryLastLogLines(context, name),
      queryBackOffs(context, name, request),
    ]);
    lastLog = logLines || lastLog;
    const [backOff] = backOffs.slice(-1);
    const isCrashing = hasCrashed(request, backOffs) || isFatal(lastLog);
    if (!isCrashing && backOff !== undefined && !isBackOffReported) {
      isBackOffReported = true;
      await log.print(
        `${name}: the kubelet waits ${backOff} s before starting the API server. This delay is normal after master-restart. No action is needed.`,
      );
    }
    if (isCrashing && reportedLogs.length < maxCrashReports && isNewLogMessage(lastLog, reportedLogs.at(-1) ?? "")) {
      reportedLogs.push(lastLog);
      const elapsedSeconds = Math.round((now - startedAt) / 1000);
      const retryText = backOff === undefined ? "" : ` The kubelet starts the API server again within ${backOff} s.`;
      await log.print(
        `${name}: the API server is not listening on port ${port}, ${elapsedSeconds} s after its restart. Its log ends with: ${lastLog}\n  Fix this problem on ${name} now.${retryText} This run continues when the API server is ready. It waits up to ${apiRestartSeconds} s in total.`,
      );
    }
    return lastLog;
  };
}

const queryBackOffs = (context: StepContext, name: string, { time }: RestartRequest): Promise<number[]> =>
  queryInStep(context, name, backOffsScript(time), "reading the kubelet's back-offs", 20, parseBackOffs).catch(
    () => [],
  );

async function queryLastLogLines(context: StepContext, name: string): Promise<string> {
  try {
    const stdout = await queryInStep(context, name, apiLogTailScript, "reading the API server log", 30, String);
    return lastErrorIn(redact(stdout, []));
  } catch (error) {
    return `(not available). ${explanationsOf(error)[0]?.summary ?? ""}`;
  }
}

/** The data that an API restart needs. It is read in advance, while the API is still serving. */
export interface PreparedRestart {
  /** The host's clock, in seconds since the epoch. */
  readonly hostTime: number;
  readonly manifest: FileFacts | undefined;
}

async function prepareRestart(host: RemoteHost): Promise<PreparedRestart> {
  const [hostTime, manifest] = await Promise.all([readHostTime(host), readFile(host, apiManifestPath)]);
  return { hostTime, manifest };
}

const timeoutExitCode = 124;

/** Makes the kubelet restart a master's API, by annotating its manifest or, if that fails, with `master-restart`. */
async function requestRestart(
  context: StepContext,
  name: string,
  { hostTime, manifest }: PreparedRestart,
): Promise<RestartRequest> {
  const host = remoteHostOf(context, name);
  context.log(`${name}: restarting the API server`);
  const editFailure =
    manifest === undefined
      ? "Check the static pod manifests on that host: the file is missing."
      : await annotateManifest(host, manifest, { run: context.session.run, hostTime });
  if (editFailure === undefined) return { method: "new pod", time: hostTime, restartOutput: "" };
  context.session.pages.addFinding(
    `This run restarts the API server on ${name} with master-restart, which is slower than usual. Normally, this program triggers the restart by editing ${apiManifestPath}. ${editFailure}`,
  );
  const { code, stderr } = await host.run(restartApiCommand, {
    what: "restarting the API server",
    deadline: 120,
    // A timeout only means that master-restart gave up waiting. The API's container may still stop later.
    ok: [0, timeoutExitCode],
  });
  const timeoutAdvice =
    "master-restart timed out waiting for the old API container to stop. If that container is still running, stop it with crictl or docker";
  return {
    method: "master-restart",
    time: hostTime,
    restartOutput: code === timeoutExitCode ? timeoutAdvice : stderr.trim(),
  };
}
