/**
 * Provides old etcd versions. 3.2.32 (which OpenShift 3.11 ships) and 3.3.25 are built from the Go modules pinned in
 * `modules/`. 3.2.21 is downloaded prebuilt.
 */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { condaTool, installFromConda } from "../tools/conda.ts";
import { firstThatWorks } from "../tools/fallback.ts";
import { goBuild } from "../tools/go-build.ts";
import { cacheFolder, MissingRequirement } from "../tools/requirements.ts";

const modules = { "3.2.32": "etcd32", "3.3.25": "etcd33" } as const;
/** This generated codec panics when built with a current Go. Without the file, the codec uses reflection. */
const omittedSources = { "3.2.32": ["github.com/coreos/etcd/client/keys.generated.go"], "3.3.25": [] };
const etcdPackages = { etcd: "github.com/coreos/etcd", etcdctl: "github.com/coreos/etcd/etcdctl" } as const;
/** The newest etcd 3.2 on conda-forge. */
const condaEtcd = {
  name: "etcd",
  version: "3.2.21",
  build: "0",
  sha256: "f677cc36079365a45b069cdbf8579f4f891ee302fe5fa47f33bfaf9941602d68",
  programs: ["etcd", "etcdctl"],
} as const;

export type OldEtcd = keyof typeof modules | typeof condaEtcd.version;
export const isOldEtcd = (version: string): version is OldEtcd => version in modules || version === condaEtcd.version;

/** Returns the origin of this etcd version, as `lab status` shows it. */
export const etcdOrigin = (version: string): string =>
  version === condaEtcd.version ? "conda-forge" : isOldEtcd(version) ? "built here" : "Debian";

const folderOf = (version: OldEtcd): string => join(cacheFolder(), `etcd-${version}`);
export const hasOldEtcd = (version: OldEtcd): boolean =>
  condaEtcd.programs.every((name) => existsSync(join(folderOf(version), name)));

/** Returns the folder with this version's programs, and builds or downloads them if necessary. */
export async function oldEtcd(
  version: OldEtcd,
  names: readonly (keyof typeof etcdPackages)[] = ["etcd", "etcdctl"],
): Promise<string> {
  if (version === condaEtcd.version) {
    if (!hasOldEtcd(version)) await installFromConda([condaEtcd], folderOf(version), requireCondaTool(version));
    return folderOf(version);
  }
  return goBuild({
    modules: join(import.meta.dirname, "modules", modules[version]),
    into: `etcd-${version}`,
    programs: names.map((name) => ({ name, package: etcdPackages[name] })),
    without: omittedSources[version],
    diskGiB: 1,
  });
}

function requireCondaTool(version: string): string {
  const tool = condaTool();
  if (tool === undefined)
    throw new MissingRequirement(
      `etcd ${version} comes from conda-forge: install micromamba, so that it is on PATH, or take 3.2.32.`,
    );
  return tool;
}

/** Picks the etcd 3.2 that is available soonest: 3.2.32, unless the prebuilt 3.2.21 avoids a build. */
export async function installAnyEtcd32(): Promise<OldEtcd> {
  if (hasOldEtcd("3.2.32") || (condaTool() === undefined && !hasOldEtcd(condaEtcd.version))) return "3.2.32";
  const installer = (version: OldEtcd) => async () => {
    await oldEtcd(version);
    return version;
  };
  return firstThatWorks("etcd 3.2", [installer(condaEtcd.version), installer("3.2.32")]);
}
