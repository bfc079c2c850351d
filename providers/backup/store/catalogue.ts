/** Lists the backup sets on this machine and off-site, with their owners. Every command finds its sets here. */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { parseBackupSetId } from "../../formats/backup-names.ts";
import { groupBy } from "../../formats/collections.ts";
import { linesOfParagraphs } from "../../formats/text/explained-error.ts";
import { cliCommand } from "../../formats/text/own-command.ts";
import { truncatedList } from "../../formats/text/quote.ts";
import { Refusal } from "../../formats/text/refusal.ts";
import { readDrillRecords, saveDrillRecord, type DrillRecords } from "../drill/collect-last-drills.ts";
import type { DrillSummary, SetDrill } from "../drill/report.ts";
import type { CatalogueFolder, OffSiteStore } from "../off-site/collect.ts";
import { isUsableOffSite, type OffSiteFile, type OffSiteSet } from "../off-site/objects.ts";
import { judgeSets, type Judgement, type OwnerClues, type Ownership, type SetEvidence } from "../owner.ts";
import { backupSetsOf, backupSetTime, isCompleteSet, isInFuture, type BackupSet, type ListedBackup } from "../sets.ts";
import { adviceOnUnsigned, keptSetsIn, readUnsignedMarks } from "./marks.ts";
import { listFolder, manifestPath, tarArchivesIn } from "./local-archive.ts";
import { readSetContents, type SetContents } from "./set-contents.ts";
import { hostFoldersIn, isIntactLocally, newestIntactSet, storedBackups } from "./stored-sets.ts";

/**
 * Only `own` sets are uploaded, deleted, counted or recommended. `possible` adds those whose owner is unclear. `claimed`
 * also adds the files that nothing vouches for.
 */
export type Scope = "own" | "possible" | "claimed" | "all";

export interface CatalogueOptions extends Omit<OwnerClues, "settings"> {
  /** Without it, only the sets on this machine are listed. */
  readonly store?: OffSiteStore | undefined;
  readonly now?: number;
}

/** An archive that belongs to no set, such as a member's data, is judged with the files of its run, or else alone. */
const groupOf = (archive: string): string => parseBackupSetId(archive) || archive;

/** A question about one host does not fail on the folder of another. */
async function readableHostFolders(archive: string, wanted: string | undefined): Promise<string[]> {
  const hosts = await hostFoldersIn(archive);
  const listings = await Promise.allSettled(hosts.map((host) => listFolder(join(archive, host))));
  return hosts.filter((host, index) => listings[index]?.status === "fulfilled" || host === (wanted ?? host));
}

async function readLocalContents(
  folder: string,
  hosts: readonly string[],
  files: readonly ListedBackup[],
): Promise<Map<string, SetContents>> {
  const all = new Map<string, ListedBackup>();
  for (const host of hosts)
    for (const archive of await tarArchivesIn(join(folder, host)))
      all.set(archive, { kind: "etcd-data", host, set: groupOf(archive), archive });
  for (const file of files) all.set(file.archive, file);
  const contents = new Map<string, SetContents>();
  for (const [name, own] of groupBy(all.values(), ({ set }) => set))
    contents.set(name, await readSetContents(name, own));
  return contents;
}

/** Returns the evidence of both places, the newest first. */
function mergedEvidence(local: Iterable<SetEvidence>, offSite: readonly OffSiteSet[], now: number): SetEvidence[] {
  const all = new Map(Array.from(local, (evidence) => [evidence.name, evidence]));
  for (const { name, owner, files } of offSite) {
    const here = all.get(name);
    all.set(name, {
      ...here,
      name,
      keys: [
        ...new Set([here?.keys ?? [], owner?.id ?? [], files.flatMap(({ ca }) => (ca === "none" ? [] : ca))].flat()),
      ],
      stack: here?.stack ?? owner?.stack,
      hosts: [...(here?.hosts ?? []), ...files.map(({ host }) => host)],
    });
  }
  const rank = ({ name }: SetEvidence): string => (isInFuture(backupSetTime(name), now) ? "" : name);
  return [...all.values()].sort((a, b) => (rank(a) < rank(b) ? 1 : -1));
}

interface Listing extends Judgement {
  readonly now: number;
  readonly namedSet: string | undefined;
  readonly isMarked: (name: string) => boolean;
  readonly files: readonly ListedBackup[];
  readonly contents: ReadonlyMap<string, SetContents>;
}

/** A file is vouched for by its signature, or by being on this machine, unless it came here without one. */
export const isVouchedFor = (file: ListedBackup | OffSiteFile, isMarked: Listing["isMarked"]): boolean =>
  "isSigned" in file ? file.isSigned : !isMarked(file.archive) || isMarked(file.set);

export class Catalogue {
  readonly archive: string;
  readonly store: OffSiteStore | undefined;
  /** This cluster's records on this machine. */
  drills: DrillRecords;
  readonly #listing: Listing;
  #unsignedSets: ReadonlySet<string> | undefined;

  private constructor(archive: string, store: OffSiteStore | undefined, drills: DrillRecords, listing: Listing) {
    this.archive = archive;
    this.store = store;
    this.drills = drills;
    this.#listing = listing;
  }

  /** @throws Refusal if the folder exists but cannot be read */
  static async open(
    { archive, settings, namedSet }: CatalogueFolder,
    { store, now = Date.now(), ...clues }: CatalogueOptions = {},
  ): Promise<Catalogue> {
    const hosts = await readableHostFolders(archive, clues.host);
    const files = await storedBackups(archive, hosts);
    const contents = await readLocalContents(archive, hosts, files);
    const [isMarked, offSite] = [await readUnsignedMarks(archive), store?.sets ?? []];
    const judge = (isEvidence: (file: ListedBackup) => boolean): Judgement => {
      const doubtful = new Set(files.flatMap((file) => (isEvidence(file) ? [] : file.set)));
      const here = [...contents.values()].filter(({ name }) => !doubtful.has(name));
      const there = offSite.map((set) => ({ ...set, files: set.files.filter(isEvidence) }));
      return judgeSets(
        mergedEvidence(
          here,
          there.filter((set) => set.files.length > 0),
          now,
        ),
        { ...clues, settings },
      );
    };
    // What may be forged is judged too, but has no say about the other sets, or about which cluster is the stack's.
    const trusted = judge((file) => file.set === namedSet || isVouchedFor(file, isMarked));
    const isAll = [...contents.values(), ...offSite].every(({ name }) => trusted.ownership.has(name));
    const judgement = {
      ...trusted,
      ownership: new Map([...(isAll ? [] : judge(() => true).ownership), ...trusted.ownership]),
    };
    const drills = await readDrillRecords(archive, judgement);
    return new Catalogue(archive, store, drills, { ...judgement, now, namedSet, isMarked, files, contents });
  }

  /** The keys of this stack's cluster, beginning with its ID. Empty if no set is known to be its own. */
  get ownKeys(): readonly string[] {
    return this.#listing.ownKeys;
  }

  get namedSet(): string | undefined {
    return this.#listing.namedSet;
  }

  isMarkedUnsigned(file: string): boolean {
    return this.#listing.isMarked(file);
  }

  ownerOf(name: string): Ownership {
    const isDoubtful = ({ files }: BackupSet) => !files.every((file) => isVouchedFor(file, this.#listing.isMarked));
    this.#unsignedSets ??= new Set(this.sets("claimed").flatMap((set) => (isDoubtful(set) ? set.name : [])));
    return this.#unsignedSets.has(name) ? "untrusted" : this.claimedOwnerOf(name);
  }

  /** Takes an unsigned set at its word. That is enough to let it expire, but not to use it. */
  claimedOwnerOf(name: string): Ownership {
    return this.#listing.ownership.get(name) ?? "unclear";
  }

  contentsOf(set: string): SetContents | undefined {
    return this.#listing.contents.get(set);
  }

  #isInScope(file: ListedBackup, scope: Scope): boolean {
    const owner = this.claimedOwnerOf(file.set);
    if (scope === "all" || owner === "foreign") return scope === "all";
    const isTrusted = file.set === this.namedSet || isVouchedFor(file, this.#listing.isMarked);
    return scope === "claimed" || (isTrusted && (scope === "possible" || owner === "own"));
  }

  #select(files: readonly ListedBackup[], scope: Scope): BackupSet[] {
    return backupSetsOf(
      files.filter((file) => this.#isInScope(file, scope)),
      this.#listing.now,
    );
  }

  /** Each of these lists begins with the newest set, and ends with those that are dated in the future. */
  localSets(scope: Scope = "own"): BackupSet[] {
    return this.#select(this.#listing.files, scope);
  }

  /** Returns the sets to check. Damage may have broken a signature, and an earlier release has signed nothing. */
  offSiteSets(): OffSiteSet[] {
    const { sets = [], signers = [] } = this.store ?? {};
    return sets.filter(
      (set) => this.claimedOwnerOf(set.name) === "own" && (set.isSigned || set.isDamaged || signers.length === 0),
    );
  }

  /** Returns the local sets, together with the files and sets that are only off-site. */
  sets(scope: Scope = "own"): BackupSet[] {
    const offSite = this.store?.sets.flatMap(({ files }) => files) ?? [];
    const files = new Map<string, ListedBackup>(offSite.map((file) => [file.archive, file]));
    const outdone = new Set(
      offSite.flatMap(({ archive, isSigned }) => (isSigned && this.isMarkedUnsigned(archive) ? archive : [])),
    );
    for (const file of this.#listing.files)
      if (!files.has(file.archive) || (existsSync(manifestPath(file.archive)) && !outdone.has(file.archive)))
        files.set(file.archive, file);
    return this.#select([...files.values()], scope);
  }

  /** Returns the set's last drill, whether this machine or the remote has recorded it. */
  drillOf(set: string): SetDrill | undefined {
    const [here, offSite] = [this.drills.bySet[set], this.store?.setNamed(set)?.drill];
    return offSite !== undefined && offSite.at > (here?.at ?? "") ? offSite : here;
  }

  /** Saves nothing about another cluster's set, and nothing into a file that may be another cluster's. */
  async saveDrill(drill: DrillSummary): Promise<void> {
    const { ownership, ownKeys } = this.#listing;
    const judged = ownKeys.length > 0 ? [ownership.get(drill.set) ?? "own"] : [...ownership.values()];
    if (judged.some((owner) => owner !== "own")) return;
    await saveDrillRecord(this.archive, this.#listing, drill);
    this.drills = await readDrillRecords(this.archive, this.#listing);
  }

  /** Returns the sets that each of this cluster's recoveries keeps, according to this machine. The oldest comes first. */
  async recoveries(): Promise<Map<string, string[]>> {
    const all = [...(await keptSetsIn(this.archive))];
    return new Map(all.filter(([id, sets]) => [id, ...sets].every((set) => this.ownerOf(set) !== "foreign")));
  }

  /** Returns the sets that retention keeps at any age. */
  async keptSets(): Promise<string[]> {
    return [this.drills.last.passed?.set ?? [], ...(await keptSetsIn(this.archive)).values()].flat();
  }

  /** Lists a host's tar archives that have a manifest. Unclear ones are listed only if the host has no others. */
  async archivesOf(host: string): Promise<string[]> {
    const archives = (await tarArchivesIn(join(this.archive, host))).filter((archive) =>
      this.#isInScope({ kind: "master", host, set: groupOf(archive), archive }, "possible"),
    );
    const byOwner = groupBy(archives, (archive) =>
      groupOf(archive) === this.namedSet ? "own" : this.claimedOwnerOf(groupOf(archive)),
    );
    return byOwner.get("own") ?? byOwner.get("unclear") ?? [];
  }

  /** Says how to use the newest complete set, if it is passed over because nothing vouches for it. */
  describeSkipped(): string[] {
    const { name } = this.sets("claimed").find(isCompleteSet) ?? {};
    return name !== undefined && this.ownerOf(name) === "untrusted" ? [adviceOnUnsigned(name)] : [];
  }

  /** Returns a sentence about the unclear sets that have a snapshot. A retired host's archives are kept anyway. */
  describeUnclear(sets: readonly BackupSet[] = this.sets("possible")): string[] {
    const names = sets.flatMap(({ name, files }) =>
      this.ownerOf(name) === "unclear" && files.some(({ kind }) => kind === "etcd-snapshot") ? name : [],
    );
    const fix =
      this.ownKeys.length === 0
        ? `Run \`${cliCommand("backup")}\`, whose set shows which cluster is this stack's.`
        : "Delete them manually when you no longer need them.";
    return names.length === 0
      ? []
      : [
          `It is unclear which cluster these backup sets belong to, so they are kept, but not counted or uploaded: ${truncatedList(names, 3)}. ${fix}`,
        ];
  }
}

/** Finds a set by its name, whoever owns it. No manifest is read. */
export const localFilesOfSet = async ({ archive }: CatalogueFolder, set: string): Promise<ListedBackup[]> =>
  (await storedBackups(archive)).filter((file) => file.set === set);

/** Lists the archives from which a host may be restored. Each use still checks that the archive fits. */
export const archivesOfHost = async (folder: CatalogueFolder, host: string): Promise<string[]> =>
  (await Catalogue.open(folder, { host })).archivesOf(host);

export function describeNewestUsable(local: string | undefined, offSite: string | undefined): string {
  const places =
    local !== undefined && local === offSite
      ? [`${local}, on this machine and off-site`]
      : [local && `${local} on this machine`, offSite && `${offSite} off-site`].filter(Boolean);
  return places.length === 0 ? "No usable set was found." : `The newest usable set is ${places.join(", and ")}.`;
}

/** Adds the newest usable set to an error of the remote. Other errors are returned as they are. */
export async function withNewestUsable(
  error: unknown,
  folder: CatalogueFolder,
  store?: OffSiteStore,
): Promise<unknown> {
  if (!(error instanceof Refusal) || !error.code.startsWith("off-site-")) return error;
  const catalogue = await Catalogue.open(folder, { store });
  const mayBoot = ({ name }: BackupSet): boolean => catalogue.drillOf(name)?.result !== "failed";
  const local = await newestIntactSet(catalogue.localSets().filter(mayBoot), isIntactLocally);
  const usable = describeNewestUsable(local?.name, catalogue.offSiteSets().filter(mayBoot).find(isUsableOffSite)?.name);
  return new Refusal(error.code, {
    ...error.explanation,
    details: [...linesOfParagraphs(error.explanation.details), usable, ...catalogue.describeSkipped()],
  });
}
