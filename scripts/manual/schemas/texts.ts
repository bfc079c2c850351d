/** What the JSON Schemas say in addition to, or instead of, the descriptions and doc comments in the source. */
import { type FieldText, type FieldTexts, fieldsUnder } from "./fields.ts";

interface FormatText {
  readonly title: string;
  readonly description: string;
  readonly fields?: FieldTexts;
  /** The fields that have the same type, by its name in `$defs`. */
  readonly shared?: Readonly<Record<string, readonly string[]>>;
}

const stackField = "The name of the stack.";
const completeField = "True if the set has an etcd snapshot, a master's archive and an etcd member's `/etc/etcd`.";

const masterPartField: FieldText = [
  "A part of a master, which works under this condition.",
  {
    host: "the master is reachable over SSH, and is not a sick host",
    api: "its API server reports that it is ready, which in 3.11 it does even while etcd is down",
    controllers: "its controllers are running, whether or not they are the leader",
    member: "its etcd member is healthy, if it should have one",
    node: "its Node is Ready",
    pool: "every haproxy has a server line for it, which is UP (without a stats socket, only the line is checked)",
    endpoints: "its address is in the Endpoints of the `kubernetes` service",
    sdn: "with OpenShift SDN, its `sdn` pod is ready",
  },
];

const backupKindField: FieldText = [
  "The contents of the file.",
  {
    master: "a master's files",
    "etcd-config": "`/etc/etcd` of an etcd member, and any other key or certificate in its `etcd.conf`",
    "etcd-snapshot": "an etcd snapshot",
    "etcd-v2": "etcd's v2 store",
    project: "the settings, known hosts, inventory and image names, as in backup-project.schema.json",
    "etcd-data": "a member's data folder and `/etc/etcd`, taken if etcd has no quorum",
  },
];

const storedCopyFields: FieldTexts = {
  archive: "The path of the copy on this machine.",
  path: "The path of the copy on the host. Empty if the host has none.",
  noHostCopy: "Why the host has no copy, if `path` is empty.",
  sha256: "The SHA-256 hash of the unencrypted file.",
  bytes: "The size of the unencrypted file.",
  stored: "The SHA-256 hash and the size of the encrypted copy, if there is one.",
};

const testRestoreFields: FieldTexts = {
  rehearsal: "The test restore of the etcd snapshot.",
  "rehearsal.rehearsed": "Whether the test restore ran.",
  "rehearsal.why": "Why it did not run.",
  "rehearsal.seconds": "How long it took.",
};

const drillSummaryFields: FieldTexts = {
  at: "The time of the drill.",
  set: "The backup set.",
  result: "`not tried` means that the drill could not run, so the backups were not tested.",
  says: "A description of the result.",
};

const runOriginFields: FieldTexts = {
  project: "The name of the Pulumi project.",
  stack: "The name of the stack. Several stacks can share one record.",
  plan: "The ID of the plan that was passed to `--approved` or confirmed at the prompt. Absent otherwise, even if the user answered Pulumi's own prompt.",
  accepted:
    "The accepted risks: the entries of `acknowledge`. For `recover`, also `--gone` as `host-gone`. For `restore`, only `--other-machine`. Versions up to 0.16.0 recorded neither this field, nor the commit and the CI job.",
  commit:
    "The commit at which the project is checked out. Absent if git finds none. The commit and the CI variables are recorded as the run finds them, so whoever controls the job can set them.",
  author: "The author of that commit.",
  stackFile:
    "The stack's configuration compared with that commit. Other files are not compared. Without `commit`, it means that git failed.",
  job: "The CI job: `CI_JOB_URL`, the URL of a GitHub Actions run, or `BUILD_URL`, without credentials and query. Otherwise `CI_JOB_ID`, `GITHUB_RUN_ID` or `BUILD_TAG`.",
  ciUser:
    "The CI user: `GITLAB_USER_LOGIN`, `GITHUB_TRIGGERING_ACTOR`, `GITHUB_ACTOR`, or `BUILD_USER_ID` from Jenkins's Build User Vars plugin.",
  user: "The account that ran the tool.",
  sudo: "The user who ran `sudo`.",
  from: "The address of the SSH client.",
  machine: "The machine on which the tool ran.",
};

const stepLineFields: FieldTexts = {
  of: "The number of steps of that resource.",
  does: "The kind of step, such as `remove-member`.",
};

const stepResultField: FieldText = [
  "The result of the step.",
  {
    done: "it succeeded",
    failed: "it failed",
    "left behind": "it failed, and its host was skipped until the next run",
  },
];

const commandOutcomeField: FieldText = [
  "The result of the command.",
  {
    done: "it succeeded",
    failed: "it failed",
    "not-done": "it never ran",
    unknown: "it was interrupted, and may have done any part of its work",
  },
];

const hostEventField: FieldText = [
  "What happened.",
  {
    "left behind": "the host was skipped",
    "read back": "a step took effect, although its response was lost",
    booted: "a backup was test-booted",
  },
];

const doctorFormat: FormatText = {
  title: "doctor --json",
  description: "What is wrong with the cluster, and whether each master could be retired now.",
  fields: {
    made: "The time of the check, in ISO 8601.",
    stack: stackField,
    "problems.summary": "The problem in one sentence.",
    "problems.details": "Paragraphs that explain the problem.",
    urgent: "An unfinished run or recovery, another cluster's state, and the hosts that are back.",
    standing: "The current state of the cluster, in one line.",
    hosts: "The health of each master.",
    "hosts.fault": "The deepest cause in one word, as in the column `fault` of the text output.",
    "hosts.faults": "Each failing `part`, with the `problem` and its `fix`.",
    "hosts.faults.part": masterPartField,
    masters: "Whether each master could be retired now.",
    "masters.answer": [
      "The column `can retire?` of the text output.",
      {
        yes: "nothing blocks the retirement",
        "with a risk": "you must acknowledge a risk",
        no: "something blocks a normal retirement",
      },
    ],
    "masters.seconds": "The estimated duration of the retirement.",
    "masters.leftToYou": "Manual steps, which the retirement would not do.",
    "masters.toKnow": "Notes about the retirement.",
    "differences.item": "What differs.",
    "differences.masters": "The masters that differ from `peers`.",
    "expiringCertificates.expires": "The expiry time, in ISO 8601.",
    pendingCertificateRequests: "The pending certificate signing requests (CSRs).",
    unchecked:
      "The checks for `differences`, `expiringCertificates` and `pendingCertificateRequests` that could not run, with the reasons. It also reports a Pulumi state that could not be read.",
    ...fieldsUnder("drills.passed", drillSummaryFields),
  },
  shared: { drill: ["drills.passed", "drills.failed", "drills.notTried"] },
};

const planFormat: FormatText = {
  title: "plan --json",
  description: "The plan of a change. `up --approved` and `plan --from` read a file with this content.",
  fields: {
    stack: stackField,
    standing: "The current state of the cluster, in one line.",
    seconds: "The estimated duration of the change.",
    parts: "The parts of the change, in order.",
    toKnow: "Notes about the change.",
  },
};

const reportFormat: FormatText = {
  title: "report --json",
  description: "The state of each retired host, and the follow-up actions that remain.",
  fields: {
    stack: stackField,
    error: "Why the check could not run at all. `done` is then false, and `hosts` and `actions` are absent.",
    forgotten: "The retired hosts that the state no longer tracks. They are not checked.",
    hosts: "The retired hosts.",
    "hosts.retiredAs": "The role in which the host was retired. `staying master` is a master that only left etcd.",
    "hosts.state": [
      "What the check found.",
      {
        checked: "the same machine answered",
        replaced: "the SSH host key or the machine ID has changed, so no further command was run at that address",
        reused: "another host of the cluster has its name or address, and the retired machine was not found",
        off: "the host is unreachable, and had no credentials left, was retired as dead, or is acknowledged with `host-gone:<name>`",
        unchecked: "the host or the cluster could not be queried",
        foreign: "the host may belong to another cluster",
        unfinished: "its retirement was interrupted",
        rejoined: "the host is a Node or an etcd member again",
      },
    ],
    actions: "The follow-up actions that remain, in the recommended order.",
    "actions.kind": "The kind of action. A retirement counts as complete when only `wipe-disk` is left.",
    "actions.details": "Explanations of the action.",
    stored:
      "Each retirement's steps and report from the Pulumi state, which need no host and no SSH key. `retired` and `report` are also properties of the ControlPlane component, but not stack outputs in this form. A master that is restored is removed from both.",
    "stored.retired": "The time and the steps of each retirement, by host name.",
    ...fieldsUnder("stored.retired", {
      at: "The time of the retirement, in ISO 8601.",
      "steps.step": "The resource and the title of the step.",
      "steps.host": "The host on which the step ran.",
      "steps.took": "The duration, as text.",
      "steps.result": "`done`, because only finished steps are listed.",
    }),
    "stored.report": "What was found at each retirement, by host name.",
    ...fieldsUnder("stored.report", {
      as: "`etcd`, `node`, or `staying master` for a master that only left etcd. Absent for a retired master.",
      reachable: "Whether the host could be inspected.",
      auditLogs: "Where the master wrote the API's audit logs, if it did.",
      "credentials.path": "The file or folder.",
      "credentials.what": "A description of the credential.",
      "credentials.files": "The number of files in a folder.",
      "credentials.rotation": "The heading of its procedure in the manual's guide to rotating credentials.",
      "credentials.handling": [
        "What to do with the credential. Absent in reports of earlier releases.",
        { destroy: "destroy it", review: "review it, for the given `reason`", wipe: "keep it until you wipe the disk" },
      ],
    }),
  },
};

const recordFormat: FormatText = {
  title: "record --json",
  description:
    "The runs in the audit record, including killed runs, `backup` and `restore`. A field that a run did not record is absent.",
  fields: {
    ok: "False if an alteration was found.",
    notes: "What the verification of the record found.",
    runs: "All runs. `record <run> --json` lists only that run, and adds its `steps`, `commands` and `events`.",
    ...fieldsUnder("runs", {
      ...runOriginFields,
      run: "The ID of the run.",
      started: "The time of the run's first line, in ISO 8601.",
      ended: "The time of the run's last line, in ISO 8601. Absent if it was killed, or is still running.",
      result:
        "How the run finished, as text: `done`, `failed`, `interrupted` or `stopped because pulumi exited`, or a text that starts with `killed`, `still running` or `unknown`. The number of missing lines may follow.",
      operations: "What the run was meant to do. It may not have completed that.",
      "operations.name":
        "One of the plan's names: `retire`, `add`, `move`, `restore` (on the same machine), `replace` (on a new machine, from its backup), `adopt`, `rejoin`, `remove from etcd`, `retire nodes`, `take backups` and `repair drift`. The other names are `remove references`, `recover etcd`, `restore files`, `preliminary run` and `unknown`. For runs of 0.16.0 and earlier, the name follows from the steps. The adoption of a cluster then appears as `take backups`, and a run whose steps leave it open as `unknown`, with a `text` that starts with `restore or replace`.",
      "operations.hosts": "The hosts of the operation.",
      privateKeysSentTo: "The new machines to which this run began to copy a master's files.",
      steps: "The steps, in the order in which they started. One that did not finish has no `result`.",
      ...fieldsUnder("steps", { ...stepLineFields, at: "The start time, in ISO 8601.", result: stepResultField }),
      commands: "The commands that change a host, with likely secrets masked. Their output is not recorded.",
      ...fieldsUnder("commands", { at: "The start time, in ISO 8601.", outcome: commandOutcomeField }),
      events: "The run's lines of the kinds `host` and `resource`, as in audit-line.schema.json.",
    }),
  },
};

const auditLineFormat: FormatText = {
  title: "A line of the audit record",
  description:
    "Each line of `<backup.archive>/transcript.jsonl` is one such object. The file is never rotated. Each changed host has a copy of its own part in `journalctl -t openshift-masters`. There, a line is shortened to 900 bytes, which can turn a list into a string or drop fields.",
  fields: {
    at: "The time of the line, in ISO 8601.",
    run: "The ID of the run.",
    after:
      "The first half of the SHA-256 hash of the previous line of the same run. Absent in a run's first line, and in lines of early releases.",
    "kind=run.state=begin": "A run's first line.",
    ...fieldsUnder("kind=run.state=begin", {
      ...runOriginFields,
      leaves: "The masters that the run retires.",
      stays: "The remaining masters.",
      members: "The etcd hosts that the run retires, and the masters that only leave etcd.",
      nodes: "The nodes that the run retires.",
      returns: "The masters that are restored on the same machine. Up to 0.16.0, it included `replaces`.",
      replaces: "The masters that are restored on a new machine, from their backup.",
      joins: "The masters that rejoin etcd.",
      adopts: "The masters that are adopted after a scale-up.",
      adds: "The masters that the run builds on empty machines.",
    }),
    "kind=run.state=end": "A run's last line. A killed run has none.",
    "kind=run.result": [
      "The result of the run. No checksum follows this line, so it is not verified.",
      {
        done: "it succeeded",
        failed: "it failed",
        interrupted: "it got a signal or Ctrl-C",
        "pulumi is gone": "it stopped because Pulumi had exited",
      },
    ],
    "kind=resource": "The result of a resource.",
    "kind=step.state=begin": "Written before each step. No step starts if that fails.",
    "kind=step.state=end": "The result of a step.",
    ...fieldsUnder("kind=step", { ...stepLineFields, result: stepResultField }),
    "kind=command.state=begin": "A command that changes a host, with likely secrets masked.",
    "kind=command.state=end": "The result of a command. Its output is not recorded.",
    "kind=command.outcome": commandOutcomeField,
    "kind=host": "An event on one host.",
    "kind=host.state": hostEventField,
    "kind=gap": "Lines are missing here, because they could not be written, for example to a full disk.",
    "kind=gap.missed": "The number of missing lines.",
  },
};

const backupFormat: FormatText = {
  title: "backup --json",
  description: "The result of a backup. It is printed even after a failure.",
  fields: {
    ok: "True if there are no `errors`.",
    set: "The name of the new backup set. Absent if the command failed before it began one.",
    complete: completeField,
    files: "The set's files on this machine.",
    "files.kind": backupKindField,
    "files.host": "The host from which the file was taken.",
    "files.archive": "The path of the file on this machine.",
    ...testRestoreFields,
    offSite: "Present after a successful upload. Absent without a remote.",
    "offSite.location": "The project's folder on the remote.",
    "offSite.uploaded": "The sets that were uploaded.",
    "offSite.deleted": "The old off-site sets that were deleted.",
    "offSite.foreign": "The sets of other clusters in `location`.",
    errors: "The message of each error.",
  },
};

const copyStateMeanings = {
  whole: "all of the set's files are there",
  partial: "only some are there",
  damaged: "a file is damaged",
  none: "no file is there",
  unknown: "the remote could not be listed",
};

const backupListFormat: FormatText = {
  title: "backup list --json",
  description: "The backup sets on this machine and off-site.",
  fields: {
    errors: "Why the off-site sets could not be listed.",
    ...fieldsUnder("sets", {
      name: "The name of the set, such as `20261124-213301-a1b2c3`.",
      owner: [
        "Whose set it is.",
        {
          own: "this cluster's",
          unclear: "it is ambiguous whether the set is this cluster's",
          foreign: "another cluster's",
          untrusted: "the set may be forged, whichever cluster it claims to belong to",
        },
      ],
      takenAt: "The time of the set, in ISO 8601.",
      ageSeconds: "The time since `takenAt`.",
      bytes: "The total size of its files.",
      complete: completeField,
      hosts: "The hosts that have a file in the set.",
      revision: "The revision of its etcd snapshot, as a decimal string.",
      local: ["The copy on this machine. Only the sizes of the files are checked.", copyStateMeanings],
      offSite: "The off-site copy, with the same values as `local`. Absent without a remote.",
      hostCopies: "The hosts that got a copy, according to the local manifests.",
      drill: "The time (`at`) and the `result` of the set's last drill.",
    }),
  },
};

const backupCheckFormat: FormatText = {
  title: "backup check --json",
  description: "Whether this machine and the remote each have a recent, complete and intact backup set.",
  fields: {
    ok: "True if neither `local` nor `offSite` has problems.",
    stack: stackField,
    message: "The line that is printed without `--json`.",
    maxAgeSeconds: "The limit of `--max-age`.",
    local: "The sets on this machine.",
    "local.ageSeconds": "The age of that set.",
    "local.problems": "What is wrong, in sentences.",
    offSite: "The off-site sets. Absent without a remote.",
  },
  shared: { place: ["local", "offSite"] },
};

const drillFormat: FormatText = {
  title: "drill --json",
  description: "The result of a drill, which boots a backup set on this machine, in isolation.",
  fields: {
    made: "The time of the drill, in ISO 8601.",
    stack: stackField,
    booted: "What the drill found after it had booted the set.",
    "booted.master": "The master whose archive was booted.",
    "booted.member": "The etcd member whose files were used.",
    "booted.objects": "The number of objects of each `kind`, in the `backup` and in the live cluster (`today`).",
    "booted.certificates": "The certificates that the API server and etcd need to start, the earliest expiry first.",
  },
};

const backupManifestFormat: FormatText = {
  title: "The manifest of a backup",
  description:
    "The file `<file>.json` beside each backup in `<backup.archive>/<host>/`. The hosts have no manifests. A manifest also has fields for the tool's own use, which are not listed here.",
  fields: {
    kind: backupKindField,
    host: "The host from which the file was taken.",
    owner: "Whose set it is.",
    "owner.id": "The hash of `serviceaccounts.public.key`.",
    "owner.stack": "Hashes of the stack's inventory and SSH `route`, and of the name and address of its `masters`.",
    ...storedCopyFields,
    unreadable:
      "The files and folders that `backup --host` could not read. The archive's name then contains `-incomplete`.",
    leftOut: "The paths that were deliberately not backed up, such as the API's audit logs.",
    ...testRestoreFields,
    restore: "How to restore the files manually. Absent for `project`.",
    entries:
      "Every file and folder in the archive. For `etcd-v2`, only their number. Absent for `etcd-snapshot` and `project`.",
    "entries.target": "The target of a link.",
  },
};

const backupProjectFormat: FormatText = {
  title: "The project in a backup set",
  description:
    "The content of `project-….json.gz`, which is gzipped JSON of at most 64 MiB. `init --from-backup` reads it. The Pulumi state, your own programs and scripts, and the configuration of OpenSSH and rclone are not saved.",
  fields: {
    settings:
      "The settings with their defaults, and without comments. `ssh.sshPassphrase` and the values in a load balancer's `environment` are empty.",
    recipient: "The age public key to which the project encrypted its backups.",
    knownHosts: "The content of the known_hosts files that are used for the masters.",
    inventory:
      "The inventory with its `group_vars` and `host_vars`, including any passwords in them, but no file with a private key.",
    "inventory.file": "The inventory's file. Absent if the inventory is a folder.",
    "inventory.base64": "The content of each file, by its path in the inventory's folder.",
    images: "The images that a master needs, with their digests.",
    gaps: "A sentence about each thing that could not be saved.",
  },
};

const stackOutputsFormat: FormatText = {
  title: "stack output --json",
  description:
    "The stack's outputs, which describe the cluster as of the last `up`. Times are in ISO 8601, in UTC. A command in an output is written as `openshift-masters report`, so type it as you usually do, with your stack. The ControlPlane component has the same properties, but more fields in `backups` (component-backups.schema.json), and the full `retired` and `report` (`stored` in report.schema.json).",
  fields: {
    masters: "The sorted names of the masters.",
    etcd: "The etcd cluster.",
    "etcd.members": "The members, by host name.",
    "etcd.members.id": "The member ID, in hexadecimal.",
    "etcd.members.peerURL": "The member's peer URL.",
    "etcd.leader": "The host of the leader.",
    "etcd.faultTolerance": "The number of members that can still fail.",
    loadBalancers:
      "The `address:port` of each server, by load balancer, pool and server name. With `kind: command`, the pool is named `pool`, and is not read back.",
    endpoints: "The `address:port` of each endpoint of the `kubernetes` service, for `https` and `dns`.",
    inventory: "The hosts in the inventory groups `masters`, `nodes` and `etcd`.",
    certificateAuthorities: "The hosts that hold the CAs of `openshift` and `etcd`.",
    backups: "Each master's last backup, by host name.",
    "backups.archive": "The path of the copy on this machine.",
    "backups.takenAt": "The time of the backup.",
    snapshot: "The last etcd snapshot.",
    ...fieldsUnder("snapshot", {
      ...storedCopyFields,
      ...testRestoreFields,
      v2: "The backup of the v2 store, or null.",
      ...fieldsUnder("v2", storedCopyFields),
      ...fieldsUnder("drill", drillSummaryFields),
    }),
    retired: "The retired hosts, by name. A master that is restored is removed.",
    "retired.at": "The time of the retirement.",
    summary: "The last successful run with steps.",
    "summary.change": "What the run changed.",
  },
};

const textsByFormat = {
  doctor: doctorFormat,
  plan: planFormat,
  report: reportFormat,
  record: recordFormat,
  "audit-line": auditLineFormat,
  backup: backupFormat,
  "backup-list": backupListFormat,
  "backup-check": backupCheckFormat,
  drill: drillFormat,
  "backup-manifest": backupManifestFormat,
  "backup-project": backupProjectFormat,
  "off-site-object": {
    title: "The name of an off-site object",
    description:
      "Each upload is a new folder, `<remote>/<remoteId>/<set>/<random>-<hash of etcd's CA>/`. These are the names of its objects, which are all age files. The information of a marker is in its name, so it can be read without the secret key.",
  },
  "stack-outputs": stackOutputsFormat,
  "component-backups": {
    title: "The property `backups` of the ControlPlane component",
    description: "Each master's last backup, by host name. The stack's output has only `archive` and `takenAt`.",
    fields: storedCopyFields,
  },
  "load-balancer-pool": {
    title: "OPENSHIFT_MASTERS_POOL",
    description:
      "The variable in which the commands of a load balancer with `kind: command` get the whole desired pool, never a difference.",
    fields: {
      loadBalancer: "The name of the entry in `loadBalancers`.",
      servers: "The `address:port` of each master's API server, by host name.",
    },
  },
};

export type FormatName = keyof typeof textsByFormat;
export const formatTexts: Readonly<Record<FormatName, FormatText>> = textsByFormat;
