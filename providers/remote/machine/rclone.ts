/** Runs rclone. Its credentials stay in its own configuration or in the environment, and never become arguments. */
import { type ExecFileException, execFile } from "node:child_process";
import { resolve } from "node:path";
import { z } from "zod";
import { parseConfigValue } from "../../formats/check-settings.ts";
import type { Explanation } from "../../formats/text/explained-error.ts";
import { withoutCredentials } from "../../formats/text/mask.ts";
import { escapeAsOneLine } from "../../formats/text/quote.ts";
import { Refusal } from "../../formats/text/refusal.ts";
import { expandHome } from "./home.ts";

export interface RcloneCall {
  /** Completes the sentence "Could not …". */
  readonly what: string;
  /** How much data the call transfers. Without this, it is a query, which gives up early. */
  readonly bytes?: number;
  readonly stdin?: string | Buffer;
  /** A folder that counts as empty if it does not exist. Its bucket must exist. */
  readonly mayBeMissing?: string;
  /** True for an upload or its verification, which need SHA-256. */
  readonly needsHashes?: boolean;
}

/** Returns rclone's stdout. @throws Refusal */
export type Rclone = (args: readonly string[], call: RcloneCall) => Promise<string>;

/** These limit the memory, and need no permission to create buckets. The user's environment overrides them. */
const defaults = {
  GOGC: "25",
  RCLONE_TRANSFERS: "2",
  RCLONE_BUFFER_SIZE: "1M",
  RCLONE_MULTI_THREAD_STREAMS: "0",
  RCLONE_AZUREBLOB_UPLOAD_CONCURRENCY: "4",
  RCLONE_S3_NO_CHECK_BUCKET: "true",
  // With KMS, an ETag is no MD5 hash, and `--ignore-checksum` does not cover an upload in parts. We read uploads back.
  RCLONE_S3_USE_MULTIPART_ETAG: "false",
  RCLONE_GCS_NO_CHECK_BUCKET: "true",
  // Without this, rclone sends an ACL with each object, which a bucket with uniform access rejects.
  RCLONE_GCS_BUCKET_POLICY_ONLY: "true",
  RCLONE_CONTIMEOUT: "10s",
};
const queryDefaults = { RCLONE_RETRIES: "1", RCLONE_LOW_LEVEL_RETRIES: "2" };
const transferDefaults = { RCLONE_RETRIES: "2", RCLONE_LOW_LEVEL_RETRIES: "4", RCLONE_TIMEOUT: "2m" };

/** Enough to list about 150,000 objects. */
const maxOutputBytes = 32 * 2 ** 20;
const minBytesPerSecond = 50_000;
/** rclone retries a silent server for minutes, and a recovery may be waiting for the listing. */
const queryIdleSeconds = 20;
const folderNotFound = 3;

const installRclone = "Install rclone 1.57 or later.";

const fixesByCause: readonly (readonly [RegExp, string])[] = [
  [/not on the PATH/, installRclone],
  [
    /known_?hosts/,
    "Add all of the SFTP server's verified host keys to the remote's `known_hosts_file`, or else to `ssh.knownHosts`.",
  ],
  [/LoadCustomCABundleError/, "This version of rclone cannot use AWS_CA_BUNDLE. Set RCLONE_CA_CERT instead."],
  [/./, "Check the server and rclone's configuration, then run the command again."],
];

function explainFailure(error: ExecFileException, stderr: string, whyKilled: string): Omit<Explanation, "summary"> {
  // The last entry of the log repeats the last error, and may have several lines.
  const lastEntry = stderr.split(/^\d{4}\/\d\d\/\d\d [\d:]+ /m).at(-1) ?? "";
  const entry = lastEntry.replaceAll(/\bhttps?:\/\/[^\s"]+/g, withoutCredentials).trim();
  const reasons: Readonly<Record<string, string>> = {
    ENOENT: "is not on the PATH",
    ERR_CHILD_PROCESS_STDIO_MAXBUFFER: `printed more than the limit of ${maxOutputBytes / 2 ** 20} MiB`,
    null: error.killed ? whyKilled : `was killed by ${String(error.signal)}`,
  };
  const status = String(error.code);
  const details = `rclone ${reasons[status] ?? `exited with status ${status}: ${escapeAsOneLine(entry.slice(0, 600))}`}`;
  return { details, fix: fixesByCause.find(([cause]) => cause.test(details))?.[1] };
}

/** Returns undefined if the folder in `mayBeMissing` is missing. */
function run(
  args: readonly string[],
  call: RcloneCall,
  environment: NodeJS.ProcessEnv = {},
): Promise<string | undefined> {
  const { what, bytes, stdin = "", mayBeMissing } = call;
  const seconds = bytes === undefined ? 120 : Math.min(86_400, 600 + Math.round(bytes / minBytesPerSecond));
  const env = {
    ...defaults,
    ...(bytes === undefined ? queryDefaults : transferDefaults),
    ...environment,
    ...process.env,
  };
  const options = { env, timeout: seconds * 1000, killSignal: "SIGKILL", maxBuffer: maxOutputBytes } as const;
  const words = [...args, "--ask-password=false", "--progress=false"];
  return new Promise((resolve, reject) => {
    let whyKilled = `did not finish within ${seconds} s`;
    const giveUp = (): void => {
      whyKilled = `got no answer for ${queryIdleSeconds} s`;
      child.kill("SIGKILL");
    };
    const idleTimer = bytes === undefined ? setTimeout(giveUp, queryIdleSeconds * 1000) : undefined;
    const child = execFile("rclone", words, options, (error, stdout, stderr) => {
      clearTimeout(idleTimer);
      if (error === null) resolve(stdout);
      else if (mayBeMissing !== undefined && error.code === folderNotFound && stdout === "") resolve(undefined);
      else
        reject(
          new Refusal("off-site-failed", {
            summary: `Could not ${what}.`,
            ...explainFailure(error, stderr, whyKilled),
          }),
        );
    });
    child.stdout?.on("data", () => idleTimer?.refresh());
    child.stdin?.on("error", () => undefined).end(stdin);
  });
}

const configSchema = z.record(z.string(), z.object({ known_hosts_file: z.string().optional() }));

/**
 * rclone accepts any SFTP host key by default, so `knownHosts` becomes the default. That variable overrides rclone's
 * configuration, so each remote that has a file of its own gets it back, also if another remote only wraps it.
 */
function knownHostsVariables(configDump: string, knownHosts: string): NodeJS.ProcessEnv {
  const remotes = Object.entries(configSchema.safeParse(parseConfigValue(configDump)).data ?? {});
  const own = remotes.flatMap(([name, { known_hosts_file: file }]) =>
    file ? [[`RCLONE_CONFIG_${name.toUpperCase()}_KNOWN_HOSTS_FILE`, file] as const] : [],
  );
  return { ...Object.fromEntries(own), RCLONE_SFTP_KNOWN_HOSTS_FILE: resolve(expandHome(knownHosts)) };
}

/** SHA-256 came with 1.57, and the verification of SFTP host keys with 1.54. */
function requireVersion(versionText: string, { what, needsHashes }: RcloneCall): void {
  const minor = Number(/^rclone v1\.(\d+)/.exec(versionText)?.[1] ?? Infinity);
  if (minor >= (needsHashes ? 57 : 54)) return;
  throw new Refusal("off-site-failed", {
    summary: `Could not ${what}.`,
    details: `rclone 1.${minor} cannot verify ${needsHashes ? "an upload" : "a server's host key"}.`,
    fix: installRclone,
  });
}

const featuresSchema = z.object({ Features: z.object({ BucketBased: z.boolean() }) });

/** rclone reports a missing bucket like a missing folder. */
async function requireBucket(folder: string, what: string, environment: NodeJS.ProcessEnv): Promise<void> {
  const [bucket = folder] = /^[^:]*:\/*[^/]*/.exec(folder) ?? [];
  const features = await run(["backend", "features", bucket], { what }, environment);
  if (featuresSchema.safeParse(parseConfigValue(features ?? "")).data?.Features.BucketBased === false) return;
  if ((await run(["lsf", bucket], { what, mayBeMissing: bucket }, environment)) === undefined)
    throw new Refusal("off-site-failed", {
      summary: `Could not ${what}.`,
      details: `The bucket of ${bucket} does not exist.`,
      fix: "Correct `backup.remote` or rclone's configuration, or create the bucket.",
    });
}

export async function rcloneFor(knownHosts = "~/.ssh/known_hosts"): Promise<Rclone> {
  const query = (...args: string[]) => run(args, { what: "read rclone's configuration" });
  const [dump = "", version = ""] = await Promise.all([query("config", "dump"), query("version")]);
  const environment = knownHostsVariables(dump, knownHosts);
  return async (args, call) => {
    requireVersion(version, call);
    const output = await run(args, call, environment);
    if (output === undefined) await requireBucket(call.mayBeMissing ?? "", call.what, environment);
    return output ?? "";
  };
}
