/** Starts, stops and queries the lab's hosts, which are system containers with their own systemd, sshd and address. */
import { existsSync, globSync, mkdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { masterPaths } from "../providers/cluster/paths.ts";
import { Failed, runCommand } from "../tools/command.ts";
import {
  type LabHosts,
  buildOutputs,
  etcdHostsIn,
  everyHost,
  floatingAddress,
  hostPairs,
  isMasterName,
  labNetwork,
  qualifiedName,
  runsKubelet,
  sshAddress,
  sshNetwork,
  stateFolder,
} from "./cluster.ts";
import { hostImageWith } from "./host-tools.ts";
import { type Programs, suppliedPrograms, programVolumes } from "./programs.ts";
import type { Shape } from "./shapes.ts";

const hostScriptsFolder = import.meta.dirname;
export const podman = (...args: string[]): Promise<string> => runCommand("podman", ["--runtime", "runc", ...args]);
export const containerName = (host: string): string => `openshift-masters-${host}`;

/** Writes the hosts' file trees to `folder`. `grace` is the API server's shutdown grace period in seconds. */
export const writeTrees = (
  folder: string,
  hosts: LabHosts,
  { grace, programs, shape }: { grace: number; programs: Programs; shape: readonly Shape[] },
): Promise<string> =>
  runCommand(join(hostScriptsFolder, "hosts.sh"), [folder, buildOutputs.pki, ...hostPairs(hosts)], {
    env: {
      LAB_GRACE: String(grace),
      LAB_ETCD: programs.etcd,
      LAB_PROGRAMS: suppliedPrograms(programs).join(),
      LAB_SHAPE: shape.join(),
      LAB_FLOATING: floatingAddress,
      LAB_MEMBERS: etcdHostsIn(hosts, shape).join(" "),
      LAB_KUBELETS: Object.keys(hosts).filter(runsKubelet).join(" "),
    },
  });

/** Removes all lab hosts and their data, no matter which process started them. */
export async function removeHosts(): Promise<void> {
  const names = Object.keys(everyHost).map(containerName);
  await podman("rm", "--force", "--time", "0", "--volumes", "--ignore", ...names);
  // Removing the network frees the addresses and links that an interrupted start reserved for hosts it never created.
  const script = `while [ $# -gt 0 ]; do
      ! podman network exists "$1" || podman network rm --force "$1" || exit 1
      for bridge in $(ip -o -4 address show to "$2" | awk '$2 ~ /^podman[0-9]+$/ { print $2 }'); do
        for link in $(ls "/sys/class/net/$bridge/brif") "$bridge"; do ip link delete "$link"; done
      done
      shift 2
    done
    [ -n "$(podman ps --all --quiet)" ] || rm -f /run/containers/networks/ipam.db`;
  const networks = [labNetwork, sshNetwork].flatMap(({ name, gateway }) => [name, gateway]);
  await runCommand("bash", ["-c", script, "remove", ...networks]);
  rmSync(stateFolder, { recursive: true, force: true });
}

/** Removes one host and its data immediately, without a clean shutdown. */
export async function removeOneHost(host: string): Promise<void> {
  await podman("rm", "--force", "--time", "0", "--volumes", "--ignore", containerName(host));
  rmSync(join(stateFolder, host), { recursive: true, force: true });
}

interface HostStartOptions {
  readonly shape?: readonly Shape[];
  /** A folder with the hosts' etcd data, from `saveEtcd`. */
  readonly data?: string | undefined;
  /** These static pod manifests get a leading dot, so that the kubelet ignores them. */
  readonly hiddenPods?: readonly string[];
}

/** Starts the hosts from their file trees in the folder `trees`. */
export async function startHosts(
  hosts: LabHosts,
  programs: Programs,
  trees: string,
  { shape = [], ...files }: HostStartOptions = {},
): Promise<void> {
  const called = (host: string) => (shape.includes("short-names") && isMasterName(host) ? host : qualifiedName(host));
  const networks = shape.includes("two-networks") ? [labNetwork, sshNetwork] : [labNetwork];
  // An internal network has no default route and is not forwarded. Its gateway is only this machine's address on it.
  for (const { name, subnet, gateway } of networks)
    await runCommand("bash", [
      "-c",
      `podman network exists ${name} || podman network create ${name} --internal --disable-dns --subnet ${subnet} --gateway ${gateway}`,
    ]);
  const image = await hostImageWith(programs.tools);
  await Promise.all(
    Object.entries(hosts).map(([host, address]) =>
      startHost(
        { host, address, ssh: sshAddress(address, shape), called: called(host), image },
        programs,
        trees,
        files,
      ),
    ),
  );
  // A bridge otherwise takes the lowest MAC of its ports, which may change whenever a host is added or removed.
  for (const { name, gateway } of networks)
    await runCommand("ip", ["link", "set", await bridgeOf(name), "address", macOf(gateway)]);
  raiseCpuShares();
}

export const bridgeOf = async (network: string): Promise<string> =>
  (await podman("network", "inspect", network, "--format", "{{.NetworkInterface}}")).trim();

/**
 * Podman puts all containers in one cgroup, which gets the CPU share of one user session. On a busy machine the lab
 * needs more.
 */
function raiseCpuShares(): void {
  const shares = "/sys/fs/cgroup/cpu/libpod_parent/cpu.shares";
  if (existsSync(shares)) writeFileSync(shares, "2048");
}

/** Derives the MAC from the IP. With a new MAC, a machine would be unreachable until ARP entries expire. */
function macOf(address: string): string {
  const bytes = address.split(".").map((part) => Number(part).toString(16).padStart(2, "0"));
  return `02:00:${bytes.join(":")}`;
}

const attachment = (network: string, address: string): string => `${network}:ip=${address},mac=${macOf(address)}`;

async function startHost(
  { host, address, ssh, called, image }: Readonly<Record<"host" | "address" | "ssh" | "called" | "image", string>>,
  programs: Programs,
  trees: string,
  { data, hiddenPods = [] }: HostStartOptions,
): Promise<void> {
  const volumes = await programVolumes(host, programs);
  if (runsKubelet(host)) {
    // docker's overlay file systems cannot lie on the container's own overlay.
    const docker = join(stateFolder, host, "docker");
    mkdirSync(docker, { recursive: true });
    volumes.push("--privileged", "--cgroupns=private", "--pids-limit=-1");
    volumes.push("-v", `${docker}:/var/lib/docker`, "-v", `${buildOutputs.podImage}:/opt/img:ro`);
  } else {
    // This is the only extra capability that sshd needs. haproxy is already allowed to bind its ports.
    volumes.push("--cap-add=AUDIT_WRITE");
  }
  await podman(
    "create",
    "--quiet",
    "--name",
    containerName(host),
    "--hostname",
    called,
    "--network",
    attachment(labNetwork.name, address),
    ...(ssh === address ? [] : ["--network", attachment(sshNetwork.name, ssh)]),
    // /etc/hosts and /etc/resolv.conf come from the host's tree, not from this machine.
    "--no-hosts",
    "--dns=none",
    "--ulimit",
    "nofile=1024:4096",
    "--ulimit",
    "nproc=4096:4096",
    "--systemd=always",
    "--stop-signal",
    "SIGRTMIN+3",
    ...volumes,
    image,
    "/sbin/init",
  );
  const etcd = data === undefined ? [] : globSync(`${host}.*.tar`, { cwd: data }).map((name) => join(data, name));
  const renames = hiddenPods.map((name) => `s,${masterPaths.pods}/${name}$,${masterPaths.pods}/.${name},`);
  // Copy the tree as one tar stream, with root as the owner of every file.
  await runCommand("bash", [
    "-c",
    `set -o pipefail
    # podman saves its standard input in a temporary file, and never deletes it.
    TMPDIR=$(mktemp -d /var/tmp/lab-copy.XXXXXX) || exit; export TMPDIR; trap 'rm -rf "$TMPDIR"' EXIT
    tar -C "$1" --owner=0 --group=0 \${3:+--transform "$3"} -cf - . | podman cp - "$2":/
    for data in "\${@:4}"; do podman cp - "$2":/var/lib/ <"$data" || exit; done`,
    "copy",
    join(trees, host),
    containerName(host),
    renames.join(";"),
    ...etcd,
  ]);
  await podman("start", containerName(host));
}

/** Copies a stopped host's etcd data out of its container, to `<host>.<name in /var/lib>.tar` in `folder`. */
export async function saveEtcd(host: string, folder: string, shape: readonly Shape[]): Promise<void> {
  for (const name of shape.includes("aged") ? ["etcd", "etcd-wal"] : ["etcd"]) {
    const [from, to] = [`${containerName(host)}:/var/lib/${name}`, join(folder, `${host}.${name}.tar`)];
    await runCommand("bash", ["-c", 'podman cp "$1" - >"$2"', "save", from, to]);
  }
}

export const hostExists = async (host: string): Promise<boolean> =>
  (await runCommand("bash", ["-c", `podman ps --quiet --filter name=^${containerName(host)}$`])).trim() !== "";

/** Returns the names of all hosts that are running. */
export async function runningHosts(): Promise<string[]> {
  const containers = (await podman("ps", "--format", "{{.Names}}")).split("\n");
  return Object.keys(everyHost).filter((host) => containers.includes(containerName(host)));
}

/** Runs a bash script inside a host, without SSH. The remaining arguments become `$1`, `$2` and so on. */
export const runInHost = (host: string, script: string, ...args: string[]): Promise<string> =>
  podman("exec", containerName(host), "bash", "-ec", script, "lab", ...args);

/** Polls until the condition holds, and treats a failed command as "not yet". Throws Failed after four minutes. */
export async function waitForLab(what: string, condition: () => Promise<boolean>): Promise<void> {
  const seconds = 240;
  const end = Date.now() + seconds * 1000;
  for (;;) {
    let failure = "";
    try {
      if (await condition()) return;
    } catch (error) {
      if (!(error instanceof Failed)) throw error;
      failure = ` ${error.message}`;
    }
    if (Date.now() > end) throw new Failed(`${what}: not so after ${seconds} s.${failure}`);
    await sleep(500);
  }
}
