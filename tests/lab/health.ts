/** A return after `redeploy-certificates.yml`, on a cluster that has a degraded master. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { type Diagnosis, diagnosisSchema } from "../../commands/doctor/diagnosis.ts";
import { qualifiedName } from "../../lab/cluster.ts";
import { commandLog } from "../../lab/stack.ts";
import { masterPaths } from "../../providers/cluster/paths.ts";
import { oneLineOf } from "../simulation/support.ts";
import { declareMaster } from "./replacements.ts";
import { bringBack } from "./returns.ts";
import { runsControllers } from "./reversal.ts";
import { type TestStack, assertSucceeded, eventually, runScriptOn } from "./stack.ts";

const degraded = "master-1";
const folder = "/etc/origin/master";
const sessionSecrets = `${folder}/session-secrets.yaml`;

async function mustRun(host: string, script: string): Promise<string> {
  const ran = await runScriptOn(host, `set -e\n${script}`);
  assertSucceeded(ran);
  return ran.output;
}

async function copyFromFirstMaster(paths: readonly string[], host: string): Promise<void> {
  const packed = await mustRun("master-0", `tar -czPf - ${paths.join(" ")} | base64 -w0`);
  await mustRun(host, `echo ${packed} | base64 -d | tar -xzPf -`);
}

const newKey = (name: string): string => `-newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -keyout ${name}.key`;

/**
 * After the playbook, the retired master's front-proxy CA differs from that of the others. Changing only its own files
 * gives the same state without restarting every API.
 */
const otherFrontProxy = `cd ${folder}
openssl req -x509 ${newKey("front-proxy-ca")} -days 1825 -subj /CN=openshift-signer@1 -out front-proxy-ca.crt
openssl req -new ${newKey("aggregator-front-proxy")} -subj /CN=aggregator-front-proxy |
  openssl x509 -req -CA front-proxy-ca.crt -CAkey front-proxy-ca.key -set_serial 2 -days 730 -out aggregator-front-proxy.crt`;

const expiring = `${folder}/expiring`;
const addExpiringCertificate = `openssl req -x509 ${newKey(expiring)} -days 30 -subj /CN=expiring -out ${expiring}.crt`;

async function setControllers(isEnabled: boolean): Promise<void> {
  const { pods, disabled } = masterPaths;
  const [from, to] = isEnabled ? [disabled, pods] : [pods, disabled];
  await mustRun(
    degraded,
    `mkdir -p ${disabled}; mv ${from}/controller.yaml ${to}; oc adm ${isEnabled ? "uncordon" : "cordon"} ${qualifiedName(degraded)}`,
  );
  await eventually(`the controllers of ${degraded} follow their manifest`, 120, async () =>
    (await runsControllers(degraded)) === isEnabled
      ? undefined
      : `they ${isEnabled ? "do not listen" : "still listen"}`,
  );
}

export async function diagnosisOf(stack: TestStack): Promise<Diagnosis> {
  const { output } = await stack.own("doctor", "--json");
  return diagnosisSchema.parse(JSON.parse(output.slice(output.indexOf("{"))));
}

async function assertDoctorFindsAll(stack: TestStack): Promise<void> {
  const { hosts, differences, expiringCertificates, unchecked } = await diagnosisOf(stack);
  const name = qualifiedName(degraded);
  assert.deepEqual(
    hosts.flatMap((host) => host.faults.map(({ part }) => [host.name, part, host.cordoned])),
    [[name, "controllers", true]],
  );
  assert.deepEqual(
    differences.map(({ item, harmful }) => [item, harmful]),
    [["session-secrets", true]],
  );
  assert.deepEqual(
    expiringCertificates.map(({ host, path }) => `${host} ${path}`),
    [`${name} ${expiring}.crt`],
  );
  assert.deepEqual(unchecked, []);
}

async function assertShIsBash(hosts: readonly string[]): Promise<void> {
  for (const host of hosts)
    assert.match(await mustRun(host, "/bin/sh -c 'echo $BASH_VERSION'"), /^\d/, `/bin/sh is not bash on ${host}`);
}

export async function assertReturnWithDegradedMaster(host: string, stack: TestStack): Promise<void> {
  await assertShIsBash([host, "lb-0", "node-0"]);
  const masters = (await stack.outputs())["masters"] as string[];
  const config = readFileSync(stack.config, "utf8");
  const fault =
    /degraded The controllers on master-1\S+ are disabled\. If nobody disabled that pod on purpose, run `mv /;
  const [secretHash] = await Promise.all([
    mustRun(
      degraded,
      `echo '- authentication: another' >>${sessionSecrets}; tr -d ' \\n' <${sessionSecrets} | sha256sum`,
    ),
    mustRun(degraded, addExpiringCertificate),
    mustRun(host, otherFrontProxy),
    setControllers(false),
  ]);
  await assertDoctorFindsAll(stack);

  const refused = oneLineOf((await declareMaster(stack, host).previewInBrief()).output);
  const advice =
    /cannot be restored, because it differs from .*? in the front-proxy CA\. .*? To fix this, copy (.*?) from master-\S+ to master-/;
  await copyFromFirstMaster(advice.exec(refused)?.[1]?.split(", ") ?? assert.fail(refused), host);
  assert.match(oneLineOf((await stack.previewInBrief()).output), fault);

  const summary = oneLineOf(
    await bringBack(
      host,
      stack.edit(() => config),
    ),
  );
  assert.ok(summary.includes(`${masters.length} of ${masters.length + 1} masters ready (master-1 cordoned)`), summary);
  assert.match(summary, fault);
  for (const text of [
    readFileSync(commandLog, "utf8"),
    (await stack.pulumi("stack", "export", "--stack", stack.name)).output,
  ])
    assert.ok(!text.includes(secretHash.slice(0, 16)), "the hash of a secret was stored or shown");
  await Promise.all([setControllers(true), mustRun(degraded, `sed -i '$d' ${sessionSecrets}; rm ${expiring}.*`)]);
}
