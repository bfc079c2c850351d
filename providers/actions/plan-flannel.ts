/** Plans the restart of flanneld on one host. */
import { unitCommand } from "../cluster/commands.ts";
import { flannelRestartCommand } from "../cluster/flannel-restart.ts";
import type { ServiceFacts } from "../cluster/host/facts.ts";
import type { Step } from "../engine/model/step.ts";
import { pluralize } from "../engine/pages/layout.ts";

/** Returns the `edit` step, if any, followed by a flanneld restart if flanneld would otherwise run with old settings. */
export function flannelSteps(host: string, edit: Step | undefined, service: ServiceFacts | undefined): Step[] {
  const needsRestart = service !== undefined && (edit !== undefined ? service.active : service.stale);
  const dependentUnits = service?.requiredBy ?? [];
  const edits = edit ? [edit] : [];
  if (!needsRestart) return edits;
  const step = { do: "restart-flannel", host, title: "restart flanneld and verify that it is active" } as const;
  if (dependentUnits.length === 0) return [...edits, { ...step, commands: [unitCommand("restart", "flanneld")] }];
  const notes = [
    `This step restarts only flanneld. systemd would normally restart ${dependentUnits.join(", ")} too, but the step prevents that and verifies that nothing else was restarted.`,
  ];
  return [...edits, { ...step, spares: dependentUnits, commands: [flannelRestartCommand], notes }];
}

export const summarizeFlannel = (steps: readonly Step[]): string =>
  `${pluralize(new Set(steps.map(({ host }) => host)).size, "host")}: update etcd endpoints, restart flanneld (docker keeps running)`;
