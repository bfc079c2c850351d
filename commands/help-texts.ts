/** Declares each command and its options. Parsing, `--help`, completion and the command reference follow from this. */
import type { ManualLocation } from "../providers/formats/text/refusal-codes.ts";
import { sicknesses } from "../simulator/model/sicknesses.ts";

export type HelpTable = Readonly<Record<string, string>>;

export interface CommandHelp {
  /** The summary in the list of commands: capitalised, without a full stop, and at most 63 characters long. */
  readonly what: string;
  /** The paragraphs that follow the summary. */
  readonly description: readonly string[];
  /**
   * The description of each option (`-s, --stack <name>`), argument (`<run>`) and subcommand (`fetch <set>`). A `<file>`
   * or `<folder>` of an option is made absolute. After `…`, more values may follow.
   */
  readonly options: HelpTable;
  /** The options whose values form a list. Of any other option, the last value counts. */
  readonly repeatable?: readonly string[];
  /** The options that must be given, or `subcommand`. */
  readonly required?: readonly string[];
  /** The description of each stack output. */
  readonly outputs?: HelpTable;
  /** The meaning of each exit status. */
  readonly exitStatus?: HelpTable;
  /** Example arguments, without the command's name. */
  readonly example: string;
  readonly manual: ManualLocation;
}

const cwdHelp = { "-C, --cwd <folder>": "Run the command in this folder." };

type StackTerm = "-s, --stack <name>" | "--config-file <file>" | "-C, --cwd <folder>" | "--quiet";

export const stackHelp = (
  quiet = "Do not print the stack's name or the progress on stderr.",
): Record<StackTerm, string> => ({
  "-s, --stack <name>":
    "The stack to use. Defaults to PULUMI_STACK, or else to the project's only stack. The stack chosen with `stack select` is ignored.",
  "--config-file <file>": "Read the stack configuration from this file.",
  ...cwdHelp,
  "--quiet": quiet,
});

const pulumiStackHelp = { "-s, --stack <name>": "The stack to use. Defaults to the currently selected stack." };
const tableHelp = {
  "--table": "Show Pulumi's table of resources instead of the plan's rows. Most of Pulumi's own options do that too.",
};
const yesHelp = { "--yes": "Do not ask for confirmation." };
const outputHelp = { "--output <file>": "Write to this file instead of stdout." };
const formatHelp = {
  "--html": "Print a self-contained HTML page instead of text.",
  "--json": "Print JSON instead of text.",
  ...outputHelp,
};

/** Help for the pulumi commands that the manual uses. */
export const pulumiCommandHelp = {
  preview: {
    what: "Show what a configuration change would do on each host",
    description: ["Runs the safety checks and prints the plan. Nothing is changed on the hosts."],
    options: {
      "--diff": "Also show the file edits, the notes and a summary of the commands.",
      ...tableHelp,
      ...pulumiStackHelp,
    },
    example: "--diff",
    manual: "docs/how-it-works.md",
  },
  up: {
    what: "Apply the stack configuration, or resume an interrupted run",
    description: [
      "Shows the plan, asks for confirmation, and then changes the hosts. It shows the state of each row of the plan. After a failure or an interruption, run `up` again to continue.",
    ],
    options: {
      "--approved <plan>":
        "Apply the change only if it still matches this plan. Pass the plan's ID, or a file written by `plan --json`. After an interruption, the same approval lets the change finish.",
      "--diff": "Show the file edits and commands, and print a line for each step.",
      ...tableHelp,
      ...yesHelp,
      "-m <message>": "The message for `stack history`. Defaults to a description of the change.",
      "--suppress-outputs=false": "Print the stack outputs, which are hidden by default.",
      ...pulumiStackHelp,
    },
    example: "--approved 7f3a-91c2-0b5d",
    manual: "docs/retire.md",
  },
  refresh: {
    what: "Compare the Pulumi state with the hosts to detect drift",
    description: [
      "Nothing is changed on the hosts. Pulumi's option --run-program is added automatically, so that the current SSH settings are used instead of those of the last run.",
    ],
    options: { ...yesHelp, ...pulumiStackHelp },
    example: "--yes",
    manual: "docs/how-it-works.md#drift",
  },
  cancel: {
    what: "Unlock the Pulumi state after Pulumi was killed",
    description: ["This does not release the lock on the masters. For that lock, see the `lock` command."],
    options: { ...yesHelp, ...pulumiStackHelp },
    example: "--yes",
    manual: "docs/stopped-run.md#pulumi-was-killed",
  },
  "stack history": {
    what: "List the stack's updates: who changed what, and when",
    description: [
      'Each update has a message that describes the change, and names the user, the machine and any confirmed or approved plan. "adopt …" means that the stack started to manage existing hosts. "retire …" means that hosts were retired. "restore …" means that an entry was put back; `record` shows whether that was on a new machine.',
      '"keep the masters, with a new machine for …" means that a new machine replaced a master under the same name. "keep the masters as they are" means that no host was added or removed.',
      "If you run Pulumi directly instead of through this program, the message is its -m or the subject of the last git commit. A run that was killed is missing here, but `record` has it.",
    ],
    options: { "--json": "Print JSON instead of text.", ...pulumiStackHelp },
    example: "--stack prod",
    manual: "docs/teams.md#the-audit-record",
  },
  "stack output": {
    what: "Show the cluster, backups and retired hosts as of the last run",
    description: ["The values are read from the Pulumi state. The hosts are not queried."],
    options: {
      "<output>": "Show only this output. Defaults to all outputs.",
      "--json": "Print JSON instead of text.",
      ...pulumiStackHelp,
    },
    outputs: {
      masters: "The names of the masters, sorted.",
      etcd: "The etcd members with their IDs and peer URLs, the leader, and how many members can fail without losing quorum.",
      loadBalancers: "The servers in each backend.",
      backups: "The location and time of each master's backup.",
      snapshot:
        "The location, hash, size and time of the etcd snapshot, and the results of two tests. The field `rehearsal` shows whether the snapshot could be restored into a temporary etcd. The field `drill` shows whether an API server could also be started from the backup.",
      endpoints: "The addresses of the `kubernetes` Service.",
      inventory: "The masters, nodes and etcd hosts in the Ansible inventory.",
      certificateAuthorities: "The hosts that hold the CAs.",
      retired: "When each host was retired. `report --json` has the steps and the reports.",
      summary: "The result of the last successful run, and what is left to do.",
    },
    example: "etcd",
    manual: "docs/your-program.md#stack-outputs",
  },
  destroy: {
    what: "Stop managing the cluster, without changing any host",
    description: ["Removes the stack's resources from the Pulumi state. The cluster keeps running."],
    options: { ...yesHelp, ...pulumiStackHelp },
    example: "--stack prod",
    manual: "docs/install.md#uninstall",
  },
} as const satisfies Record<string, CommandHelp>;

export const ownCommandHelp = {
  init: {
    what: "Create a project from an Ansible inventory or a backup",
    description: [
      "Writes Pulumi.<stack>.yaml, Pulumi.yaml, index.js and .gitignore. Existing files are never overwritten, but missing patterns are appended to .gitignore. If you are not logged in to a Pulumi backend, the folder state/ is created for the Pulumi state.",
      "If any host is missing from your known_hosts files, the SSH host keys of all hosts are saved in ./known_hosts.",
      "The SSH settings are imported from the inventory, host_vars and group_vars. Missing settings come from the ANSIBLE_* environment variables and ansible.cfg.",
      "One bastion can be imported from ProxyJump, -J or a ProxyCommand with ssh -W in Ansible's SSH arguments. If the connection needs ~/.ssh/config or a file given with -F, this command adds `ssh.config` to the stack configuration.",
      "Each host's IP address is looked up in this order: the `kubernetes` Service, openshift_ip, the Node object, the host itself. If a host has several IP addresses, the address closest to the first master's subnet is used.",
      "With --from-backup, the settings, host keys and inventory come from a backup set instead. They are used only after you have approved them.",
    ],
    options: {
      "--inventory <path>":
        "The inventory file or folder, or [user@]host:path if it is on another host. Defaults to the inventory that Ansible would use on this machine.",
      "-s, --stack <name>": "The name of the new stack. Defaults to prod.",
      "--user <name>": "Log in as this SSH user instead of Ansible's user.",
      "--key <path>": "Log in with this private key instead of Ansible's key.",
      "--yes": "Accept the fingerprints of unknown SSH host keys without asking.",
      "--from-backup <source>": "The old `backup.remote`, or a folder with a copy of `backup.archive`.",
      "--identity <file>": "The private key that decrypts the backups.",
      "--set <set>": "Take the project from this set instead of the newest.",
      "--approved <id>": "Accept the project that has this ID without asking. Required without a terminal.",
      ...cwdHelp,
    },
    example: "--inventory /etc/ansible/hosts",
    manual: "docs/install.md#create-a-project",
  },
  demo: {
    what: "Practise on a project with simulated hosts",
    description: [
      "Creates and adopts a simulated cluster in a new folder. The other commands work there, and contact no host. The subcommands change its hosts, and then show the cluster.",
    ],
    options: {
      "<folder>": "Create the project in this folder, which must be new or empty.",
      "break <host> <fault>": `Give the host a fault, in place of any other: ${sicknesses.join(", ")}.`,
      "cure <host>…": "Repair the fault.",
      "power-off <host>…": "Cut the power.",
      "power-on <host>…": "Start the machine again.",
      "create <host>": "Create an empty machine for a new master, with a name from master-4 to master-9.",
      "reinstall <host>…": "Replace a master's machine with an empty one that has the same name and address.",
      show: "Show each host, and the quorum.",
      reset: "Start again with a healthy cluster. This deletes the project's configuration, state and audit record.",
      ...cwdHelp,
    },
    example: "break master-1 disk-read-only",
    manual: "docs/tutorial.md",
  },
  migrate: {
    what: "Switch a stack from this tool's source code to its npm package",
    description: [
      "Use this command only if you created the stack in a git clone of openshift-masters itself, and now use the npm package.",
      "Rewrites the Pulumi state to use the installed package. The previous state is saved as state-before-migration-<time>.json. Nothing is changed on the hosts.",
    ],
    options: { ...pulumiStackHelp, ...cwdHelp },
    example: "--stack prod",
    manual: "docs/install.md#work-from-a-checkout",
  },
  doctor: {
    what: "Find what is wrong, and whether each master can be retired",
    description: [
      "Begins with the cluster's state and the next command. Also lists missing backups, differences between the masters, certificates that expire within 90 days, and pending certificate signing requests. Nothing is changed on the hosts.",
    ],
    options: {
      "--strict": "Exit with 1 if anything needs attention. Use this for monitoring.",
      ...formatHelp,
      ...stackHelp(),
    },
    exitStatus: {
      0: "You can retire any one master, possibly after you accept a risk.",
      1: "A problem must be fixed first, a run is unfinished, a retired master is back, or the cluster could not be checked. With --strict, something needs attention.",
    },
    example: "--html --output doctor.html",
    manual: "docs/outage.md",
  },
  plan: {
    what: "Write the plan as a document for review and approval",
    description: [
      "Runs a preview, so nothing is changed on the hosts. The document includes the plan's ID. To apply exactly that plan, pass the ID to `up --approved`.",
    ],
    options: {
      "--html": "Print a self-contained HTML page.",
      "--markdown": "Print Markdown, for example for a ticket. This is the default.",
      "--json": "Print JSON. To see what each field means, use --schema.",
      "--schema": "Print the JSON Schema of the --json output, without running a preview.",
      "--from <file>": "Print the plan in this file, which --json has written, without running a preview.",
      ...outputHelp,
      ...pulumiStackHelp,
      "--config-file <file>": "Read the stack configuration from this file.",
      ...cwdHelp,
    },
    example: "--html --output plan.html",
    manual: "docs/teams.md#get-a-plan-approved",
  },
  report: {
    what: "List the manual steps that remain for retired hosts",
    description: [
      "Checks the hosts again each time, so a step disappears from the list once you have done it. Nothing is changed on the hosts.",
      "If the SSH host key or the machine id at a retired host's address has changed, the address may now belong to a different machine, so that host is not checked further.",
      "--json also prints the stored report and steps of each retirement, even if the hosts cannot be checked.",
    ],
    options: {
      "<host>…": "Report only on these hosts. Defaults to all retired hosts in the Pulumi state.",
      ...formatHelp,
      ...stackHelp(),
    },
    exitStatus: {
      0: "No manual steps remain, except wiping the disk. A retired machine that is no longer at its address is not checked, and counts as done.",
      1: "Other steps remain, or a query failed.",
    },
    example: "master-3",
    manual: "docs/finish-a-retirement.md",
  },
  record: {
    what: "Show the audit record of the runs that changed something",
    description: [
      'Lists the runs, or the steps of one run, and verifies that the audit record was not altered. The result of a run is "done" (nothing failed), "failed", "interrupted", "killed", or "stopped because pulumi exited".',
      "For each run, the record has the stack, the operation, the approved plan, the accepted risks, the project's commit and its author, and the CI job and its user.",
    ],
    options: {
      "<run>":
        "Show the steps of the run with this ID, such as 101500-abc123. You can also pass the ID with its date, as in the names of backups: 20261123-101500-abc123.",
      "--journals":
        "Compare the audit record with the copies that each run writes to the system logs of the hosts (the systemd journal or rsyslog files). If the local record is lost, read the runs from those copies.",
      "--commands": "Also show the commands that each step ran.",
      "--all": "Show everything, instead of only the newest 50 runs or the first 2,000 lines of a run.",
      "--html":
        "Print one run as an HTML page for auditors. Defaults to the newest run, not counting runs that only took a backup.",
      "--json": "Print all runs as JSON, or one run with its steps and commands.",
      "--output <file>": "Write the HTML page or the JSON to this file instead of stdout.",
      "--archive <folder>": "Read the audit record from this folder instead of `backup.archive`.",
      ...stackHelp("Do not print the stack's name on stderr."),
    },
    exitStatus: {
      0: "No alteration was found.",
      1: "The audit record was altered, differs from the hosts' system logs, or could not be read.",
    },
    example: "--html --output done.html",
    manual: "docs/teams.md#the-audit-record",
  },
  backup: {
    what: "Back up the masters and etcd, or list and check the backups",
    description: [
      "Creates and verifies a new backup set, on this machine, and on the hosts that have room. Old sets are deleted according to `backup.keep`. With `backup.remote`, it then uploads every set that the remote lacks. The cluster is not changed.",
      "The subcommands take no backup, and connect to no host of the cluster.",
    ],
    options: {
      list: "Show each set, on this machine and off-site.",
      check: "Verify the newest set, on this machine and off-site, and print one line for monitoring.",
      "fetch <set>":
        "Download the intact files of an off-site set to `backup.archive`, and print their paths. This machine then uses the set even if it is not signed.",
      "--host <name>=<address>":
        "Save only the readable files of this master or etcd host, with its CAs, on this machine. The host need not be in the configuration. No old backup is deleted.",
      "--login <json>": `The SSH settings of that host's deleted entry, such as '{"user":"admin","port":2222}'.`,
      "--max-age <age>": "The greatest age that `check` accepts, such as 90m or 8d. Defaults to 26h.",
      "--quick": "Make `check` compare only the names and sizes of the off-site objects, without downloading them.",
      "--identity <file>": "The private key for `fetch`. Defaults to `backup.identity`.",
      "--json": "Print JSON instead of text, even after a failure. Not for `fetch`.",
      ...stackHelp("Print only errors."),
    },
    exitStatus: {
      0: "All configured masters and etcd were backed up, or all files of the host given with --host. A subcommand found no problem.",
      1: "A step or the upload failed, or a host was not backed up. Everything that could be backed up is in the new set. A subcommand failed, or found a problem.",
    },
    example: "--stack prod --quiet",
    manual: "docs/back-up.md",
  },
  drill: {
    what: "Test a backup set by booting it on this machine",
    description: [
      "Starts etcd and the API server from the backup, isolated from the network, and reports whether they work. The cluster is not changed.",
    ],
    options: {
      "<set>":
        "The backup set to test, such as 20261124-021500-a1b2c3. You can leave out the date (021500-a1b2c3), or pass a file of the set. Defaults to the newest complete set.",
      "--master <host>":
        "Boot the API server from this master's archive. Defaults to the host on which the snapshot was taken, or else to the first master.",
      "--identity <file>": "The private key that decrypts an encrypted set. Defaults to `backup.identity`.",
      "--programs <folder>":
        "A folder that contains oc, openshift, etcd and etcdctl. Defaults to `backup.programs`. If one of these four is a wrapper script, put the real binary in <folder>/libexec/. The script must call the binary as /programs/libexec/<name>.",
      ...formatHelp,
      ...stackHelp(
        "Print only failures and warnings. A warning is printed if the drill skips a newer backup set that is incomplete or dated in the future.",
      ),
    },
    exitStatus: { 0: "The backup set booted.", 1: "The backup set did not boot, or the drill could not run." },
    example: "--html --output drill.html",
    manual: "docs/back-up.md",
  },
  restore: {
    what: "Restore a master's files from a backup",
    description: [
      "Lists the files that differ from the backup, asks for confirmation, and restores them. The previous version of each file is kept. No service is restarted.",
    ],
    options: {
      "--host <host>": "The master or etcd host on which to restore the files. Required.",
      "--from <archive>":
        "The path of a backup archive, or the name of a set. An archive that is only off-site is fetched. Required.",
      "--files <path>…": "Restore only these files and folders. Use absolute paths.",
      "--list": "Show the differences without restoring anything.",
      "--yes": "Do not ask for confirmation. Required without a terminal.",
      "--skip-links": "Skip symbolic and hard links, which cannot be restored, instead of stopping at them.",
      "--other-machine": "Restore from a backup of the machine that this host replaces.",
      "--address <address>": "The host's address, if the host is no longer in the stack configuration.",
      "--sha256 <hash>": "The archive's expected SHA-256, if its manifest is missing.",
      ...stackHelp("Do not print the stack's name on stderr."),
    },
    repeatable: ["files"],
    required: ["host", "from"],
    example: "--host master-1.example.com --from master-1.tar.gz --skip-links --list",
    manual: "docs/restore-files.md#restore-a-masters-files",
  },
  recover: {
    what: "Bring etcd back after it has lost its quorum",
    description: [
      "Without a source, shows what has survived and which command to run, and changes nothing. With a source, shows a plan and asks before it rebuilds etcd. If every master is an empty machine, it restores the masters too. No data is deleted. If it is interrupted, run it again.",
    ],
    options: {
      "--from-member <host>": "Recover from the data on this host's disk.",
      "--from <set>":
        "Recover from this backup set, such as 20261123-101500-abc123, even if it is not signed. Empty masters get its archives.",
      "--gone <host>": "Promise that this unreachable host stays off until it is wiped. Repeat it for each such host.",
      "--leave-out <host>":
        "Stop etcd on this reachable host, and give the host no new member. Repeat it for each such host.",
      "--roll-back": "Restore the set even if etcd has a quorum, after a new backup.",
      "--approved <id>": "Run the plan that has this ID without asking. Required without a terminal.",
      "--identity <file>": "The private key that decrypts an encrypted set. Defaults to `backup.identity`.",
      "--diff": "Also show every step, with its commands and file edits.",
      ...stackHelp("Do not print the progress."),
    },
    // A second source must be refused, not override the first.
    repeatable: ["gone", "leave-out", "from", "from-member"],
    exitStatus: {
      0: "The cluster is recovered and backed up, or no source was given.",
      1: "The recovery was refused or declined, or one of its steps failed.",
    },
    example: "--from-member master-1.example.com --gone master-0.example.com --gone master-2.example.com",
    manual: "docs/outage.md#recover-etcd",
  },
  lock: {
    what: "Show who holds the lock on the masters, or clear a stale lock",
    description: ["A run locks the masters, so that no other run can change them at the same time."],
    options: {
      show: "Show who holds the lock on each master.",
      clear:
        "Release a lock that was left by a run that has exited. If the run's SSH connection to the master is still open, use this command on the computer that started the run. The lock is kept if the run might still be active.",
      ...stackHelp("Do not print the stack's name on stderr."),
    },
    required: ["subcommand"],
    exitStatus: {
      0: "The command succeeded on every master.",
      1: "A master could not be checked, or a lock was not cleared.",
    },
    example: "show",
    manual: "docs/teams.md#the-lock",
  },
} as const satisfies Record<string, CommandHelp>;

export type OwnCommandName = keyof typeof ownCommandHelp;
export type CommandName = OwnCommandName | keyof typeof pulumiCommandHelp;
export const helpByName: Readonly<Record<CommandName, CommandHelp>> = { ...pulumiCommandHelp, ...ownCommandHelp };

export const isOwnCommand = (name: string): name is OwnCommandName => Object.hasOwn(ownCommandHelp, name);
