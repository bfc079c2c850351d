/** Announces what a first run has to build, with the time and disk space needed, and how to resume after a failure. */
import { Failed } from "./command.ts";
import { cacheFolder } from "./requirements.ts";

interface SetupCost {
  minutes: number;
  GiB: number;
}

export interface SetupPart {
  name: string;
  /** The cost if a prebuilt version can be downloaded. */
  download?: SetupCost;
  build: SetupCost;
}

/** The costs were measured on 2 cores and rounded up. */
export const setupParts = {
  system: { name: "the lab's hosts (Debian packages, file system, images)", build: { minutes: 2, GiB: 4 } },
  kubernetes: { name: "Kubernetes", download: { minutes: 0.5, GiB: 1.5 }, build: { minutes: 11.5, GiB: 7 } },
  engine: { name: "the Pulumi CLI", download: { minutes: 0.5, GiB: 0.5 }, build: { minutes: 5, GiB: 3 } },
  etcd: { name: "etcd 3.2", build: { minutes: 2, GiB: 1 } },
} as const satisfies Record<string, SetupPart>;

/** Returns the part with the cost of installing it prebuilt from conda-forge. */
export const prebuiltPart = ({ name }: SetupPart): SetupPart => ({ name, build: { minutes: 0.5, GiB: 1.5 } });

const sum = (costs: readonly SetupCost[]): SetupCost => ({
  minutes: costs.reduce((all, { minutes }) => all + minutes, 0),
  GiB: costs.reduce((all, { GiB }) => all + GiB, 0),
});
const describeCost = ({ minutes, GiB }: SetupCost): string =>
  `about ${Math.ceil(minutes)} min and ${Math.ceil(GiB)} GiB of disk space`;

/** Returns the total cost of these parts if every download works. */
export const minSetupCost = (missing: readonly SetupPart[]): SetupCost =>
  sum(missing.map(({ download, build }) => download ?? build));

/** Returns the message that is shown to the user before the setup starts. */
export function setupAnnouncement(missing: readonly SetupPart[]): string {
  const names = missing.map(({ name }) => name).join(", ");
  const [best, worst] = [minSetupCost(missing), sum(missing.map(({ build }) => build))].map(describeCost);
  const cost = best === worst ? worst : `${best}, or ${worst} if downloads are blocked`;
  return `one-time setup of ${names}. This needs ${cost}. The results are cached in ${cacheFolder()}.`;
}

/** Reconstructs the current command as the user typed it. */
function thisCommand(): string {
  const script = process.env["npm_lifecycle_event"];
  const args = process.argv.slice(2);
  if (script === undefined) return ["node", ...process.argv.slice(1)].join(" ");
  return ["npm run", script, ...(args.length > 0 ? ["--", ...args] : [])].join(" ");
}

/** Appends the command for resuming to a `Failed` error's message, unless it is already there. */
export function withResumeHint(error: unknown): unknown {
  const hint = `\nThe finished parts of the setup are cached. To continue, run: ${thisCommand()}`;
  if (!(error instanceof Failed) || error.message.endsWith(hint)) return error;
  return new Failed(error.message + hint, error.output);
}
