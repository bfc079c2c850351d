/** Follows docs/tutorial.md with the packed package, as a user without root or a network. */
import assert from "node:assert/strict";
import { existsSync, readFileSync, readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";
import { simulationNotice } from "../../providers/remote/machine/simulation.ts";
import {
  type CommandEnvironment,
  checkoutRoot,
  folderWithPackage,
  installationFolder,
  makeProjectFolder,
  tryCommand,
} from "../lab/installed.ts";

const installed = await folderWithPackage("installed");
const home = makeProjectFolder("home");
const project = join(installationFolder, "practice");
const plainPulumi = { PULUMI_CONFIG_PASSPHRASE: "", PULUMI_HOME: join(home, ".pulumi") };
const configFile = join(project, "Pulumi.simulated.yaml");

/** In its own namespaces, the command is `nobody`, and reaches no host. Pulumi needs the loopback device. */
const setUp = `ip link set lo up && mount --bind ${home}/passwd /etc/passwd && exec "$@"`;
const isolated = ["unshare", "--net", "--mount", "sh", "-c", setUp, "sh"];
// Like a service account, this user has a HOME, but cannot create the folder that passwd names.
writeFileSync(join(home, "passwd"), "nobody:x:65534:65534::/proc/nonexistent:/bin/sh\n");
const asNobody = ["unshare", "--user", "--map-user=65534", "--map-group=65534"];

async function run(where: string, command: string, more: CommandEnvironment = {}) {
  const line = command.replace("~/practice", project);

  const environment = { PULUMI_SKIP_CONFIRMATIONS: "true", HOME: home, PULUMI_HOME: "", ...more };
  const { code, stdout, stderr } = await tryCommand(where, environment, ...isolated, ...asNobody, "sh", "-c", line);
  return { code, output: stdout + stderr };
}

const editConfig = (edit: (text: string) => string): void =>
  writeFileSync(configFile, edit(readFileSync(configFile, "utf8")));

/** An added line goes below the unchanged line before it, or else at the end. */
function applyDiff(diff: string): void {
  let above: string | undefined;
  for (const [, sign, line = ""] of diff.matchAll(/^(.)(.*\n)/gm)) {
    assert.equal(readFileSync(configFile, "utf8").includes(line), sign !== "+", line);
    if (sign === " ") above = line;
    else if (sign === "-") editConfig((text) => text.replace(line, ""));
    else editConfig((text) => (above ? text.replace(above, above + line) : text + line));
  }
}

/** The latest output of each command. */
const screens = new Map<string, string>();

/** The lines about a wait do not count, because a busy machine prints more of them. */
function assertLines(screen: string | undefined, limit: number): void {
  const lines = screen?.split("\n").filter((line) => !/^checking the cluster|^ +\d+ running .* for \d.*: /.test(line));
  assert.ok(lines !== undefined && lines.length - 1 <= limit, screen);
  assert.doesNotMatch(screen ?? "", /^ .*…/m, "a row or a note is cut off");
}

async function follow(section: string): Promise<string> {
  let outputs = "";
  for (const [, language, block = ""] of section.matchAll(/^```(sh|diff)\n([^]*?)^```/gm)) {
    if (language === "diff") applyDiff(block);
    for (const command of language === "sh" ? (block.match(/^npx .*/gm) ?? []) : []) {
      const where = existsSync(project) ? project : installed;
      let { code, output } = await run(where, command);
      const approving = /^ +(npx .* --approved \S+)$/m.exec(output)?.[1];
      if (approving) ({ code, output } = await run(where, approving));
      assert.equal(code, command.includes("# exits with 1") ? 1 : 0, `${command}\n${output}`);
      assert.equal(output.split(simulationNotice).length, 2, `${command}\n${output}`);
      const [risks] = /openshift-masters:acknowledge: .*machine-changed.*/.exec(output) ?? [];
      if (risks) editConfig((text) => `${text.replace(/.*:acknowledge.*\n/, "")}  ${risks}\n`);
      outputs += output;
      screens.set(command.replace(/^npx openshift-masters (\S+(?: --from-member)?).*/, "$1"), output);
    }
  }
  return outputs;
}

const [start = "", first = "", second = "", third = "", fourth = ""] = readFileSync(
  join(checkoutRoot, "docs/tutorial.md"),
  "utf8",
).split(/^## /m);

describe("the tutorial", () => {
  it("creates a healthy project, whatever backend, stack and passphrase the user has set", async () => {
    const backend = makeProjectFolder("real-backend");
    const real = { PULUMI_BACKEND_URL: `file://${backend}`, PULUMI_STACK: "prod" };
    const { code, output } = await run(installed, `npx openshift-masters demo ${project}-2`, real);
    assert.equal(code, 0, output);
    assert.deepEqual(readdirSync(backend), []);
    assert.ok(existsSync(plainPulumi.PULUMI_HOME));
    assert.match(await follow(start), /4 of 4 masters ready/);
  });

  it("retires a master", async () => {
    assert.match(
      await follow(first),
      /master-3.example.com is retired[^]*# simulated: shred [^]*\nmaster-3 +on +- +- +- +- +-\n/,
    );
  });

  it("shows that retirement on screens that can be read in a minute", () => {
    assertLines(screens.get("preview"), 35);
    assertLines(screens.get("up"), 70);
    assert.match(screens.get("up") ?? "", /^ {2}7 running etcd +remove member .*\n {2}7 done +etcd +\d/m);
  });

  it("moves a master", async () => {
    assert.match(
      await follow(second),
      /master-4.example.com is added[^]*\nmaster-0 +on +- +- +- +- +-\n[^]*\nmaster-4 +on +member +ready +listed +Ready +yes\n/,
    );
  });

  it("creates a machine only with an unused master's name", async () => {
    for (const name of ["master-0", "master-4", "master-13", "node-5"]) {
      const { code, output } = await run(project, `npx openshift-masters demo create ${name}`);
      assert.notEqual(code, 0, output);
      assert.match(output, /cannot have the name[^]*Choose one of these: master-5, /);
    }
  });

  it("retires a sick first master", async () => {
    assert.match(
      await follow(third),
      /Saved CAs: \/etc[^]*copy CAs[^]*master-0.example.com is retired[^]*3 of 3 masters/,
    );
  });

  it("recovers a lost quorum, and replaces the lost masters", async () => {
    const offered = /^npx .* --from-member.*/m.exec(fourth)?.[0] ?? assert.fail();
    const inOrder = ["lost its quorum", offered, "The API accepts writes", "4 of 4 etcd members healthy"];
    assert.match(await follow(fourth), new RegExp(inOrder.join("[^]*")));
    assertLines(screens.get("recover --from-member"), 70);
  });

  it("names the line of a wrong indentation, and a host that is not off as declared", async () => {
    const config = readFileSync(configFile, "utf8");
    editConfig((text) => `${text}   openshift-masters:restart: later\n`);
    const line = config.split("\n").length;
    assert.match(
      (await run(project, "npx openshift-masters preview")).output,
      new RegExp(`Warning: .*simulated.yaml.*line ${line}`, "s"),
    );
    editConfig(() =>
      config.replace(/^ +master-3.*\n/m, "").replace(/(?<=acknowledge: ).*/, "[host-gone:master-3.example.com]"),
    );
    const { output } = await run(
      project,
      "npx openshift-masters demo break master-3 disk-read-only && npx openshift-masters preview",
    );
    assert.match(output, /master-3.example.com is acknowledged as gone, but still answers/);
    await run(project, "npx openshift-masters demo cure master-3");
    editConfig(() => config);
  });

  it("writes a plan for a merge request, which is short until it is unfolded", async () => {
    editConfig((text) => text.replace(/^ +master-3.*\n/m, "").replace(/.*:acknowledge.*\n/, ""));
    const save = "npx openshift-masters plan --json --output plan.json";
    const { output } = await run(
      project,
      `${save} 2>/dev/null && npx openshift-masters plan --from plan.json 2>/dev/null`,
    );
    assert.equal((await run(project, "npx openshift-masters plan --stack nope")).code, 2);
    assert.match(output, /^# Retire master-3.*\n\nstack simulated · /);
    assertLines(output.replace(/(?<=^<details>.*\n)[^]*^<\/details>\n/m, ""), 35);
  });

  it("works with plain pulumi, which also says that the hosts are simulated", async () => {
    editConfig((text) => text.replace(/^ +master-3.*\n/m, ""));
    const { code, output } = await run(project, "pulumi preview -s simulated", plainPulumi);
    assert.equal(code, 0, output);
    assert.ok(output.includes(simulationNotice) && output.includes("Retire master-3"), output);
  });
});

describe("the boundary of a simulated project", () => {
  it("refuses the commands and settings that would reach something real", async () => {
    for (const command of ["backup list", "drill", "restore", "lock", "init"]) {
      const { code, output } = await run(project, `npx openshift-masters ${command}`);
      assert.notEqual(code, 0, output);
      assert.match(output, /needs real hosts or files, and this project is simulated/);
    }
    const balancer = "    lb-2: { kind: command, set: touch ran, verify: touch ran }\n";
    editConfig((text) => text.replace(/:loadBalancers:\n/, `$&${balancer}`));
    const { output } = await run(project, "npx openshift-masters preview");
    assert.match(output, /kind `command` needs real hosts or files/);
    assert.ok(!existsSync(join(project, "ran")));
    editConfig((text) => text.replace(balancer, ""));
  });

  it("simulates no project of another name, even with the same files and stack name", async () => {
    const file = join(project, "Pulumi.yaml");
    writeFileSync(
      file,
      readFileSync(file, "utf8").replace("name: openshift-masters-simulated", "name: openshift-masters"),
    );
    const cluster = readFileSync(join(project, "cluster.bin"));
    assert.match((await run(project, "npx openshift-masters demo reset")).output, /only in a project with simulated/);
    const simulated = await run(project, "pulumi stack export -s simulated", plainPulumi);
    assert.match(simulated.output, /no stack named 'simulated' found/);
    const { code, output } = await run(
      project,
      "pulumi stack init simulated && npx openshift-masters preview",
      plainPulumi,
    );
    assert.notEqual(code, 0, output);
    assert.match(output, /ssh|SSH|unreachable/);
    assert.ok(!output.includes(simulationNotice), output);
    assert.deepEqual(readFileSync(join(project, "cluster.bin")), cluster);
  });
});
