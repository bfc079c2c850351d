/** Runs a local S3-compatible store, like the one in which a team keeps its state and its off-site backups. */
import { execFileSync, spawn } from "node:child_process";
import { randomBytes } from "node:crypto";
import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { goBuild } from "../tools/go-build.ts";
import { freePort } from "./ports.ts";

const bucket = "masters";
const storeProgram = "versitygw";

const appendPolicy = JSON.stringify({
  Statement: [
    {
      Effect: "Allow",
      Principal: "append",
      Action: ["s3:ListBucket", "s3:GetObject", "s3:PutObject"],
      Resource: [`arn:aws:s3:::${bucket}`, `arn:aws:s3:::${bucket}/*`],
    },
  ],
});

export interface Store {
  /** The environment variables that make pulumi keep its state in this store. */
  readonly env: Readonly<Record<string, string>>;
  /** The variables that define the rclone remote `store:`, and `append:`, whose user may not delete. */
  readonly rcloneEnv: Readonly<Record<string, string>>;
  /** The folder that has a file for each object of the bucket `masters`. */
  readonly bucketFolder: string;
  stop(): Promise<void>;
}

/** Builds the store if necessary, starts it, and waits until it responds. */
export async function startStore(): Promise<Store> {
  const bin = await goBuild({
    modules: join(import.meta.dirname, "modules/store"),
    into: `${storeProgram}-1.8.0`,
    programs: [{ name: storeProgram, package: "github.com/versity/versitygw/cmd/versitygw" }],
    diskGiB: 2,
  });
  const folder = mkdtempSync(join(tmpdir(), "openshift-masters-store-"));
  const data = join(folder, "data");
  mkdirSync(join(data, bucket), { recursive: true });
  const port = await freePort();
  const [id, secret] = [randomBytes(10).toString("hex"), randomBytes(20).toString("hex")];
  const child = spawn(
    join(bin, storeProgram),
    ["--quiet", "--port", `127.0.0.1:${port}`, "--iam-dir", folder, "posix", data],
    {
      env: { ...process.env, ROOT_ACCESS_KEY: id, ROOT_SECRET_KEY: secret },
      stdio: ["ignore", "ignore", "inherit"],
    },
  );
  const ended = new Promise<void>((resolve) => child.once("exit", () => resolve()));
  await waitForHttp(port, () => child.exitCode === null);
  const url = `http://127.0.0.1:${port}`;
  const admin = ["admin", "--access", id, "--secret", secret, "--endpoint-url", url];
  execFileSync(join(bin, storeProgram), [
    ...admin,
    "create-user",
    "--access",
    "append",
    "--secret",
    secret,
    "--role",
    "user",
  ]);
  const signing = [
    "--aws-sigv4",
    "aws:amz:us-east-1:s3",
    "--user",
    `${id}:${secret}`,
    "-H",
    "x-amz-content-sha256: UNSIGNED-PAYLOAD",
  ];
  execFileSync("curl", [
    "-fsS",
    "--noproxy",
    "*",
    ...signing,
    "-X",
    "PUT",
    "-d",
    appendPolicy,
    `${url}/${bucket}?policy=`,
  ]);
  const remote = (name: string, user: string): [string, string][] =>
    Object.entries({
      TYPE: "s3",
      PROVIDER: "Other",
      ENDPOINT: url,
      ACCESS_KEY_ID: user,
      SECRET_ACCESS_KEY: secret,
    }).map(([key, value]) => [`RCLONE_CONFIG_${name}_${key}`, value]);
  return {
    // The store has no TLS, and rclone 1.60 fails with any AWS_CA_BUNDLE.
    rcloneEnv: { ...Object.fromEntries([...remote("STORE", id), ...remote("APPEND", "append")]), AWS_CA_BUNDLE: "" },
    bucketFolder: join(data, bucket),
    env: {
      PULUMI_BACKEND_URL: `s3://${bucket}?endpoint=${url}&region=us-east-1&s3ForcePathStyle=true`,
      AWS_ACCESS_KEY_ID: id,
      AWS_SECRET_ACCESS_KEY: secret,
      AWS_EC2_METADATA_DISABLED: "true",
    },
    stop: async () => {
      child.kill("SIGKILL");
      await ended;
      rmSync(folder, { recursive: true, force: true });
    },
  };
}

/** Waits for an HTTP response. A TCP connection is not enough, because a client can connect to its own port. */
async function waitForHttp(port: number, isRunning: () => boolean): Promise<void> {
  while (isRunning()) {
    const answer = await fetch(`http://127.0.0.1:${port}/`).catch(() => undefined);
    if (answer !== undefined) return answer.body?.cancel();
    await new Promise((resolve) => setTimeout(resolve, 100));
  }
  throw new Error(`${storeProgram} ended before it answered on port ${port}`);
}
