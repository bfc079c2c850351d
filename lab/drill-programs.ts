/** Provides the lab's programs for `drill`. Its `openshift` and `oc` are scripts that need other binaries. */
import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { runCommand } from "../tools/command.ts";
import { buildOutputs, stateFolder } from "./cluster.ts";
import { isOldEtcd, oldEtcd } from "./etcd32.ts";
import { containerName, podman, runInHost } from "./hosts.ts";
import { kubernetesFolder } from "./kubernetes.ts";
import { type Programs, suppliedPrograms } from "./programs.ts";

export async function writeDrillPrograms(folder: string, programs: Programs): Promise<void> {
  mkdirSync(join(folder, "libexec"), { recursive: true });
  const link = (from: string, name: string, into = folder): void => symlinkSync(join(from, name), join(into, name));
  for (const name of ["kube-apiserver", "kubectl"]) link(kubernetesFolder(), name, join(folder, "libexec"));
  link(buildOutputs.openshift, "3.11", join(folder, "libexec"));
  const etcd = isOldEtcd(programs.etcd) ? await oldEtcd(programs.etcd) : "/usr/bin";
  for (const name of ["openshift", "oc", "etcd", "etcdctl"] as const)
    if (suppliedPrograms(programs).includes(name)) link(programs.folder ?? "", name);
    else if (name.startsWith("etcd")) link(etcd, name);
    else {
      const script = readFileSync(join(import.meta.dirname, "files", name), "utf8");
      writeFileSync(join(folder, name), script.replaceAll(/\/opt\/lab\/(?:bin|openshift)/g, "/programs/libexec"), {
        mode: 0o755,
      });
    }
}

/** Arguments: the folder of `writeDrillPrograms`, the program, the file to write, and the binaries that it calls. */
const bundleScript = String.raw`set -e; cd "$1"; name=$2 out=$3; shift 3
[ ! -L $name ] || exec cp -L $name "$out"
tar -C libexec -chf "$out.tar" "$@"
{ echo '#!/bin/bash'
  echo "[ -d /tmp/$name ] || { mkdir /tmp/$name && tail -c $(stat -c %s "$out.tar") \"\$0\" | tar -xoC /tmp/$name; }"
  sed "s|/programs/libexec|/tmp/$name|g" $name; echo exit; cat "$out.tar"; } >"$out"
chmod 755 "$out"`;

/**
 * Gives a master an `openshift` and an `oc` that are single files, as in 3.11, so that `drill` can download them.
 * @param folder written by `writeDrillPrograms`
 */
export async function installSingleFilePrograms(host: string, folder: string): Promise<void> {
  for (const [name, helpers] of Object.entries({ openshift: ["3.11", "kube-apiserver"], oc: ["kubectl"] })) {
    const file = join(stateFolder, host, name);
    await runCommand("bash", ["-c", bundleScript, "bundle", folder, name, file, ...helpers]);
    await podman("cp", file, `${containerName(host)}:/var/lib/origin/lab-${name}`);
  }
  await runInHost(
    host,
    `mount --bind /var/lib/origin/lab-oc /usr/local/bin/oc
    master-exec api api sh -c 'rm /usr/bin/openshift; busybox cp /var/lib/origin/lab-openshift /usr/bin/openshift'`,
  );
}
