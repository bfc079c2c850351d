/** What the suggested commands depend on. It is set at startup. */

/** How the user types a command for this run. An option is undefined if the bare command has the same effect. */
export interface Invocation extends Readonly<Partial<Record<"stack" | "config-file" | "cwd", string | undefined>>> {
  /** False if the user has typed `pulumi`. */
  readonly isOwnCli: boolean;
  /** Whether npm finds this program from the user's folder. If not, npx would look its name up in a registry. */
  readonly isInstalled: boolean;
  readonly isSimulated: boolean;
  /** The project's folder and the stack's name, however they were chosen. */
  readonly project?: string;
  readonly stackName?: string | undefined;
}

export let invocation: Invocation = { isOwnCli: false, isInstalled: true, isSimulated: false };

export const setInvocation = (value: Invocation): void => void (invocation = value);

const ownWords = "npm|npx|node|pulumi|openshift-masters|demo|backup|lock|stack|recover|plan|up|report";
/** Matches our own commands, comments, options, YAML, quoted output and single words. */
const harmless = new RegExp(String.raw`^(?:(?:${ownWords}) |[-#|<]|[\w.-]+:|\S*$)`);

/** In a simulated project, turns a command of another program into a comment, because it would act on real machines. */
export const disarm = (command: string): string =>
  invocation.isSimulated && !harmless.test(command.trimStart()) ? command.replace(/^/gm, "# simulated: ") : command;

/** Applies `disarm` to the commands in a message. */
export const disarmProse = (text: string): string =>
  invocation.isSimulated ? text.replace(/`([^`]+)`/g, (_, command: string) => `\`${disarm(command)}\``) : text;
