/** Helpers for the stories of `recover`. */
import assert from "node:assert/strict";
import { readdirSync } from "node:fs";
import { hasReadyCondition, listLabNodes } from "../../lab/cluster-api.ts";
import { everyHost, qualifiedName } from "../../lab/cluster.ts";
import { podProgramsFolder } from "../../lab/etcd-in-pod.ts";
import { labKubectl } from "../../lab/health.ts";
import { containerName, podman, runInHost } from "../../lab/hosts.ts";
import { stackFiles } from "../../lab/stack.ts";
import { certificateOptions } from "../../providers/cluster/etcd/command.ts";
import { clientUrl } from "../../providers/cluster/etcd/shell.ts";
import { masterPaths } from "../../providers/cluster/paths.ts";
import { parseBackupSetId } from "../../providers/formats/backup-names.ts";
import { etcdOfApi, leaseHoldersOn } from "./control-plane.ts";
import {
  assertSucceeded,
  eventually,
  labEtcdctl,
  memberIdsByHost,
  outputOn,
  runScriptOn,
  type PulumiRun,
  type TestStack,
} from "./stack.ts";

export const cutPower = (...hosts: readonly string[]): Promise<string> => podman("kill", ...hosts.map(containerName));

export const goneArgs = (...hosts: readonly string[]): string[] =>
  hosts.flatMap((host) => ["--gone", qualifiedName(host)]);

/** Shows the plan without a terminal, and returns it with the arguments that approve it. */
export async function plannedRecovery(stack: TestStack, ...args: readonly string[]) {
  const { code, output } = await stack.own("recover", ...args);
  const [, id = ""] = /--approved ([0-9a-f-]{14})\b/.exec(output) ?? assert.fail(output);
  assert.equal(code, 1);
  return { plan: output.replaceAll(/\s+/g, " "), approved: [...args, "--approved", id] };
}

export async function mustRecover(stack: TestStack, ...args: readonly string[]): Promise<string> {
  const run = await stack.own("recover", ...(await plannedRecovery(stack, ...args)).approved);
  assertSucceeded(run);
  return run.output.replaceAll(/\s+/g, " ");
}

/** Runs `recover`, and kills it at a point such as `build-member:in`. */
export async function killRecovery(stack: TestStack, point: string, args: readonly string[]): Promise<void> {
  const run = await stack.meeting([`*:${point}:kill-provider`], () => stack.own("recover", ...args));
  assert.equal(run.code, -1, run.output);
}

export const labBackupFiles = (): string[] => readdirSync(stackFiles.archive, { recursive: true, encoding: "utf8" });

export const newestSnapshotSet = (): string =>
  labBackupFiles()
    .filter((file) => file.includes("etcd-snapshot-"))
    .map(parseBackupSetId)
    .sort()
    .at(-1) ?? assert.fail("no snapshot");

export const createMarker = async (host: string, name: string): Promise<void> =>
  assertSucceeded(await runScriptOn(host, `oc create configmap marker-${name} -n demo`));

const markersIn = (text: string): string[] => [...text.matchAll(/(?<=marker-)[\w-]+/g)].map(([name]) => name);

export const markersOn = async (host: string): Promise<string[]> =>
  markersIn(await outputOn(host, "oc get configmaps -n demo -o name"));

export const labEtcdctlV2 = (host: string, words: string): Promise<string> =>
  outputOn(
    host,
    `PATH=$PATH:${podProgramsFolder} ETCDCTL_API=2 etcdctl ${certificateOptions(2).join(" ")} --endpoints ${clientUrl(everyHost[host] ?? "")} ${words}`,
  );

export async function assertHealthyMembers(...hosts: readonly string[]): Promise<void> {
  for (const host of hosts) {
    assert.deepEqual([...(await memberIdsByHost(host)).keys()], hosts);
    assert.match((await labEtcdctl(host, "endpoint health")).output, /is healthy/);
  }
}

const [survivor, gone] = ["master-1", ["master-0", "master-2"]] as const;

/** Asks the old API server itself, not a load balancer. */
const oldOc = (words: string): Promise<PulumiRun> =>
  runScriptOn(gone[0], `timeout 15 oc --config=${masterPaths.controllersKubeconfig} ${words} -n demo`);

async function assertOnlyNewDataIsServed(marker: string): Promise<void> {
  for (const balancer of ["lb-0", "lb-1"]) {
    const servers = "curl -s 'http://127.0.0.1:9000/;csv' | grep ^atomic-openshift-api,master | cut -d, -f2,18";
    assert.equal(await outputOn(balancer, servers), "master1,UP\n");
    const names = await labKubectl(["get", "configmaps", "-n", "demo", "-o", "name"], 8443, everyHost[balancer]);
    assert.ok(markersIn(names).includes(marker), names);
  }
  const url = `https://${qualifiedName(survivor)}:2379`;
  assert.deepEqual(await etcdOfApi(survivor), [url]);
  for (const host of [survivor, "node-0"])
    assert.equal(await outputOn(host, "tail -n 1 /var/log/flanneld-endpoints | cut -d ' ' -f 2"), `${url}\n`);
  await assertHealthyMembers(survivor);
}

/** Prints what the old masters do to the recovered cluster, which nothing can prevent. */
async function reportInfluence(situation: string): Promise<void> {
  const address = everyHost[survivor] ?? "";
  const connections = await outputOn(
    survivor,
    `ss -Htn state established 'sport = :2379 and not dst ${address}' | wc -l`,
  );
  const endpoints = await outputOn(
    survivor,
    "oc get endpoints kubernetes -n default -o jsonpath='{.subsets[*].addresses[*].ip}'",
  );
  const writes = await Promise.all([1, 2, 3, 4].map((n) => oldOc(`create configmap marker-${situation}-${n}`)));
  const facts = {
    "old etcd is healthy": (await labEtcdctl(gone[0], "endpoint health")).output.includes("is healthy"),
    "connections to the new etcd": Number(connections),
    "kubernetes Endpoints": endpoints,
    "writes accepted by an old API server": writes.filter(({ code }) => code === 0).length,
    "of them in the new etcd": (await markersOn(survivor)).filter((name) => name.startsWith(situation)).length,
    "lease holders": await leaseHoldersOn(survivor),
    "Ready Nodes": (await listLabNodes()).filter(hasReadyCondition).length,
  };
  console.log(`old masters ${situation}: ${JSON.stringify(facts)}`);
}

/** Starts master-0 and master-2 with their old data, first cut off from master-1 and then not, and powers them off. */
export async function assertOldMastersStayFenced(stack: TestStack): Promise<void> {
  const firewall = (action: string): Promise<string> =>
    runInHost(
      survivor,
      `for peer; do iptables ${action} INPUT -s $peer -j DROP; done`,
      ...gone.map((host) => everyHost[host] ?? ""),
    );
  const check = async (situation: string): Promise<void> => {
    const doctor = await stack.own("doctor", "--quiet");
    assert.equal(doctor.code, 1);
    assert.match(doctor.output, /^Stack \S+: master-0\S+ is running again[^]*- master-2\S+ is running again/);
    const up = await stack.up();
    assert.notEqual(up.code, 0);
    assert.match(up.output, /Nothing was changed[^]*gone-host-revived/);
    await assertOnlyNewDataIsServed("recovered");
    await reportInfluence(situation);
  };
  await createMarker(survivor, "recovered");
  await firewall("-I");
  await podman("start", ...gone.map(containerName));
  await eventually("the old masters form a second cluster", 240, async () => {
    const { code, output } = await oldOc("get configmaps");
    assert.doesNotMatch(output, /marker-recovered/);
    return code === 0 ? undefined : output;
  });
  await check("cut-off");
  await firewall("-D");
  await check("connected");
  await cutPower(...gone);
}

export const awaitLostQuorum = (host: string): Promise<void> =>
  eventually(
    "etcd has no leader",
    60,
    async () => /"leader".*/.exec((await labEtcdctl(host, "endpoint status -w json")).output)?.[0],
  );
