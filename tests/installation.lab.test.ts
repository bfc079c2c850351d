/** Packs and installs the package, and runs it without any host. A checkout can work while its package does not. */
import assert from "node:assert/strict";
import { cpSync, existsSync, globSync, mkdirSync, readFileSync, readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { before, describe, test } from "node:test";
import { programText, projectText } from "../commands/init/files.ts";
import { labEnvironment } from "../lab/lab.ts";
import { packageVersion } from "../providers/remote/record/origin.ts";
import { condaTool } from "../tools/conda.ts";
import { stackText } from "./commands/cli.ts";
import {
  checkoutRoot,
  folderWithPackage,
  makeProjectFolder,
  pnpmAdd,
  runInFolder,
  shellIn,
  tarball,
  tryCommand,
} from "./lab/installed.ts";
import { startSshd } from "./remote/sshd.ts";
import { rhel7Node } from "./support/rhel7-node.ts";
import { onlyWithAll } from "./support/samples.ts";

const cli = "node_modules/.bin/openshift-masters";
const missingKey = /Could not read the SSH key in `ssh\.privateKeyPath`/;

function writeFiles(where: string, files: Readonly<Record<string, string>>): void {
  for (const [name, text] of Object.entries(files)) writeFileSync(join(where, name), text);
}

async function createStack(where: string, files: Readonly<Record<string, string>>): Promise<void> {
  mkdirSync(join(where, "state"));
  writeFiles(where, { "Pulumi.yaml": projectText("file://./state"), "Pulumi.prod.yaml": stackText(), ...files });
  await runInFolder(where, cli, "stack", "init", "prod");
}

/** pnpm lets a package load only what it declares, so an undeclared dependency fails in this folder. */
async function folderFromPnpm(name: string, ...others: readonly string[]): Promise<string> {
  const where = makeProjectFolder(name);
  writeFiles(where, { "package.json": "{}\n", "pnpm-workspace.yaml": "hoist: false\n" });
  await pnpmAdd(where, await tarball(), ...others);
  return where;
}

let folder: string;
before(async () => {
  folder = await folderWithPackage("installation");
});

test("the installed command runs", async () => {
  assert.equal(await runInFolder(folder, cli, "version"), `openshift-masters ${packageVersion()}\n`);
  assert.match(await runInFolder(folder, cli, "plan", "--schema"), /"\$schema"/);
});

test("every exported file exists, and the library loads with import and with require", async () => {
  const installed = join(folder, "node_modules/openshift-masters");
  const { exports } = JSON.parse(readFileSync(join(installed, "package.json"), "utf8")) as {
    exports: Record<string, string | Record<string, string>>;
  };
  await runInFolder(
    installed,
    "ls",
    ...Object.values(exports).flatMap((entry) => (typeof entry === "string" ? entry : Object.values(entry))),
  );
  const script = `const { providers } = require("openshift-masters/runtime");
import("openshift-masters").then(({ ControlPlane }) => console.log(typeof ControlPlane, typeof providers.Preflight));`;
  assert.equal(await runInFolder(folder, "node", "-e", script), "function object\n");
});

test("the package has nothing that only a checkout needs", () => {
  const cwd = join(folder, "node_modules/openshift-masters");
  assert.deepEqual(
    readdirSync(cwd)
      .filter((name) => name !== "node_modules")
      .sort(),
    ["CHANGELOG.md", "README.md", "SECURITY.md", "dist", "docs", "examples", "package.json"],
  );
  assert.deepEqual(globSync("dist/{tools/*-build.*,{commands,tools,providers/remote}/**/*.d.ts}", { cwd }), []);
});

test("a preview loads the exported program and its providers, and gets as far as the missing SSH key", async () => {
  await createStack(folder, { "index.js": programText });
  assert.match(await shellIn(folder).failed(`${cli} preview`), missingKey);
});

const conda = condaTool();
test(
  "on RHEL 7's glibc, a project is created and previewed, and a drill says what it needs",
  { skip: conda === undefined && "needs conda" },
  async (t) => {
    const [where, sshd] = [await folderWithPackage("rhel7"), await startSshd()];
    t.after(() => sshd.stop());
    const path = `${await rhel7Node(conda ?? "")}:${(await labEnvironment())["PATH"] ?? ""}`;
    // The kernel reports a version that is older than RHEL 7's.
    const run = async (...words: string[]): Promise<string> => {
      const { stdout, stderr } = await tryCommand(where, { PATH: path }, "setarch", "--uname-2.6", ...words);
      return stderr + stdout;
    };
    assert.equal(await run("node", "-p", "process.report.getReport().header.glibcVersionRuntime"), "2.17\n");
    writeFiles(where, { hosts: `[masters]\nm0 ansible_host=127.0.0.1 ansible_port=${sshd.port}\n` });
    assert.match(
      await run(cli, "init", "--inventory", "hosts", "--key", sshd.clientKey, "--yes"),
      /Review it, then run/,
    );
    const preview = await run(cli, "preview", "--show-commands");
    assert.match(preview, / m0 (#\d+) collecting facts\n[^]* m0 \1 exit code 0 [^]*Error code: /);
    assert.match(await run(cli, "drill"), /needs Linux 4\.11 or later/);
    const checkout = makeProjectFolder("rhel7-checkout");
    for (const file of ["tools/run.mjs", "tools/install.mjs", "providers/remote/machine/process-lock.mjs"])
      cpSync(join(checkoutRoot, file), join(checkout, file));
    assert.match(await run("node", join(checkout, "tools/run.mjs"), "x"), /A checkout needs glibc 2\.28 or later/);
  },
);

test("a preview gets as far with pnpm, when the package is the only dependency", async () => {
  const where = await folderFromPnpm("pnpm");
  await createStack(where, { "index.js": programText });
  const output = await shellIn(where).failed("npx openshift-masters preview");
  assert.match(output, missingKey);
  assert.doesNotMatch(output, /does not support this version/);
  const page = /See (\S+\.md)/.exec(output)?.[1] ?? assert.fail(output);
  assert.ok(existsSync(page), page);
});

describe("a TypeScript project that pnpm installed", () => {
  const documentedRisks = readFileSync(join(checkoutRoot, "docs/reference/configuration.md"), "utf8")
    .split(/^## /m)
    .find((section) => section.startsWith("Risks"))
    ?.match(/(?<=^\| \[?`)[^`]+/gm);
  /** An expected error that does not occur is an error too, so this fails to compile if a type is `any`. */
  const consumer = `import type * as pulumi from "@pulumi/pulumi";
import { ControlPlane, type ControlPlaneSettings, type EtcdSnapshot, type Risk } from "openshift-masters";
import { etcd } from "openshift-masters/program";

const plane = new ControlPlane("plane", { masters: { m0: { address: "192.0.2.1" } } });
export const leaders: pulumi.Output<string>[] = [plane.etcd.leader, etcd.leader];
// @ts-expect-error
new ControlPlane("plane", { masters: { m0: { address: 1 } } });
// @ts-expect-error
plane.backups.apply((backups) => backups["m0"].unknown);
// @ts-expect-error
export const unknown = ({ snapshot }: EtcdSnapshot) => snapshot.unknown;
// @ts-expect-error
export const leader: pulumi.Output<number> = etcd.leader;
export const risks: ControlPlaneSettings = { acknowledge: ${JSON.stringify(documentedRisks)} };
export const gone = (hosts: string[]): Risk[] => hosts.map((host): Risk => \`host-gone:\${host}\`);
// @ts-expect-error
export const mistyped: ControlPlaneSettings = { acknowledge: ["even-member"] };
// @ts-expect-error
export const withoutHost: ControlPlaneSettings = { acknowledge: ["host-gone"] };
`;
  const strict = { strict: true, target: "es2020" };
  /** The options of Pulumi's TypeScript template. It does not set `esModuleInterop`. */
  const template = { ...strict, module: "commonjs", moduleResolution: "node" };

  let where: string;
  before(async () => {
    const { dependencies, devDependencies } = JSON.parse(
      readFileSync(join(checkoutRoot, "package.json"), "utf8"),
    ) as Record<"dependencies" | "devDependencies", Record<string, string>>;
    const versions = { ...dependencies, ...devDependencies };
    const others = ["@pulumi/pulumi", "@types/node", "typescript"].map((name) => `${name}@${versions[name] ?? ""}`);
    where = await folderFromPnpm("typescript", ...others);
    writeFiles(where, { "consumer.ts": consumer, "consumer.mts": consumer, "consumer.cts": consumer });
    cpSync(join(where, "node_modules/openshift-masters/examples"), join(where, "examples"), { recursive: true });
  });

  for (const [compilerOptions, files, options] of [
    [template, ["consumer.ts"], {}],
    [{ ...strict, module: "nodenext", moduleResolution: "nodenext" }, ["consumer.mts", "consumer.cts"], onlyWithAll],
    [{ ...strict, module: "esnext", moduleResolution: "bundler" }, ["consumer.ts"], onlyWithAll],
  ] as const)
    test(
      `compiles with the examples, without skipLibCheck, under ${compilerOptions.moduleResolution} resolution`,
      options,
      async () => {
        writeFiles(where, {
          "check.json": JSON.stringify({ compilerOptions, files, include: ["examples/*/index.ts"] }),
        });
        assert.equal(await runInFolder(where, "node_modules/.bin/tsc", "--noEmit", "-p", "check.json"), "");
      },
    );

  test("previews its own program with plain pulumi", async () => {
    await createStack(where, {
      "Pulumi.yaml": "name: own\nruntime: nodejs\nbackend: { url: 'file://./state?metadata=skip' }\n",
      "tsconfig.json": JSON.stringify({ compilerOptions: template, files: ["index.ts"] }),
      "index.ts": `import { ControlPlane } from "openshift-masters";\nexport const { etcd } = new ControlPlane("plane");\n`,
    });
    assert.match(await shellIn(where).failed("pulumi preview"), missingKey);
  });
});
