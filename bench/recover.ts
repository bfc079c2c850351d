/**
 * `npm run bench:recover [-- <rounds>]`, as root on a machine that can start the lab.
 *
 * Cuts the power of two of three masters, and recovers from the third: with `recover` at once, and after ten minutes
 * with `recover` and with a plain script. Each gets a new lab. The time runs from the confirmation to the first write
 * through a load balancer, so it includes the survey that `recover` repeats after its prompt.
 *
 * Before it starts etcd, `recover` checks twice that the gone hosts do not answer: in that survey, and at the point of
 * no return. Each check waits for a timeout. The script has none, so the comparison with it leaves out their measured
 * time. A third check follows the start of the API, and does not delay the write.
 *
 * Target: the late recovery takes at most 1.25 times as long as the early one, and 1.6 times as long as the script.
 */
import { execFileSync } from "node:child_process";
import { setTimeout as sleep } from "node:timers/promises";
import { applyRecovery, lockRecovery, prepareRecovery, recoverySettings } from "../commands/recover/run.ts";
import { readStackConfig } from "../commands/stack-file.ts";
import { settingsFromConfig } from "../commands/stack-settings.ts";
import { requestLabApi } from "../lab/cluster-api.ts";
import { everyHost, qualifiedName } from "../lab/cluster.ts";
import { waitForLab } from "../lab/hosts.ts";
import { labSshArgs, removeLab, resetLab } from "../lab/lab.ts";
import { stackFiles } from "../lab/stack.ts";
import { sshDriver } from "../providers/actions/apply-over-ssh.ts";
import { clientUrl, memberCertificateOptions } from "../providers/cluster/etcd/shell.ts";
import { flannelRestartCommand } from "../providers/cluster/flannel-restart.ts";
import { type Driver, Session } from "../providers/engine/lifecycle/session.ts";
import { median } from "../providers/formats/collections.ts";
import { retirementChain } from "../providers/resources/chain.ts";
import { awaitLostQuorum, cutPower } from "../tests/lab/recovery.ts";
import { assertSucceeded, runScriptOn } from "../tests/lab/stack.ts";
import { main } from "../tools/progress.ts";

const [survivor, gone] = ["master-1", ["master-0", "master-2"]] as const;

const lateSeconds = 600;

const scriptBound = 1.6;

const format = (seconds: number): string => `${seconds.toFixed(1)} s`;

const onHost = async (host: string, script: string): Promise<void> =>
  assertSucceeded(await runScriptOn(host, `set -e\n${script}`));

/** Does the same work without any check, and forces the data in place. A new annotation ends the pods' back-off. */
async function recoverWithScript(): Promise<void> {
  const pods = "cd /etc/origin/node/pods";
  const flannel = `sed -i '/^FLANNEL_ETCD_ENDPOINTS/s|=.*|=https://${qualifiedName(survivor)}:2379|' /etc/sysconfig/flanneld; ${flannelRestartCommand}`;
  await onHost(
    survivor,
    `${pods}; mkdir -p disabled; mv *.yaml disabled; sed -i 's/^  annotations:$/&\\n    recovered: now/' disabled/*.yaml
while ss -ltn | grep -qE ':(2379|8443|8444) '; do sleep 0.2; done`,
  );
  execFileSync("ssh", labSshArgs(survivor, ["tar -C / -c var/lib/etcd etc/etcd | gzip -1"]), { maxBuffer: 2 ** 30 });
  await onHost(
    survivor,
    `cp -a /var/lib/etcd/member /var/lib/etcd/member.old
echo ETCD_FORCE_NEW_CLUSTER=true >>/etc/etcd/etcd.conf; ${pods}; mv disabled/etcd.yaml .
until ETCDCTL_API=3 etcdctl ${memberCertificateOptions} --endpoints ${clientUrl(everyHost[survivor] ?? "")} endpoint health; do sleep 0.2; done
sed -i /FORCE_NEW_CLUSTER/d /etc/etcd/etcd.conf; sed -i '/master-[02].*:2379/d' /etc/origin/master/master-config.yaml`,
  );
  await Promise.all([
    ...[survivor, "node-0"].map((host) => onHost(host, flannel)),
    ...["lb-0", "lb-1"].map((host) =>
      onHost(host, "sed -i '/server .*master[02] /d' /etc/haproxy/haproxy.cfg; systemctl reload haproxy"),
    ),
  ]);
  await onHost(survivor, `${pods}; mv disabled/*.yaml .`);
}

async function secondsToFirstWrite(recover: () => Promise<unknown>): Promise<number> {
  const started = Date.now();
  const write = (): Promise<boolean> =>
    requestLabApi("POST", "/api/v1/namespaces/demo/configmaps", { metadata: { generateName: "bench-" } }).then(
      () => true,
      () => false,
    );
  const [ended] = await Promise.all([waitForLab("the API accepts a write", write).then(() => Date.now()), recover()]);
  return (ended - started) / 1000;
}

/** Appends the seconds of each check for gone hosts to `checks`. Its observers work in parallel, and count once. */
function driverTimingChecks(checks: number[]): Driver {
  let [running, started] = [0, 0];
  const openPorts: Driver["probes"]["openPorts"] = async (...args) => {
    if (running === 0) started = Date.now();
    running += 1;
    try {
      return await sshDriver.probes.openPorts(...args);
    } finally {
      running -= 1;
      if (running === 0) checks.push((Date.now() - started) / 1000);
    }
  };
  return { ...sshDriver, probes: { ...sshDriver.probes, openPorts } };
}

/** Returns the seconds to the first write, and those of each check for gone hosts after the confirmation. */
async function measure(method: "script" | "recover", outageSeconds: number) {
  await resetLab({ masters: 3 });
  await cutPower(...gone);
  await Promise.all([awaitLostQuorum(survivor), sleep(outageSeconds * 1000)]);
  const request = {
    source: { member: qualifiedName(survivor) },
    gone: gone.map(qualifiedName),
    leaveOut: [],
    rollBack: false,
  };
  const settings = recoverySettings(settingsFromConfig(readStackConfig(stackFiles.config), {}), request.gone);
  const checks: number[] = [];
  const session = new Session(retirementChain, settings, driverTimingChecks(checks), { only: "recover" });
  try {
    // The script waits for the plan too, so that both start equally long after the failure.
    const plan = await prepareRecovery(session, request);
    session.forget();
    checks.length = 0;
    const withTool = async () => applyRecovery(session, await lockRecovery(session, plan));
    return { seconds: await secondsToFirstWrite(method === "script" ? recoverWithScript : withTool), checks };
  } finally {
    await session.close();
  }
}

await main(async () => {
  const [toEarly, toScript]: [number[], number[]] = [[], []];
  try {
    for (let round = 0; round < Number(process.argv[2] ?? 1); round += 1) {
      const early = await measure("recover", 0);
      const [late, script] = [await measure("recover", lateSeconds), await measure("script", lateSeconds)];
      console.log(
        `recover at once ${format(early.seconds)}; after ten minutes ${format(late.seconds)}, and the script ${format(script.seconds)}`,
      );
      const [inSurvey, atNoReturn] = late.checks;
      if (inSurvey === undefined || atNoReturn === undefined || late.checks.length !== 3)
        throw new Error(`expected three checks for gone hosts, but measured ${late.checks.length}`);
      const withoutChecks = late.seconds - inSurvey - atNoReturn;
      console.log(
        `the checks for gone hosts take ${format(inSurvey)} and ${format(atNoReturn)}; without them ${format(withoutChecks)}, ` +
          `which is ${(withoutChecks / script.seconds).toFixed(2)} times the script (bound ${scriptBound})`,
      );
      toEarly.push(late.seconds / early.seconds);
      toScript.push(withoutChecks / script.seconds);
    }
  } finally {
    await removeLab();
  }
  return (median(toEarly) ?? Infinity) <= 1.25 && (median(toScript) ?? Infinity) <= scriptBound ? 0 : 1;
});
