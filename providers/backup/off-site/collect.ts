/** Lists a project's off-site sets, and reads them back. Neither needs the secret key. */
import type { KeyObject } from "node:crypto";
import { appendFile, readFile } from "node:fs/promises";
import { join } from "node:path";
import type { BackupFolder, ProbeContext } from "../../engine/lifecycle/probes.ts";
import { groupBy, sumOf } from "../../formats/collections.ts";
import type { Settings } from "../../formats/settings.ts";
import { cliCommand } from "../../formats/text/own-command.ts";
import { Refusal } from "../../formats/text/refusal.ts";
import { errorCode } from "../../remote/host/errors.ts";
import { rcloneFor, type Rclone } from "../../remote/machine/rclone.ts";
import type { ListedBackup } from "../sets.ts";
import { makePrivateFolder } from "../store/local-archive.ts";
import {
  offSiteSetsIn,
  pathPartsOf,
  uploadOf,
  type OffSiteFile,
  type OffSiteSet,
  type RemoteObject,
} from "./objects.ts";
import { signerOf, signingKeyFrom, signingSeedScript } from "./signatures.ts";

/** `init --from-backup` has no settings yet, and a monitor may not log in to a host. */
export type CatalogueFolder = Pick<BackupFolder, "archive"> & Partial<BackupFolder & Pick<ProbeContext, "host">>;

export const offSiteFolder = (archive: string): string => join(archive, "_off-site");

/** A listing cannot show a wrong hash, and a monitor may not write to the remote, so this file remembers it. */
const damageLog = (archive: string): string => join(offSiteFolder(archive), "damaged");

async function wordsInLog(path: string): Promise<string[]> {
  const text = await readFile(path, "utf8").catch((error: unknown) => {
    if (errorCode(error) === "ENOENT") return "";
    throw new Refusal("off-site-failed", {
      summary: `Could not read ${path} (${errorCode(error)}).`,
      fix: "Run the command as the user who owns that file, or delete it.",
    });
  });
  return text.split(/\s+/);
}

/** Asks all masters, because any of them may be dead or empty. Returns undefined if none has the key. */
export async function collectSigningKey(folder: CatalogueFolder): Promise<KeyObject | undefined> {
  const options = { what: "deriving the key that signs off-site backups", deadline: 20 };
  const answers = Object.entries(folder.settings?.masters ?? {}).map(async ([name, { address }]) => {
    const answer = await folder.host?.(name, address).ask(signingSeedScript(), options);
    return signingKeyFrom(/^[0-9a-f]{64}\b/m.exec(answer?.stdout ?? "")?.[0] ?? "");
  });
  return Promise.any(answers).catch(() => undefined);
}

export const offSiteLocation = (remote: string, id: string): string =>
  `${remote}${/[:/]$/.test(remote) ? "" : "/"}${id}`;

type RemoteSettings = Pick<Settings["backup"], "remote" | "remoteId" | "formerRemoteIds">;

export class OffSiteStore {
  /** `<backup.remote>/<backup.remoteId>`. Nothing outside it is written or deleted. */
  readonly location: string;
  readonly folder: CatalogueFolder;
  readonly rclone: Rclone;
  /** The objects and the sets in `location`. */
  objects: readonly RemoteObject[] = [];
  projectSets: readonly OffSiteSet[] = [];
  /** Also has the sets of the earlier projects. The newest set comes first. */
  sets: readonly OffSiteSet[] = [];
  #setsByName = new Map<string, OffSiteSet>();
  #formerObjects: readonly RemoteObject[] = [];
  /** Set if damage was found but could not be recorded, so that later runs will not know of it. */
  unrecordedDamage: string | undefined;
  #damaged = new Set<string>();
  /** The public keys that this stack's masters have had. None comes from the remote. */
  signers: readonly string[] = [];
  readonly #signersLog: string;

  private constructor(location: string, folder: CatalogueFolder, rclone: Rclone, id: string) {
    this.#signersLog = join(offSiteFolder(folder.archive), `signers-${id}`);
    this.location = location;
    this.folder = folder;
    this.rclone = rclone;
  }

  /** Returns undefined if no remote is configured. @throws Refusal if the remote cannot be listed */
  static async open(
    folder: CatalogueFolder,
    { remote, remoteId, formerRemoteIds = [] }: RemoteSettings = folder.settings?.backup ?? {},
  ): Promise<OffSiteStore | undefined> {
    if (remote === undefined) return undefined;
    if (remoteId === undefined)
      throw new Refusal("off-site-failed", {
        summary: `Could not list ${remote}, because \`backup.remoteId\` is not set.`,
        fix: `The first \`${cliCommand("backup")}\` sets it. If this project has already uploaded sets, set it to the name of their folder there.`,
      });
    const rclone = await rcloneFor(folder.settings?.ssh.knownHosts);
    const store = new OffSiteStore(offSiteLocation(remote, remoteId), folder, rclone, remoteId);
    store.#damaged = new Set(await wordsInLog(damageLog(folder.archive)));
    store.signers = (await wordsInLog(store.#signersLog)).filter((word) => /^[0-9a-f]{64}$/.test(word));
    for (const formerLocation of new Set(formerRemoteIds.map((id) => offSiteLocation(remote, id)))) {
      const objects = await store.#objectsIn(formerLocation);
      store.#formerObjects = [...store.#formerObjects, ...objects.map((object) => ({ ...object, formerLocation }))];
    }
    await store.list();
    if (store.sets.some(({ isSigned }) => !isSigned)) await store.trust(await collectSigningKey(folder));
    return store;
  }

  /** Records the public key, for the runs that reach no master. A folder that is read-only fails nothing. */
  async trust(key: KeyObject | undefined): Promise<void> {
    if (key === undefined || this.signers.includes(signerOf(key))) return;
    this.signers = [...this.signers, signerOf(key)];
    this.#findSets();
    await makePrivateFolder(offSiteFolder(this.folder.archive))
      .then(() => appendFile(this.#signersLog, `\n${signerOf(key)}\n`))
      .catch(() => undefined);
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
    const text = await this.rclone(args, { what: `list ${location}`, mayBeMissing: location });
    const objects = Array.from(text.matchAll(/^(\d+);(.+)$/gm), ([, bytes, path = ""]) => ({
      path,
      bytes: Number(bytes),
    }));
    return objects.filter((object) => uploadOf(object) !== "");
  }

  #findSets(): void {
    const setsIn = (objects: readonly RemoteObject[]) =>
      offSiteSetsIn(objects, this.folder.archive, this.#damaged, this.signers, Date.now());
    this.projectSets = setsIn(this.objects);
    this.sets = this.#formerObjects.length === 0 ? this.projectSets : setsIn([...this.objects, ...this.#formerObjects]);
    this.#setsByName = new Map(this.sets.map((set) => [set.name, set]));
  }

  setNamed(name: string): OffSiteSet | undefined {
    return this.#setsByName.get(name);
  }

  /** Downloads and hashes the objects. @throws Refusal if one is damaged or cannot be read */
  async verify(objects: readonly RemoteObject[]): Promise<void> {
    for (const [upload, own] of groupBy(objects, uploadOf)) {
      const folder = `${this.locationOf(own[0])}/${upload}`;
      const call = { what: `read back ${folder}`, bytes: sumOf(own, ({ bytes }) => bytes), needsHashes: true };
      const text = await this.rclone(["hashsum", "sha256", "--download", folder], call);
      const hashes = new Map(
        Array.from(text.matchAll(/^(\w{64}) {2}(.+)$/gm), ([, hash, path = ""]) => [`${upload}/${path}`, hash]),
      );
      for (const object of own) await this.requireHash(object, hashes.get(object.path) ?? "");
    }
  }

  async requireHash(object: RemoteObject, sha256: string): Promise<void> {
    // An earlier release named only the start of the hash.
    if (!sha256.startsWith(pathPartsOf(object).hash ?? "none")) throw await this.noteDamage(object);
  }

  /** From now on the object's upload does not count, so the next backup uploads its files again. */
  async noteDamage(object: RemoteObject): Promise<Refusal> {
    const upload = uploadOf(object);
    if (!this.#damaged.has(upload))
      await makePrivateFolder(offSiteFolder(this.folder.archive))
        .then(() => appendFile(damageLog(this.folder.archive), `\n${upload}\n`))
        .catch((error: unknown) => {
          this.unrecordedDamage = `Could not record the damage in ${damageLog(this.folder.archive)} (${errorCode(error)}), so the set still counts and is not uploaded again. Make that file writable, then run this command again.`;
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

export const isOffSiteDamage = (error: unknown): error is Refusal =>
  error instanceof Refusal && error.code === "off-site-damaged";
