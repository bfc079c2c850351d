/**
 * Usage: `node tools/run.mjs tests/probes/record.ts`, as root. Retires the lab's first master, and records the answers
 * of every probe before, during and after that, for damaged-answers.test.ts.
 */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join, relative } from "node:path";
import { brotliCompressSync, constants } from "node:zlib";
import { readStackConfig } from "../../commands/stack-file.ts";
import { everyHost, qualifiedName, workFolder } from "../../lab/cluster.ts";
import { runInHost } from "../../lab/hosts.ts";
import { removeLab, startLab } from "../../lab/lab.ts";
import { publishName } from "../../lab/new-machine.ts";
import { stackFiles } from "../../lab/stack.ts";
import { addSdn } from "../../lab/stand-ins.ts";
import { sshDriver } from "../../providers/actions/apply-over-ssh.ts";
import { manifestPath, tarArchivesIn } from "../../providers/backup/store/local-archive.ts";
import { archivesOfMaster } from "../../providers/backup/store/master-archives.ts";
import type { Driver } from "../../providers/engine/lifecycle/session.ts";
import type { Step } from "../../providers/engine/model/step.ts";
import { checkSettings } from "../../providers/formats/check-settings.ts";
import { filterKeys } from "../../providers/formats/collections.ts";
import { emptyState, runPass } from "../harness/engine.ts";
import { readyMachineFor } from "../lab/replacements.ts";
import { makeLeader } from "../lab/stack.ts";
import {
  type Answerer,
  type ProbeRecording,
  type ProbeScene,
  type ProbeAnswer,
  playScene,
  probeRecordingPath,
} from "./recording.ts";

const first = qualifiedName("master-0");
const scenes: ProbeRecording["scenes"][number][] = [];
let state = emptyState;

async function record(
  title: string,
  command: ProbeScene["command"],
  config: ProbeScene["config"],
  { resources } = state,
): Promise<void> {
  const scene = { title, command, config, resources, time: Date.now() };
  const answers = new Map<string, ProbeAnswer>();
  const keep: Answerer = async (query, _options, ask) => {
    const result = await ask();
    answers.set(JSON.stringify(query), { ...query, stdout: result.stdout });
    return result;
  };
  // The volumes are listed separately only if the pods cannot be listed.
  const capacity = () => Promise.resolve({ unknown: "skipped" });
  if (command === "report") await playScene(scene, { ...sshDriver, probes: { ...sshDriver.probes, capacity } }, keep);
  // The pods are listed by namespace only if the list of all pods fails.
  const withoutAllPods: Answerer = (query, options, ask) =>
    query.what.includes("remaining Nodes")
      ? ask().then((result) => ({ ...result, stdout: "" }))
      : keep(query, options, ask);
  await playScene(scene, sshDriver, withoutAllPods);
  const { refusal } = await playScene(scene, sshDriver, keep);
  assert.equal(refusal, "");
  scenes.push({ ...scene, answers: [...answers.values()] });
  console.log(`${title}: ${answers.size} answers`);
}

async function up(config: ProbeScene["config"], stopAt?: Step["do"]): Promise<void> {
  const apply: Driver["apply"] = (context, step) =>
    step.do === stopAt ? Promise.reject(new Error("stopped on purpose")) : sshDriver.apply(context, step);
  const result = await runPass(
    state,
    checkSettings(config),
    { ...sshDriver, apply },
    { isPreview: false, isKilled: () => false },
  );
  assert.match(result.refusal + result.error, stopAt === undefined ? /^$/ : /stopped on purpose/);
  ({ state } = result);
}

/** Returns the path of a copy of the inventory that has variable files and is kept in git. */
function inventoryInGit(): string {
  const folder = join(workFolder, "inventory");
  mkdirSync(join(folder, "host_vars"), { recursive: true });
  writeFileSync(join(folder, "hosts"), readFileSync(stackFiles.inventory));
  writeFileSync(join(folder, "host_vars", first), `openshift_public_hostname: ${first}\n`);
  const script =
    "git init -q; git config user.name lab; git config user.email lab@example.com; git add .; git commit -qm hosts";
  execFileSync("sh", ["-ec", script], { cwd: folder });
  return join(folder, "hosts");
}

/** Gives the searches something that they must not overlook. */
async function addFindings(): Promise<void> {
  const nfs = { server: qualifiedName("lb-1"), path: "/data" };
  const spec = { capacity: { storage: "1Gi" }, accessModes: ["ReadWriteMany"], nfs };
  const volume = { apiVersion: "v1", kind: "PersistentVolume", metadata: { name: "data" }, spec };
  await runInHost("master-1", 'printf %s "$1" | oc create -f -', JSON.stringify(volume));
  await runInHost("node-0", 'echo "$1:/data /mnt nfs noauto 0 0" >>/etc/fstab', first);
  const audit = `echo "auditConfig: { auditFilePath: $1 }" >>/etc/origin/master/master-config.yaml; echo {} >"$1"`;
  await runInHost("master-0", audit, "/var/lib/origin/audit.log");
  const certificate = "openssl req -x509 -newkey rsa:2048 -nodes -keyout /dev/null -days 5 -subj /CN=old";
  await runInHost("master-0", `${certificate} -out /etc/origin/node/old.crt`);
}

await startLab({ masters: 4 });
try {
  await addSdn(["master-0", "master-1", "master-2", "master-3"]);
  await addFindings();
  // The archive would follow this link to one of Debian's files.
  await runInHost("master-0", "rm /etc/localtime; touch /etc/localtime");
  await makeLeader("master-0");
  const entries = Object.entries(readStackConfig(stackFiles.config)).map(([key, value]) => [
    key.replace(/.*:/, ""),
    value,
  ]);
  const lab = Object.fromEntries(entries) as { backup: object; masters: Record<string, object> };
  const all = {
    ...lab,
    inventory: { path: inventoryInGit(), commit: true },
    etcHosts: "clean",
    credentials: "destroy",
  };
  const without = { ...all, masters: filterKeys(all.masters, (name) => name !== first) };
  await up(all);
  await record("the first master is retired", "preview", without);
  await record("the cluster is checked", "doctor", all);
  await record("a recovery is planned", "recover", all);
  await up(without, "cordon");
  await record("the state is lost during the retirement", "preview", without, emptyState);
  await up(without);
  await record("the retired master is checked", "report", without);
  await record("the master is restored", "preview", all);
  const acknowledge = [await readyMachineFor("master-0")];
  await runInHost("master-0", "docker pull localhost:5000/lab/node:v1; docker pull localhost:5000/lab/sandbox:v1");
  await record("the master is replaced", "preview", { ...all, acknowledge });

  const added = { [qualifiedName("master-4")]: { address: everyHost["master-4"] } };
  const withAdded = { ...without, masters: { ...without.masters, ...added } };
  const confirmed = [await readyMachineFor("master-4")];
  await publishName("master-4");
  await runInHost("master-4", "docker pull localhost:5000/lab/node:v1; docker pull localhost:5000/lab/sandbox:v1");
  await record("a master is added", "preview", { ...withAdded, acknowledge: confirmed });

  const files: [string, string][] = [];
  for (const host of [first, qualifiedName("master-1")]) {
    const [{ archive } = assert.fail("no archive")] = await archivesOfMaster(
      await tarArchivesIn(join(stackFiles.archive, host)),
    );
    for (const path of [archive, manifestPath(archive)])
      files.push([relative(stackFiles.archive, path), readFileSync(path, "base64")]);
  }
  const recording: ProbeRecording = { scenes, backups: Object.fromEntries(files) };
  const params = { [constants.BROTLI_PARAM_LGWIN]: 24 };
  writeFileSync(probeRecordingPath, brotliCompressSync(JSON.stringify(recording), { params }));
} finally {
  await removeLab();
}
