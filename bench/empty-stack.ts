/**
 * Measures the overhead of the Pulumi engine. The stack has as many dynamic resources as the real one, chained,
 * refreshed and updated in the same way. Their provider does nothing, and the program loads only Pulumi's SDK.
 */
import { execFile } from "node:child_process";
import { mkdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { workFolder } from "../lab/cluster.ts";
import { labEnvironment } from "../lab/lab.ts";

const folder = join(workFolder, "empty-stack");

const provider = `exports.handler = () => ({
  create: async (outs) => ({ id: "empty", outs }),
  read: async (id, props) => ({ id, props }),
  diff: async (id, olds, news) => ({ changes: olds.turn !== news.turn }),
  update: async (id, olds, outs) => ({ outs }),
});`;

const projectFiles = (resources: number): Record<string, string> => ({
  "Pulumi.yaml": "name: empty\nmain: program.cjs\nruntime: nodejs\noptions: { refresh: always }\n",
  "package.json": "{}\n",
  // Disable Pulumi's TypeScript support, as a checkout does (see tools/quicker-sdk.cjs).
  "no-typescript.cjs": "delete process.env.PULUMI_NODEJS_TYPESCRIPT;\n",
  "program.cjs": `const { CustomResource } = require("@pulumi/pulumi");
const inputs = { __provider: ${JSON.stringify(provider)}, turn: process.env.TURN };
for (let n = 0, dependsOn = []; n < ${resources}; n += 1)
  dependsOn = [new CustomResource("pulumi-nodejs:dynamic:Resource", "empty-" + n, inputs, { dependsOn })];
`,
});

/** Each method runs Pulumi with a change to every resource, and returns the duration in seconds. */
export interface EmptyStack {
  preview(): Promise<number>;
  up(): Promise<number>;
}

export async function createEmptyStack(resources: number): Promise<EmptyStack> {
  rmSync(folder, { recursive: true, force: true });
  mkdirSync(folder, { recursive: true });
  for (const [name, text] of Object.entries(projectFiles(resources))) writeFileSync(join(folder, name), text);
  const ofLab = { ...process.env, ...(await labEnvironment()) };
  const env = {
    ...ofLab,
    NODE_OPTIONS: `${ofLab["NODE_OPTIONS"] ?? ""} --require ${JSON.stringify(join(folder, "no-typescript.cjs"))}`,
    PULUMI_BACKEND_URL: `file://${folder}?metadata=skip`,
  };
  let turn = 0;
  const timed = async (...words: readonly string[]): Promise<number> => {
    const started = Date.now();
    turn += 1;
    const options = { cwd: folder, env: { ...env, TURN: String(turn) } };
    await promisify(execFile)("pulumi", [...words, "--stack", "empty", "--non-interactive"], options);
    return (Date.now() - started) / 1000;
  };
  const up = (): Promise<number> => timed("up", "--yes", "--skip-preview");
  await timed("stack", "init");
  await up();
  return { preview: () => timed("preview"), up };
}
