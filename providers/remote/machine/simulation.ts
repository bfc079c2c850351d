/** Decides whether a project's hosts are simulated, without loading the simulator. */
import type { Settings } from "../../formats/settings.ts";
import { Refusal, undefinedIfRefused } from "../../formats/text/refusal.ts";
import { findProjectFolder, readProject } from "./project-files.ts";

/**
 * Only the project with this name has simulated hosts, and it has no others. Pulumi keeps stacks apart by that name, so
 * no setting, variable or backend makes a real stack one of its own.
 */
export const simulatedProjectName = "openshift-masters-simulated";
export const simulatedStack = "simulated";
export const simulationNotice = "The hosts of this project are simulated. No real host is contacted.";

/** A project file that cannot be read is refused later, before any host is contacted. */
export const isSimulatedProject = (start: string): boolean =>
  undefinedIfRefused(() => readProject(findProjectFolder(start)))?.name === simulatedProjectName;

/** These would reach something real without the driver, or need real archives. @throws Refusal */
export function refuseRealSettings({ loadBalancers, backup }: Settings): void {
  const [used] =
    Object.entries({
      "A load balancer of the kind `command`": Object.values(loadBalancers).some(({ kind }) => kind === "command"),
      "`backup.remote`": backup.remote !== undefined,
      "`backup.drill`": backup.drill,
    }).find(([, isSet]) => isSet) ?? [];
  if (used !== undefined)
    throw new Refusal("settings", {
      summary: `${used} needs real hosts or files, and this project is simulated.`,
      fix: "Delete that setting from the stack configuration.",
    });
}
