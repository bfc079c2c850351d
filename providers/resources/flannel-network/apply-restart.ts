/** Restarts flanneld without restarting docker. A master must be healthy again before the next host is changed. */
import { unitCommand } from "../../cluster/commands.ts";
import { etcdQueries, etcdShell } from "../../cluster/etcd/shell.ts";
import { evaluateFlannelRestart, flannelRestartScript, flannelRestartTimeout } from "../../cluster/flannel-restart.ts";
import { parseReadiness } from "../../cluster/host/facts.ts";
import { withFramedOutput } from "../../cluster/host/framed-output.ts";
import { apiSocketShell, readinessShell } from "../../cluster/host/probe.ts";
import { parseFramedOutput } from "../../cluster/host/sections.ts";
import { parseEtcdFacts } from "../../cluster/master/facts.ts";
import type { StepContext } from "../../engine/lifecycle/session.ts";
import { pollUntilDone, remoteHostOf } from "../../engine/lifecycle/step-context.ts";
import { staysAs } from "../../engine/model/change-hosts.ts";
import type { Step } from "../../engine/model/step.ts";
import { isReachable } from "../../formats/facts.ts";
import { ExplainedError } from "../../formats/text/explained-error.ts";
import { FatalHostError } from "../../remote/host/errors.ts";
import { queryHost } from "../../remote/host/host.ts";

export async function restartFlannel(context: StepContext, step: Step<"restart-flannel">): Promise<void> {
  const { host: name, spares: unitsToKeepUp = [] } = step;
  if (unitsToKeepUp.length === 0) await restartWithSystemctl(context, name);
  else {
    const options = { what: "restarting flanneld", deadline: flannelRestartTimeout };
    const { stdout } = await remoteHostOf(context, name).run(flannelRestartScript(unitsToKeepUp), options);
    const { harm, failed } = evaluateFlannelRestart(stdout, unitsToKeepUp);
    if (harm !== undefined)
      throw new FatalHostError({
        summary: `Restarting flanneld on ${name} may have disrupted the containers on that host.`,
        ...harm,
      });
    if (failed !== undefined)
      throw new ExplainedError({ summary: `A problem occurred while restarting flanneld on ${name}.`, ...failed });
  }
  if (staysAs(name, context.change, "master") && !step.duringOutage) await awaitMasterHealth(context, name);
}

async function restartWithSystemctl(context: StepContext, name: string): Promise<void> {
  const host = remoteHostOf(context, name);
  await host.run(unitCommand("restart", "flanneld"), { what: "restarting flanneld", deadline: 90 });
  const fix = `To find the cause, run \`journalctl -u flanneld\` on ${name}.`;
  await pollUntilDone(context, { what: `flanneld is active on ${name}`, fix }, 30, async () => {
    const options = { what: "checking the status of flanneld", deadline: 20, ok: "any" } as const;
    const { stdout } = await host.ask(unitCommand("is-active", "flanneld"), options);
    return stdout.trim() === "active"
      ? { done: undefined }
      : { seen: `flanneld is ${stdout.trim() || "in an unknown state"}` };
  });
}

/** Waits until the master's API and etcd (if any) are healthy, so that etcd is never down on two masters at once. */
async function awaitMasterHealth(context: StepContext, name: string): Promise<void> {
  const hasEtcdMember = staysAs(name, context.change, "etcd");
  const host = remoteHostOf(context, name);
  const script = withFramedOutput(`${apiSocketShell}${readinessShell("ready")}
part ready ready
${etcdShell(host.address)}
value via $via
${etcdQueries}`);
  const what = `${hasEtcdMember ? "etcd and the API server are" : "the API server is"} healthy on ${name} after the flanneld restart`;
  const fix = `Repair ${name}, then try again to continue with the other hosts.`;
  await pollUntilDone(context, { what, fix }, 120, async () => {
    const options = { what: "checking etcd and the API server", deadline: 90 };
    const facts = await queryHost(host, script, options, (stdout) => {
      const sections = parseFramedOutput(stdout);
      return { ...parseEtcdFacts(sections), api: parseReadiness(sections.text("ready")) };
    });
    if (!isReachable(facts)) return { seen: facts.unreachable };
    const { etcd, seen: etcdOutput, api } = facts;
    if (hasEtcdMember && etcd?.healthy !== true) return { seen: `etcd is not healthy: ${etcd?.detail ?? etcdOutput}` };
    return api.ready ? { done: undefined } : { seen: `the API server is not ready (${api.asked}: ${api.seen})` };
  });
}
