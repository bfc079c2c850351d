import assert from "node:assert/strict";
import { accessSync, constants, existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { delimiter, join } from "node:path";
import { afterEach, beforeEach, suite, test } from "node:test";
import { canDisplayProgress } from "../../commands/pulumi-args.ts";
import { Failed } from "../../tools/command.ts";
import { findEngine } from "../../tools/engine.ts";
import { MissingRequirement } from "../../tools/requirements.ts";
import { runCli, writeProject } from "../commands/cli.ts";

let folder = "";
let cacheBefore: string | undefined;

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), "engine-test-"));
  cacheBefore = process.env["XDG_CACHE_HOME"];
  process.env["XDG_CACHE_HOME"] = join(folder, "cache");
});
afterEach(() => {
  if (cacheBefore === undefined) delete process.env["XDG_CACHE_HOME"];
  else process.env["XDG_CACHE_HOME"] = cacheBefore;
  rmSync(folder, { recursive: true });
});

/** Creates a folder of fake programs, each of which prints its given text. */
function programs(name: string, printed: Record<string, string>): string {
  const bin = join(folder, name);
  mkdirSync(bin, { recursive: true });
  for (const [program, text] of Object.entries(printed))
    writeFileSync(join(bin, program), `#!/bin/sh\necho '${text}'\n`, { mode: 0o755 });
  return bin;
}

const whole = (version: string) => ({ pulumi: version, "pulumi-language-nodejs": "" });
const never = (): Promise<string> => Promise.reject(new Error("must not be asked"));
const noNetwork = (): Promise<string> => Promise.reject(new Failed("no network"));
const elsewhere = { download: () => Promise.resolve("/downloaded"), build: never };

suite("pulumi on PATH", () => {
  test("is used if its version is supported and the language host is next to it", async () => {
    const bin = programs("bin", whole("v3.231.0"));
    const engine = await findEngine({ path: `/nowhere${delimiter}${bin}`, download: never, build: never });
    assert.deepEqual([engine.origin, engine.version, engine.bin], ["path", "3.231.0", bin]);
  });

  test("may have its language host elsewhere on PATH", async () => {
    const cli = programs("cli", { pulumi: "v3.231.0" });
    const host = programs("host", { "pulumi-language-nodejs": "" });
    const engine = await findEngine({ path: [host, cli].join(delimiter), download: never, build: never });
    assert.equal(engine.bin, [cli, host].join(delimiter));
  });

  for (const version of ["v3.230.9", "v2.25.0", "v4.0.0", "v4.0.0-alpha.1", "", "garbage"])
    test(`is skipped if it prints ${JSON.stringify(version)} as its version`, async () => {
      const path = programs("bin", whole(version));
      assert.equal((await findEngine({ path, ...elsewhere })).origin, "download");
    });

  test("comes after the cached engine on PATH if it is too old", async () => {
    const path = programs("bin", whole("v3.200.0"));
    const kept = programs("cache/openshift-masters/pulumi-3.260.0", whole("v3.255.0"));
    const { bin, env } = await findEngine({ path, download: never, build: never });
    assert.deepEqual([bin, env["PATH"]?.split(delimiter)[0]], [kept, kept]);
  });

  test("is skipped if the language host is missing", async () => {
    const path = programs("bin", { pulumi: "v3.231.0" });
    assert.equal((await findEngine({ path, ...elsewhere })).origin, "download");
  });
});

test("the engine's NODE_OPTIONS keep the user's options, and add the preload script once", async (context) => {
  const path = programs("bin", whole("v3.231.0"));
  async function optionsAfter(NODE_OPTIONS: string): Promise<string> {
    context.mock.property(process, "env", { ...process.env, NODE_OPTIONS });
    const { env } = await findEngine({ path, download: never, build: never });
    context.mock.restoreAll();
    return env["NODE_OPTIONS"] ?? "";
  }
  const preload = `--require ${JSON.stringify(join(import.meta.dirname, "../../tools/quicker-sdk.cjs"))}`;
  assert.equal(await optionsAfter(""), preload);
  assert.equal(await optionsAfter("--no-warnings"), `--no-warnings ${preload}`);
  assert.equal(await optionsAfter(`--no-warnings ${preload}`), `--no-warnings ${preload}`);
});

suite("without pulumi on PATH", () => {
  test("an engine built by an earlier run is used, and nothing is downloaded", async () => {
    const bin = programs("cache/openshift-masters/pulumi-3.260.0", whole("v3.255.0"));
    const engine = await findEngine({ path: "/nowhere", download: never, build: never });
    assert.deepEqual([engine.origin, engine.bin, engine.version], ["build", bin, "3.260.0"]);
  });

  test("an incomplete build is not used", async () => {
    programs("cache/openshift-masters/pulumi-3.260.0", { "pulumi-language-nodejs": "" });
    assert.equal((await findEngine({ path: "/nowhere", ...elsewhere })).bin, "/downloaded");
  });

  test("the engine is built if the download fails", async () => {
    const engine = await findEngine({ path: "/nowhere", download: noNetwork, build: () => Promise.resolve("/built") });
    assert.deepEqual([engine.origin, engine.bin], ["build", "/built"]);
  });

  test("reports an error if the engine can be neither downloaded nor built", async () => {
    const build = () => Promise.reject(new MissingRequirement("Go is not installed."));
    await assert.rejects(findEngine({ path: "/nowhere", download: noNetwork, build }), {
      name: "Missing",
      message: /on PATH\. The download failed, and it cannot be built from source\.\nGo is not installed\./,
    });
  });

  test("the installed package does not offer a build, and explains how to install the engine manually", async (context) => {
    const written = context.mock.method(process.stderr, "write", () => true);
    await assert.rejects(findEngine({ path: "/nowhere", download: noNetwork, build: never, canBuild: false }), {
      name: "Missing",
      message:
        /the download failed: no network\n.*HTTPS_PROXY\. Or install the Pulumi CLI .*-official\/bin\. Then run this command again\.$/,
    });
    const progress = written.mock.calls.map((call) => String(call.arguments[0])).join("");
    assert.match(progress, /downloading pulumi/);
    assert.doesNotMatch(progress, /build/);
  });

  test("a bug in the download code is not mistaken for a network failure", async () => {
    await assert.rejects(findEngine({ path: "/nowhere", download: never, build: never }), /must not be asked/);
  });
});

test("[slow] a preview explains the wait if pulumi is too old to skip the download of an unused plugin", () => {
  const cwd = writeProject({});
  const warningsOf = (version: string, more = {}, verb = "preview"): string => {
    const PATH = [programs(version, whole(version)), "/usr/bin", "/bin"].join(delimiter);
    return runCli(["-C", cwd, verb], { PATH, PULUMI_HOME: cwd, ...more }).stderr;
  };
  const warning = /Pulumi 3\.237\.0 first downloads its plugin[^]*use Pulumi 3\.238\.0 or later/;
  assert.match(warningsOf("3.237.0"), warning);
  assert.match(warningsOf("3.237.0", {}, "plan"), warning);
  assert.equal(warningsOf("3.237.0", { PULUMI_DISABLE_AUTOMATIC_PLUGIN_ACQUISITION: "1" }), "");
  assert.equal(warningsOf("3.238.0"), "");
});

suite("environment", () => {
  test("orders PATH as the engine, this project's Node, and then the previous PATH", async () => {
    const bin = programs("bin", whole("v3.231.0"));
    const { env } = await findEngine({ path: bin, download: never, build: never });
    const [first, second, third, ...rest] = (env["PATH"] ?? "").split(delimiter);
    assert.equal(first, bin);
    assert.ok(existsSync(join(second ?? "", "node")), second);
    assert.ok(existsSync(join(third ?? "", "pulumi-resource-pulumi-nodejs")), third);
    assert.deepEqual(rest, [bin]);
    assert.deepEqual(Object.keys(env).sort(), [
      "NODE_COMPILE_CACHE",
      "NODE_OPTIONS",
      "PATH",
      "PULUMI_OPTION_SKIP_PLUGIN_PRE_INSTALL",
      "PULUMI_SKIP_UPDATE_CHECK",
    ]);
  });

  test("keeps our progress display for `up`", async () => {
    const { env } = await findEngine({
      path: "/nowhere",
      here: () => ({ bin: folder, origin: "path", version: "3.260.0" }),
    });
    assert.ok(canDisplayProgress(["up"], env, true));
  });

  test("copies the dynamic provider next to a built engine, instead of adding it to PATH", async () => {
    const bin = programs("cache/openshift-masters/pulumi-3.260.0", whole("v3.255.0"));
    const { env } = await findEngine({ path: "/nowhere", download: never, build: never });
    assert.equal((env["PATH"] ?? "").split(delimiter).length, 3);
    accessSync(join(bin, "pulumi-resource-pulumi-nodejs"), constants.X_OK);
  });

  test("uses the dynamic provider that an official release includes", async () => {
    const bin = programs("bin", { ...whole("v3.231.0"), "pulumi-resource-pulumi-nodejs": "" });
    const { env } = await findEngine({ path: bin, download: never, build: never });
    assert.equal((env["PATH"] ?? "").split(delimiter).length, 3);
  });
});
