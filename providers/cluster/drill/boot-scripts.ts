/** The scripts that test a backup by restoring it and starting etcd and the API in a sandbox, in execution order. */
import { filterKeys } from "../../formats/collections.ts";
import { sh } from "../../formats/text/quote.ts";
import { isInVolumeFolder, masterPaths, volumeFolderName } from "../paths.ts";
import type { ApiSettings, MemberSettings } from "./boot-settings.ts";
import type { DrillProgram } from "./programs.ts";
import { sandboxMountPaths } from "./sandbox-script.ts";

/** Local folders that are mounted in the sandbox. The archive's files in them are not extracted. */
const mountedFolders = sandboxMountPaths.map((path) => path.slice(1));

/** Checks whether to extract an archive entry into the sandbox. Pod volumes, which old backups contain, are skipped. */
export const shouldExtract = (path: string): boolean =>
  !isInVolumeFolder(path) && !mountedFolders.some((folder) => `${path}/`.startsWith(`${folder}/`));

export const withProgramsInPath = (script: string): string => `PATH=/programs:$PATH; export PATH\n${script}`;

const versionCommandByProgram: Readonly<Record<DrillProgram, string>> = {
  openshift: "openshift version",
  oc: "oc --help",
  etcd: "etcd --version",
  etcdctl: "ETCDCTL_API=3 etcdctl version",
};

/** Prints a program's version, to check that a binary copied from the cluster can run on this machine. */
export const programVersionScript = (name: DrillProgram): string => withProgramsInPath(versionCommandByProgram[name]);

/** Deletes `foldersToRemove`, and then extracts the backup archive from file descriptor 4 into the sandbox. */
export const unpackScript = (bytes: number, isCompressed: boolean, foldersToRemove: readonly string[] = []): string =>
  sh`rm -rf -- ${foldersToRemove}
head -c ${bytes} <&4 | { tar ${isCompressed ? "-xzf" : "-xf"} - -C / --exclude=${volumeFolderName} --anchored ${mountedFolders.map((path) => `--exclude=${path}`)}; code=$?; cat >/dev/null; exit "$code"; } || exit
# their owner is not root here
find / -xdev -user "$(id -u)" \\( -type d ! -perm -700 -o -type f ! -perm -600 \\) -exec chmod u+rwX {} \\; 2>/dev/null; :`;

/** Links each file to the place where the API's pod mounts it. */
export const linkMountedFilesScript = (files: ApiSettings["mountedFiles"]): string =>
  sh`set -- ${Object.entries(files).flat()}
while [ $# -gt 0 ]; do
  [ "$(readlink -m "$1")" = "$(readlink -m "$2")" ] || { mkdir -p "$(dirname "$1")" && ln -sfT "$2" "$1"; } || exit
  shift 2
done`;

/** Makes /etc/hosts the only source of host names. resolv.conf is written because the API's DNS server reads it. */
export const writeHostsFileScript = (
  hostsText: string,
): string => sh`cd /etc && rm -f hosts nsswitch.conf passwd resolv.conf &&
printf %s ${hostsText} >hosts && echo 'hosts: files' >nsswitch.conf && echo 'nameserver 127.0.0.1' >resolv.conf &&
echo "drill:x:$(id -u):$(id -g)::/tmp:/bin/sh" >passwd`;

const etcdDataFolder = "/drill/etcd";

/** Returns an etcd member's settings, modified so that it starts a new single-member cluster. */
function singleMemberSettings({ settings }: MemberSettings): Record<string, string> {
  const { ETCD_NAME: name = "", ETCD_INITIAL_ADVERTISE_PEER_URLS: peerUrls = "" } = settings;
  return {
    ...filterKeys(settings, (key) => !/^ETCD_(?:WAL_DIR|DISCOVERY.*|FORCE_NEW_CLUSTER)$/.test(key)),
    ETCD_DATA_DIR: etcdDataFolder,
    ETCD_INITIAL_CLUSTER: peerUrls
      .split(",")
      .map((peerUrl) => `${name}=${peerUrl}`)
      .join(","),
  };
}

/** Restores an etcd snapshot in the sandbox. The snapshot is read from file descriptor 4. */
export function snapshotRestoreScript(member: MemberSettings, bytes: number): string {
  const {
    ETCD_NAME: name = "",
    ETCD_INITIAL_CLUSTER: initialCluster = "",
    ETCD_INITIAL_ADVERTISE_PEER_URLS: peerUrls = "",
  } = singleMemberSettings(member);
  return withProgramsInPath(sh`head -c ${bytes} <&4 >/drill/snapshot.db &&
ETCDCTL_API=3 etcdctl snapshot restore /drill/snapshot.db --data-dir ${etcdDataFolder} ${[`--name=${name}`, `--initial-cluster=${initialCluster}`, `--initial-advertise-peer-urls=${peerUrls}`]} &&
rm /drill/snapshot.db`);
}

/** The exit code of `startAndWait` if the program did not respond in time. If it has exited, its own code is used. */
export const lateExitCode = 124;

/**
 * Checks whether a command failed because of this machine, which says nothing about the backup. These exit codes mean
 * that a program could not be run, needs another processor, or was killed.
 */
export const isFaultOfMachine = (code: number, output: string): boolean =>
  [126, 127, 128 + 4, 128 + 9].includes(code) ||
  /cannot allocate memory|out of memory|no space left on device|too many open files/i.test(output);

/**
 * Starts a program, repeats `readyCheck` until it succeeds, and prints the check's output. On failure, prints the end
 * of the program's log instead. After a timeout, it also prints the check's last error.
 */
const startAndWait = (name: string, start: string, readyCheck: string, seconds: number, pauseSeconds: number): string =>
  withProgramsInPath(`{ ( ${start} ); echo $? >/drill/${name}.code; : >/drill/${name}.ended; } >/drill/${name}.log 2>&1 4<&- &
end=$(($(date +%s) + ${seconds}))
until ${readyCheck} >/drill/answer 2>/drill/asked; do
  [ ! -e /drill/${name}.ended ] || { tail -n 20 /drill/${name}.log; read -r code </drill/${name}.code; exit $((code ? code : 1)); }
  [ "$(date +%s)" -lt "$end" ] || { tail -n 18 /drill/${name}.log; tail -n 2 /drill/asked; exit ${lateExitCode}; }
  sleep ${pauseSeconds}
done
cat /drill/answer`);

/** Builds an etcdctl command that uses the API server's client certificate. */
const etcdctlWithApiCert = ({ etcd }: ApiSettings, url: string): string =>
  sh`ETCDCTL_API=3 etcdctl --cacert ${etcd.ca} --cert ${etcd.certFile} --key ${etcd.keyFile} --endpoints ${url} --dial-timeout 2s --command-timeout 60s`;

/** Starts etcd, and prints its revision and the number of Kubernetes keys, for `parseKeyCount`. */
export const etcdStartScript = (master: ApiSettings, member: MemberSettings, url: string, seconds: number): string =>
  startAndWait(
    "etcd",
    sh`exec env ${Object.entries(singleMemberSettings(member)).map(([key, value]) => `${key}=${value}`)} etcd`,
    `${etcdctlWithApiCert(master, url)} ${sh`get ${master.prefix} --prefix --keys-only --limit=1 -w json`}`,
    seconds,
    0.2,
  );

/** Reads from etcd the ConfigMap with the API servers' CAs. Run it before the API starts, which overwrites it. */
export const publishedCasScript = (master: ApiSettings, url: string): string =>
  withProgramsInPath(
    `${etcdctlWithApiCert(master, url)} ${sh`get ${`${master.prefix}configmaps/kube-system/extension-apiserver-authentication`} --print-value-only`}`,
  );

/** Starts the API server with the same command as its static pod, and waits until it is ready. */
export function apiStartScript({ server }: ApiSettings, seconds: number): string {
  const start = `if [ -f ${masterPaths.masterEnv} ]; then set -a; . ${masterPaths.masterEnv}; fi
exec /programs/openshift start master api --config=${masterPaths.masterConfig} --loglevel=1`;
  const readyCheck = sh`KUBECONFIG=${masterPaths.adminKubeconfig} oc ${`--server=${server}`} --request-timeout=5s get --raw /healthz/ready`;
  return startAndWait("api", sh`exec bash -c ${start}`, readyCheck, seconds, 0.5);
}

/** Prints the sandbox's memory use as KiB values to add up: each process's peak RSS, and the in-memory files. */
export const memoryUsedScript = String.raw`cat /proc/[0-9]*/status 2>/dev/null | sed -n 's/^VmHWM://p; s/^RssShmem:[^0-9]*/-/p'; df -k --output=used / | tail -n 1`;
