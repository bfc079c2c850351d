/** Tests the steps for the SDN, NetworkManager, ports and DNS on fake hosts. */
import assert from "node:assert/strict";
import { afterEach, beforeEach, describe, it, mock } from "node:test";
import type { Session, StepContext } from "../../../providers/engine/lifecycle/session.ts";
import { noSharedFacts } from "../../../providers/engine/model/shared-facts.ts";
import { type FailureOutcome, RemoteError } from "../../../providers/remote/host/errors.ts";
import type { CommandOptions } from "../../../providers/remote/host/host.ts";
import {
  awaitNetwork,
  awaitNetworkBeforeApi,
  removeStaleCniFile,
} from "../../../providers/resources/master-return/apply-network.ts";
import {
  checkPortsAndDns,
  prepareFirstStart,
} from "../../../providers/resources/master-return/new-machine/apply-first-start.ts";
import { failureWithFakeClock, withFakeClock } from "../../support/fake-clock.ts";
import { changeWithout, master, probeOutput } from "../../support/world.ts";

beforeEach(() => mock.timers.enable({ apis: ["setTimeout", "Date"], now: Date.now() }));
afterEach(() => mock.timers.reset());

const sdn = { name: master(3), through: master(0) };

/** @param answers the responses, keyed by part of a command's description; the last one in each list repeats */
function fakeContextWith(answers: Record<string, (string | Error)[]>) {
  const [sent, notes]: [string[], string[]] = [[], []];
  const ask = (_script: string, { what }: CommandOptions) => {
    const [, list = []] = Object.entries(answers).find(([key]) => what.includes(key)) ?? [];
    const stdout = (list.length > 1 ? list.shift() : list[0]) ?? "";
    return stdout instanceof Error ? Promise.reject(stdout) : Promise.resolve({ code: 0, stdout });
  };
  const run = (script: string, options: CommandOptions) => {
    sent.push(script);
    return ask(script, options);
  };
  const pages = { addFinding: (note: string) => notes.push(note) };
  const session = {
    host: () => ({ ask, run }),
    requirePermission: () => Promise.resolve(),
    pages,
  } as unknown as Session;
  const context: StepContext = {
    session,
    change: changeWithout(4, []),
    sharedFacts: noSharedFacts,
    log: () => undefined,
  };
  return { context, sent, notes };
}

const pod = (n: number, ready = "True"): string => `row&name=sdn-${n}&node=${master(n)}&condition=Ready+${ready}\n`;
const pods = (...rows: string[]): string => probeOutput({ sdn: [`${rows.join("")}end\n`, 0] });
const failure = (outcome: FailureOutcome) => new RemoteError({ host: master(3), what: "asking", outcome, seen: "cut" });

describe("the CNI file", () => {
  const cases: [string, string[], string[]][] = [
    ["is removed if a new pod will come", [pods(pod(0))], ["rm -f /etc/cni/net.d/80-openshift-network.conf"]],
    ["is kept while the Node has its pod", ["no answer", pods(pod(0), pod(3, "False"))], []],
    ["is kept if no DaemonSet would write it", [pods()], []],
  ];
  for (const [title, answers, commands] of cases)
    it(title, async () => {
      const { context, sent } = fakeContextWith({ pods: answers });
      assert.equal(await withFakeClock(() => removeStaleCniFile(context, sdn)), undefined);
      assert.deepEqual(sent, commands);
    });
});

describe("the wait for the network", () => {
  it("finishes once the pod is ready and has written the CNI file", async () => {
    const files = ["", "", "yes\n"];
    const { context } = fakeContextWith({
      pods: [pods(pod(0)), pods(pod(3, "False")), pods(pod(3))],
      "CNI file": files,
    });
    assert.equal(await withFakeClock(() => awaitNetwork(context, sdn)), undefined);
    assert.deepEqual(files, ["yes\n"]);
  });

  const cases: [string, string, string, RegExp][] = [
    [
      "the file alone",
      pods(pod(3, "False")),
      "yes\n",
      /the pod sdn-3 is not ready\. `oc -n openshift-sdn get pods -o wide` shows the state of the sdn and ovs pods/,
    ],
    ["the pod alone", pods(pod(3)), "", /the pod sdn-3 has not written \/etc\/cni/],
    [
      "another Node's pod",
      pods(pod(0)),
      "yes\n",
      /the Node has no sdn pod\. `oc -n openshift-sdn get pods -o wide` shows the state of the sdn and ovs pods/,
    ],
  ];
  for (const [title, listed, file, message] of cases)
    it(`does not accept ${title}`, async () => {
      const { context } = fakeContextWith({ kubelet: ["yes\n"], pods: [listed], "CNI file": [file] });
      assert.match(await failureWithFakeClock(() => awaitNetworkBeforeApi(context, sdn)), message);
    });

  it("does not delay an API that the host's own kubelet needs", async () => {
    const { context } = fakeContextWith({ kubelet: [""], pods: [pods(pod(0))] });
    assert.equal(await withFakeClock(() => awaitNetworkBeforeApi(context, sdn)), undefined);
  });
});

describe("the first start", () => {
  const first = { restartsNetworkManager: true, commands: ["true"], from: master(0), ports: [] };
  const unit = (state: string, since: number): string => `ActiveState=${state}\nActiveEnterTimestampMonotonic=${since}`;
  const restarts = (sent: string[]): number => sent.filter((script) => script.includes("NetworkManager")).length;

  it("restarts NetworkManager once, and reconnects; a failed optional command is a note", async () => {
    const states = [unit("active", 1), unit("active", 1), failure("not-done"), unit("inactive", 1), unit("active", 2)];
    const { context, sent, notes } = fakeContextWith({
      "checking NetworkManager": states,
      "restarting NetworkManager": [failure("unknown")],
      settings: ["success\nnote: tuned.service did not start\n"],
    });
    assert.equal(await withFakeClock(() => prepareFirstStart(context, master(3), first)), undefined);
    assert.deepEqual(
      [restarts(sent), states.length, notes],
      [1, 1, [`${master(3)}: tuned.service did not start. Fix this manually on that host.`]],
    );
  });

  it("leaves an inactive NetworkManager alone", async () => {
    const { context, sent } = fakeContextWith({ "checking NetworkManager": [unit("inactive", 0)] });
    await prepareFirstStart(context, master(3), first);
    assert.deepEqual([restarts(sent), sent.length], [0, 2]);
  });

  it("does not take an answer without a state for an inactive NetworkManager", async () => {
    const { context, sent } = fakeContextWith({ "checking NetworkManager": [""] });
    await assert.rejects(prepareFirstStart(context, master(3), first), /did not report whether NetworkManager/);
    assert.equal(sent.length, 1);
  });

  it("stops if the machine does not come back", async () => {
    const { context, sent } = fakeContextWith({ "checking NetworkManager": [unit("active", 1), failure("not-done")] });
    assert.match(
      await failureWithFakeClock(() => prepareFirstStart(context, master(3), first)),
      /on the console of master-3\.example\.com/,
    );
    assert.match(sent.at(-1) ?? "", /restart NetworkManager/);
  });
});

describe("ports and DNS", () => {
  const notesAfter = async (ports: string | Error, names: string[]): Promise<string> => {
    const { context, notes } = fakeContextWith({ "port test": [ports], DNS: names });
    await checkPortsAndDns(context, master(3), master(0));
    return notes.join("\n");
  };

  it("a blocked port causes a note, but a port where nothing listens does not", async () =>
    assert.match(
      await notesAfter("10250 shut\n8444 open\n8053 free\n", ["resolved"]),
      /^\S+ cannot reach port 10250 .*$/,
    ));

  it("a check that fails causes a note", async () =>
    assert.match(
      await notesAfter(failure("unknown"), ["resolved"]),
      /^Could not test the ports of master-3\S+\. Check manually that its firewall allows ports 10250, 8444, 8053\. .* failed: cut/,
    ));

  it("a DNS failure is reported only if the name resolves on the other master", async () => {
    assert.match(
      await notesAfter("", ["resolved", "unresolved"]),
      /^master-3\S+ cannot resolve \S+, although master-0\S+ can\./,
    );
    assert.equal(await notesAfter("", ["unresolved"]), "");
  });
});
