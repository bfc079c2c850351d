/** Finds the etcd binaries on a machine, and selects a version that can test-restore the cluster's snapshot. */
import { Refusal } from "../../formats/text/refusal.ts";

export interface EtcdBinary {
  readonly program: "etcd" | "etcdctl" | "etcdutl";
  /** The program's version, such as `3.4.23`. Empty if the program reports none. */
  readonly version: string;
  readonly path: string;
}

/** The paths of the etcd binaries that are used to test-restore a snapshot. */
export interface TestRestorePrograms {
  readonly version: string;
  readonly etcd: string;
  readonly etcdctl: string;
  /** The program that has `snapshot restore`: etcdctl up to 3.5, and etcdutl from 3.6. */
  readonly restorer: string;
}

/** Prints `program version path` for each etcd binary: first those in PATH, then those in the usual install folders. */
export const etcdBinariesScript = String.raw`set -u; PATH=$PATH:/usr/sbin:/sbin
version() { sed -n 's/^[A-Za-z ]*[Vv]ersion: *\([0-9][0-9A-Za-z.+-]*\).*/\1/p' | head -n 1; }
asked() { timeout -k 2 10 env -i PATH=/usr/bin:/bin ETCDCTL_API=3 "$@" 2>&1 </dev/null | version; }
look() { for folder; do case $folder in /*) for program in etcd etcdctl etcdutl; do
  file=$folder/$program; [ -f "$file" ] && [ -x "$file" ] || continue
  case $program in etcd) says=$(asked "$file" --version) ;; *) says=$(asked "$file" version) ;; esac
  printf '%s %s %s\n' "$program" "$(printf %s "$says" | grep . || echo -)" "$file"
done ;; esac; done; }
IFS=:; set -f; set -- $PATH; set +f; unset IFS
look "$@" /usr/local/bin /usr/bin /opt/etcd /opt/etcd/bin /opt/etcd-*`;

/** Parses the output of `etcdBinariesScript`. Malformed lines and unprintable paths are ignored. */
export function parseEtcdBinaries(stdout: string): EtcdBinary[] {
  return stdout.split("\n").flatMap((line) => {
    const [, program, version = "", path = ""] = /^(etcd|etcdctl|etcdutl) (\S{1,40}) (\/[ -~]+)$/.exec(line) ?? [];
    if (program !== "etcd" && program !== "etcdctl" && program !== "etcdutl") return [];
    return [{ program, version: parseVersion(version) === undefined ? "" : version, path }];
  });
}

/**
 * Selects an etcd of the cluster's minor version, or else the nearest later one of the same major version. It needs an
 * etcdctl of the same minor version, and from 3.6 also an etcdutl.
 * @returns the binaries, or `why` with the problem and its fix
 * @throws Refusal if `clusterVersion` is not a version such as `3.2.32`
 */
export function chooseEtcd(
  binaries: readonly EtcdBinary[],
  clusterVersion: string,
  machineName: string,
): TestRestorePrograms | { why: string } {
  const wanted = parseVersion(clusterVersion);
  if (wanted === undefined)
    throw new Refusal("output-unparsable", {
      summary: "Could not parse the cluster's etcd version.",
      details: `Expected a version such as 3.4.23, but got "${clusterVersion.slice(0, 40)}". The version is needed to choose an etcd binary for the test restore of the snapshot.`,
      fix: "To skip the test restore, set `backup.rehearsal` to `false`.",
    });
  const etcdBinaries = binaries.filter(({ program, version }) => program === "etcd" && version !== "");
  const installAdvice = `Install etcd ${wanted.text} or a later ${wanted.major}.x version on ${machineName}`;
  const [firstEtcd] = etcdBinaries;
  if (firstEtcd === undefined) return { why: `etcd was not found on ${machineName}. ${installAdvice}` };
  const compatibleEtcds = etcdBinaries
    .filter(({ version }) => parseVersion(version)?.major === wanted.major && minorVersion(version) >= wanted.minor)
    .toSorted((a, b) => minorVersion(a.version) - minorVersion(b.version));
  const [closestEtcd] = compatibleEtcds;
  if (closestEtcd === undefined) {
    const hasOtherMajor = parseVersion(firstEtcd.version)?.major !== wanted.major;
    return {
      why: `etcd ${firstEtcd.version} on ${machineName} is ${hasOtherMajor ? "a different major version" : "older"} than the cluster's etcd ${clusterVersion}. ${installAdvice}`,
    };
  }
  const programSets = compatibleEtcds.flatMap((etcd) => findMatchingTools(etcd, binaries) ?? []);
  const tools = minorVersion(closestEtcd.version) >= 6 ? "etcdctl and etcdutl" : "etcdctl";
  return (
    programSets[0] ?? {
      why: `${machineName} has etcd ${closestEtcd.version}, but no matching ${tools}. Install ${tools} ${closestEtcd.version} on ${machineName}`,
    }
  );
}

function findMatchingTools(etcd: EtcdBinary, binaries: readonly EtcdBinary[]): TestRestorePrograms | undefined {
  const folder = etcd.path.slice(0, etcd.path.lastIndexOf("/"));
  const rankByFolder = ({ path }: EtcdBinary) => (path.startsWith(`${folder}/`) ? 0 : 1);
  const findTool = (wanted: EtcdBinary["program"]) =>
    binaries
      .filter(({ program, version }) => program === wanted && version !== "" && hasSameMinor(version, etcd.version))
      .toSorted((a, b) => rankByFolder(a) - rankByFolder(b))[0]?.path;
  const [etcdctl, etcdutl] = [findTool("etcdctl"), findTool("etcdutl")];
  const restorer = minorVersion(etcd.version) >= 6 ? etcdutl : (etcdutl ?? etcdctl);
  return etcdctl === undefined || restorer === undefined
    ? undefined
    : { version: etcd.version, etcd: etcd.path, etcdctl, restorer };
}

const hasSameMinor = (a: string, b: string): boolean => parseVersion(a)?.text === parseVersion(b)?.text;
const minorVersion = (version: string): number => parseVersion(version)?.minor ?? -1;

function parseVersion(version: string): { major: number; minor: number; text: string } | undefined {
  const [, major, minor] = /^(\d{1,4})\.(\d{1,4})\.\d{1,6}(?:[-+][0-9A-Za-z.+-]*)?$/.exec(version) ?? [];
  return major === undefined || minor === undefined
    ? undefined
    : { major: Number(major), minor: Number(minor), text: `${major}.${minor}` };
}
