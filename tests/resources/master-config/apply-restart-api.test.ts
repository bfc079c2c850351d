/** Tests the restart of one API with fake hosts and a fake clock. The lab tests restart real APIs. */
import assert from "node:assert/strict";
import { afterEach, beforeEach, it, mock } from "node:test";
import { apiManifestPath } from "../../../providers/cluster/master/restart-annotation.ts";
import type { StepContext } from "../../../providers/engine/lifecycle/session.ts";
import { noSharedFacts } from "../../../providers/engine/model/shared-facts.ts";
import type { Step } from "../../../providers/engine/model/step.ts";
import { sha256Hex } from "../../../providers/formats/text/sha256.ts";
import { RemoteError } from "../../../providers/remote/host/errors.ts";
import { replaceFailures } from "../../../providers/remote/host/replace-script.ts";
import { restartMaster } from "../../../providers/resources/master-config/apply-restart-api.ts";
import { planMasterConfig } from "../../../providers/actions/plan-master-config.ts";
import { failureWithFakeClock, withFakeClock } from "../../support/fake-clock.ts";
import { leaderRowOf, rowsPart } from "../../support/oc-output.ts";
import { master, probeOutput, removalPlanOf } from "../../support/world.ts";

const { world, change } = removalPlanOf(4, [3]);
const plannedRestarts = planMasterConfig(world, change).filter((step) => step.do === "restart-master");

/** The process that listens on the API's port, and its response to the readiness check. */
type ApiState = readonly [pid: string, answer: string];
const oldApi: ApiState = ["100", "ok\n200"];
const noApi: ApiState = ["", "\n000"];
const startingApi: ApiState = ["200", "not yet\n500"];
const newApi: ApiState = ["200", "ok\n200"];

const manifest = "kind: Pod\nmetadata:\n  name: master-api\n";

class RestartedApi {
  /** The times at which the listening process was queried, in seconds after the restart. */
  readonly listenerAskedAt: number[] = [];
  /** The commands that requested a restart. */
  readonly requests: string[] = [];
  readonly shown: string[] = [];
  /** The exit status of the command that replaces the manifest, or "lost" if its result never arrives. */
  replacement: number | "lost" = 0;
  backOffs = "";
  log = "I0101 starting";
  readonly #states: readonly ApiState[];
  #restartedAt: number | undefined;

  /** @param states the API's states after the restart; each lasts 10 s, and the last one lasts forever */
  constructor(...states: ApiState[]) {
    this.#states = states;
  }
  get seconds(): number {
    return this.#restartedAt === undefined ? -1 : (Date.now() - this.#restartedAt) / 1000;
  }
  restart(step: Step<"restart-master"> = plannedRestarts[0] ?? assert.fail()): Promise<void> {
    const run = (_script: string, { what }: { what: string }): Promise<object> => {
      const isReplacement = what.startsWith("replacing");
      if (isReplacement || what === "restarting the API server") {
        this.requests.push(what.split(" ")[0] ?? "");
        this.#restartedAt = Date.now();
      }
      if (isReplacement && this.replacement === "lost")
        return Promise.reject(new RemoteError({ host: step.host, what, outcome: "unknown", seen: "no answer" }));
      const stdout = this.#answer(what);
      return Promise.resolve({
        code: isReplacement ? this.replacement : 0,
        stdout,
        bytes: Buffer.from(stdout),
        stderr: "",
      });
    };
    const show = (text: string) => Promise.resolve(this.shown.push(text));
    const session = {
      run: "120000-abcdef",
      host: (name: string, address: string) => ({ name, address, ask: run, run }),
      requirePermission: () => Promise.resolve(),
      pages: { addFinding: show, log: { print: show } },
    } as unknown as StepContext["session"];
    return restartMaster(
      { session, change, sharedFacts: noSharedFacts, log: () => undefined },
      { ...step, balancers: [] },
    );
  }
  #answer(what: string): string {
    if (what === "reading the clock") return "1800000000\n";
    const at = Math.min(Math.floor(this.seconds / 10), this.#states.length - 1);
    const [pid, answer] = this.#states[at] ?? oldApi;
    const now = new Date().toISOString().replace(/\.\d+Z/, "Z");
    if (what === `reading ${apiManifestPath}`) return `${apiManifestPath}\0${sha256Hex(manifest)}\0${manifest}`;
    if (what.startsWith("resolving the path")) return apiManifestPath;
    if (what === "reading the kubelet's back-offs") return this.backOffs;
    if (what === "reading the API server log") return this.log;
    if (what === "checking whether the API server is ready") return `healthz/ready\n${answer}\n`;
    if (what.startsWith("finding the process that listens")) {
      this.listenerAskedAt.push(this.seconds);
      return `${pid}\n`;
    }
    const leaders = ["openshift-master-controllers", "kube-controller-manager", "kube-scheduler"];
    return probeOutput({
      leaders: rowsPart(...leaders.map((name) => leaderRowOf(name, master(0), now))),
      leases: ["none", 1],
    });
  }
}

beforeEach(() => mock.timers.enable({ apis: ["setTimeout", "Date"], now: Date.now() }));
afterEach(() => mock.timers.reset());

it("the old process is never mistaken for the new one, even if it is ready", async () =>
  assert.match(
    await failureWithFakeClock(() => new RestartedApi(oldApi).restart()),
    /after 12\d s waiting until the kubelet on \S+ has stopped the old API server pod\. Last status: the old API server still listens on port 8443\. Check that the node service is running/,
  ));

it("finishes when a new process is ready, and stops querying the listener once that process answers", async () => {
  const api = new RestartedApi(oldApi, noApi, startingApi, newApi);
  assert.equal(await withFakeClock(() => api.restart()), undefined);
  assert.ok(api.seconds >= 30 && api.seconds < 33, `after ${api.seconds} s`);
  assert.equal(api.listenerAskedAt.filter((seconds) => seconds >= 20).length, 1);
});

it("detects a new process that exits again", async () => {
  const api = new RestartedApi(startingApi, noApi, ["300", "ok\n200"]);
  assert.equal(await withFakeClock(() => api.restart()), undefined);
  assert.ok(api.listenerAskedAt.some((seconds) => seconds >= 20));
});

const slowApi = (): RestartedApi => new RestartedApi(noApi, noApi, noApi, noApi, noApi, newApi);

it("a slow start is not reported, even with an error in the log", async () => {
  const api = Object.assign(slowApi(), { log: "E0101 could not reach an aggregated server" });
  await withFakeClock(() => api.restart());
  assert.deepEqual([api.requests, api.shown], [["replacing"], []]);
});

it("an API that crashes is reported with its last log lines and the kubelet's back-off", async () => {
  const api = Object.assign(slowApi(), { log: "Error: no such file", backOffs: "10s\n20s\n" });
  await withFakeClock(() => api.restart());
  assert.equal(api.shown.length, 1);
  assert.match(api.shown.join(), /Its log ends with: Error: no such file\n.* starts the API server again within 20 s/);
});

it("master-restart is used if the manifest cannot be replaced, and its back-off is not an error", async () => {
  const api = Object.assign(slowApi(), { replacement: replaceFailures.arrival.exit, backOffs: "1m20s\n" });
  await withFakeClock(() => api.restart());
  assert.deepEqual(api.requests, ["replacing", "restarting"]);
  assert.match(
    api.shown.join("\n"),
    /^.*restarts the API server on \S+ with master-restart, .* editing \S+apiserver\.yaml\. The edit failed, .*\n.*waits 80 s before starting the API server\. This delay is normal after master-restart\. No action is needed\.$/,
  );
});

it("master-restart is not used if the manifest may have been replaced", async () => {
  const api = Object.assign(slowApi(), { replacement: "lost" as const });
  assert.match(await failureWithFakeClock(() => api.restart()), /may have run completely, partly or not at all/);
  assert.deepEqual(api.requests, ["replacing"]);
});
