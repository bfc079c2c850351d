/** Makes a static pod a new pod by annotating its manifest. The kubelet starts a new pod without any back-off. */
import { posix } from "node:path";
import { apiSocketShell } from "../../cluster/host/probe.ts";
import { describeUnexpected } from "../../cluster/host/sections.ts";
import {
  restartAnnotationValue,
  restartRequestedAt,
  withRestartAnnotation,
} from "../../cluster/master/restart-annotation.ts";
import { etcdPod, masterPaths } from "../../cluster/paths.ts";
import { QueryFailed } from "../../formats/facts.ts";
import type { FileFacts } from "../../formats/facts.ts";
import { encodeText } from "../../formats/text/encoding.ts";
import { messageOf, withoutQuotedOutput } from "../../formats/text/explained-error.ts";
import { sh } from "../../formats/text/quote.ts";
import { RemoteError } from "../../remote/host/errors.ts";
import { readFile, replaceFile } from "../../remote/host/files.ts";
import { type RemoteHost, queryOrThrow } from "../../remote/host/host.ts";

/** Returns the host's clock, in seconds since the epoch. */
export function readHostTime(host: RemoteHost): Promise<number> {
  return queryOrThrow(host, "date +%s", { what: "reading the clock", deadline: 20 }, (stdout) => {
    if (!/^[1-9]\d{0,11}$/.test(stdout.trim())) throw new QueryFailed(describeUnexpected(stdout));
    return Number(stdout);
  });
}

const causeOf = (error: unknown): string => withoutQuotedOutput(messageOf(error)).replace(/\n[^]*/, "");

interface NewPodRequest {
  readonly run: string;
  readonly hostTime: number;
  readonly onlyIf?: string;
  /** A prefix for every path on the host, used by tests. */
  readonly root?: string;
}

/**
 * The temporary file and the old copy are written outside the manifest folder, because the kubelet starts a pod for
 * every file in that folder.
 * @returns sentences that explain why the manifest is unchanged, or undefined if it was replaced
 * @throws RemoteError if it is unknown whether the manifest was replaced
 */
export async function annotateManifest(
  host: RemoteHost,
  manifest: FileFacts,
  { run, hostTime, onlyIf, root = "" }: NewPodRequest,
): Promise<string | undefined> {
  const text = withRestartAnnotation(manifest.text, restartAnnotationValue(hostTime, run));
  if (text === undefined) return "The file's YAML layout cannot be edited safely. No action is needed.";
  try {
    await replaceFile(host, {
      path: manifest.path,
      expected: manifest.sha256,
      content: encodeText(text),
      temporaryFolder: root + posix.dirname(masterPaths.pods),
      validate: (tempFile) => sh`[ "$(stat -c %d -- ${tempFile})" = "$(stat -c %d -- ${manifest.path})" ]`,
      onlyIf,
      backupPath: `${root}${posix.dirname(masterPaths.finished)}/${posix.basename(manifest.path)}.before-${run}`,
      deadline: 60,
    });
    return undefined;
  } catch (error) {
    if (!(error instanceof RemoteError) || error.outcome === "unknown") throw error;
    // If someone else has changed the manifest, the kubelet is already replacing the pod.
    if ((await readFile(host, manifest.path))?.sha256 !== manifest.sha256) throw error;
    return `The edit failed, and the file is unchanged. No action is needed for this restart. Cause: ${causeOf(error)}`;
  }
}

/** A pod of this age may be starting, and has a short back-off at most. */
const newPodSeconds = 30;
/** A starting etcd has no port yet, and pgrep misses one whose program has another name. */
const noEtcdRuns = `${apiSocketShell}pgrep -x etcd >/dev/null; [ $? = 1 ] && open=$(listeners 'sport = :${etcdPod.port}') && [ -z "$open" ]`;

/**
 * Ends the back-off of a pod that is about to be started. It belongs to the manifest's text, so it would outlast a move
 * to `disabled/` and back. A running pod is never replaced, and a manifest that cannot be edited stays as it is.
 * @returns why a disabled manifest, or one on a host that could not be read, keeps its back-off
 */
export async function endBackOff(host: RemoteHost, run: string, name: string, root = ""): Promise<string | undefined> {
  const enabledPath = `${root}${masterPaths.pods}/${name}`;
  const read = (path: string) => readFile(host, path).catch(causeOf);
  const [hostTime, enabled, disabled] = await Promise.all([
    readHostTime(host).catch(causeOf),
    read(enabledPath),
    read(`${root}${masterPaths.disabled}/${name}`),
  ]);
  const manifest = enabled ?? disabled;
  if (typeof manifest !== "object") return manifest;
  if (typeof hostTime === "string") return hostTime;
  if (enabled === undefined)
    return annotateManifest(host, manifest, { run, hostTime, root, onlyIf: sh`[ ! -e ${enabledPath} ]` });
  // A joining member is enabled before it is added, and fails until then.
  if (name === etcdPod.manifest && Math.abs(hostTime - restartRequestedAt(manifest.text)) > newPodSeconds)
    await annotateManifest(host, manifest, { run, hostTime, root, onlyIf: noEtcdRuns });
  return undefined;
}
