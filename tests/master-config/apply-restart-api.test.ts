/** One API's restart, on hosts and a clock that are played; the lab's tests restart real ones. */
import assert from "node:assert/strict";
import { afterEach, beforeEach, it, mock } from "node:test";
import type { StepContext } from "../../providers/change/apply-context.ts";
import { nothingLearnt } from "../../providers/change/learnt.ts";
import type { Step } from "../../providers/change/step.ts";
import { restartMaster } from "../../providers/master-config/apply-restart-api.ts";
import { planMasterConfig } from "../../providers/master-config/plan.ts";
import { failureInNoTime, withPlayedClock } from "../change/played-clock.ts";
import { master, probed, removalPlanOf } from "../change/world.ts";

const { world, change } = removalPlanOf(4, [3]);
const plannedRestarts = planMasterConfig(world, change).filter((step) => step.do === "restart-master");

/** The process on the API's port, and its answer to the question for readiness. */
type ApiState = readonly [pid: string, answer: string];
const oldApi: ApiState = ["100", "ok 200"];
const noApi: ApiState = ["", " 000"];
const startingApi: ApiState = ["200", "not yet 500"];
const newApi: ApiState = ["200", "ok 200"];

class RestartedApi {
  /** Seconds after the restart at which the API was asked for its listener. */
  readonly listenerAskedAt: number[] = [];
  readonly #states: readonly ApiState[];
  #restartedAt: number | undefined;

  /** @param states each lasts 10 s from the restart on, and the last for ever */
  constructor(...states: ApiState[]) {
    this.#states = states;
  }
  get seconds(): number {
    return this.#restartedAt === undefined ? -1 : (Date.now() - this.#restartedAt) / 1000;
  }
  restart(step: Step<"restart-master"> = plannedRestarts[0] ?? assert.fail()): Promise<void> {
    const run = (_script: string, { what }: { what: string }): Promise<object> =>
      Promise.resolve({ code: 0, stdout: this.#answer(what), stderr: "" });
    const session = {
      host: (name: string, address: string) => ({ name, address, ask: run, run }),
      permit: () => Promise.resolve(),
    } as unknown as StepContext["session"];
    return restartMaster({ session, change, learnt: nothingLearnt, say: () => undefined }, { ...step, balancers: [] });
  }
  #answer(what: string): string {
    const at = Math.min(Math.floor(this.seconds / 10), this.#states.length - 1);
    const [pid, answer] = this.#states[at] ?? oldApi;
    const now = new Date().toISOString().replace(/\.\d+Z/, "Z");
    if (what === "restarting api") this.#restartedAt = Date.now();
    if (what === "asking for readiness") return `/healthz/ready ${answer}\n`;
    if (what.startsWith("asking who listens")) {
      this.listenerAskedAt.push(this.seconds);
      return `${pid}\n`;
    }
    const lease = JSON.stringify({ holderIdentity: master(0), renewTime: now });
    const leaders = ["openshift-master-controllers", "kube-controller-manager", "kube-scheduler"];
    return probed({
      leaders: [leaders.map((name) => `${name}|${lease}\n`).join(""), 0],
      leases: ["none", 1],
    });
  }
}

beforeEach(() => mock.timers.enable({ apis: ["setTimeout", "Date"], now: Date.now() }));
afterEach(() => mock.timers.reset());

it("the old process is never taken for the new one, however ready it is", async () =>
  assert.match(
    await failureInNoTime(() => new RestartedApi(oldApi).restart()),
    /api ready again: not so after 39\d s; last seen: still the old process on port 8443$/,
  ));

it("ends when a new process is ready; once that answers, nobody asks who listens", async () => {
  const api = new RestartedApi(oldApi, noApi, startingApi, newApi);
  assert.equal(await withPlayedClock(() => api.restart()), undefined);
  assert.ok(api.seconds >= 30 && api.seconds < 33, `after ${api.seconds} s`);
  assert.equal(api.listenerAskedAt.filter((seconds) => seconds >= 20).length, 1);
});

it("a new process that ends again is missed", async () => {
  const api = new RestartedApi(startingApi, noApi, ["300", "ok 200"]);
  assert.equal(await withPlayedClock(() => api.restart()), undefined);
  assert.ok(api.listenerAskedAt.some((seconds) => seconds >= 20));
});
