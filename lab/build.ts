/**
 * Builds what the lab and the demo need, once per machine: packages, the hosts' file system, the pod image, keys,
 * Kubernetes and the Pulumi CLI.
 */
import { spawnSync } from "node:child_process";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { Failed, runCommand, runTogether } from "../tools/command.ts";
import { condaTool } from "../tools/conda.ts";
import { engine, hasEngine } from "../tools/engine.ts";
import {
  type SetupPart,
  minSetupCost,
  prebuiltPart,
  setupAnnouncement,
  setupParts,
  withResumeHint,
} from "../tools/first-run.ts";
import { showProgress, withProgress } from "../tools/progress.ts";
import { cacheFolder, requireMachine } from "../tools/requirements.ts";
import { buildOutputs, everyHost, hostImage, hostPairs } from "./cluster.ts";
import { kubernetes, makeKubernetes } from "./kubernetes.ts";
import { type EtcdVersion, buildPrograms, hasPrograms } from "./programs.ts";

const buildScripts = import.meta.dirname;

interface BuildTask {
  text: string;
  isThere: () => boolean;
  make: (text: string) => Promise<unknown>;
}

/** The tasks that prepare the hosts. They must run in this order. */
const systemTasks: readonly BuildTask[] = [
  { text: "installing Debian packages", isThere: () => missingPackages().length === 0, make: installDebianPackages },
  {
    text: "building the hosts' file system",
    isThere: () => existsSync(buildOutputs.rootfs),
    make: async (as) => {
      // The folder cannot be removed while it contains the mounts of an interrupted debootstrap.
      const unmount = 'grep -o " $1/[^ ]*" /proc/mounts | sort -r | xargs -r umount --lazy';
      await runCommand("bash", ["-c", unmount, "unmount", `${buildOutputs.rootfs}.part`]);
      await runCommand("nice", [join(buildScripts, "rootfs.sh"), buildOutputs.rootfs], {
        as,
        log: `${buildOutputs.rootfs}.log`,
      });
    },
  },
  {
    text: "importing the hosts' file system into podman",
    isThere: () => spawnSync("podman", ["image", "exists", hostImage]).status === 0,
    make: (as) =>
      runCommand("bash", ["-c", 'tar -C "$1" -c . | podman import - "$2"', "import", buildOutputs.rootfs, hostImage], {
        as,
        log: `${buildOutputs.rootfs}.log`,
      }),
  },
  {
    text: "building the static pods' image",
    isThere: () => existsSync(buildOutputs.podImage),
    make: (as) =>
      runCommand(join(buildScripts, "pod-image.sh"), [buildOutputs.podImage, buildOutputs.rootfs, hostImage], {
        as,
        log: `${buildOutputs.podImage}.log`,
      }),
  },
  {
    text: "making keys and certificates",
    isThere: () => existsSync(buildOutputs.pki),
    make: (as) =>
      runCommand(join(buildScripts, "pki.sh"), [buildOutputs.pki, ...hostPairs(everyHost)], {
        as,
        log: `${buildOutputs.pki}.log`,
      }),
  },
];

/**
 * Builds whatever this machine still lacks. The packages and the file system are I/O-bound and the compilers are
 * CPU-bound, so they run concurrently. Throws `MissingRequirement` if this machine cannot build the lab.
 * @param etcd the etcd version that the hosts should run
 * @param then runs as soon as the hosts' parts are built, while the Pulumi CLI may still be compiling
 * @returns the etcd version that the hosts will run
 */
export async function buildLab(
  etcd: EtcdVersion | "3.2" = "3.2.32",
  then: (etcd: EtcdVersion) => Promise<unknown> = () => Promise.resolve(),
): Promise<EtcdVersion> {
  requireMachine({ root: true, linux: true });
  const ready = (part: SetupPart): SetupPart => (condaTool() === undefined ? part : prebuiltPart(part));
  const pendingTasks = systemTasks.filter(({ isThere }) => !isThere());
  const missing: SetupPart[] = [
    ...(pendingTasks.length > 0 ? [setupParts.system] : []),
    ...(kubernetes() === undefined ? [ready(setupParts.kubernetes)] : []),
    ...(hasEngine() ? [] : [setupParts.engine]),
    ...(hasPrograms(etcd) ? [] : [etcd === "3.2" ? ready(setupParts.etcd) : setupParts.etcd]),
  ];
  if (missing.length > 0) showProgress(setupAnnouncement(missing));
  // This is the minimum. A part that has to be compiled checks for more disk space once its download has failed.
  requireMachine({ diskGiB: minSetupCost(missing).GiB });
  let programs: Promise<EtcdVersion> | undefined;
  const hostPrograms = () => (programs ??= buildPrograms(etcd));
  const hosts = async () => {
    await runTogether(() => runTasksInOrder(pendingTasks), makeKubernetes, hostPrograms);
    await then(await hostPrograms());
  };
  const cli = async () => {
    // Compiling the CLI uses every CPU, so build the hosts' programs first, because they are needed sooner.
    await hostPrograms();
    await engine();
  };
  try {
    await runTogether(hosts, cli);
    return await hostPrograms();
  } catch (error) {
    throw withResumeHint(error);
  }
}

async function runTasksInOrder(tasks: readonly BuildTask[]): Promise<void> {
  for (const [n, { text, make }] of tasks.entries())
    await withProgress(
      text,
      () => make(text),
      () => tasks[n + 1]?.text,
    );
}

/**
 * Maps each required program to its package. netavark calls iptables. runc is used because crun cannot run system
 * containers on every machine. The SSH tests start an sshd, and a snapshot's test restore needs etcd. haproxy and
 * Ansible validate the edited files, and shellcheck validates the host scripts.
 */
const debianPackages = {
  podman: "podman",
  runc: "runc",
  "/usr/lib/podman/netavark": "netavark",
  "/usr/lib/podman/aardvark-dns": "aardvark-dns",
  iptables: "iptables",
  debootstrap: "debootstrap",
  gcc: "gcc",
  openssl: "openssl",
  curl: "curl",
  git: "git",
  socat: "socat",
  rclone: "rclone",
  ss: "iproute2",
  "ssh-keygen": "openssh-client",
  "/usr/sbin/sshd": "openssh-server",
  etcd: "etcd-server",
  etcdctl: "etcd-client",
  "/usr/sbin/haproxy": "haproxy",
  "ansible-inventory": "ansible-core",
  shellcheck: "shellcheck",
  tmux: "tmux",
};

/** The browser is installed only with `--all`, because it is larger than everything else together. */
const wantedPackages = (): Readonly<Record<string, string>> =>
  process.env["OPENSHIFT_MASTERS_TEST_ALL"] === undefined
    ? debianPackages
    : { ...debianPackages, chromium: "chromium" };

const missingPackages = (): string[] =>
  Object.entries(wantedPackages())
    .filter(([file]) => spawnSync("sh", ["-c", `command -v ${file}`]).status !== 0)
    .map(([, name]) => name);

async function installDebianPackages(as: string): Promise<void> {
  const names = missingPackages();
  if (!existsSync("/usr/bin/apt-get"))
    throw new Failed(
      `The lab needs ${names.join(", ")} and this machine has no apt-get: install them and run this again.`,
    );
  if (names.includes("gcc")) names.push("libc6-dev");
  // Installing a package must not start its service. The tests start sshd themselves, on their own port.
  const script = `policy=/usr/sbin/policy-rc.d
    [ -e $policy ] || { printf '#!/bin/sh\\nexit 101\\n' >$policy; chmod +x $policy; trap 'rm -f '$policy EXIT; }
    dpkg --configure -a # what an interrupted run left half installed
    apt-get update -qq
    set -e
    apt-get install -y -qq --no-install-recommends "$@"
    # nor may one begin with the next boot
    for one in etcd haproxy; do [ ! -e "/lib/systemd/system/$one.service" ] || ! command -v systemctl >/dev/null || systemctl --quiet disable "$one.service"; done`;
  await runCommand("bash", ["-c", script, "install", ...names], {
    as: `${as} (${names.join(", ")})`,
    log: join(cacheFolder(), "log", "packages.log"),
    env: { DEBIAN_FRONTEND: "noninteractive" },
    timeoutSeconds: 900,
    toItsEnd: true,
  });
}
