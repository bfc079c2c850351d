/** Advice about the stack configuration that several checks give. */
import { type MachineIdentity, machineIdPath, systemUuidPath } from "../../formats/machines.ts";
import {
  type Explanation,
  isListItem,
  isVerbatim,
  linesOfParagraphs,
  verbatim,
} from "../../formats/text/explained-error.ts";
import { manualPathInProject } from "../../formats/text/own-command.ts";

export const hostEntryYaml = (name: string, address: string): string => verbatim(`${name}: { address: ${address} }`);

export const addMasterEntryAdvice = (name: string, address: string): string[] => [
  "Add this entry to `openshift-masters:masters`:",
  hostEntryYaml(name, address),
];

const scaleUpSteps = `from \`openshift-masters:masters\`, set the host up as a new master with openshift-ansible, and then add the entry again. See ${manualPathInProject("docs/add-or-bring-back.md#use-the-playbooks")}.`;

/** Explains how to reinstall a master that cannot be restored. */
export const scaleUpAdvice = (name: string): string => `Delete the entry of ${name} ${scaleUpSteps}`;

/** The same as `scaleUpAdvice`, for use after a simpler fix. */
export const scaleUpAlternative = (name: string): string =>
  `Alternatively, delete the entry of ${name} ${scaleUpSteps}`;

/** Replaces the reason why a host is unreachable if the run has no facts about the host at all. */
export const noFactsReason =
  "This run did not try to connect to the host. Run the command again, and report a bug if this message persists.";

/** Formats an explanation on a single line, for a problem that does not stop the run. */
export const explanationAsNote = ({ summary, details, fix }: Explanation): string =>
  [summary, details, fix]
    .flatMap((part) => linesOfParagraphs(part))
    .map((line, at, lines) => {
      if (isVerbatim(line)) return `\`${line.trim()}\`.`;
      if (!isListItem(line)) return line;
      return line.slice(2) + (isListItem(lines[at + 1] ?? "") ? ";" : ".");
    })
    .join(" ");

/** Says how to identify a machine without SSH. The caller finishes the last sentence. */
export const checkMachineAdvice = (which: string, { machineId, systemUuid }: MachineIdentity): string =>
  systemUuid === undefined
    ? `Run \`cat ${machineIdPath}\` on the console of ${which}. If that prints ${machineId}`
    : `Run \`cat ${machineIdPath} ${systemUuidPath}\` as root on the console of ${which}. If that prints ${machineId} and ${systemUuid}`;
