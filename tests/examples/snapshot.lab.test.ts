/** The story of `examples/snapshot`, and of other programs that use the backup resources alone. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { mapValues } from "../../providers/formats/collections.ts";
import { onlyWithAll } from "../support/samples.ts";
import { ExampleProject } from "./project.ts";
import { simulatedSite } from "./simulated-site.ts";

test("a snapshot before a change, on simulated hosts", onlyWithAll, async (story) => {
  const site = simulatedSite();
  const masters = mapValues(site.masters, (address) => ({ address }));
  const settings = { ...site.settings, masters };
  const project = await ExampleProject.create("snapshot", { ...site, settings }, 'echo "$1" >>upgrades.log');
  const snapshotFile = () => project.succeeds("stack output snapshotFile");
  await project.succeeds("config set version 3.11.1");

  await story.test("the preview shows the backups, and only a new version takes them again", async () => {
    assert.match(
      await project.succeeds("up"),
      /EtcdSnapshot will take a backup: .*take an etcd snapshot.* EtcdSnapshot created and verified backup set/,
    );
    const first = await snapshotFile();
    await project.succeeds("up --skip-preview --expect-no-changes");
    await project.succeeds("config set version 3.11.2");
    await project.succeeds("up --skip-preview");
    assert.notEqual(await snapshotFile(), first);
    assert.equal(project.read("upgrades.log"), "3.11.1\n3.11.2\n");
  });

  await story.test(
    "the upgrade waits for a snapshot that has failed, and for an approval that covers nothing",
    async () => {
      await project.succeeds("config set version 3.11.3");
      const fault = { OPENSHIFT_MASTERS_FAULT: "EtcdSnapshot:snapshot:before:fail" };
      assert.match(await project.fails("up --skip-preview --continue-on-error", fault), /failed on purpose/);
      assert.match(await project.fails("up --approved 7f3a-91c2-0b5d"), /The preview made no plan/);
      assert.doesNotMatch(project.read("upgrades.log"), /3\.11\.3/);
      await project.succeeds("up --skip-preview");
      assert.match(project.read("upgrades.log"), /3\.11\.3/);
    },
  );

  const runProgram = (text: string, command: string, succeeds = false): Promise<string> => {
    const imports = `import * as pulumi from "@pulumi/pulumi";\nimport * as masters from "openshift-masters";\n`;
    project.write("index.ts", imports + text);
    return succeeds ? project.succeeds(command) : project.fails(command);
  };
  const withAddress = (address: string): string =>
    `new masters.ControlPlane("plane", { masters: { a: { address: ${address} } } });`;

  await story.test("mistakes in a program are refused once, and without a stack trace", async () => {
    const plane = 'const controlPlane = new masters.ControlPlane("first");';
    const mistakes: readonly (readonly [string, RegExp])[] = [
      [`${plane} new masters.ControlPlane("second");`, /a second ControlPlane, "second", beside "first"/g],
      [withAddress('pulumi.secret("CANARY")'), /`masters\.a\.address` is a secret/g],
      [withAddress("pulumi.output(undefined)"), /masters\.a\.address: this key is required/g],
      [
        `${plane} new masters.MachineGuard("g", { controlPlane, host: "typo", machine: controlPlane.masterBackup });`,
        /for the host typo, which the ControlPlane does not declare/g,
      ],
    ];
    for (const [program, message] of mistakes) {
      const output = await runProgram(program, "preview");
      assert.equal(output.match(message)?.length, 1, output);
      assert.doesNotMatch(output, /CANARY|error serializing| at \S+ \(/);
    }
  });

  await story.test("snapshots before and after a ControlPlane get the lock, and secrets stay secret", async () => {
    const ssh = `{ ...${JSON.stringify(site.settings["ssh"] ?? {})}, sshPassphrase: pulumi.secret("CANARY") }`;
    const program = `new masters.EtcdSnapshot("before", { ssh: ${ssh}, triggers: [pulumi.secret("CANARY")] });
new masters.ControlPlane("plane", { ssh: ${ssh} });
export const snapshotFile = new masters.EtcdSnapshot("after", {}).snapshot.archive;`;
    const output = await runProgram(program, "up --diff", true);
    assert.equal(output.match(/EtcdSnapshot created and verified/g)?.length, 2, output);
    const resources = await project.resources();
    assert.doesNotMatch(output + project.read("state.json"), /CANARY/);
    const { outputs } = resources.find(({ urn }) => urn.endsWith(":ControlPlane::plane")) ?? {};
    assert.deepEqual(outputs?.["masters"], Object.keys(masters));
  });
});
