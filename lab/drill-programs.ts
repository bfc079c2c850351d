/** Writes a folder of the lab's programs for `drill`, with the binaries that its `openshift` and `oc` scripts call. */
import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { buildOutputs } from "./cluster.ts";
import { isOldEtcd, oldEtcd } from "./etcd32.ts";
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
