/**
 * Copies etcd and etcdctl out of the image of etcd's pod. A master may have no other copy, or a newer one from a
 * package. That would raise the version of the data, and the pod would then refuse to start.
 */
import { z } from "zod";
import { ifReachable, isReachable, orUnreachable } from "../../formats/facts.ts";
import { parseYamlValue } from "../../formats/parse-yaml.ts";
import { quote } from "../../formats/text/quote.ts";
import { cleanupOnExit, flushShell } from "../../formats/text/shell-cleanup.ts";
import { enterEtcdCommand } from "../etcd/command.ts";
import { masterPaths } from "../paths.ts";

const listSchema = z.array(z.unknown()).default([]);
const podSchema = z.object({
  spec: z.object({
    priorityClassName: z.string().optional(),
    volumes: listSchema,
    containers: z.array(
      z.object({
        name: z.string(),
        image: z.string(),
        env: listSchema,
        volumeMounts: listSchema,
      }),
    ),
  }),
});

/** Returns the manifest of a pod that only copies the programs. Undefined if no manifest has an etcd container. */
export function copyingPodManifest(manifests: readonly string[], run: string): string | undefined {
  for (const text of manifests) {
    const pod = orUnreachable(() => podSchema.parse(parseYamlValue(text)));
    const etcd = ifReachable(pod)?.spec.containers.find(({ name }) => name === "etcd");
    if (!isReachable(pod) || etcd === undefined) continue;
    const script = 'for p in etcd etcdctl; do cat "$(command -v $p)" >/programs/$p || exit; done; : >/programs/done';
    const container = {
      ...etcd,
      name: "copy",
      imagePullPolicy: "IfNotPresent",
      command: ["/bin/sh", "-c", script],
      securityContext: { privileged: true },
      volumeMounts: [...etcd.volumeMounts, { name: "programs", mountPath: "/programs" }],
    };
    const volumes = [...pod.spec.volumes, { name: "programs", hostPath: { path: masterPaths.etcdPrograms } }];
    // A kubelet under disk pressure admits only critical pods.
    const annotations = { "scheduler.alpha.kubernetes.io/critical-pod": "" };
    return JSON.stringify({
      apiVersion: "v1",
      kind: "Pod",
      metadata: { name: `copy-etcd-${run}`, namespace: "kube-system", annotations },
      spec: { ...pod.spec, hostNetwork: true, restartPolicy: "Never", containers: [container], volumes },
    });
  }
  return undefined;
}

export const copyProgramsSeconds = 180;

/**
 * Takes the programs from the running container, or else starts the pod whose manifest, of `bytes` bytes, is on stdin.
 * That is slow while the API hangs, so a copy from the last hour is reused if it has the same `version`.
 */
export const copyProgramsScript = (bytes: number, version: string): string => `set -u; umask 077
programs=${masterPaths.etcdPrograms}; manifest=${masterPaths.pods}/copy-etcd.yaml; draft=${masterPaths.pods}/.copy-etcd.yaml
mkdir -p $programs && exec 9<$programs && flock 9 || exit 1
${cleanupOnExit("rm -f $manifest $draft")}
cat >$draft && [ "$(stat -c %s $draft)" = ${bytes} ] || exit 1
[ -z "$(find $programs -name ${quote(version)} -mmin -60)" ] || exit 0
rm -f $programs/* || exit 1
copy() { timeout 30 ${enterEtcdCommand} sh -c 'cat "$(command -v "$0")"' "$1" >"$programs/$1"; }
{ copy etcd && copy etcdctl; } 2>/dev/null || {
  mv -f $draft $manifest || exit 1
  end=$(($(date +%s) + ${copyProgramsSeconds}))
  until [ -e $programs/done ]; do
    [ "$(date +%s)" -lt $end ] || { echo "The temporary pod copy-etcd did not finish. Check the log of the node service." >&2; exit 1; }
    sleep 0.2
  done; }
chmod 700 $programs/etcd $programs/etcdctl && env -i $programs/etcd --version && env -i $programs/etcdctl --version ||
  { echo "The programs in $programs do not run. If the folder is mounted noexec, remount it with exec." >&2; exit 1; }
${flushShell}
flush $programs/etcd* && : >$programs/${quote(version)}`;
