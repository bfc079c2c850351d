/** Copies a CA to a remaining host, either from the leaving host or from a backup archive on this machine. */
import { posix } from "node:path";
import type { Readable } from "node:stream";
import { buffer } from "node:stream/consumers";
import { pack } from "tar-stream";
import { isUnaltered } from "../../backup/store/local-archive.ts";
import { decryptionOptionsFor, isGzipped, openArchive } from "../../backup/store/open-archive.ts";
import type { ArchivedCa } from "../../cluster/archive/archived-ca.ts";
import { maxCaBytes } from "../../cluster/master/ca-shell.ts";
import {
  type IncomingCaArchive,
  caDetails,
  installEtcdCaShell,
  installFolderShell,
  installSerialShell,
  packCaShell,
} from "../../cluster/master/ca-transfer.ts";
import { masterPaths } from "../../cluster/paths.ts";
import type { StepContext } from "../../engine/lifecycle/session.ts";
import { remoteHostOf } from "../../engine/lifecycle/step-context.ts";
import type { Step } from "../../engine/model/step.ts";
import { ExplainedError } from "../../formats/text/explained-error.ts";
import { pulumiCli } from "../../formats/text/own-command.ts";
import { RemoteError } from "../../remote/host/errors.ts";

type HandOverStep = Step<"hand-over">;

/** The folders in which the CAs are installed on the new host, regardless of where they were on the old host. */
const caFolders = { etcd: masterPaths.etcdFolder, openshift: masterPaths.masterFolder } as const;

/** The time limit for sending an archive to a host. It assumes a transfer rate of at least 1 MB/s. */
const uploadTimeoutSeconds = (bytes: number): number => 300 + Math.ceil(bytes / 1e6);

/** The tar stream that is sent to the new CA holder, and the location of the CA in that stream. */
interface CaStream extends Omit<IncomingCaArchive, "digest" | "run"> {
  readonly stdin: Buffer | (() => Readable);
  readonly bytes: number;
}

/**
 * Installs the CA only after it has matched the planned digest and has signed a certificate that the cluster trusts.
 * @throws RemoteError (the target is unchanged); Error if the archive was altered; Refusal if it cannot be opened
 */
export async function handOverCa(
  context: StepContext,
  step: HandOverStep,
  folders: Readonly<Record<HandOverStep["authority"], string>> = caFolders,
): Promise<void> {
  const target = remoteHostOf(context, step.host);
  const what = `installing ${caDetails[step.authority].what}`;
  const { stdin, bytes, ...source } = await streamFromSource(context, step);
  const installOptions = { ...source, digest: step.digest, run: context.session.run };
  const script =
    step.authority === "etcd"
      ? installEtcdCaShell({ ...installOptions, folder: folders.etcd })
      : installSerialShell({ ...installOptions, folder: folders.openshift });
  const { stdout } = await target.run(script, { what, deadline: uploadTimeoutSeconds(bytes), stdin });
  const digest = /^digest ([0-9a-f]{64})$/m.exec(stdout)?.[1];
  if (digest !== step.digest)
    throw new RemoteError({
      host: step.host,
      what,
      outcome: "failed",
      seen: "the installed CA files differ from the original files",
      remedy: `Find out what else changes the CA files on ${step.host}, then run \`${pulumiCli("up")}\` again.`,
    });
  context.log(
    `${step.host}: installed the CA, signed a test certificate, and verified that certificate against the cluster's ca.crt`,
  );
}

function streamFromSource(context: StepContext, step: HandOverStep): Promise<CaStream> {
  const { from, place, authority } = step;
  const isEtcdCa = authority === "etcd";
  if ("made" in from) return packSingleFile(posix.basename(place), `${from.made}\n`);
  if ("archive" in from) {
    const tarPaths = from.archive.places.find(({ path }) => path === place)?.members;
    const folder = posix.dirname(place.slice(1));
    return streamFromArchive(context, step.host, from.archive, tarPaths, isEtcdCa ? posix.dirname(folder) : folder);
  }
  const folder = isEtcdCa ? posix.dirname(posix.dirname(place)) : posix.dirname(place);
  const tarPaths = isEtcdCa ? ["ca", "generated_certs"] : ["ca.serial.txt"];
  return streamFromHost(context, from.host, folder, tarPaths);
}

/** Copies the folder of an additional CA (logging or service catalog) to a remaining master, unchanged. */
export async function copyAdditionalCa(
  context: StepContext,
  { host, folder, from }: Step<"take-signer">,
): Promise<void> {
  const parentFolder = posix.dirname(folder);
  const name = posix.basename(folder);
  const { stdin, bytes, ...source } =
    "host" in from
      ? await streamFromHost(context, from.host, parentFolder, [name])
      : await streamFromArchive(context, host, from.archive, [folder.slice(1)], parentFolder.slice(1));
  const script = installFolderShell({ ...source, run: context.session.run, folder: parentFolder, name });
  const options = { what: `installing the CA folder ${folder}`, deadline: uploadTimeoutSeconds(bytes), stdin };
  await remoteHostOf(context, host).run(script, options);
}

async function packSingleFile(name: string, text: string): Promise<CaStream> {
  const archive = pack();
  archive.entry({ name, mode: 0o644, uid: 0, gid: 0 }, text);
  archive.finalize();
  const stdin = await buffer(archive);
  return { stdin, bytes: stdin.length, members: [], root: ".", gzip: false };
}

/** Packs the CA files on the host into a small tar archive in memory, so that no key is written to a local disk. */
async function streamFromHost(
  context: StepContext,
  name: string,
  folder: string,
  tarPaths: readonly string[],
): Promise<CaStream> {
  const { bytes: stdin } = await remoteHostOf(context, name).run(packCaShell(folder, tarPaths), {
    what: `reading ${tarPaths.map((path) => posix.join(folder, path)).join(" and ")}`,
    deadline: 120,
    limit: maxCaBytes + 8 * 1024 * 1024,
  });
  return { stdin, bytes: stdin.length, members: [], root: ".", gzip: false };
}

/** Streams the whole backup archive. The target host extracts only the files that it needs. */
async function streamFromArchive(
  context: StepContext,
  target: string,
  from: ArchivedCa,
  tarPaths: readonly string[] | undefined,
  root: string,
): Promise<CaStream> {
  const { archive, bytes } = from;
  if (tarPaths === undefined || !(await isUnaltered(from, false)))
    throw new ExplainedError({
      summary: `The backup archive ${archive} no longer matches its manifest.`,
      details: `The archive may be damaged, so the CA in it was not copied to ${target}.`,
      fix: `Run \`${pulumiCli("up")}\` again. The next run looks for the CA in an older archive.`,
    });
  context.log(`sending the verified backup archive ${archive} to ${target}, where only the CA files are extracted`);
  const { identity } = context.change.settings.backup;
  const decryptedStream = await openArchive(archive, decryptionOptionsFor(identity));
  // Errors reach whatever reads the stream later. Until then, this handler keeps an error from crashing the process.
  decryptedStream.on("error", () => undefined);
  return { stdin: () => decryptedStream, bytes, members: tarPaths, root, gzip: isGzipped(archive) };
}
