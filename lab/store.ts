/** Runs a local S3-compatible store, like the one in which a team keeps the state of its stacks. */
import { spawn } from "node:child_process";
import { randomBytes } from "node:crypto";
import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { goBuild } from "../tools/go-build.ts";
import { freePort } from "./ports.ts";

const bucket = "masters";
const storeProgram = "versitygw";

export interface Store {
  /** The environment variables that make pulumi keep its state in this store. */
  readonly env: Readonly<Record<string, string>>;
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
  mkdirSync(join(folder, bucket));
  const port = await freePort();
  const [id, secret] = [randomBytes(10).toString("hex"), randomBytes(20).toString("hex")];
  const child = spawn(join(bin, storeProgram), ["--quiet", "--port", `127.0.0.1:${port}`, "posix", folder], {
    env: { ...process.env, ROOT_ACCESS_KEY: id, ROOT_SECRET_KEY: secret },
    stdio: ["ignore", "ignore", "inherit"],
  });
  const ended = new Promise<void>((resolve) => child.once("exit", () => resolve()));
  await waitForHttp(port, () => child.exitCode === null);
  return {
    env: {
      PULUMI_BACKEND_URL: `s3://${bucket}?endpoint=http://127.0.0.1:${port}&region=us-east-1&s3ForcePathStyle=true`,
      AWS_ACCESS_KEY_ID: id,
      AWS_SECRET_ACCESS_KEY: secret,
      AWS_EC2_METADATA_DISABLED: "true",
    },
    stop: async () => {
      child.kill();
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
