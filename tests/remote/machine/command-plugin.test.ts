/** Tests the search for the @pulumi/command plugin with fake files, because the real plugin may not be available. */
import assert from "node:assert/strict";
import { chmodSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, describe, it } from "node:test";
import { findCommandPlugin, missingCommandPlugin } from "../../../providers/remote/machine/command-plugin.ts";

const folder = mkdtempSync(join(tmpdir(), "command-plugin-"));
after(() => rmSync(folder, { recursive: true }));

const { dependencies } = JSON.parse(readFileSync(join(import.meta.dirname, "../../../package.json"), "utf8")) as {
  dependencies: Record<string, string>;
};
const version = dependencies["@pulumi/command"] ?? "";

/** Creates a file with the plugin's name in a new folder. */
function makePlugin(parts: readonly string[], mode = 0o755): string {
  const place = join(folder, ...parts);
  mkdirSync(place, { recursive: true });
  const file = join(place, "pulumi-resource-command");
  writeFileSync(file, "#!/bin/sh\n");
  chmodSync(file, mode);
  return file;
}
const home = (name: string): string => join(folder, name);
const f5 = { kind: "command" as const, set: "s", verify: "v", apiPort: 8443, environment: { F5_TOKEN: "hunter2" } };
const haproxy = {
  kind: "haproxy" as const,
  address: "10.0.0.9",
  config: "/c",
  service: "haproxy",
  restart: false,
};

describe("finding the plugin", () => {
  it("finds it among the engine's plugins, only in the exact version of the SDK", () => {
    const file = makePlugin(["right", "plugins", `resource-command-v${version}`]);
    assert.equal(findCommandPlugin({ PULUMI_HOME: home("right"), PATH: "/nowhere" }), file);
    makePlugin(["other", "plugins", "resource-command-v1.0.0"]);
    assert.equal(findCommandPlugin({ PULUMI_HOME: home("other"), PATH: "/nowhere" }), undefined);
  });
  it("prefers PATH, unless the engine is configured to ignore PATH", () => {
    const file = makePlugin(["bin"]);
    const PATH = `/nowhere::${home("bin")}`;
    assert.equal(findCommandPlugin({ PATH, PULUMI_HOME: home("right") }), file);
    for (const yes of ["1", "true", "TRUE"])
      assert.equal(
        findCommandPlugin({ PATH, PULUMI_HOME: home("none"), PULUMI_IGNORE_AMBIENT_PLUGINS: yes }),
        undefined,
      );
    assert.equal(findCommandPlugin({ PATH, PULUMI_HOME: home("none"), PULUMI_IGNORE_AMBIENT_PLUGINS: "0" }), file);
  });
  it("ignores anything that is not an executable file", () => {
    makePlugin(["plain", "plugins", `resource-command-v${version}`], 0o644);
    assert.equal(findCommandPlugin({ PULUMI_HOME: home("plain") }), undefined);
    mkdirSync(join(folder, "odd/plugins", `resource-command-v${version}`, "pulumi-resource-command"), {
      recursive: true,
    });
    assert.equal(findCommandPlugin({ PULUMI_HOME: home("odd") }), undefined);
  });
});

describe("reporting a missing plugin", () => {
  const absent = { PULUMI_HOME: home("none"), PATH: "/nowhere" };

  it("shows what needs it, where it was searched for, and how to install it with and without internet access", () => {
    const missing = missingCommandPlugin({ loadBalancers: { f5, lb: haproxy, aws: f5 } }, absent);
    assert.equal(missing?.cannotDownload, false);
    for (const part of [
      "`kind: command` in `openshift-masters:loadBalancers.f5` and `openshift-masters:loadBalancers.aws`",
      `plugin "command" ${version}`,
      `${home("none")}/plugins/resource-command-v${version} or on PATH`,
      `run:\n  npm run pulumi -- plugin install resource command ${version}\n`,
      `plugin install resource command ${version} --file `,
      `pulumi-resource-command-v${version}-linux-`,
    ])
      assert.ok(missing.message.includes(part), `${part}\nis not in\n${missing.message}`);
    assert.doesNotMatch(missing.message, /hunter2|loadBalancers\.lb\b/);
  });
  it("is fatal only if the engine may not download the plugin", () => {
    const asked = (value: string) =>
      missingCommandPlugin({ loadBalancers: { f5 } }, { ...absent, PULUMI_DISABLE_AUTOMATIC_PLUGIN_ACQUISITION: value })
        ?.cannotDownload;
    assert.deepEqual(["1", "true", "", "0", "false"].map(asked), [true, true, false, false, false]);
  });
  it("reports nothing if the plugin is installed or not needed", () => {
    makePlugin(["there", "plugins", `resource-command-v${version}`]);
    assert.equal(missingCommandPlugin({ loadBalancers: { f5 } }, { ...absent, PULUMI_HOME: home("there") }), undefined);
    assert.equal(missingCommandPlugin({ loadBalancers: { lb: haproxy } }, absent), undefined);
    assert.equal(missingCommandPlugin({ loadBalancers: {} }, absent), undefined);
  });
});
