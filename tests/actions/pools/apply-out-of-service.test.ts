/** Tests what runs concurrently while a master is taken out of service for a restart, on fake haproxies. */
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { Readable } from "node:stream";
import { it } from "node:test";
import { takeOutOfPools } from "../../../providers/actions/pools/apply-out-of-service.ts";
import type { StepContext } from "../../../providers/engine/lifecycle/session.ts";
import { identityOf } from "../../../providers/engine/model/identity.ts";
import { noSharedFacts } from "../../../providers/engine/model/shared-facts.ts";
import type { CommandOptions } from "../../../providers/remote/host/host.ts";
import { deferred } from "../../../providers/remote/ssh/deferred.ts";
import { balancerParts, haproxyText, master, probeOutput, removalPlanOf } from "../../support/world.ts";

/** The first load balancer needs a reload, and the second accepts commands on its runtime socket. */
const [lb0, lb1] = ["lb-0.example.com", "lb-1.example.com"];
const { change } = removalPlanOf(4, [3]);
const configPath = "/etc/haproxy/haproxy.cfg";
const sessionsOfMaster = "draining the haproxy connections to 192.168.55.8:8443";

class FakeHaproxies {
  readonly files = new Map([lb0, lb1].map((name) => [name, haproxyText(4, name === lb1)]));
  readonly told: { name: string; what: string; script: string }[] = [];
  /** A hook that runs before each command is answered, and returns its exit status. */
  answers: (name: string, what: string) => Promise<number> = () => Promise.resolve(0);

  takeOut(meanwhile?: () => Promise<void>): Promise<void> {
    const session = {
      run: "run",
      requirePermission: () => Promise.resolve(),
      host: (name: string) => this.#host(name),
    };
    const context = { session, change, sharedFacts: noSharedFacts, log: () => undefined } as unknown as StepContext;
    return takeOutOfPools(context, [lb0, lb1], identityOf(master(0), change), meanwhile);
  }
  #host(name: string): object {
    const run = async (script: string, { what, stdin }: CommandOptions): Promise<object> => {
      const text = this.files.get(name) ?? "";
      const answer = { code: 0, stdout: "", stderr: "", took: 1 };
      if (what.startsWith("reading the haproxy configuration"))
        return { ...answer, stdout: probeOutput({ ...balancerParts(name, 4), "config:1": text }) };
      if (what.startsWith("resolving the path")) return { ...answer, stdout: configPath };
      const hash = createHash("sha256").update(text).digest("hex");
      if (what.startsWith("reading")) return { ...answer, bytes: Buffer.from(`${configPath}\0${hash}\0${text}`) };
      this.told.push({ name, what, script });
      if (what.startsWith("replacing")) this.files.set(name, String(stdin));
      return { ...answer, code: await this.answers(name, what) };
    };
    const stream = async (script: string, options: CommandOptions): Promise<object> => ({
      done: Promise.resolve(await run(script, options)),
      stdout: Readable.from([Buffer.from("sessions 0 0\n")]),
    });
    return { name, address: "192.168.55.5", ask: run, run, stream };
  }
  /** Asserts that the master is back in both load balancers, as it was before. */
  assertPutBack(): void {
    assert.equal(this.files.get(lb0), haproxyText(4, false));
    const [last0, last1] = [lb0, lb1].map((balancer) => this.told.findLast(({ name }) => name === balancer));
    assert.deepEqual([last0?.what, last1?.what], ["reloading and verifying haproxy", "verifying haproxy"]);
    assert.match(last1?.script ?? "", /(?:enable|set) server atomic-openshift-api\/master0/);
  }
}

it("drains both load balancers, verifies the other servers and runs the extra work concurrently", async (t) => {
  const haproxies = new FakeHaproxies();
  const together = new Set([
    "meanwhile",
    `${lb0} ${sessionsOfMaster}`,
    `${lb1} ${sessionsOfMaster}`,
    `${lb0} verifying haproxy`,
  ]);
  const { promise: allHaveBegun, resolve } = deferred<number>();
  // A task that never starts, or whose description has changed, must fail the test instead of blocking it forever.
  let notStarted: string[] = [];
  const deadline = setTimeout(() => {
    notStarted = [...together];
    resolve(0);
  }, 5000);
  t.after(() => clearTimeout(deadline));
  const waits = (what: string): Promise<number> => {
    if (!together.delete(what)) return Promise.resolve(0);
    if (together.size === 0) resolve(0);
    return allHaveBegun;
  };
  haproxies.answers = (name, what) => waits(`${name} ${what}`);
  await haproxies.takeOut(async () => {
    await waits("meanwhile");
  });
  assert.deepEqual(notStarted, []);
  assert.equal(together.size, 0);
  assert.deepEqual(
    haproxies.told.filter(({ name }) => name === lb0).map(({ what }) => what.replace(/^replacing.*/, "replacing")),
    ["replacing", "reloading and verifying haproxy", sessionsOfMaster, "verifying haproxy"],
  );
  assert.notEqual(haproxies.files.get(lb0), haproxyText(4, false));
});

it("puts the master back into both load balancers if the extra work fails", async () => {
  const haproxies = new FakeHaproxies();
  await assert.rejects(
    haproxies.takeOut(() => Promise.reject(new Error("nobody leads"))),
    { message: "nobody leads" },
  );
  haproxies.assertPutBack();
});

it("puts the master back if the other servers are not UP after the reload", async () => {
  const haproxies = new FakeHaproxies();
  haproxies.answers = (name, what) => Promise.resolve(name === lb0 && what === "verifying haproxy" ? 89 : 0);
  await assert.rejects(
    haproxies.takeOut(),
    /on lb-0\.example\.com failed, and was rolled back\.[^]*running with the old configuration again, and passed its verification/,
  );
  haproxies.assertPutBack();
});
