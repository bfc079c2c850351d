/** Runs the CLI in a separate process, and writes test projects for it. */
import { spawnSync } from "node:child_process";
import { mkdirSync, mkdtempSync, realpathSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { projectText } from "../../commands/init/files.ts";
import { unwrappedErrors } from "../support/environment.ts";
import { bundleCli } from "./bundle-cli.ts";

const cli = await bundleCli();
export const cliArgs = [cli.entry];

export interface CliResult {
  readonly status: number | null;
  readonly stdout: string;
  readonly stderr: string;
}

export function runCli(args: readonly string[], more: Readonly<Record<string, string>> = {}): CliResult {
  const env = {
    ...process.env,
    PULUMI_STACK: undefined,
    NODE_COMPILE_CACHE: cli.compileCache,
    ...unwrappedErrors,
    ...more,
  };
  const options = { encoding: "utf8", env, maxBuffer: 2 ** 26 } as const;
  const { status, stdout, stderr } = spawnSync(process.execPath, [...cliArgs, ...args], options);
  return { status, stdout, stderr };
}

const projects = realpathSync(mkdtempSync(join(tmpdir(), "projects-")));
process.once("exit", () => rmSync(projects, { recursive: true, force: true }));

/** Creates a folder with a Pulumi.yaml and these files. */
export function writeProject(files: Readonly<Record<string, string | Buffer>>): string {
  const folder = mkdtempSync(join(projects, "project-"));
  for (const [name, content] of Object.entries({ "Pulumi.yaml": projectText(), ...files })) {
    mkdirSync(dirname(join(folder, name)), { recursive: true });
    writeFileSync(join(folder, name), content);
  }
  return folder;
}

/** The stack's SSH key does not exist, so no command ever connects to its master. */
export const stackText = (archive = "./backups"): string => `config:
  openshift-masters:ssh: { privateKeyPath: ./no-key, knownHosts: ./no-hosts }
  openshift-masters:masters: { m0: { address: 127.0.0.1 } }
  openshift-masters:inventory: { path: ./hosts }
  openshift-masters:backup: { archive: ${archive} }
`;
