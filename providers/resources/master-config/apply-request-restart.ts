/** Makes the kubelet restart a master's API, by annotating its manifest or, if that fails, with `master-restart`. */
import { annotateManifest, readHostTime } from "../../actions/static-pods/apply-new-pod.ts";
import { restartApiCommand } from "../../cluster/commands.ts";
import type { RestartRequest } from "../../cluster/master/crash-log.ts";
import { apiManifestPath } from "../../cluster/master/restart-annotation.ts";
import type { StepContext } from "../../engine/lifecycle/session.ts";
import { remoteHostOf } from "../../engine/lifecycle/step-context.ts";
import type { FileFacts } from "../../formats/facts.ts";
import { readFile } from "../../remote/host/files.ts";
import type { RemoteHost } from "../../remote/host/host.ts";

/** The data that an API restart needs. It is read in advance, while the API is still serving. */
export interface PreparedRestart {
  /** The host's clock, in seconds since the epoch. */
  readonly hostTime: number;
  readonly manifest: FileFacts | undefined;
}

export async function prepareRestart(host: RemoteHost): Promise<PreparedRestart> {
  const [hostTime, manifest] = await Promise.all([readHostTime(host), readFile(host, apiManifestPath)]);
  return { hostTime, manifest };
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
      : await annotateManifest(host, manifest, { run: context.session.run, hostTime });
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
