/** Tests how a step waits for its needs. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { type AddressInfo, createServer } from "node:net";
import { describe, it } from "node:test";
import { awaitNeeds } from "../../../providers/engine/lifecycle/needs.ts";
import type { StepContext } from "../../../providers/engine/lifecycle/session.ts";
import type { Need, NeedVerdict } from "../../../providers/engine/model/need.ts";
import { Refusal } from "../../../providers/formats/text/refusal.ts";

const needs: Need[] = [
  { is: "other API servers ready", host: "m0" },
  { is: "writable path", host: "m0", path: "/etc" },
  { is: "other master in pools", host: "m0", balancer: "lb" },
];
const met: NeedVerdict = { reasons: [] };
const unmet = (waitSeconds = 0): NeedVerdict => ({
  reasons: [new Refusal("no-backup", { summary: "It is broken." }, { risks: ["some-risk"] })],
  waitSeconds,
});

type Check = (seconds: number) => NeedVerdict | Promise<NeedVerdict>;

/** Each check gets the seconds since the start. Returns what happened, in order, and then the error. */
async function eventsOf(api: Check, pools: Check, cancelledAt = Infinity): Promise<[string[], unknown]> {
  const events: string[] = [];
  let seconds = 0;
  const ruleOf = (code: string, facts: string, check: Check) => ({ code, facts, check: async () => check(seconds) });
  const session = {
    chain: {
      actions: { "stop-etcd-service": { needs: () => needs } },
      needRules: {
        "other API servers ready": ruleOf("api-not-ready", "members", api),
        "other master in pools": ruleOf("server-down", "host", pools),
      },
    },
    driver: {
      clock: {
        now: () => seconds * 1000,
        sleep: (pause: number) => Promise.resolve(events.push(`sleep until ${(seconds += pause)}`)),
      },
    },
    interruption: { throwIfCancelled: () => assert.ok(seconds < cancelledAt, "cancelled") },
    forget: (facts: string, host: string) => events.push(`forget ${facts} of ${host}`),
    requirePermission: () => Promise.resolve(void events.push("permission")),
  };
  const context = { session, log: () => undefined } as unknown as StepContext;
  const waiting = awaitNeeds(context, { do: "stop-etcd-service", host: "m0", title: "" });
  return [events, await waiting.catch((error: unknown) => error)];
}

const sleepsOf = (events: readonly string[]): number[] =>
  events.flatMap((event) => (event.startsWith("sleep") ? Number(event.split(" ").at(-1)) : []));
const codeOf = (error: unknown): unknown => (error instanceof Refusal ? error.code : error);

describe("waiting for a step's needs", () => {
  it("forgets the facts of every need before each check, and asks for permission last", async () => {
    const forget = ["forget members of m0", "forget host of lb"];
    assert.deepEqual(
      await eventsOf(
        () => met,
        (seconds) => (seconds === 0 ? unmet(9) : met),
      ),
      [[...forget, "sleep until 1", ...forget, "permission"], undefined],
    );
  });

  it("pauses for longer and longer until the time is up, and then refuses with the need's code", async () => {
    const [events, error] = await eventsOf(
      () => met,
      () => unmet(50),
    );
    assert.deepEqual(sleepsOf(events), [1, 3, 7, 15, 31, 47, 50]);
    assert.ok(error instanceof Refusal);
    assert.deepEqual([error.code, error.risks], ["server-down", ["some-risk"]]);
    assert.match(error.message, /^The step on m0 was not started, .*\n- It is broken\.$/);
  });

  it("gives each need its own time", async () => {
    const [events, error] = await eventsOf(
      (seconds) => (seconds < 3 ? unmet(4) : met),
      () => unmet(2),
    );
    assert.deepEqual([sleepsOf(events), codeOf(error)], [[1, 3, 5], "server-down"]);
  });

  it("ends after the pause in which the run was cancelled", async () => {
    const [events, error] = await eventsOf(
      () => unmet(50),
      () => met,
      2,
    );
    assert.deepEqual([sleepsOf(events), (error as Error).message], [[1, 3], "cancelled"]);
  });

  it("ends after the pause in which pulumi has exited", async (t) => {
    const { argv } = process;
    const engine = createServer().listen(0, "127.0.0.1");
    await once(engine, "listening");
    process.argv = ["node", "provider", `127.0.0.1:${(engine.address() as AddressInfo).port}`];
    t.after(() => (process.argv = argv));
    await once(engine.close(), "close");
    const [events, error] = await eventsOf(
      () => unmet(50),
      () => met,
    );
    assert.deepEqual(sleepsOf(events), [1]);
    assert.match(String(error), /The pulumi process has exited/);
  });

  it("refuses only once every check has ended", async () => {
    let hasEnded = false;
    const slow = async (): Promise<NeedVerdict> => {
      await new Promise(setImmediate);
      hasEnded = true;
      return met;
    };
    const [, error] = await eventsOf(() => unmet(), slow);
    assert.deepEqual([codeOf(error), hasEnded], ["api-not-ready", true]);
  });

  it("refuses for the first need, even if a later check throws", async () => {
    const [, error] = await eventsOf(
      () => unmet(),
      () => assert.fail("no facts"),
    );
    assert.equal(codeOf(error), "api-not-ready");
  });
});
