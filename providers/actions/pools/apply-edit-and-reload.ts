/** Edits the configuration of one haproxy, reloads it and verifies the result. Rolls back if any of this fails. */
import type { BalancerFacts } from "../../cluster/haproxy/facts.ts";
import { unitEnvironmentShell } from "../../cluster/haproxy/probe.ts";
import {
  balancerExitCodes,
  drainScript,
  formatHaproxyOutput,
  reloadScript,
  runtimeCommandsScript,
  verifyBalancerScript,
  type ExpectedServer,
  type ServerDrain,
} from "../../cluster/haproxy/scripts.ts";
import {
  type PoolServer,
  apiThroughBalancer,
  configCheckCommand,
  drainLimits,
  isServerUp,
  runtimeCommand,
} from "../../cluster/haproxy/server-state.ts";
import type { StepContext } from "../../engine/lifecycle/session.ts";
import { applyEdit, remoteHostOf, requireChangeAllowed, savedCopyPath } from "../../engine/lifecycle/step-context.ts";
import type { Need } from "../../engine/model/need.ts";
import { routerPortOf } from "../../engine/model/pools.ts";
import type { Step } from "../../engine/model/step.ts";
import type { FileReplacement } from "../../formats/facts.ts";
import { ExplainedError, type Explanation, explanationText, messageOf } from "../../formats/text/explained-error.ts";
import { pulumiCli } from "../../formats/text/own-command.ts";
import { readFile } from "../../remote/host/files.ts";
import { runWithProgress } from "../../remote/host/run-with-progress.ts";
import { withBackgroundTasks } from "../../remote/machine/concurrently.ts";
import { haproxySettings, verifySeconds } from "./collect.ts";

export const expectServers = (state: ExpectedServer["be"], servers: readonly PoolServer[]): ExpectedServer[] =>
  servers.map((server) => ({ server, be: state }));

interface DroppedServers {
  readonly gone: readonly PoolServer[];
  readonly drained: readonly PoolServer[];
  /** Called as soon as haproxy stops sending new connections to the removed servers, before the rest are verified. */
  readonly loaded?: () => void;
}

/** haproxy did not reload, rejected a command, or failed its verification. */
class HaproxyError extends ExplainedError {}

/** Quotes a failure without its generic fix, because the error about the rollback has its own. */
const reasonOf = (error: unknown): string =>
  error instanceof HaproxyError ? explanationText({ ...error.explanation, fix: undefined }) : messageOf(error);

/** Edits haproxy's files and reloads it. On failure, restores the old files and throws an error that says so. */
export async function editAndReload(
  context: StepContext,
  name: string,
  facts: BalancerFacts,
  edits: readonly FileReplacement[],
  wanted: readonly ExpectedServer[],
  removal: DroppedServers = { gone: [], drained: [] },
): Promise<void> {
  const appliedEdits: FileReplacement[] = [];
  try {
    for (const edit of edits) {
      // Check before each edit that changes are still allowed, because Pulumi may have exited during the drain.
      await requireChangeAllowed(context);
      // haproxy validates the new text together with its other configuration files.
      const unitEnvShell = unitEnvironmentShell(haproxySettings(context, name).service);
      const check = (tempPath: string) =>
        `${unitEnvShell}\nas_unit ${configCheckCommand(facts, { [edit.before.path]: tempPath })} 2>&1`;
      await applyEdit(context, remoteHostOf(context, name), edit, check);
      appliedEdits.push(edit);
    }
    const isTwoPhase = removal.loaded !== undefined && facts.stats !== undefined;
    await loadAndVerify(context, name, facts, isTwoPhase ? wanted.filter(({ be }) => be !== "up") : wanted, "load");
    removal.loaded?.();
    if (isTwoPhase) await loadAndVerify(context, name, facts, wanted, "look");
  } catch (error) {
    if (appliedEdits.length === 0) {
      await undrainServers(context, name, facts, removal.drained);
      throw error;
    }
    // If Pulumi has exited or the lock is lost, do not roll back. The next run continues from the files as they are.
    await requireChangeAllowed(context);
    const reason = `Error during the change: ${reasonOf(error)}`;
    context.log(`${name}: the haproxy change failed, so the old configuration will now be restored. ${reason}`);
    const rollback = await restoreOldFiles(context, name, facts, appliedEdits, removal);
    const savedPaths = appliedEdits.map(({ before }) => savedCopyPath(context, before.path)).join(", ");
    const details = [...rollback.details, reason, `A copy of the old configuration is in ${savedPaths} on ${name}.`];
    throw new ExplainedError({ ...rollback, details }, { cause: error });
  }
}

/** Reloads haproxy if `mode` is "load", then waits for the `wanted` server states. @throws Error if either fails */
export async function loadAndVerify(
  context: StepContext,
  name: string,
  facts: BalancerFacts,
  wanted: readonly ExpectedServer[],
  mode: "load" | "look",
  setupScript = "",
): Promise<void> {
  const settings = haproxySettings(context, name);
  const routerPort = routerPortOf(name, facts, context.change);
  const script = verifyBalancerScript({
    service: settings.service,
    api: routerPort === undefined ? apiThroughBalancer(settings, facts) : `${settings.address}:${routerPort}`,
    address: settings.address,
    standbyFor: facts.standbyFor,
    onlyListens: routerPort !== undefined || context.duringOutage,
    socket: facts.stats === undefined ? "" : facts.socket,
    wanted,
    seconds: verifySeconds,
    first:
      mode === "load"
        ? { script: reloadScript(settings.service, settings.restart), reloads: true }
        : { script: setupScript, reloads: false },
  });
  const { code, stdout } = await remoteHostOf(context, name).run(script, {
    what: `${mode === "load" ? "reloading and verifying" : "verifying"} ${settings.service}`,
    deadline: verifySeconds + 120,
    ok: [0, ...Object.values(balancerExitCodes)],
  });
  if (code === 0) return;
  throw new HaproxyError({
    summary: describeFailure(name, code),
    details: formatHaproxyOutput(stdout),
    fix: `Check haproxy on ${name} and fix the cause, then try again.`,
  });
}

function describeFailure(name: string, exitCode: number | null): string {
  if (exitCode === balancerExitCodes.unproved)
    return `haproxy on ${name} did not pass its verification within ${verifySeconds} s.`;
  return exitCode === balancerExitCodes.reload
    ? `Could not reload haproxy on ${name}.`
    : `haproxy on ${name} rejected a command on its admin socket.`;
}

/** Rolls back the edits of haproxy's files, and returns a description of the state in which haproxy is left. */
async function restoreOldFiles(
  context: StepContext,
  name: string,
  facts: BalancerFacts,
  appliedEdits: readonly FileReplacement[],
  { gone, drained }: DroppedServers,
): Promise<Omit<Explanation, "details"> & { readonly details: readonly string[] }> {
  const host = remoteHostOf(context, name);
  for (const edit of appliedEdits.toReversed()) {
    const { path } = edit.before;
    const file = await readFile(host, path);
    if (file?.text !== edit.after) {
      await undrainServers(context, name, facts, drained);
      return {
        summary: `The haproxy change on ${name} failed, and was not rolled back.`,
        details: [
          `Someone else changed ${path} after this run edited it. The rollback would have overwritten their change.`,
        ],
        fix: `Review ${path} on ${name}, then try again.`,
      };
    }
    // The old file needs no validation, because haproxy was running with it.
    const before = { path, text: file.text, sha256: file.sha256 };
    await applyEdit(context, host, { before, after: edit.before.text });
  }
  const serversUpBefore = gone.filter((server) => isServerUp(facts.stats ?? [], server));
  const wanted = expectServers("up", serversUpBefore);
  try {
    await loadAndVerify(context, name, facts, wanted, "load");
    await undrainServers(context, name, facts, drained); // A reload may keep the servers drained.
    return {
      summary: `The haproxy change on ${name} failed, and was rolled back.`,
      details: ["haproxy is running with the old configuration again, and passed its verification."],
      fix: "Fix the error that occurred during the change, then try again.",
    };
  } catch (error) {
    const reason = reasonOf(error);
    await undrainServers(context, name, facts, drained);
    const checkError = await loadAndVerify(context, name, facts, wanted, "look").then(() => undefined, reasonOf);
    return {
      summary: `The haproxy change on ${name} failed, and reloading the old configuration failed too.`,
      details: [
        checkError === undefined
          ? "haproxy is still serving requests, as it did before the change."
          : "haproxy may not be serving requests now.",
        "The old configuration is back on disk. The errors are listed below, newest first.",
        ...(checkError === undefined ? [] : [`Error during the final check of haproxy: ${checkError}`]),
        `Error while reloading the old configuration: ${reason}`,
      ],
      fix: `Check haproxy on ${name}, then try again.`,
    };
  }
}

/** Without statistics, nothing shows whether a server is UP. Only the verification and its rollback protect such a pool. */
export function poolEditNeeds({ host, on, gone, emptied = [], duringOutage }: Step<"balance">): Need[] {
  const servers = gone.filter(({ section }) => !emptied.includes(section));
  return on.stats && servers.length > 0 && !duringOutage
    ? [{ is: "other server in pools", balancer: host, servers }]
    : [];
}

/** Drains the leaving servers if possible, then edits, reloads and verifies haproxy. Rolls back on failure. */
export async function editPools(context: StepContext, step: Step<"balance">): Promise<void> {
  const { host: name, on, drain, edits, peers } = step;
  const wanted = [...expectServers("gone", step.gone), ...expectServers("up", step.up)];
  if (step.duringOutage) return editAndReload(context, name, on, edits, wanted);
  if (drain.length === 0)
    return withBackgroundTasks((startTask) => {
      const onLoaded = () => startTask(() => drainServers(context, name, on, { servers: [], peers, then: [] }));
      return editAndReload(context, name, on, edits, wanted, { gone: step.gone, drained: [], loaded: onLoaded });
    });
  await drainServers(context, name, on, { servers: drain, peers, then: [] }).catch(async (error: unknown) => {
    await undrainServers(context, name, on, drain);
    throw error;
  });
  return editAndReload(context, name, on, edits, wanted, { gone: step.gone, drained: drain });
}

/** `servers` is empty if a reload has already removed them. */
type DrainRequest = Pick<ServerDrain, "peers" | "then"> & { readonly servers: readonly PoolServer[] };

/**
 * Drains servers of one haproxy: stops new connections to them, and waits for the open connections to close. The wait
 * has a time limit, because watch connections stay open until the API closes them.
 */
export async function drainServers(
  context: StepContext,
  name: string,
  facts: BalancerFacts,
  options: DrainRequest,
): Promise<void> {
  const { seconds, still } = drainLimits(haproxySettings(context, name));
  if (options.servers.length === 0 && (options.peers.length === 0 || seconds === 0)) return;
  const commands = (state: "drain" | "ready") => options.servers.map((server) => runtimeCommand(facts, server, state));
  const script = drainScript({
    ...options,
    socket: facts.socket,
    out: commands("drain"),
    back: commands("ready"),
    seconds,
    still,
  });
  const what =
    options.peers.length > 0 ? options.peers.join(", ") : options.servers.map(({ server }) => server).join(", ");
  let openCount = "0";
  const { code, lines } = await runWithProgress(
    remoteHostOf(context, name),
    script,
    { what: `draining the haproxy connections to ${what}`, deadline: seconds + 60, idle: 60 },
    (line) => {
      const [, sessions, elapsed] = /^sessions (\d+|unknown) (\d+)$/.exec(line) ?? [];
      if (sessions === undefined) return;
      openCount = sessions;
      if (sessions !== "0")
        context.log(
          `${name}: draining the haproxy connections to ${what}, ${describeOpenCount(sessions)} still open after ${elapsed ?? ""} s (waiting up to ${seconds} s)`,
        );
    },
  );
  if (code !== 0)
    throw new ExplainedError({
      summary: `Could not drain the connections to ${what} on the load balancer ${name}.`,
      details: formatHaproxyOutput(lines.join("\n")),
      fix: `Check haproxy on ${name}, then try again.`,
    });
  if (openCount !== "0")
    context.log(
      `${name}: continuing with ${describeOpenCount(openCount)} to ${what} still open. No action is needed: open connections close when the API server stops`,
    );
}
const describeOpenCount = (count: string): string =>
  count === "1" ? "1 connection" : `${count === "unknown" ? "an unknown number of" : count} connections`;

/** Puts drained haproxy servers back into service. A server that no longer exists is not an error. */
async function undrainServers(
  context: StepContext,
  name: string,
  facts: BalancerFacts,
  drainedServers: readonly PoolServer[],
): Promise<void> {
  if (drainedServers.length === 0) return;
  const commands = drainedServers.map((server) => runtimeCommand(facts, server, "ready"));
  const options = { what: "re-enabling the drained haproxy servers", deadline: 60 };
  const result = await requireChangeAllowed(context)
    .then(() => remoteHostOf(context, name).run(runtimeCommandsScript(facts.socket, commands), options))
    .catch((error: unknown) => error);
  if (result instanceof Error)
    context.log(
      `${name}: the haproxy change failed and left ${drainedServers.map(({ server }) => server).join(", ")} in DRAIN (no new traffic). After this run has ended, run \`${pulumiCli("up")}\` again. This run could not undo the DRAIN: ${result.message}`,
    );
}
