/**
 * Runs the script that restarts flanneld without docker on a fake host. The fake systemctl behaves like systemd 219: a
 * restart also restarts dependent units unless the job ignores dependencies, and a retry after a failed start always
 * restarts them. `show` fails silently at a unit that lacks a requested property. The lab tests use a real systemd.
 */
import assert from "node:assert/strict";
import { afterEach, beforeEach, describe, it } from "node:test";
import {
  type RestartVerdict,
  evaluateFlannelRestart,
  flannelRestartCommand,
  flannelRestartScript,
} from "../../providers/cluster/flannel-restart.ts";
import { explanationText } from "../../providers/formats/text/explained-error.ts";
import { parseNodeFacts } from "../../providers/cluster/master/facts.ts";
import { renderSteps } from "../../providers/engine/pages/steps.ts";
import { planFlannel } from "../../providers/actions/plan-flannel.ts";
import { FakeShellHost, shells } from "../support/fake-host.ts";
import { nodeParts, probeOutput, removalPlanOf } from "../support/world.ts";

const docker = "docker.service";

const verdictText = (problem: RestartVerdict["failed"]): string => explanationText({ summary: "", ...problem });

describe("the script", () => {
  let host: FakeShellHost;
  beforeEach(() => {
    host = new FakeShellHost(["mkdir", "rmdir"]);
    host.file("flanneld.service", "100");
    host.file(docker, "200");
    host.file("run/flannel/subnet.env", "FLANNEL_NETWORK=10.1.0.0/16\nFLANNEL_SUBNET=10.1.3.1/24\n");
    host.fake(
      "systemctl",
      `echo "$*" >>"$HERE/told"
again() { echo $(($(cat "$HERE/$1") + 1)) >"$HERE/$1"; }
drop="$HERE/run/systemd/system/flanneld.service.d/zz-once.conf"
case $* in
  daemon-reload) if [ -e "$drop" ]; then echo no; else echo on-failure; fi >"$HERE/restart"; [ ! -e "$HERE/deaf" ] || echo on-failure >"$HERE/restart" ;;
  "show -p Restart flanneld.service") echo "Restart=$(cat "$HERE/restart")" ;;
  show*) for unit; do
      case $unit in *.service) ;; *.target) case $* in *MainPID*) exit 1 ;; esac ;; *) continue ;; esac
      state=active; [ ! -e "$HERE/$unit.failed" ] || state=failed
      printf 'Id=%s\\nActiveState=%s\\nActiveEnterTimestampMonotonic=%s\\n\\n' $unit $state "$(cat "$HERE/$unit")"; done ;;
  *restart*) case $* in *ignore-dependencies*) [ ! -e "$HERE/old" ] || again docker.service ;; *) again docker.service ;; esac
    [ ! -e "$HERE/renumbers" ] || echo FLANNEL_SUBNET=10.1.9.1/24 >"$HERE/run/flannel/subnet.env"
    if [ -e "$HERE/breaks" ]; then : >"$HERE/flanneld.service.failed"
      [ "$(cat "$HERE/restart")" = no ] || again docker.service
      echo "Job for flanneld.service failed." >&2; exit 1; fi
    again flanneld.service ;;
esac`,
    );
  });
  afterEach(() => host.remove());

  const runRestart = async (shell?: string, units: readonly string[] = [docker]) => {
    // Tests must not write to the real /run.
    const script = flannelRestartScript(units).replaceAll("/run/", `${host.at("run")}/`);
    const { stdout } = await host.run(script, shell);
    assert.equal(host.read("run/systemd/system/flanneld.service.d/zz-once.conf"), "");
    assert.equal(host.read("restart"), "on-failure\n");
    return evaluateFlannelRestart(stdout, units);
  };

  for (const shell of shells)
    it(`restarts flanneld while docker keeps running (${shell})`, async () => {
      assert.deepEqual(await runRestart(shell), {});
      assert.deepEqual([host.read("flanneld.service"), host.read(docker)], ["101\n", "200"]);
      assert.deepEqual(
        host
          .read("told")
          .split("\n")
          .filter((line) => !line.startsWith("show") && line !== ""),
        ["daemon-reload", flannelRestartCommand.replace("systemctl ", ""), "daemon-reload"],
      );
    });

  it("accepts a dependent unit that is not a service", async () => {
    host.file("containers.target", "300");
    assert.deepEqual(await runRestart(undefined, ["containers.target", docker]), {});
  });

  it("does not retry if flanneld fails to start, so docker keeps running", async () => {
    host.file("breaks", "");
    const { failed, harm } = await runRestart();
    assert.equal(harm, undefined);
    assert.match(
      verdictText(failed),
      /^The state of flanneld is now "failed"\. docker\.service and all containers are still running\./,
    );
    assert.deepEqual(failed?.output, ["Job for flanneld.service failed."]);
    assert.equal(host.read(docker), "200");
  });

  it("does not restart flanneld if Restart=no cannot be set", async () => {
    host.file("deaf", "");
    assert.match(
      verdictText((await runRestart()).failed),
      /temporary setting \(Restart=no\) could not be added .* flanneld was not touched/,
    );
    assert.equal(host.read("flanneld.service"), "100");
  });

  it("reports a disruption if docker was restarted anyway", async () => {
    host.file("old", "");
    assert.match(
      verdictText((await runRestart()).harm),
      /^docker\.service stopped unexpectedly .*journalctl -u flanneld -u docker/,
    );
  });

  it("reports a disruption if the subnet changed, and does not restart docker", async () => {
    host.file("renumbers", "");
    assert.match(
      verdictText((await runRestart()).harm),
      /subnet from 10\.1\.3\.1\/24 to 10\.1\.9\.1\/24\. .*Restart docker on this host manually/,
    );
    assert.equal(host.read(docker), "200");
  });
});

it("does not report success if the output lacks docker's state", () => {
  const flanneld = (at: number) => `Id=flanneld.service\nActiveState=active\nActiveEnterTimestampMonotonic=${at}\n`;
  const silent = probeOutput({ before: flanneld(1), restart: ["", 0], after: flanneld(2) });
  for (const answer of ["", silent])
    assert.match(
      verdictText(evaluateFlannelRestart(answer, [docker]).harm),
      /did not report whether docker\.service kept running/,
    );
});

describe("the units that restart with flanneld", () => {
  const state = "LoadState=loaded\nActiveState=active\nUnitFileState=enabled\n";
  const factsWith = (more: string) =>
    parseNodeFacts(probeOutput({ ...nodeParts("node-0", 4), "service:flanneld": state + more }));

  it("are those that require it, are bound to it, or are part of it", () => {
    const all = "RequiredBy=docker.service\nBoundBy=a.service docker.service\nConsistsOf=b@x.service\n";
    assert.deepEqual(factsWith(all).flanneld?.requiredBy, [docker, "a.service", "b@x.service"]);
    assert.equal(factsWith("RequiredBy=\nBoundBy=\nConsistsOf=\n").flanneld?.requiredBy, undefined);
    assert.equal(factsWith("RequiredBy=-x $(y) ../z\n").flanneld?.requiredBy, undefined);
  });

  it("are not restarted by the plan; hosts without such units get a plain restart", () => {
    const { world, change } = removalPlanOf(4, [3]);
    const name = Object.keys(world.nodes)[0] ?? "";
    const withDependency = { ...world, nodes: { ...world.nodes, [name]: factsWith("RequiredBy=docker.service\n") } };
    const steps = planFlannel(withDependency, change).filter((step) => step.do === "restart-flannel");
    assert.deepEqual(
      steps.map(({ spares, commands }) => [spares, commands]),
      [
        ...[0, 1, 2].map(() => [undefined, ["systemctl restart flanneld.service"]]),
        [[docker], [flannelRestartCommand]],
      ],
    );
    assert.match(
      renderSteps(steps),
      /\$ systemctl --job-mode=ignore-dependencies restart flanneld\.service\n +\(This step restarts only flanneld\. systemd would normally restart docker\.service too, .*verifies that nothing else was restarted\.\)/,
    );
  });
});
