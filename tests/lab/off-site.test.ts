/** Uploads a cluster's backups to an S3 server, loses the local copies, and uses the sets in the bucket. */
import assert from "node:assert/strict";
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { generateIdentity, identityToRecipient } from "age-encryption";
import { workFolder } from "../../lab/cluster.ts";
import { resetLab } from "../../lab/lab.ts";
import { loseMachine } from "../../lab/new-machine.ts";
import { stackFiles } from "../../lab/stack.ts";
import { startStore, type Store } from "../../lab/store.ts";
import type { UploadResult } from "../../providers/backup/off-site/apply-upload.ts";
import { masterPaths } from "../../providers/cluster/paths.ts";
import { flipByteIn } from "../backup/drill/corrupt.ts";
import { filesBelow } from "../backup/off-site/project.ts";
import { assertCaHolders } from "./authorities.ts";
import { bootedBy } from "./drills.ts";
import { assertNothingToDo } from "./members.ts";
import { assertHealthyMembers, createMarker, markersOn, mustRecover, newestSnapshotSet } from "./recovery.ts";
import { readyMachineFor } from "./replacements.ts";
import { assertSucceeded, outputOn, TestStack } from "./stack.ts";

let store: Store;
let stack: TestStack;
let set: string;

const loseLocalFolder = (): void => rmSync(stackFiles.archive, { recursive: true });

before(async () => {
  store = await startStore();
  Object.assign(process.env, store.rcloneEnv);
  await resetLab({ masters: 3 });
  const [identity, key] = [await generateIdentity(), join(workFolder, "age")];
  writeFileSync(`${key}.pub`, await identityToRecipient(identity));
  stack = await TestStack.create("off-site", 3);
  stack.edit((text) =>
    text.replace('stamp: "lab"', `$&\n    encrypt: ${key}.pub\n    identity: ${key}\n    remote: append:masters`),
  );
  assert.match(
    (await stack.own("doctor")).output,
    /Backups need attention \([^)]*\):\n {2}- There is no usable backup set on this/,
  );
  assertSucceeded(await stack.up());
  await createMarker("master-0", "saved");
  assertSucceeded(await stack.own("backup"));
  set = newestSnapshotSet();
  assertSucceeded(await stack.own("backup", "check"));
  await assertNothingToDo(stack);
  writeFileSync(key, identity);
});
after(() => store.stop());

test("the set's owner is the hash of the service accounts' key, in its manifests and in the bucket", async () => {
  const id = (await outputOn("master-2", `sha256sum ${masterPaths.accountKey}`)).slice(0, 16);
  for (const path of filesBelow(stackFiles.archive).filter((each) => each.includes(set) && each.endsWith(".json")))
    assert.match(readFileSync(path, "utf8"), new RegExp(`"owner": \\{"id":"${id}","stack":`), path);
  // One set is from `up`, and the other from `backup`.
  const markers = filesBelow(store.bucketFolder).flatMap((path) => new RegExp(`owner-${id}-.*`).exec(path)?.[0] ?? []);
  assert.deepEqual(markers, [markers[0], markers[0]]);
});

test("a drill boots the set from the bucket", async () => {
  loseLocalFolder();
  await bootedBy(stack);
  loseLocalFolder();
  assert.match((await stack.own("backup", "list")).output, new RegExp(`^${set} .* none +whole +passed`, "m"));
});

test("`restore` takes a file from it", async () => {
  const path = "/etc/origin/master/master.env";
  const text = await outputOn("master-1", `cat ${path}; rm ${path}`);
  assertSucceeded(
    await stack.own("restore", "--host", "master-1.example.com", "--from", set, "--yes", "--files", path),
  );
  assert.equal(await outputOn("master-1", `cat ${path}`), text);
});

test("a master is replaced from it", async () => {
  loseLocalFolder();
  await loseMachine("master-2");
  assertSucceeded(await stack.acknowledge(await readyMachineFor("master-2")).up());
  await assertHealthyMembers("master-0", "master-1", "master-2");
});

test("etcd is recovered from it", async () => {
  await createMarker("master-0", "too-late");
  loseLocalFolder();
  assert.match((await stack.own("recover")).output.replaceAll(/\s+/g, " "), /passed its drill, only off-site/);
  await mustRecover(stack, "--from", set, "--roll-back");
  assert.deepEqual(await markersOn("master-1"), ["saved"]);
  assert.ok(filesBelow(store.bucketFolder).some((path) => new RegExp(`/${set}/.*/kept-`).test(path)));
});

test("a drill of a damaged set names the newest usable one", async () => {
  const result = JSON.parse((await stack.own("backup", "--json", "--quiet")).output) as {
    set: string;
    offSite: UploadResult;
  };
  assert.partialDeepStrictEqual(result, { ok: true, rehearsal: { rehearsed: true } });
  loseLocalFolder();
  flipByteIn(filesBelow(store.bucketFolder).find((path) => path.endsWith(`${result.set}.db.age`)) ?? "", 9999);
  const { code, output } = await stack.own("drill");
  assert.equal(code, 1);
  assert.match(
    output,
    new RegExp(`${result.set} is damaged.* The newest usable set is ${result.offSite.uploaded[1] ?? ""} off-site`),
  );
});

test("a dead master's CAs come from the bucket, and a stopped server fails `backup` but no retirement", async () => {
  loseLocalFolder();
  await loseMachine("master-0");
  stack
    .drop("master-0")
    .set("restart", "later")
    .acknowledge("host-gone:master-0.example.com", "below-three-masters", "even-members");
  assertSucceeded(await stack.preview());
  await store.stop();
  assertSucceeded(await stack.up());
  await assertCaHolders(stack, "master-1");
  const { code, output } = await stack.own("backup");
  assert.equal(code, 1);
  assert.match(
    output,
    new RegExp(`Could not list append:[^]*The newest usable set is ${newestSnapshotSet()} on this machine`),
  );
});
