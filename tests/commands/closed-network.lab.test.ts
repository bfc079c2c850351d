/** Runs the real engine on simulated hosts, behind a local proxy that refuses and counts every connection. */
import assert from "node:assert/strict";
import { execFile, execFileSync } from "node:child_process";
import { once } from "node:events";
import { readFileSync, symlinkSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { after, before, beforeEach, test } from "node:test";
import { writeDemoFiles } from "../../commands/demo/files.ts";
import { projectText } from "../../commands/init/files.ts";
import { filterKeys } from "../../providers/formats/collections.ts";
import { programRoot } from "../../providers/formats/text/own-command.ts";
import { simulatedStack } from "../../providers/remote/machine/simulation.ts";
import { installCluster } from "../../simulator/model/install.ts";
import { SimulatedProject } from "../../simulator/pulumi-project.ts";
import { sdkFolder } from "../../tools/engine-sources.ts";
import { pulumiProgram } from "../../tools/engine.ts";
import { unwrappedErrors } from "../support/environment.ts";
import { cliArgs, stackText, writeProject } from "./cli.ts";

/** Stands in for the `command` plugin. It records the pool that it is given, and runs no command. */
const plugin = `#!${process.execPath}
const create = async (_urn, inputs) => {
  require("node:fs").writeFileSync("pool.json", inputs.environment.OPENSHIFT_MASTERS_POOL);
  return { id: "pool", outs: inputs };
};
require(${JSON.stringify(sdkFolder)}).provider.main({ version: "1.2.1", create }, process.argv.slice(2));
`;
const pluginFolder = writeProject({ "pulumi-resource-command": plugin });
const archive = execFileSync("tar", ["-czf", "-", "--mode=755", "-C", pluginFolder, "pulumi-resource-command"]);

const refused: string[] = [];
const proxy = createServer((_request, response) => response.end(archive)).on("connect", ({ url = "" }, client) => {
  refused.push(url);
  client.on("error", () => undefined).end("HTTP/1.1 403 Forbidden\r\n\r\n");
});
await once(proxy.listen(0, "127.0.0.1"), "listening");
const proxyUrl = `http://127.0.0.1:${(proxy.address() as AddressInfo).port}`;

const project = new SimulatedProject(writeProject({}));
let cwd = project.folder;
const installed = await pulumiProgram();

function run(program: string, args: readonly string[], more: NodeJS.ProcessEnv): Promise<[boolean, string]> {
  const env = {
    ...filterKeys(process.env, (name) => !/^PULUMI_|_proxy$/i.test(name)),
    ...unwrappedErrors,
    ...{ HTTPS_PROXY: proxyUrl, PULUMI_HOME: join(project.folder, "home"), PULUMI_CONFIG_PASSPHRASE: "" },
    ...more,
  };
  return new Promise((resolve) =>
    execFile(program, args, { cwd, env }, (error, out, err) => resolve([error === null, out + err])),
  );
}

async function cli(words: string, more: NodeJS.ProcessEnv = {}, shouldSucceed = true): Promise<string> {
  const [hasSucceeded, output] = await run(process.execPath, [...cliArgs, "-C", cwd, ...words.split(" ")], more);
  assert.equal(hasSucceeded, shouldSucceed, output);
  return output;
}

before(async () => {
  writeDemoFiles(project.folder);
  // Every real project has this package, but the demo does not.
  symlinkSync(join(programRoot, "node_modules/@pulumi/command"), join(project.folder, "node_modules/@pulumi/command"));
  project.reset(installCluster());
  await cli(`stack init ${simulatedStack}`);
});
beforeEach(() => void refused.splice(0));
after(() => proxy.close());

for (const words of ["up -yf", "preview", "plan", "refresh -yf", "destroy --preview-only"])
  test(`\`${words}\` connects to nothing`, async () => {
    await cli(words);
    assert.deepEqual(refused, []);
  });

test("plain Pulumi tries to download the unused plugin, unless the guide's variable is set", async () => {
  const guide = readFileSync(join(programRoot, "docs/install.md"), "utf8");
  const [, name = "", value] = /export (PULUMI_\w+)=(\w+)/.exec(guide) ?? [];
  const preview = async (more: NodeJS.ProcessEnv): Promise<void> => {
    const plain = { PATH: installed.env["PATH"], PULUMI_SKIP_UPDATE_CHECK: "1" };
    assert.ok(...(await run(installed.program, ["preview"], { ...plain, ...more })));
  };
  await preview({ [name]: value });
  assert.equal(refused.length, 0);
  await preview({});
  assert.notEqual(refused.length, 0);
});

test("`kind: command` explains a failed download, and works once the plugin can be downloaded", async () => {
  // A simulated project refuses that kind, so this program declares only the pool.
  const source = (name: string): string => JSON.stringify(join(programRoot, "components", name));
  cwd = writeProject({
    "Pulumi.yaml": `${projectText("file://.")}main: start.mjs\n`,
    "package.json": '{ "type": "module" }',
    "start.mjs": `import { Provider } from "@pulumi/command";
import { CommandPool } from ${source("command-pool.ts")};
import { ProgramSettings } from ${source("program-settings.ts")};
export default () => void new CommandPool("f5", new ProgramSettings({}), { provider: new Provider("command") });\n`,
    "Pulumi.prod.yaml": `${stackText()}  openshift-masters:loadBalancers: { f5: { kind: command, set: a, verify: b } }\n`,
  });
  symlinkSync(join(programRoot, "node_modules"), join(cwd, "node_modules"));
  await cli("stack init prod");
  const output = await cli("preview", {}, false);
  assert.match(output, /Without internet access, copy the plugin's archive/);
  assert.notEqual(refused.splice(0).length, 0, output);

  await cli("up -yf", { PULUMI_PLUGIN_DOWNLOAD_URL_OVERRIDES: `.*=${proxyUrl}` });
  assert.match(readFileSync(join(cwd, "pool.json"), "utf8"), /"loadBalancer":"f5".*"m0"/);
  await cli("preview");
  assert.deepEqual(refused, []);
});
