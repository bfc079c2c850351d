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
    return [{ program, version: parseRelease(version) === undefined ? "" : version, path }];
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
  machine: string,
): TestRestorePrograms | { why: string } {
  const wanted = parseRelease(clusterVersion);
  if (wanted === undefined)
    throw new Refusal("answer-not-understood", `etcd's version "${clusterVersion.slice(0, 40)}" is not like 3.4.23`);
  const etcdBinaries = binaries.filter(({ program, version }) => program === "etcd" && version !== "");
  const remedy = `install etcd ${wanted.text} or later on ${machine}`;
  const [first] = etcdBinaries;
  if (first === undefined) return { why: `no etcd on ${machine}: install etcd ${wanted.text} or later` };
  const compatible = etcdBinaries
    .filter(({ version }) => parseRelease(version)?.major === wanted.major && minorNumber(version) >= wanted.minor)
    .toSorted((a, b) => minorNumber(a.version) - minorNumber(b.version));
  const [best] = compatible;
  if (best === undefined) {
    const isOtherMajor = parseRelease(first.version)?.major !== wanted.major;
    return {
      why: `etcd ${first.version} on ${machine} is ${isOtherMajor ? "of another major release" : "older"} than the cluster's ${clusterVersion}: ${remedy}`,
    };
  }
  const toolsets = compatible.flatMap((etcd) => findMatchingTools(etcd, binaries) ?? []);
  const tools = minorNumber(best.version) >= 6 ? "etcdctl and etcdutl" : "etcdctl";
  return (
    toolsets[0] ?? {
      why: `etcd ${best.version} on ${machine} has no ${tools} of its own release: install ${tools} there`,
    }
  );
}

function findMatchingTools(etcd: EtcdBinary, binaries: readonly EtcdBinary[]): TestRestorePrograms | undefined {
  const folder = etcd.path.slice(0, etcd.path.lastIndexOf("/"));
  const folderRank = ({ path }: EtcdBinary) => (path.startsWith(`${folder}/`) ? 0 : 1);
  const findTool = (wanted: EtcdBinary["program"]) =>
    binaries
      .filter(({ program, version }) => program === wanted && version !== "" && sameMinor(version, etcd.version))
      .toSorted((a, b) => folderRank(a) - folderRank(b))[0]?.path;
  const [etcdctl, etcdutl] = [findTool("etcdctl"), findTool("etcdutl")];
  const restorer = minorNumber(etcd.version) >= 6 ? etcdutl : (etcdutl ?? etcdctl);
  return etcdctl === undefined || restorer === undefined
    ? undefined
    : { version: etcd.version, etcd: etcd.path, etcdctl, restorer };
}

const sameMinor = (a: string, b: string): boolean => parseRelease(a)?.text === parseRelease(b)?.text;
const minorNumber = (version: string): number => parseRelease(version)?.minor ?? -1;

function parseRelease(version: string): { major: number; minor: number; text: string } | undefined {
  const [, major, minor] = /^(\d{1,4})\.(\d{1,4})\.\d{1,6}(?:[-+][0-9A-Za-z.+-]*)?$/.exec(version) ?? [];
  return major === undefined || minor === undefined
    ? undefined
    : { major: Number(major), minor: Number(minor), text: `${major}.${minor}` };
}
