/** Moves the stack of a checkout to the installed package. */
import assert from "node:assert/strict";
import { copyFileSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { programText, projectText } from "../../commands/init/files.ts";
import { workFolder } from "../../lab/cluster.ts";
import { checkoutRoot, folderWithPackage, installationFolder, runInFolder, shellIn } from "./installed.ts";
import { type TestStack, assertSucceeded } from "./stack.ts";

/** Replaces each provider's text with that of commit 3785390. Three later types keep their current text. */
function withFirstReleaseProviders(state: string): string {
  const fixture = readFileSync(join(checkoutRoot, "tests/fixtures/states/released-3785390.json"), "utf8");
  const { checkpoint } = JSON.parse(fixture) as {
    checkpoint: { latest: { resources: { type: string; inputs?: { __provider?: string } }[] } };
  };
  const providerText = /(?<="__provider": )"(?:[^"\\]|\\.)*?\.providers\[\\"(\w+)\\"\][^"]*"/g;
  return state.replace(providerText, (current, type: string) => {
    if (["MasterAddition", "Controllers", "MasterReturn"].includes(type)) return current;
    const resource = checkpoint.latest.resources.find((resource) => resource.type.endsWith(`:${type}`));
    return JSON.stringify(resource?.inputs?.__provider ?? assert.fail(`the first release had no ${type}`));
  });
}

/** The stack must be adopted. Afterwards, its state has the first release's providers, and is otherwise unchanged. */
export async function assertMigrationToPackage(stack: TestStack): Promise<void> {
  // The first release stored a closure that loads the checkout's source.
  const exported = join(installationFolder, "released.json");
  const { output: state } = await stack.pulumi("stack", "export", "--stack", stack.name);
  writeFileSync(exported, withFirstReleaseProviders(state.slice(state.indexOf("{"))));
  assertSucceeded(await stack.pulumi("stack", "import", "--stack", stack.name, "--file", exported));

  const where = await folderWithPackage("moved");
  writeFileSync(join(where, "Pulumi.yaml"), projectText(`file://${join(workFolder, `state-${stack.name}`)}`));
  writeFileSync(join(where, "index.js"), programText);
  copyFileSync(stack.config, join(where, `Pulumi.${stack.name}.yaml`));
  const run = (...words: readonly string[]): Promise<string> =>
    runInFolder(where, "npx", "openshift-masters", ...words, "--stack", stack.name);
  const message = await shellIn(where).typed("npx openshift-masters migrate --stack prod", { prod: stack.name });
  const [, kept = ""] = /stack import --file ([^\s`]+)/.exec(message) ?? [];
  assert.match(await run("preview", "--table"), / 20 unchanged/);
  assert.match(await run("migrate"), /Nothing to migrate/);
  await run("stack", "import", "--file", kept);
  const back = await stack.preview();
  assert.match(back.output, / 20 unchanged/, back.output.slice(-4000));
}
