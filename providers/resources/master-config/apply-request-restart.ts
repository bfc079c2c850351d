/** Makes the kubelet restart a master's API, by annotating its manifest or, if that fails, with `master-restart`. */
import { posix } from "node:path";
import { restartApiCommand } from "../../cluster/commands.ts";
import type { RestartRequest } from "../../cluster/master/crash-log.ts";
import {
  apiManifestPath,
  restartAnnotationValue,
  withRestartAnnotation,
} from "../../cluster/master/restart-annotation.ts";
import { apiPod, masterPaths } from "../../cluster/paths.ts";
import type { StepContext } from "../../engine/lifecycle/session.ts";
import { remoteHostOf } from "../../engine/lifecycle/step-context.ts";
import { messageOf, withoutQuotedOutput } from "../../formats/text/explained-error.ts";
import { sh } from "../../formats/text/quote.ts";
import { RemoteError } from "../../remote/host/errors.ts";
import { type RemoteFile, encodeLikeOriginal, readFile, replaceFile } from "../../remote/host/files.ts";
import type { RemoteHost } from "../../remote/host/host.ts";

/** The data that an API restart needs. It is read in advance, while the API is still serving. */
export interface PreparedRestart {
  /** The host's clock, in seconds since the epoch. */
  readonly hostTime: number;
  readonly manifest: RemoteFile | undefined;
}

export async function prepareRestart(host: RemoteHost): Promise<PreparedRestart> {
  const [clock, manifest] = await Promise.all([
    host.ask("date +%s", { what: "reading the clock", deadline: 20 }),
    readFile(host, apiManifestPath),
  ]);
  return { hostTime: Number(/^\d{1,12}$/m.exec(clock.stdout)?.[0] ?? 0), manifest };
}

const timeoutExitCode = 124;

export async function requestRestart(
  context: StepContext,
  name: string,
  { hostTime, manifest }: PreparedRestart,
): Promise<RestartRequest> {
  const host = remoteHostOf(context, name);
  context.log(`${name}: restarting the API server`);
  const editFailure =
    manifest === undefined
      ? "Check the static pod manifests on that host: the file is missing."
      : await annotateManifest(context, host, manifest, hostTime);
  if (editFailure === undefined) return { method: "new pod", time: hostTime, restartOutput: "" };
  context.session.pages.addFinding(
    `This run restarts the API server on ${name} with master-restart, which is slower than usual. Normally, this program triggers the restart by editing ${apiManifestPath}. ${editFailure}`,
  );
  const { code, stderr } = await host.run(restartApiCommand, {
    what: "restarting the API server",
    deadline: 120,
    // A timeout only means that master-restart gave up waiting. The API's container may still stop later.
    ok: [0, timeoutExitCode],
  });
  const timeoutAdvice =
    "master-restart timed out waiting for the old API container to stop. If that container is still running, stop it with crictl or docker";
  return {
    method: "master-restart",
    time: hostTime,
    restartOutput: code === timeoutExitCode ? timeoutAdvice : stderr.trim(),
  };
}

/**
 * Changes an annotation in the API's manifest, so that the kubelet replaces the pod. The temporary file and the old
 * copy are written outside the manifest folder, because the kubelet starts a pod for every file in that folder.
 * @returns sentences that explain why the manifest is unchanged, or undefined if it was replaced
 * @throws RemoteError if it is unknown whether the manifest was replaced
 */
async function annotateManifest(
  { session }: StepContext,
  host: RemoteHost,
  manifest: RemoteFile,
  hostTime: number,
): Promise<string | undefined> {
  const text = withRestartAnnotation(manifest.text, restartAnnotationValue(hostTime, session.run));
  if (text === undefined) return "The file's YAML layout cannot be edited safely. No action is needed.";
  try {
    await replaceFile(host, {
      path: manifest.path,
      expected: manifest.sha256,
      content: encodeLikeOriginal(manifest.bytes, text, `${manifest.path} on ${host.name}`),
      temporaryFolder: posix.dirname(masterPaths.pods),
      validate: (tempFile) => sh`[ "$(stat -c %d -- ${tempFile})" = "$(stat -c %d -- ${manifest.path})" ]`,
      backupPath: `${posix.dirname(masterPaths.finished)}/${apiPod.manifest}.before-${session.run}`,
      deadline: 60,
    });
    return undefined;
  } catch (error) {
    if (!(error instanceof RemoteError) || error.outcome === "unknown") throw error;
    // If someone else has changed the manifest, the kubelet is already replacing the pod.
    if ((await readFile(host, apiManifestPath))?.sha256 !== manifest.sha256) throw error;
    return `The edit failed, and the file is unchanged. No action is needed for this restart. Cause: ${withoutQuotedOutput(messageOf(error)).replace(/\n[^]*/, "")}`;
  }
}
