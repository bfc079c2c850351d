/** Checks the advice of `recover` against the writes that each copy of the data really has (invariants 10 and 11). */
import type { DataCopy } from "../../../providers/actions/recovery/copies.ts";
import { reachableAt } from "../../../simulator/driver/probes.ts";
import { type Cluster, logOf } from "../../../simulator/model/cluster.ts";
import type { Violation } from "./violation.ts";

interface ModelCopy {
  /** What the pages call the copy. */
  readonly label: string;
  /** Tells the data of a member from what the same host had earlier. */
  readonly created?: number | undefined;
  /** What a renamed folder was called before. */
  readonly former?: string;
  readonly writes: readonly number[];
}

/** Lists the intact copies on the reachable machines and in the backup folder. */
function copiesIn(cluster: Cluster): ModelCopy[] {
  const machines = cluster.machines.filter((machine) => reachableAt(cluster, machine.address) === machine);
  return [
    ...machines.flatMap(({ name, etcdData, sickness, keptData = [] }) => [
      ...(etcdData && sickness !== "etcd-damaged"
        ? [{ label: `the data of ${name}`, created: etcdData.created, ...logOf(etcdData) }]
        : []),
      ...keptData.flatMap((kept) =>
        kept.isDamaged
          ? []
          : { label: `${kept.folder} on ${name}`, former: `the data of ${name} ${kept.created}`, ...logOf(kept) },
      ),
    ]),
    ...cluster.archives.flatMap(({ set, archive, etcd, data }) =>
      data ? { label: etcd ? `backup set ${set}` : archive, ...data.log } : [],
    ),
  ];
}

/** A long list of folders, archives and sets is cut off. A member must be named. */
const names = (text: string, label: string): boolean =>
  text.includes(label) || (!label.startsWith("the data of") && /every write of [^]* and \d+ more\./.test(text));

/** Remembers which writes the user has chosen to discard. */
export class WriteAuditor {
  readonly #cluster: Cluster;
  readonly #discarded = new Set<number>();
  /** The copies that have had such a write. */
  readonly #leftBehind = new Set<string>();
  /** The writes of each source that the user has chosen against the recommendation or a warning. */
  readonly #chosen = new Map<string, number[]>();
  /** The writes whose loss the plan of the current recovery has shown. */
  #shown = new Set<number>();
  /** The writes that could be saved when that plan was confirmed. */
  #available: number[] = [];

  /** When each data folder was created that a finished recovery has left behind. Its later writes count as discarded. */
  #abandoned: (number | undefined)[] = [];

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
  }

  get #usable(): ModelCopy[] {
    return copiesIn(this.#cluster).filter(
      ({ label, created, former = "" }) =>
        !this.#leftBehind.has(`${label} ${created}`) && !this.#leftBehind.has(former),
    );
  }

  #writesOf(isWanted: (label: string) => boolean): number[] {
    return copiesIn(this.#cluster).flatMap(({ label, writes }) => (isWanted(label) ? writes : []));
  }

  /**
   * @param advice what the page says about the recommended copy, on one line
   * @param ahead the copies that the page calls newer
   */
  checkRecommendation(copy: DataCopy, advice: string, ahead: readonly DataCopy[]): Violation[] {
    const own = this.#writesOf((label) => label === copy.label);
    const known = new Set([...this.#discarded, ...own, ...this.#writesOf((label) => names(advice, label))]);
    const unnamed = this.#usable.find(({ writes }) => writes.some((write) => !known.has(write)));
    const older = ahead.find((other) => {
      const writes = this.#writesOf((label) => label === other.label);
      return own.some((write) => !writes.includes(write));
    });
    const kinds = {
      "the page is silent about writes that the source lacks": unnamed?.label,
      "a copy that lacks writes is called newer": older?.label,
      "a source that is shown to be newer is not recommended": ahead.find(({ source }) => source)?.label,
    };
    return Object.entries(kinds).flatMap(([kind, detail]) => (detail ? { invariant: 10, kind, detail } : []));
  }

  /** The user picks this source, even if it was discarded. The data that continues its history is wanted again. */
  choose(label: string): void {
    this.#chosen.set(
      label,
      this.#writesOf((other) => other === label),
    );
  }

  checkNotDiscarded({ label, kind }: DataCopy): Violation[] {
    const chosen = [...this.#chosen].flatMap(([other, writes]) => (kind === "set" && other === label ? [] : writes));
    const discarded = this.#writesOf((other) => other === label).filter((write) => this.#discarded.has(write));
    const isDiscarded = discarded.length > 0 && !discarded.some((write) => chosen.includes(write));
    return isDiscarded ? [{ invariant: 10, kind: "discarded data is recommended", detail: label }] : [];
  }

  /** @param hosts the hosts that the advice says to reinstall */
  checkWiping(hosts: readonly string[]): Violation[] {
    const cluster = this.#cluster;
    return hosts.flatMap((detail): Violation[] => {
      const machine = cluster.machine(detail);
      if (cluster.memberOn(machine)) return [{ invariant: 11, kind: "a current member is to be wiped", detail }];
      if (this.#abandoned.includes(machine.etcdData?.created)) return [];
      const isLost = (write: number): boolean => !this.#discarded.has(write) && !cluster.log?.writes.includes(write);
      const writes = machine.etcdData ? logOf(machine.etcdData).writes : [];
      return writes.some(isLost) ? [{ invariant: 11, kind: "a host with the only data is to be wiped", detail }] : [];
    });
  }

  /**
   * Call this before a recovery starts, and its result with the plan that the user has confirmed.
   * @param discardsAll true if the user asks to discard whatever the source lacks
   */
  confirm(isNewPlan: boolean, discardsAll: boolean): (plan: string) => void {
    const [copies, usable] = [copiesIn(this.#cluster), this.#usable];
    return (plan) => {
      if (isNewPlan) [this.#shown, this.#available] = [new Set(), []];
      this.#available.push(...usable.flatMap(({ writes }) => writes));
      for (const { label, writes } of copies)
        if (discardsAll || names(plan, label)) for (const write of writes) this.#shown.add(write);
    };
  }

  /** The user accepts the cluster's data as it is, after a finished recovery or a manual restore. */
  finish(): Violation[] {
    const cluster = this.#cluster;
    const isKept = (write: number): boolean => cluster.log?.writes.includes(write) === true;
    const isAbandoned = (write: number): boolean =>
      !isKept(write) && !this.#shown.has(write) && !this.#discarded.has(write);
    this.#abandoned = cluster.machines.flatMap((machine) =>
      cluster.memberOn(machine) ? [] : machine.etcdData?.created,
    );
    const detail = this.#available.filter(isAbandoned).join();
    for (const { label, created, writes } of copiesIn(cluster))
      if (!writes.every(isKept) || label.includes(".before-recovery-")) this.#leftBehind.add(`${label} ${created}`);
    for (const machine of cluster.machines)
      if (!cluster.memberOn(machine)) this.#leftBehind.add(`the data of ${machine.name} ${machine.etcdData?.created}`);
    this.#discarded.clear();
    this.#chosen.clear();
    for (let write = 0; write <= cluster.serial; write += 1) if (!isKept(write)) this.#discarded.add(write);
    [this.#shown, this.#available] = [new Set(), []];
    return detail === ""
      ? []
      : [{ invariant: 11, kind: "a recovery abandoned writes that its plan did not show", detail }];
  }
}
