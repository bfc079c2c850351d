/** Parses the lock file to find which run owns the lock, and decides whether that run has certainly exited. */

/** The shell process on a master that keeps the lock file locked for a run. */
export interface LockHolder {
  readonly pid: number;
  /** The process's start time, in clock ticks since the master booted. */
  readonly start: string;
}

/** A host frees the lock after this many seconds without a heartbeat, for example if our machine was powered off. */
export const lockTimeoutSeconds = 60;

/** The ids that show whether two processes run on the same machine, since the same boot, in the same PID namespace. */
export interface MachineIds {
  /** A hash of the machine id, as 16 hex digits. */
  readonly machine: string;
  /** A hash of the kernel's boot id, as 16 hex digits. It differs for each machine and each boot. */
  readonly boot: string;
  /** The inode of the PID namespace. The same PID in another namespace is a different process. */
  readonly pidns: string;
}

/** Identifies the process that owns the lock. */
export interface OwnerProcess extends MachineIds {
  /** The start time in clock ticks since boot, which distinguishes the process from a later one with the same PID. */
  readonly start: string;
  /** The local `address:port` of the Pulumi engine that started this provider process, if there is one. */
  readonly engine?: string | undefined;
}

export interface LockOwner {
  readonly run: string;
  readonly user: string;
  /** The host name of the machine on which the run was started. */
  readonly host: string;
  readonly pid: number;
  /** When the lock was taken, in ISO 8601 format. */
  readonly since: string;
  /** Undefined if that machine has no /proc. */
  readonly origin?: OwnerProcess | undefined;
}

export const describeOwner = ({ run, user, host, pid, since }: Omit<LockOwner, "origin">): string =>
  `run ${run} of ${user}@${host}, process ${pid}, since ${since}`;

/** Formats the lock's owner for the lock file. The host's script appends the PID and start time of its own shell. */
export function formatOwnerLine(owner: LockOwner): string {
  const { origin } = owner;
  if (origin === undefined) return describeOwner(owner);
  const { machine, boot, pidns, start, engine } = origin;
  return `${describeOwner(owner)}; machine ${machine} boot ${boot} pidns ${pidns} start ${start} engine ${engine ?? "none"}`;
}

const ownerLinePattern =
  /^run (?<run>\S+) of (?<user>\S+)@(?<host>\S+), process (?<pid>\d+), since (?<since>[0-9T:.-]+Z)(?:; machine (?<machine>[0-9a-f]+) boot (?<boot>[0-9a-f]+) pidns (?<pidns>\d+) start (?<start>\d+) engine (?<engine>\S+))?; holder (?<holder>\d+) start (?<begun>\d+)\s*$/;

/** Parses the lock file's line. Returns undefined for other text. */
export function parseLockLine(line: string): { owner: LockOwner; holder: LockHolder } | undefined {
  const fields = ownerLinePattern.exec(line)?.groups;
  if (fields === undefined) return undefined;
  const field = (key: string): string => fields[key] ?? "";
  const { machine, boot, pidns, start, engine } = fields;
  const origin =
    machine === undefined || boot === undefined || pidns === undefined || start === undefined
      ? undefined
      : { machine, boot, pidns, start, engine: engine === "none" ? undefined : engine };
  const [run, user, host, since] = [field("run"), field("user"), field("host"), field("since")];
  return {
    owner: { run, user, host, pid: Number(field("pid")), since, origin },
    holder: { pid: Number(field("holder")), start: field("begun") },
  };
}

/** Facts about the local machine, which are used to decide whether the lock's owner is still running. */
export interface LocalMachine extends MachineIds {
  readonly host: string;
  /** The boot time, in milliseconds since the epoch. */
  readonly bootedAt: number;
  readonly addresses: readonly string[];
  /** Returns a local process's start time: undefined if the PID does not exist, or "" if /proc hides the process. */
  readonly startTimeOf: (pid: number) => string | undefined;
}

/** The SSH connection through which the lock was taken, as the master's kernel reports it. */
export interface HolderConnection {
  /** The `address:port` of the client. */
  readonly peer: string;
  /** The TCP state, as printed by `ss`. */
  readonly state: string;
  /** The socket's TCP timer as printed by `ss`, such as `keepalive,118min,0`. Empty if no timer is running. */
  readonly timer: string;
}

export type OwnerGoneVerdict =
  { readonly gone: true; readonly proof: string } | { readonly gone: false; readonly why: string };

/**
 * Decides whether the run that owns the lock is gone. That is certain only in these cases:
 * - The SSH client has closed the connection that took the lock.
 * - That connection came from this machine, and either the owner's process no longer exists (in its own PID namespace)
 * or the machine has rebooted since.
 * The client's address is checked too, because a cloned VM has the same ids and name, and even the same boot id if it
 * was cloned while running. A client that does not respond is not necessarily gone: it could be a suspended laptop.
 */
export function checkOwnerGone(
  owner: LockOwner | undefined,
  local: LocalMachine,
  sshConnection: HolderConnection | undefined,
): OwnerGoneVerdict {
  if (owner === undefined)
    return unsureVerdict(
      "The lock file was not written by openshift-masters. Check on the master which process holds the lock.",
    );
  if (sshConnection?.state === "CLOSE-WAIT")
    return goneVerdict(`the run's machine (${sshConnection.peer}) has closed the run's SSH connection`);
  const { origin } = owner;
  if (origin === undefined)
    return unsureVerdict(
      `The lock does not identify its process, because the run was started on a machine without /proc. Check on ${owner.host} whether process ${owner.pid} is still running. If it has exited, log in to the master and \`kill\` the process that holds the lock.`,
    );
  if (origin.boot !== local.boot && (origin.machine !== local.machine || owner.host !== local.host))
    return unsureVerdict(
      `The run was started on ${owner.host}, and only that machine can check whether the run's process ${owner.pid} is still running. Run this command on ${owner.host}.`,
    );
  if (sshConnection === undefined)
    return unsureVerdict(
      `This command cannot tell whether the run is still active. The run's SSH connection was not found on the master. ${waitForRelease}`,
    );
  if (!local.addresses.includes(peerAddress(sshConnection.peer)))
    return unsureVerdict(
      `This command cannot tell whether the run is still active. The run connected from ${sshConnection.peer}, which is not this machine (perhaps a bastion or NAT). ${waitForRelease}`,
    );
  return origin.boot === local.boot ? checkOwnerProcess(owner, origin, local) : checkRebootedSince(owner, local);
}

const waitForRelease = `Wait, and check again. The master releases the lock within ${lockTimeoutSeconds} s after the run exits. If the lock stays held, the run is probably still active.`;

const goneVerdict = (proof: string): OwnerGoneVerdict => ({ gone: true, proof });
const unsureVerdict = (why: string): OwnerGoneVerdict => ({ gone: false, why });

function checkOwnerProcess({ pid }: LockOwner, origin: OwnerProcess, local: LocalMachine): OwnerGoneVerdict {
  if (origin.pidns !== local.pidns)
    return unsureVerdict(
      "The run was started on this machine, but in another PID namespace (a container). Run this command in that container.",
    );
  const start = local.startTimeOf(pid);
  if (start === undefined) return goneVerdict(`the run's process ${pid} no longer exists on this machine`);
  if (start === "")
    return unsureVerdict(
      `Process ${pid} exists on this machine, but your user may not inspect it. Run this command as the user who started the run, or as root.`,
    );
  if (start !== origin.start)
    return goneVerdict(`the run's process id ${pid} now belongs to a different process on this machine`);
  return unsureVerdict(`The run's process ${pid} is still running on this machine. Wait until it exits, or stop it.`);
}

function checkRebootedSince(owner: LockOwner, local: LocalMachine): OwnerGoneVerdict {
  const bootTime = new Date(local.bootedAt).toISOString();
  if (local.bootedAt > Date.parse(owner.since))
    return goneVerdict(`the run was started on this machine, which has rebooted since then, at ${bootTime}`);
  return unsureVerdict(
    `The run was started on a clone of this machine, with the same host name and machine id. This machine has a different boot id, and has not rebooted since ${bootTime}. Run this command on the clone, or wait. The master releases the lock within ${lockTimeoutSeconds} s after the run exits.`,
  );
}

/** Extracts the address from `10.0.0.1:5`, `[::1]:5` or `[::ffff:10.0.0.1]:5`. */
export const peerAddress = (peer: string): string =>
  peer
    .replace(/:\d+$/, "")
    .replace(/%[^\]]*/, "")
    .replace(/^\[|\]$/g, "")
    .replace(/^::ffff:(?=\d+\.)/i, "");
