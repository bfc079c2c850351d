/** The owner of the lock, from the line in the lock file, and what proves that this owner can no longer act. */

/** A machine as one of its processes sees it. */
export interface MachineIds {
  /** Hash of its machine id, 16 hex digits. */
  readonly machine: string;
  /** Hash of the kernel's boot id, 16 hex digits; it differs for each machine and each boot. */
  readonly boot: string;
  /** Inode of the PID namespace: in another one the same number is another process. */
  readonly pidns: string;
}

/** What can be proved of a process; lines of earlier versions have none of it. */
export interface OwnerProcess extends MachineIds {
  /** The process's start in clock ticks since the boot, which tells it from a later one with the same pid. */
  readonly start: string;
  /** `address:port` of the engine that the process serves, on its own machine; undefined = it serves none. */
  readonly engine?: string | undefined;
}

export interface LockOwner {
  readonly run: string;
  readonly user: string;
  /** Host name of the machine it runs on. */
  readonly host: string;
  readonly pid: number;
  /** ISO time. */
  readonly since: string;
  readonly origin?: OwnerProcess | undefined;
}

/** The process on the master that has the lock for its owner. */
export interface LockHolder {
  readonly pid: number;
  /** Clock ticks since the boot of the master. */
  readonly start: string;
}

/** For people: `run … of …@…, process …, since …`. */
export const ownerInWords = ({ run, user, host, pid, since }: Omit<LockOwner, "origin">): string =>
  `run ${run} of ${user}@${host}, process ${pid}, since ${since}`;

/** The line without what only the host knows: its holder, which the script there adds. */
export function ownerLine(owner: LockOwner): string {
  const { origin } = owner;
  if (origin === undefined) return ownerInWords(owner);
  const { machine, boot, pidns, start, engine } = origin;
  return `${ownerInWords(owner)}; machine ${machine} boot ${boot} pidns ${pidns} start ${start} engine ${engine ?? "none"}`;
}

const ownerLineForm =
  /^run (?<run>\S+) of (?<user>\S+)@(?<host>\S+), process (?<pid>\d+), since (?<since>[0-9T:.-]+Z)(?:; machine (?<machine>[0-9a-f]+) boot (?<boot>[0-9a-f]+) pidns (?<pidns>\d+) start (?<start>\d+) engine (?<engine>\S+))?(?:; holder (?<holder>\d+) start (?<begun>\d+))?\s*$/;

/** Reads the lock file's line, or the shorter one of earlier versions; undefined if it is not ours. */
export function readLockLine(line: string): { owner: LockOwner; holder: LockHolder | undefined } | undefined {
  const fields = ownerLineForm.exec(line)?.groups;
  if (fields === undefined) return undefined;
  const of = (key: string): string => fields[key] ?? "";
  const { machine, boot, pidns, start, engine } = fields;
  const origin =
    machine === undefined || boot === undefined || pidns === undefined || start === undefined
      ? undefined
      : { machine, boot, pidns, start, engine: engine === "none" ? undefined : engine };
  const owner = { run: of("run"), user: of("user"), host: of("host"), pid: Number(of("pid")), since: of("since") };
  const holder = fields["holder"] === undefined ? undefined : { pid: Number(fields["holder"]), start: of("begun") };
  return { owner: { ...owner, origin }, holder };
}

/** This machine, which has to judge, and what it knows of the owner's process. */
export interface JudgingMachine extends MachineIds {
  readonly host: string;
  /** Milliseconds since 1970 at which it was started. */
  readonly bootedAt: number;
  /** Its own addresses. */
  readonly addresses: readonly string[];
  /** When the process with that pid began here: undefined without one, empty if its start is hidden from us. */
  readonly startOf: (pid: number) => string | undefined;
}

/** The connection through which the holder was begun, as the master's kernel sees it. */
export interface HolderConnection {
  /** `address:port` of the other end. */
  readonly peer: string;
  /** TCP state, as ss names it. */
  readonly state: string;
  /** ss's timer: `keepalive,118min,0`; empty = none runs. */
  readonly timer: string;
}

export type OwnerVerdict =
  { readonly gone: true; readonly proof: string } | { readonly gone: false; readonly why: string };

/**
 * Can the owner still act? Only what is certain counts:
 * - the other end has closed the connection, or
 * - the connection came from this very machine, and here the owner's process is no longer there (in its own PID
 *   namespace), or the machine was started since.
 * The address has to be this machine's, since a copy of a virtual machine has the same ids and name, and even the same
 * boot id if it was copied while it ran. That a peer does not answer proves nothing: a laptop wakes up again.
 */
export function judgeOwner(
  owner: LockOwner | undefined,
  here: JudgingMachine,
  link: HolderConnection | undefined,
): OwnerVerdict {
  if (owner === undefined)
    return notProved("the line in the file is not one of this program's: see on the host who holds it");
  if (link?.state === "CLOSE-WAIT") return provedGone(`${link.peer} has closed the connection it came by`);
  const { origin } = owner;
  if (origin === undefined) return notProved("an earlier version wrote its line, which holds nothing to prove it by");
  const elsewhere = notProved(
    `only on ${owner.host} it can be seen whether its process ${owner.pid} is still there: run this there`,
  );
  if (origin.boot !== here.boot && (origin.machine !== here.machine || owner.host !== here.host)) return elsewhere;
  if (link === undefined) return notProved("the connection it came by is not found on the master");
  if (!here.addresses.includes(peerAddress(link.peer)))
    return notProved(
      `it came from ${link.peer}, which is no address of this machine: where there is a bastion or NAT between, nothing can be proved from here`,
    );
  return origin.boot === here.boot ? ofThisBoot(owner, origin, here) : ofAnEarlierBoot(owner, here);
}

const provedGone = (proof: string): OwnerVerdict => ({ gone: true, proof });
const notProved = (why: string): OwnerVerdict => ({ gone: false, why });

function ofThisBoot({ pid }: LockOwner, origin: OwnerProcess, here: JudgingMachine): OwnerVerdict {
  if (origin.pidns !== here.pidns)
    return notProved("it runs on this machine in another PID namespace (a container): run this in there");
  const start = here.startOf(pid);
  if (start === undefined) return provedGone(`process ${pid} is no longer on this machine`);
  if (start === "")
    return notProved(`a process ${pid} is here, and this user may not see which one: run this as its user, or as root`);
  if (start !== origin.start) return provedGone(`process ${pid} on this machine is another one, begun at another time`);
  return notProved(`its process ${pid} is on this machine and runs: wait until it has ended, or end it`);
}

function ofAnEarlierBoot(owner: LockOwner, here: JudgingMachine): OwnerVerdict {
  const at = new Date(here.bootedAt).toISOString();
  if (here.bootedAt > Date.parse(owner.since))
    return provedGone(`it came from this machine, which was started since, at ${at}`);
  return notProved(`this machine was started before it, at ${at}: it was another machine of the same ids`);
}

/** `10.0.0.1:5`, `[::1]:5`, `[::ffff:10.0.0.1]:5` → the address. */
export const peerAddress = (peer: string): string =>
  peer
    .replace(/:\d+$/, "")
    .replace(/%[^\]]*/, "")
    .replace(/^\[|\]$/g, "")
    .replace(/^::ffff:(?=\d+\.)/i, "");
