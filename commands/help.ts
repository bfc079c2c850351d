/** The `--help` text of each command, and the link to the manual that follows a command's refusal. */
import { renderError } from "../providers/engine/pages/error-page.ts";
import { ExplainedError } from "../providers/formats/text/explained-error.ts";
import { type ManualLocation, cliCommand, manualLink } from "../providers/formats/text/own-command.ts";
import { Refusal } from "../providers/formats/text/refusal.ts";
import { terminalColumns } from "../providers/remote/machine/terminal.ts";

interface CommandHelp {
  readonly what: string;
  /** The synopsis, without the command's name. */
  readonly usage: string;
  /** The description of the options and the exit status. */
  readonly details?: string;
  /** Example arguments, without the command's name. */
  readonly example: string;
  readonly manual: ManualLocation;
}

const stackUsage = "[--stack <name> | --config-file <path>] [--cwd <folder>] [--quiet]";

const stackHelp = `The stack is that of --config-file or --stack (-s), else of PULUMI_STACK, else
the only one; \`stack select\` is ignored. It is named on stderr unless --quiet.
--cwd (-C) runs the command in another folder.`;

/** Help for the pulumi commands that the manual uses. */
export const pulumiCommandHelp = {
  preview: {
    what: "what a change of the configuration would do on every host",
    usage: "[--diff]",
    details: "  --diff  every file, command and note too",
    example: "--diff",
    manual: "docs/concepts/how-it-works.md",
  },
  up: {
    what: "do it; after any interruption, go on with it",
    usage: "[--approved <plan>] [--diff] [--yes]\n    [-m <message>]",
    details: `  --approved  only the plan of this name, or of this file of \`plan --json\`
  --diff      every file and command, and a line for each step
  --yes       do not ask first
  -m          the message for \`stack history\`, in place of what was done
The stack's outputs stay off the screen without --suppress-outputs=false.`,
    example: "--approved 7f3a-91c2-0b5d",
    manual: "docs/how-to/retire-a-master.md",
  },
  refresh: {
    what: "compare the state with the hosts, and change nothing there",
    usage: "[--yes]",
    details: "--run-program is added, so that today's log-in is used, not that of the last up.",
    example: "--yes",
    manual: "docs/concepts/how-it-works.md#drift",
  },
  cancel: {
    what: "free the state's lock after pulumi was killed",
    usage: "[--yes]",
    example: "--yes",
    manual: "docs/how-to/recover-from-an-interrupted-run.md#pulumi-was-killed",
  },
  "stack history": {
    what: "who did what, and when",
    usage: "[--json]",
    details: `Each up has a message: "adopt …", "retire …", "bring back …", or else "keep the
masters as they are". A bare pulumi takes the subject of the last git commit.`,
    example: "--stack prod",
    manual: "docs/how-to/work-in-a-team.md#the-audit-record",
  },
  "stack output": {
    what: "cluster, backups and retired hosts, as of the last up",
    usage: "[<output>] [--json]",
    details: `  masters                 sorted names
  etcd                    members, ids, peer URLs, leader, how many may fail
  loadBalancers           the servers of each backend
  backups, snapshot       where they are, with hash, size and time
  snapshot.rehearsal      the restore on trial; snapshot.drill: the drill
  endpoints               addresses of the kubernetes service
  inventory               its masters, nodes and hosts of etcd
  certificateAuthorities  who holds them
  retired                 for each retired host its steps, and their times
  report                  what still names it, and the credentials on it`,
    example: "report",
    manual: "docs/reference/outputs.md",
  },
  destroy: {
    what: "forget the cluster; no host is touched",
    usage: "[--yes]",
    example: "--stack prod",
    manual: "docs/how-to/install.md#update-or-uninstall",
  },
} as const satisfies Record<string, CommandHelp>;

const ownCommandHelp = {
  init: {
    what: "write a project for the cluster of an Ansible inventory",
    usage: "[--inventory <file or folder>]\n    [--stack <name>] [--user <name>] [--key <private key>] [--yes]",
    details: `  --inventory    by default the one that Ansible takes
  --stack        by default prod
  --user, --key  another log-in than Ansible's
  --yes          confirm the fingerprints that are shown
It writes Pulumi.<stack>.yaml, Pulumi.yaml, index.js and .gitignore; known_hosts
where ssh lacks host keys; and state/ unless you are logged in to a backend.
The log-in comes from the inventory, host_vars and group_vars, then ANSIBLE_*
variables and ansible.cfg; one bastion from ProxyJump, -J or ProxyCommand ssh -W
in Ansible's arguments for ssh; ssh.config is set where the log-in needs
~/.ssh/config or the file of -F.
A host's address is that in the kubernetes service, else openshift_ip, else its
Node's, else the one nearest to the masters.`,
    example: "--inventory /etc/ansible/hosts",
    manual: "docs/how-to/install.md#create-a-project",
  },
  migrate: {
    what: "let the stack of a checkout go on from this package",
    usage: "[--stack <name>]",
    example: "--stack prod",
    manual: "docs/how-to/install.md#update-or-uninstall",
  },
  doctor: {
    what: "could a master be retired now? looks, and touches nothing",
    usage: `[--html | --json] [--output <file>]\n    ${stackUsage}`,
    details: `It also lists degraded masters, differences between the masters, certificates
that expire within 90 days and pending certificate requests (docs/how-to/check-the-masters.md).

Exit status: 0 when every master could be retired, at most with a risk to
accept; 1 when something has to be mended first, or nothing could be asked.`,
    example: "--html --output doctor.html",
    manual: "docs/how-to/check-the-masters.md",
  },
  plan: {
    what: "the preview as a document, to be approved",
    usage: "[--html | --markdown | --json | --schema]\n    [--output <file>] [--stack <name>] [--config-file <file>]",
    details: `  --html      one file that loads nothing; on paper every fold is open
  --markdown  for a ticket; the default
  --json      for programs: goingBack says how the change is undone,
              restoreFrom which part removes a member of etcd, and
              cluster.mastersReturn who returns
  --schema    all that the JSON holds`,
    example: "--html --output plan.html",
    manual: "docs/how-to/approve-a-plan.md",
  },
  report: {
    what: "what is left to do for the retired hosts; changes nothing",
    usage: `[<host>…] [--html | --json] [--output <file>]\n    ${stackUsage}`,
    details: `  <host>  only these retired hosts; by default all in the stack's state
It checks the hosts again, so an action disappears once it is done. Nothing
further is run on an address whose host key or machine id has changed.

Exit status: 0 when nothing is left but wiping the disk; 1 when anything else
is left, or could not be checked.`,
    example: "master-3",
    manual: "docs/how-to/finish-a-retirement.md",
  },
  record: {
    what: "the runs that changed something, and their steps",
    usage: `[<run>] [--journals] [--commands] [--all]
    [--html [--output <file>]] [--archive <folder>]
    ${stackUsage}`,
    details: `  <run>       that run, step by step; also as <date>-<run>, as backups have it
  --commands  with the commands themselves
  --journals  compared with the hosts' journals; read from them, or from
              rsyslog's files, when the transcript is lost
  --all       more than the newest 50 runs, or the first 2,000 lines of one
  --html      that run as evidence, or the newest that was no mere backup
  --archive   the folder of the transcript, in place of the stack's
A run ended as done (nothing failed), failed, interrupted, or "pulumi is gone".
Exit status: 1 when a line of the record was altered.`,
    example: "--html --output done.html",
    manual: "docs/how-to/work-in-a-team.md#the-audit-record",
  },
  backup: {
    what: "take a fresh set of backups, and change nothing else",
    usage: stackUsage,
    details: `  --quiet  print only what went wrong
Exit status: 0 when every declared master and etcd are backed up; 1 when
anything is missing: what could be taken, was.`,
    example: "--stack prod --quiet",
    manual: "docs/how-to/back-up-and-test-backups.md",
  },
  drill: {
    what: "boot the newest set of backups on this machine, closed off",
    usage: `[<set>] [--master <name>] [--identity <file>]
    [--programs <folder>] [--html | --json] [--output <file>]
    ${stackUsage}`,
    details: `  <set>       its name, its run or one of its files; by default the newest that
              has a snapshot, a master's archive and a member's /etc/etcd
  --master    whose API starts; by default the snapshot's host, else the first
  --identity  the secret key of an encrypted set; by default backup.identity
  --programs  a folder with oc, openshift, etcd and etcdctl; by default
              backup.programs. Programs that they start go into its libexec/,
              and are found in /programs/libexec
  --quiet     print only a failure, and newer sets that were skipped
Exit status: 0 when the set has booted; 1 when it has not, or was not tried.`,
    example: "--html --output drill.html",
    manual: "docs/how-to/back-up-and-test-backups.md",
  },
  restore: {
    what: "put a master's files back from a backup",
    usage: `--host <host> --from <archive>
    [--files <absolute name>…] [--list] [--yes] [--skip-links] [--other-machine]
    [--address <address>] [--sha256 <hash>]
    ${stackUsage}`,
    details: `  --files          only these files and folders
  --list           show what differs, and write nothing
  --yes            do not ask first
  --skip-links     leave links out, instead of refusing them
  --other-machine  the host is the replacement of the one that was backed up
  --address        of a host that is no longer in the configuration
  --sha256         of an archive without its manifest`,
    example: "--host master-1.example.com --from master-1.tar.gz --skip-links --list",
    manual: "docs/how-to/restore-a-cluster.md#restore-a-masters-files",
  },
  lock: {
    what: "show who works on the masters, or clear what a dead run left",
    usage: `show | clear\n    ${stackUsage}`,
    details: `  show   for each master: free, or the run, user, machine, process, connection
  clear  end a holder whose owner is proved to be gone: the other end has closed
         the connection; or, asked on the owner's machine, its process is not
         there any more, or the machine was started since`,
    example: "show",
    manual: "docs/how-to/work-in-a-team.md#the-lock",
  },
} as const satisfies Record<string, CommandHelp>;

export type OwnCommandName = keyof typeof ownCommandHelp;
export type CommandName = OwnCommandName | keyof typeof pulumiCommandHelp;
export const helpByName: Readonly<Record<CommandName, CommandHelp>> = { ...pulumiCommandHelp, ...ownCommandHelp };

export const isOwnCommand = (name: string): name is OwnCommandName => Object.hasOwn(ownCommandHelp, name);

/** Returns the command line as the user would type it. A checkout has no npm script for `init` and `migrate`. */
function commandAsTyped(name: CommandName, args: string): string {
  if (name === "init" || name === "migrate") return `npx openshift-masters ${name} ${args}`;
  return isOwnCommand(name) ? cliCommand(name, args) : cliCommand("pulumi", name, args);
}

export const usageOf = (name: CommandName): string => `usage: ${commandAsTyped(name, helpByName[name].usage)}`;

export function helpOf(name: CommandName): string {
  const { what, usage, details, example, manual } = helpByName[name];
  const parts = [
    `${name}: ${what}`,
    usageOf(name),
    details,
    usage.includes(stackUsage) ? stackHelp : undefined,
    `example: ${commandAsTyped(name, example)}`,
    manualLink(manual),
  ];
  return `${parts.filter((part) => part !== undefined).join("\n\n")}\n`;
}

export const generalHelp = (): string =>
  `Retire an OpenShift Container Platform 3.11 master by deleting one line of
configuration.

usage: npx openshift-masters <command> [options]

${Object.entries(helpByName)
  .map(([name, { what }]) => `  ${name.padEnd(15)}${what}`)
  .join("\n")}

Every other command is pulumi's. \`<command> --help\` tells its options.
For bash: source <(npx openshift-masters completion)
Exit status: 0 when it is done, 1 when it was refused or has failed;
pulumi's own otherwise.

example: npx openshift-masters preview

${manualLink("README.md")}
`;

/** Runs a command, and prints an expected error with a link to the manual. A usage error links to the command's page. */
export async function withErrorPage(name: CommandName | undefined, run: () => Promise<number>): Promise<number> {
  try {
    return await run();
  } catch (error) {
    if (!(error instanceof ExplainedError)) throw error;
    const isUsageError = error instanceof Refusal && error.code === "usage";
    const location = isUsageError && name !== undefined ? helpByName[name].manual : undefined;
    process.stderr.write(`${renderError(error, terminalColumns(), location)}\n`);
    return 1;
  }
}
