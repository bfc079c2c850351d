/** Selects the programs that the lab's hosts run: the lab's own, or those in the `--programs` folder. */
import { createHash } from "node:crypto";
import { accessSync, constants, existsSync, readdirSync, statSync } from "node:fs";
import { basename, join, resolve } from "node:path";
import { Failed, runTogether } from "../tools/command.ts";
import { goBuild } from "../tools/go-build.ts";
import { buildOutputs, isMasterName, runsKubelet } from "./cluster.ts";
import { type OldEtcd, etcdOrigin, hasOldEtcd, isOldEtcd, installAnyEtcd32, oldEtcd } from "./etcd32.ts";
import { kubernetes, kubernetesFolder } from "./kubernetes.ts";

/**
 * OpenShift 3.11's etcd; a prebuilt 3.2; a 3.3, as in RHEL 7; and Debian's 3.4, for features that 3.2 lacks:
 * move-leader, hashes of the data, learners.
 */
export const etcdVersions = ["3.2.32", "3.2.21", "3.3.25", "3.4"] as const;
export type EtcdVersion = (typeof etcdVersions)[number];

/** Maps each name in the `--programs` folder to its path on a host. Undefined means that it runs from the folder. */
const replaceablePrograms = {
  openshift: undefined,
  hyperkube: undefined,
  kubelet: undefined,
  oc: "/usr/local/bin/oc",
  etcd: "/usr/bin/etcd",
  etcdctl: "/usr/bin/etcdctl",
  haproxy: "/usr/sbin/haproxy",
  "haproxy-systemd-wrapper": "/usr/sbin/haproxy-systemd-wrapper",
} as const;
type Program = keyof typeof replaceablePrograms;
const replaceableNames = Object.keys(replaceablePrograms) as Program[];

/** `--programs` passes the folder to the test processes in this variable. */
export const programsVariable = "OPENSHIFT_MASTERS_TEST_PROGRAMS";

export interface Programs {
  readonly etcd: EtcdVersion;
  /** The absolute path of a folder with programs that replace the lab's own. */
  readonly folder?: string;
  /** The absolute path of a folder with tools for /usr/bin. They do not change the cluster's initial state. */
  readonly tools?: string;
}

/** Lists the programs in the folder that the lab can use. Throws Failed if there is none, or one is not executable. */
export function programsIn(folder: string): Program[] {
  const path = resolve(folder);
  if (!existsSync(path) || !statSync(path).isDirectory())
    throw new Failed(
      `--programs: ${path} is not a folder; give one that holds some of ${replaceableNames.join(", ")}.`,
    );
  const found = replaceableNames.filter((name) => existsSync(join(path, name)));
  if (found.length === 0)
    throw new Failed(
      `--programs: ${path} holds none of ${replaceableNames.join(", ")}; it has ${readdirSync(path).slice(0, 10).join(", ") || "nothing"}.`,
    );
  for (const name of found)
    try {
      accessSync(join(path, name), constants.X_OK);
    } catch {
      throw new Failed(`--programs: ${join(path, name)} cannot be run: chmod +x it.`);
    }
  return found;
}

/** Lists the programs given with `--programs`, if any. Throws like `programsIn`. */
export const suppliedPrograms = ({ folder }: Programs): Program[] => (folder === undefined ? [] : programsIn(folder));

/** Checks whether everything that `buildPrograms` builds is already there. */
export const hasPrograms = (etcd: EtcdVersion | "3.2"): boolean =>
  existsSync(join(buildOutputs.openshift, "3.11")) &&
  (etcd === "3.2" ? hasOldEtcd("3.2.32") || hasOldEtcd("3.2.21") : !isOldEtcd(etcd) || hasOldEtcd(etcd));

/**
 * Builds the lab's wrapper program and the given etcd version, if they are missing.
 * @param etcd "3.2" selects the 3.2 release that is available soonest
 * @returns the exact etcd version
 */
export async function buildPrograms(etcd: EtcdVersion | "3.2"): Promise<EtcdVersion> {
  const buildWrapper = () =>
    goBuild({
      modules: join(import.meta.dirname, "openshift"),
      into: join("lab", basename(buildOutputs.openshift)),
      programs: [{ name: "3.11", package: "." }],
      diskGiB: 1,
    });
  let version: EtcdVersion = "3.2.32";
  await runTogether(buildWrapper, async () => {
    version = etcd === "3.2" ? await installAnyEtcd32() : etcd;
    if (isOldEtcd(version)) await oldEtcd(version);
  });
  return version;
}

const mayRunEtcd = (host: string): boolean => isMasterName(host) || host.startsWith("etcd-");

/** Returns the podman `-v` options that mount a host's programs. */
export async function programVolumes(host: string, programs: Programs): Promise<string[]> {
  const { etcd, folder } = programs;
  const given = suppliedPrograms(programs);
  const files = [
    ...(runsKubelet(host) ? [[kubernetesFolder(), "/opt/lab/bin"]] : []),
    ...(isMasterName(host) ? [[buildOutputs.openshift, "/opt/lab/openshift"]] : []),
    ...(mayRunEtcd(host) && isOldEtcd(etcd) ? await etcdVolumes(etcd, given) : []),
  ];
  const others = given.flatMap((name) => {
    const path = replaceablePrograms[name];
    const runs = name.startsWith("haproxy")
      ? host.startsWith("lb-")
      : isMasterName(host) || (name.startsWith("etcd") && mayRunEtcd(host));
    return path !== undefined && runs ? [[join(resolve(folder ?? ""), name), path]] : [];
  });
  const all = folder === undefined ? [] : [[resolve(folder), "/opt/lab/programs"]];
  return [...files, ...all, ...others].flatMap(([from = "", to = ""]) => ["-v", `${from}:${to}:ro`]);
}

async function etcdVolumes(version: OldEtcd, given: readonly Program[]): Promise<string[][]> {
  const folder = await oldEtcd(version);
  return (["etcd", "etcdctl"] as const)
    .filter((name) => !given.includes(name))
    .map((name) => [join(folder, name), replaceablePrograms[name]]);
}

/** Returns a key that identifies a set of programs, for caching the cluster state that they produced. */
export function programsKey({ etcd, folder }: Programs): string {
  if (folder === undefined) return `etcd${etcd}`;
  const files = programsIn(folder).map((name) => {
    const { size, mtimeMs } = statSync(join(folder, name));
    return `${name} ${size} ${mtimeMs}`;
  });
  return `etcd${etcd}-${createHash("sha256").update(files.join("\n")).digest("hex").slice(0, 12)}`;
}

/** Returns a script that prints `program (origin): version` for each program of a host. */
export function versionsScript(host: string, etcd: EtcdVersion): string {
  const member = ["etcd", etcdOrigin(etcd), "/usr/bin/etcd --version"] as const;
  const ofKubernetes = kubernetes()?.from ?? "missing";
  const wrapperVersion = 'echo "$(/opt/lab/bin/kubelet --version) behind lab/openshift"';
  const queries = isMasterName(host)
    ? [
        member,
        ["etcdctl", etcdOrigin(etcd), "ETCDCTL_API=3 /usr/bin/etcdctl version"],
        ["oc", "lab/files/oc", "/usr/local/bin/oc version"],
        ["kubelet", ofKubernetes, "/usr/local/sbin/lab-kubelet --version"],
        [
          "openshift",
          ofKubernetes,
          `if [ -x /opt/lab/programs/openshift ]; then /opt/lab/programs/openshift version; else ${wrapperVersion}; fi`,
        ],
      ]
    : host.startsWith("lb-")
      ? [["haproxy", "Debian", "/usr/sbin/haproxy -v"]]
      : mayRunEtcd(host)
        ? [member]
        : [];
  const isGiven = (name: string) =>
    [name, ...(name === "kubelet" ? ["hyperkube"] : [])].map((name) => `[ -e /opt/lab/programs/${name} ]`).join(" || ");
  return queries
    .map(
      ([name = "", origin = "", command = ""]) =>
        `from='${origin}'; if ${isGiven(name)}; then from=given; fi; echo "  ${name} ($from): $( (${command}) 2>&1 | head -n 1)"`,
    )
    .join("\n");
}
