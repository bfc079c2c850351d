/** Lists a project's off-site sets, and reads them back. Neither needs the secret key. */
import { existsSync } from "node:fs";
import { appendFile, readFile } from "node:fs/promises";
import { join } from "node:path";
import type { ProbeContext } from "../../engine/lifecycle/probes.ts";
import { groupBy, sumOf } from "../../formats/collections.ts";
import type { Settings } from "../../formats/settings.ts";
import { linesOfParagraphs } from "../../formats/text/explained-error.ts";
import { cliCommand } from "../../formats/text/own-command.ts";
import { Refusal } from "../../formats/text/refusal.ts";
import { errorCode } from "../../remote/host/errors.ts";
import { rcloneFor, type Rclone } from "../../remote/machine/rclone.ts";
import { drillsBySet } from "../drill/collect-last-drills.ts";
import { backupSetsOf, type BackupSet, type ListedBackup } from "../sets.ts";
import { makePrivateFolder, manifestPath } from "../store/local-archive.ts";
import { isIntactLocally, newestIntactSet, storedBackups } from "../store/stored-sets.ts";
import {
  isUsableOffSite,
  offSiteSetsIn,
  pathPartsOf,
  shortHash,
  uploadOf,
  type OffSiteFile,
  type OffSiteSet,
  type RemoteObject,
} from "./objects.ts";

export type BackupFolder = Pick<ProbeContext, "archive" | "settings">;

export const offSiteFolder = (archive: string): string => join(archive, "_off-site");

/** A listing cannot show a wrong hash, and a monitor may not write to the remote, so this file remembers it. */
const damageLog = (archive: string): string => join(offSiteFolder(archive), "damaged");

async function damagedUploadsIn(archive: string): Promise<Set<string>> {
  const text = await readFile(damageLog(archive), "utf8").catch((error: unknown) => {
    if (errorCode(error) === "ENOENT") return "";
    throw new Refusal("off-site-failed", {
      summary: `Could not read ${damageLog(archive)} (${errorCode(error)}).`,
      fix: "Run the command as the user who owns that file, or delete it.",
    });
  });
  return new Set(text.split(/\s+/));
}

export const offSiteLocation = (remote: string, id: string): string =>
  `${remote}${/[:/]$/.test(remote) ? "" : "/"}${id}`;

interface StoreSettings {
  readonly backup: Pick<Settings["backup"], "remote" | "remoteId" | "formerRemoteIds">;
  readonly ssh: Pick<Settings["ssh"], "knownHosts">;
}

export class OffSiteStore {
  /** `<backup.remote>/<backup.remoteId>`. Nothing outside it is written or deleted. */
  readonly location: string;
  readonly archive: string;
  readonly rclone: Rclone;
  /** The objects and the sets in `location`. */
  objects: readonly RemoteObject[] = [];
  ownSets: readonly OffSiteSet[] = [];
  /** Also has the sets of the earlier projects. The newest set comes first. */
  sets: readonly OffSiteSet[] = [];
  #formerObjects: readonly RemoteObject[] = [];
  /** Set if damage was found but could not be recorded, so that later runs will not know of it. */
  unrecordedDamage: string | undefined;
  #damaged = new Set<string>();

  private constructor(location: string, archive: string, rclone: Rclone) {
    this.location = location;
    this.archive = archive;
    this.rclone = rclone;
  }

  /** Returns undefined if no remote is configured. @throws Refusal if the remote cannot be listed */
  static async open({
    archive,
    settings,
  }: {
    readonly archive: string;
    readonly settings: StoreSettings;
  }): Promise<OffSiteStore | undefined> {
    const { remote, remoteId, formerRemoteIds = [] } = settings.backup;
    if (remote === undefined) return undefined;
    if (remoteId === undefined)
      throw new Refusal("off-site-failed", {
        summary: `Could not list ${remote}, because \`backup.remoteId\` is not set.`,
        fix: `The first \`${cliCommand("backup")}\` sets it. If this project has already uploaded sets, set it to the name of their folder there.`,
      });
    const rclone = await rcloneFor(remote, settings.ssh.knownHosts);
    const store = new OffSiteStore(offSiteLocation(remote, remoteId), archive, rclone);
    store.#damaged = await damagedUploadsIn(archive);
    for (const formerLocation of new Set(formerRemoteIds.map((id) => offSiteLocation(remote, id)))) {
      const objects = await store.#objectsIn(formerLocation);
      store.#formerObjects = [...store.#formerObjects, ...objects.map((object) => ({ ...object, formerLocation }))];
    }
    await store.list();
    return store;
  }

  async list(): Promise<void> {
    this.objects = await this.#objectsIn(this.location);
    this.#findSets();
  }

  locationOf({ formerLocation }: RemoteObject): string {
    return formerLocation ?? this.location;
  }

  async #objectsIn(location: string): Promise<RemoteObject[]> {
    const args = ["lsf", "--recursive", "--files-only", "--fast-list", "--format", "sp", location];
    const text = await this.rclone(args, { what: `list ${location}`, mayBeMissing: true });
    const objects = Array.from(text.matchAll(/^(\d+);(.+)$/gm), ([, bytes, path = ""]) => ({
      path,
      bytes: Number(bytes),
    }));
    return objects.filter((object) => uploadOf(object) !== "");
  }

  #findSets(): void {
    const setsIn = (objects: readonly RemoteObject[]) =>
      offSiteSetsIn(objects, this.archive, this.#damaged, Date.now());
    this.ownSets = setsIn(this.objects);
    this.sets = this.#formerObjects.length === 0 ? this.ownSets : setsIn([...this.objects, ...this.#formerObjects]);
  }

  /** Downloads and hashes the objects. @throws Refusal if one is damaged or cannot be read */
  async verify(objects: readonly RemoteObject[]): Promise<void> {
    for (const [upload, own] of groupBy(objects, uploadOf)) {
      const folder = `${this.locationOf(own[0])}/${upload}`;
      const call = { what: `read back ${folder}`, bytes: sumOf(own, ({ bytes }) => bytes) };
      const text = await this.rclone(["hashsum", "sha256", "--download", folder], call);
      const hashes = new Map(
        Array.from(text.matchAll(/^(\w{64}) {2}(.+)$/gm), ([, hash, path = ""]) => [`${upload}/${path}`, hash]),
      );
      for (const object of own) await this.requireHash(object, hashes.get(object.path) ?? "");
    }
  }

  async requireHash(object: RemoteObject, sha256: string): Promise<void> {
    if (shortHash(sha256) !== pathPartsOf(object).hash) throw await this.noteDamage(object);
  }

  /** From now on the object's upload does not count, so the next backup uploads its files again. */
  async noteDamage(object: RemoteObject): Promise<Refusal> {
    const upload = uploadOf(object);
    if (!this.#damaged.has(upload))
      await makePrivateFolder(offSiteFolder(this.archive))
        .then(() => appendFile(damageLog(this.archive), `\n${upload}\n`))
        .catch((error: unknown) => {
          this.unrecordedDamage = `Could not record the damage in ${damageLog(this.archive)} (${errorCode(error)}), so the set still counts and is not uploaded again. Make that file writable, then run this command again.`;
        });
    this.#damaged.add(upload);
    this.#findSets();
    return new Refusal("off-site-damaged", {
      summary: `The off-site copy of backup set ${pathPartsOf(object).set ?? ""} is damaged.`,
      details: `${this.locationOf(object)}/${object.path} is not what was uploaded.`,
      fix:
        this.unrecordedDamage ??
        `Use another set. If this machine still has this one, \`${cliCommand("backup")}\` uploads it again.`,
    });
  }
}

/** Like `OffSiteStore.open`, for callers that can do without the remote. */
export const tryOffSite = (folder: BackupFolder): Promise<{ store?: OffSiteStore | undefined; failure?: Refusal }> =>
  OffSiteStore.open(folder).then(
    (store) => ({ store }),
    (error: unknown) => {
      if (error instanceof Refusal) return { failure: error };
      throw error;
    },
  );

export const isOffSiteFile = (file: ListedBackup): file is OffSiteFile => "data" in file;

/** Returns the local sets, together with the files and sets that are only off-site. */
export async function setsAnywhere(
  archive: string,
  store: OffSiteStore | undefined,
  now: number,
): Promise<BackupSet[]> {
  const offSite = store?.sets.flatMap(({ files }) => files) ?? [];
  const files = new Map<string, ListedBackup>(offSite.map((file) => [file.archive, file]));
  for (const file of await storedBackups(archive))
    if (!files.has(file.archive) || existsSync(manifestPath(file.archive))) files.set(file.archive, file);
  return backupSetsOf([...files.values()], now);
}

export const isOffSiteDamage = (error: unknown): error is Refusal =>
  error instanceof Refusal && error.code === "off-site-damaged";

export function describeNewestUsable(local: string | undefined, offSite: string | undefined): string {
  const places =
    local !== undefined && local === offSite
      ? [`${local}, on this machine and off-site`]
      : [local && `${local} on this machine`, offSite && `${offSite} off-site`].filter(Boolean);
  return places.length === 0 ? "No usable set was found." : `The newest usable set is ${places.join(", and ")}.`;
}

/** Adds the newest usable set to an error of the remote. Other errors are returned as they are. */
export async function withNewestUsable(error: unknown, archive: string, store?: OffSiteStore): Promise<unknown> {
  if (!(error instanceof Refusal) || !error.code.startsWith("off-site-")) return error;
  const drills = await drillsBySet(archive);
  const mayBoot = ({ name }: BackupSet): boolean => drills[name]?.result !== "failed";
  const local = await newestIntactSet(
    backupSetsOf(await storedBackups(archive), Date.now()).filter(mayBoot),
    isIntactLocally,
  );
  const usable = describeNewestUsable(local?.name, store?.sets.filter(mayBoot).find(isUsableOffSite)?.name);
  return new Refusal(error.code, {
    ...error.explanation,
    details: [...linesOfParagraphs(error.explanation.details), usable],
  });
}
