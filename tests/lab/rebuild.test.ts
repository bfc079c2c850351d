/** Destroys every master and the project's folder, and rebuilds both with the commands of the manual. */
import assert from "node:assert/strict";
import { appendFileSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { generateIdentity, identityToRecipient } from "age-encryption";
import { requestLabApi } from "../../lab/cluster-api.ts";
import { qualifiedName, realNodeHosts, simulatedNodeHosts } from "../../lab/cluster.ts";
import { addNodes } from "../../lab/nodes.ts";
import { requestRoute, routeEndpoints } from "../../lab/route-load.ts";
import { filesBelow } from "../backup/off-site/project.ts";
import { checkoutRoot, folderWithPackage, installationFolder, projectFromInit, shellIn } from "./installed.ts";
import { assertHealthyMembers, createMarker, labEtcdctlV2, markersOn } from "./recovery.ts";
import { assertSucceeded, eventually, outputOn, runScriptOn } from "./stack.ts";
import { resetLab } from "../../lab/lab.ts";
import { stackFiles } from "../../lab/stack.ts";
import { startStore } from "../../lab/store.ts";
import { removeOneHost } from "../../lab/hosts.ts";
import { newMachineFor } from "../../lab/new-machine.ts";

const lostMasters = ["master-0", "master-1", "master-2"];
const [, page = ""] = readFileSync(join(checkoutRoot, "docs/outage.md"), "utf8").split("\n## Every master is lost\n");
const [init = "", survey = "", recover = "", up = "", backup = "", ...more] = page.match(/(?<=^ +)npx .*/gm) ?? [];
assert.deepEqual(more, []);

const [identity, key] = [await generateIdentity(), join(installationFolder, "backup.key")];
writeFileSync(key, identity);

const found = (pattern: RegExp, text: string): string => pattern.exec(text)?.[0] ?? assert.fail(text);
const addSetting = (project: string, line: string): void =>
  appendFileSync(join(project, "Pulumi.prod.yaml"), `  ${line}\n`);

/** Returns the folder of a project that has run `command`. Afterwards, every master is an empty machine. */
async function backUpAndLoseMasters(command: string, remote = ""): Promise<string> {
  const project = await projectFromInit();
  writeFileSync(join(project, "age.pub"), await identityToRecipient(identity));
  addSetting(project, `openshift-masters:backup: { encrypt: ./age.pub, ${remote} }`);
  await createMarker("master-0", "saved");
  await labEtcdctlV2("master-0", "set /saved yes");
  await shellIn(project).typed(command);
  await createMarker("master-0", "too-late");
  for (const host of lostMasters) await removeOneHost(host);
  for (const host of lostMasters) (await newMachineFor(host)).trustHostKey();
  return project;
}

/** Follows the page up to the plan, and returns the command that approves it. */
async function prepare(project: string, source: string): Promise<string> {
  const { typed, failed } = shellIn(project);
  const ownInit = init
    .replace(/offsite:\S+/, source)
    .replace("~/backup.key", key)
    .replace(/~\/\.ssh\S+/, stackFiles.key);
  const approved = `${ownInit} ${found(/--approved \w+/, await failed(ownInit))}`;
  assert.deepEqual((await failed(approved)).match(/\S+(?= \(.* SHA256:)/g), lostMasters.map(qualifiedName));
  await typed(`${approved} --yes`);
  const ownRecover = found(new RegExp(`${recover.replace(/\S+$/, "\\S+")}$`, "m"), await typed(survey));
  const refusal = await failed(ownRecover);
  assert.match(refusal, /Run this on master-0\S+, master-1\S+, master-2\S+:/);
  for (const host of lostMasters)
    assertSucceeded(await runScriptOn(host, `[ ! -e /etc/origin ] && ${found(/docker pull \S+@sha256:.*/, refusal)}`));
  addSetting(project, found(/openshift-masters:acknowledge: .*/, refusal));
  const plan = await failed(ownRecover);
  return found(/npx .* --approved .*/, plan);
}

/** The snapshot has the Nodes as Ready too, so only a new heartbeat counts. */
async function assertRebuilt(since: number, nodeCount = lostMasters.length): Promise<void> {
  await assertHealthyMembers(...lostMasters);
  assert.deepEqual(await markersOn("master-2"), ["saved"]);
  assert.equal(await labEtcdctlV2("master-1", "get /saved"), "yes\n");
  for (const host of lostMasters)
    assert.equal(
      await outputOn(host, "systemctl is-active flanneld; systemctl is-enabled flanneld"),
      "active\nenabled\n",
    );
  const beats = `{range .items[*].status.conditions[?(@.type=="Ready")]}{.status}={.lastHeartbeatTime} {end}`;
  await eventually("every Node with a kubelet is Ready again", 180, async () => {
    const { output } = await runScriptOn("master-0", `oc get nodes -o jsonpath='${beats}'`);
    return output.match(/(?<=True=)\S+/g)?.filter((time) => Date.parse(time) > since).length === nodeCount
      ? undefined
      : output;
  });
}

async function assertAdopts(project: string): Promise<void> {
  const { typed } = shellIn(project);
  assert.match(await typed(up), /Adopt 3 masters/);
  assert.match(await typed(up), /^Nothing to do/m);
}

test("the bucket, the age key and the SSH key bring back the masters and the application", async (story) => {
  const store = await startStore();
  story.after(() => store.stop());
  Object.assign(process.env, store.rcloneEnv);
  await resetLab({ masters: 3 });
  await (await addNodes()).stop();
  for (const host of Object.keys(simulatedNodeHosts))
    await requestLabApi("DELETE", `/api/v1/nodes/${qualifiedName(host)}`);
  const workloads = () =>
    outputOn("master-0", "oc get deployments,daemonsets --all-namespaces -o jsonpath='{.items[*].metadata.uid}'");
  const before = await workloads();
  rmSync(await backUpAndLoseMasters(backup, "remote: store:masters, remoteKeep: 1"), { recursive: true });
  const oldObjects = filesBelow(store.bucketFolder);
  const project = await folderWithPackage("from-bucket");
  const started = Date.now();
  const report = (what: string): void =>
    story.diagnostic(`${what} after ${Math.round((Date.now() - started) / 1000)} s`);
  const approved = await prepare(project, "store:masters");
  report("planned");
  await shellIn(project).typed(approved);
  await assertRebuilt(started, lostMasters.length + Object.keys(realNodeHosts).length);
  for (const { balancer, port } of routeEndpoints) assert.match((await requestRoute(balancer, port)).join(), /node-/);
  report("all Nodes Ready");
  assert.equal(await workloads(), before);
  await assertAdopts(project);
  report("adopted");
  assert.match(await shellIn(project).typed(backup), /Uploaded \d+ sets?/);
  assert.deepEqual(
    filesBelow(store.bucketFolder).filter((path) => oldObjects.includes(path)),
    oldObjects,
  );
});

test("so does a folder with the set of an `up`, with port 443 and two networks, although runs are killed", async () => {
  await resetLab({ masters: 3, shape: ["port-443", "two-networks"] });
  const [old, copy] = [await backUpAndLoseMasters(up), join(installationFolder, "copy")];
  renameSync(join(old, "backups"), copy);
  rmSync(old, { recursive: true });
  const [project, started] = [await folderWithPackage("from-folder"), Date.now()];
  const approved = await prepare(project, copy);
  addSetting(project, "openshift-masters:lab: true");
  for (const step of ["restore-master", "start-node-service", "build-member", "start-flannel"])
    assert.match(
      await shellIn(project).failed(
        `OPENSHIFT_MASTERS_FAULT='*:${step}:in:kill-provider' ${approved} || ! echo "status $?"`,
      ),
      /status 137/,
    );
  await shellIn(project).typed(approved);
  await assertRebuilt(started);
  await assertAdopts(project);
});
