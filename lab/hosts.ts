/** Starting, stopping and asking the lab's hosts: system containers, each with its own systemd, sshd and address. */
import { cpSync, existsSync, mkdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { runCommand } from "../tools/needs.ts";
import {
  type LabHosts,
  buildOutputs,
  etcdHostsIn,
  everyHost,
  hostImage,
  hostPairs,
  isMasterName,
  labNetwork,
  qualifiedName,
  sshAddress,
  sshNetwork,
  stateFolder,
} from "./cluster.ts";
import { type Programs, broughtPrograms, programVolumes } from "./programs.ts";
import type { Shape } from "./shapes.ts";

const hostScriptsFolder = import.meta.dirname;
export const podman = (...args: string[]): Promise<string> => runCommand("podman", ["--runtime", "runc", ...args]);
/** podman's own name of a host's container: short names are for people. */
export const containerName = (host: string): string => `openshift-masters-${host}`;

/** Writes the file trees of `hosts` to a folder of their own; `grace` is the API's time to end, in seconds. */
export const writeTrees = (
  folder: string,
  hosts: LabHosts,
  { grace, programs, shape }: { grace: number; programs: Programs; shape: readonly Shape[] },
): Promise<string> =>
  runCommand(join(hostScriptsFolder, "hosts.sh"), [folder, buildOutputs.pki, ...hostPairs(hosts)], {
    env: {
      LAB_GRACE: String(grace),
      LAB_ETCD: programs.etcd,
      LAB_PROGRAMS: broughtPrograms(programs).join(),
      LAB_SHAPE: shape.join(),
      LAB_MEMBERS: etcdHostsIn(hosts, shape).join(" "),
    },
  });

/** Removes every host of the lab that is there, whoever started it, and what it wrote. */
export async function removeHosts(): Promise<void> {
  const names = Object.keys(everyHost).map(containerName);
  await podman("rm", "--force", "--time", "0", "--volumes", "--ignore", ...names);
  // removing the network frees the addresses and links that a killed start took for hosts it never made
  const script = `while [ $# -gt 0 ]; do
      ! podman network exists "$1" || podman network rm --force "$1" || exit 1
      for bridge in $(ip -o -4 address show to "$2" | awk '$2 ~ /^podman[0-9]+$/ { print $2 }'); do
        for link in $(ls "/sys/class/net/$bridge/brif") "$bridge"; do ip link delete "$link"; done
      done
      shift 2
    done
    [ -n "$(podman ps --all --quiet)" ] || rm -f /run/containers/networks/ipam.db`;
  const both = [labNetwork, sshNetwork].flatMap(({ name, gateway }) => [name, gateway]);
  await runCommand("bash", ["-c", script, "remove", ...both]);
  rmSync(stateFolder, { recursive: true, force: true });
}

/** Starts `hosts` from trees of files; `data` may hold `<host>.etcd.tar`, the etcd data a host starts with. */
export async function startHosts(
  hosts: LabHosts,
  programs: Programs,
  trees: string,
  { shape = [], data }: { shape?: readonly Shape[]; data?: string } = {},
): Promise<void> {
  const called = (host: string) => (shape.includes("short-names") && isMasterName(host) ? host : qualifiedName(host));
  for (const { name, subnet } of shape.includes("two-networks") ? [labNetwork, sshNetwork] : [labNetwork])
    await runCommand("bash", [
      "-c",
      `podman network exists ${name} || podman network create ${name} --subnet ${subnet}`,
    ]);
  await Promise.all(
    Object.entries(hosts).map(([host, address]) =>
      startHost({ host, address, ssh: sshAddress(address, shape), called: called(host) }, programs, trees, data),
    ),
  );
  raiseCpuShares();
}

/**
 * Podman keeps all containers in one control group, which is served like one session of a user; beside other work the
 * lab needs more.
 */
function raiseCpuShares(): void {
  const shares = "/sys/fs/cgroup/cpu/libpod_parent/cpu.shares";
  if (existsSync(shares)) writeFileSync(shares, "2048");
}

async function startHost(
  { host, address, ssh, called }: Readonly<Record<"host" | "address" | "ssh" | "called", string>>,
  programs: Programs,
  trees: string,
  data: string | undefined,
): Promise<void> {
  const volumes = await programVolumes(host, programs);
  if (isMasterName(host)) {
    const containerd = join(stateFolder, host, "containerd");
    mkdirSync(join(stateFolder, host), { recursive: true });
    cpSync(join(buildOutputs.podImage, "containerd"), containerd, {
      recursive: true,
      preserveTimestamps: true,
      verbatimSymlinks: true,
    });
    volumes.push("--privileged", "--cgroupns=private", "--pids-limit=-1");
    volumes.push("-v", `${containerd}:/var/lib/containerd`, "-v", `${buildOutputs.podImage}:/opt/img:ro`);
  } else {
    // ssh to a namespaced host needs nothing more; haproxy needs to bind, which it may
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
    `${labNetwork.name}:ip=${address}`,
    ...(ssh === address ? [] : ["--network", `${sshNetwork.name}:ip=${ssh}`]),
    "--no-hosts",
    "--ulimit",
    "nofile=1024:4096",
    "--ulimit",
    "nproc=4096:4096",
    "--systemd=always",
    "--stop-signal",
    "SIGRTMIN+3",
    ...volumes,
    hostImage,
    "/sbin/init",
  );
  const etcd = data === undefined ? "" : join(data, `${host}.etcd.tar`);
  // one stream for the tree, with root as the owner of all
  await runCommand("bash", [
    "-c",
    `set -o pipefail
    tar -C "$1" --owner=0 --group=0 -cf - . | podman cp - "$2":/
    if [ -n "$3" ] && [ -e "$3" ]; then podman cp - "$2":/var/lib/ <"$3"; fi`,
    "copy",
    join(trees, host),
    containerName(host),
    etcd,
  ]);
  await podman("start", containerName(host));
}

/** Takes a stopped host's etcd data out of its container, as `<host>.etcd.tar` in `folder`. */
export const saveEtcd = (host: string, folder: string): Promise<string> =>
  runCommand("bash", [
    "-c",
    'podman cp "$1":/var/lib/etcd - >"$2"',
    "save",
    containerName(host),
    join(folder, `${host}.etcd.tar`),
  ]);

export const hostExists = async (host: string): Promise<boolean> =>
  (await runCommand("bash", ["-c", `podman ps --quiet --filter name=^${containerName(host)}$`])).trim() !== "";
