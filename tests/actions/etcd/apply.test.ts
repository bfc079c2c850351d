/** Tests the removal of members on a fake etcd 3.2 and 3.4. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { afterEach, beforeEach, describe, it, mock } from "node:test";
import { setAsideData, waitForStableEtcd } from "../../../providers/actions/etcd/apply.ts";
import { defaultEtcdFolders } from "../../../providers/cluster/etcd/folders.ts";
import { renameEtcdDataScript } from "../../../providers/cluster/etcd/shell.ts";
import type { Step } from "../../../providers/engine/model/step.ts";
import type { Change } from "../../../providers/engine/model/world.ts";
import { RemoteError } from "../../../providers/remote/host/errors.ts";
import { failureWithFakeClock, withFakeClock } from "../../support/fake-clock.ts";
import { sampleOf } from "../../support/samples.ts";
import { master, memberIdOf, removalPlanOf } from "../../support/world.ts";
import { FakeEtcd } from "./fake-etcd.ts";

const versions = ["3.2.32", "3.4.27"] as const;
const removalTask = (n: number) => `removing etcd member ${memberIdOf(n)}`;
const [off, move, aside] = [
  "moving etcd.yaml to /etc/origin/node/pods/disabled",
  "transferring etcd leadership",
  "renaming the etcd data folder",
] as const;
const remainingMembers = (count: number, leaving: readonly number[]) =>
  Array.from({ length: count }, (_, n) => n).filter((n) => !leaving.includes(n));
const finishesInNoTime = async (work: () => Promise<unknown>) => assert.equal(await withFakeClock(work), undefined);
const purging = (change: Change): Change => ({
  ...change,
  settings: { ...change.settings, etcd: { hosts: {}, purge: true } },
});
/** Counts how often this command was sent to any host. */
const countCommands = (etcd: FakeEtcd, what: string) =>
  etcd.told.filter((message) => message.endsWith(`: ${what}`)).length;

/** Asserts that the leaving members were removed completely. */
function assertRemoved(etcd: FakeEtcd, count: number, leaving: readonly number[]): void {
  assert.deepEqual(etcd.members, remainingMembers(count, leaving));
  assert.ok(etcd.leader !== undefined && etcd.members.includes(etcd.leader));
  for (const n of leaving) assert.equal(etcd.hosts[n]?.pod, false, `etcd of ${master(n)} is still on`);
  assert.deepEqual(etcd.plan(), []);
  assert.equal(new Set(etcd.removed).size, etcd.removed.length, "a member was removed twice");
  assert.deepEqual(
    etcd.unpermitted.filter((command) => !command.endsWith(off)),
    [],
  );
}

beforeEach(() => mock.timers.enable({ apis: ["setTimeout", "Date"], now: Date.now() }));
afterEach(() => mock.timers.reset());

for (const version of versions)
  describe(`etcd ${version}`, () => {
    const played = (count: number, leaving: readonly number[], leader = 0) =>
      new FakeEtcd(version, count, removalPlanOf(count, leaving).change, leader);

    it("removes a follower once, and then stops its pod", async () => {
      const etcd = played(4, [3]);
      await finishesInNoTime(() => etcd.up());
      assert.deepEqual(etcd.told, [`${master(0)}: ${removalTask(3)}`, `${master(3)}: ${off}`]);
      assertRemoved(etcd, 4, [3]);
    });

    it("takes the leadership from a leaving leader before removing it", async () => {
      const etcd = played(4, [3], 3);
      let ledAt: number | undefined;
      etcd.before = (what) => {
        if (what === removalTask(3)) ledAt = etcd.leader;
        return undefined;
      };
      await finishesInNoTime(() => etcd.up());
      const first = version === "3.2.32" ? off : move;
      assert.deepEqual(
        etcd.told.map((message) => message.slice(message.indexOf(": ") + 2)),
        version === "3.2.32" ? [first, removalTask(3)] : [first, removalTask(3), off],
      );
      assert.equal(ledAt, 0);
      assertRemoved(etcd, 4, [3]);
    });

    it("waits for a new leader before removing a leader that an interrupted run has already stopped", async () => {
      for (const [handsOverAfter, least] of [
        [10_000, 10],
        [Infinity, 40],
      ] as const) {
        const etcd = played(4, [3], 3);
        etcd.host(3).pod = false;
        if (handsOverAfter < Infinity) setTimeout(() => etcd.elect(), handsOverAfter);
        const begun = Date.now();
        const removedAt: [seconds: number, leader: number | undefined][] = [];
        etcd.before = (what) => {
          if (what === removalTask(3)) removedAt.push([(Date.now() - begun) / 1000, etcd.leader]);
          return undefined;
        };
        await finishesInNoTime(() => etcd.up());
        assert.equal(removedAt.length, 1);
        const [seconds = 0, leader] = removedAt[0] ?? [];
        assert.ok(seconds >= least && seconds < least + 10, `removed after ${seconds} s`);
        assert.equal(leader, handsOverAfter < Infinity ? 0 : 3);
        assertRemoved(etcd, 4, [3]);
      }
    });

    it("stops the leader's pod if a newer etcdctl finds that etcd lacks `move-leader`", async () => {
      const etcd = played(4, [3], 3);
      const file = new URL("../../fixtures/etcdctl/v3.4-move-leader-of-3.2.txt", import.meta.url);
      const stdout = readFileSync(file, "utf8");
      etcd.before = (what) => (what === move ? { code: 1, stdout } : undefined);
      const steps = etcd.plan();
      const to = memberIdOf(0);
      const first: Step = { do: "move-leader", host: master(3), member: memberIdOf(3), to, title: "", commands: [] };
      await finishesInNoTime(() => etcd.up([first, ...steps.filter((step) => !/-leader$/.test(step.do))]));
      assert.deepEqual(etcd.told.slice(0, 3), [
        `${master(3)}: ${move}`,
        `${master(3)}: ${off}`,
        `${master(0)}: ${removalTask(3)}`,
      ]);
      assert.match(
        etcd.said.join("\n"),
        /stopping etcd on master-3\.example\.com gracefully, .* \(this etcdctl has no move-leader command\)/,
      );
      assertRemoved(etcd, 4, [3]);
    });

    it("checks again and retries if the response is lost before the removal took effect", async () => {
      const etcd = played(4, [3]);
      etcd.before = (what) =>
        what === removalTask(3) && countCommands(etcd, removalTask(3)) === 1 ? etcd.lost(what) : undefined;
      await finishesInNoTime(() => etcd.up());
      assert.equal(countCommands(etcd, removalTask(3)), 2);
      assert.match(
        etcd.said.join("\n"),
        /`etcdctl member remove` on master-0\.example\.com gave no answer; reading the member list/,
      );
      assertRemoved(etcd, 4, [3]);
    });

    it("repeats nothing if the response is lost after the removal took effect", async () => {
      const etcd = played(4, [3]);
      etcd.after = (what) => (what === removalTask(3) ? etcd.lost(what) : undefined);
      await finishesInNoTime(() => etcd.up());
      assert.equal(countCommands(etcd, removalTask(3)), 1);
      assertRemoved(etcd, 4, [3]);
    });

    it("lists the members through another host if the queried one is lost, and still waits until all are healthy", async () => {
      for (const away of [20_000, Infinity]) {
        const etcd = played(4, [3]);
        etcd.after = (what) => {
          if (what !== removalTask(3)) return undefined;
          const host = etcd.host(0);
          host.reachable = false;
          if (away < Infinity) setTimeout(() => (host.reachable = true), away);
          return etcd.lost(what);
        };
        if (away < Infinity) {
          await finishesInNoTime(() => etcd.up());
          assertRemoved(etcd, 4, [3]);
        } else
          assert.match(
            await failureWithFakeClock(() => etcd.up()),
            /^Timed out after 9\d s waiting until etcd is stable, with a member count of 3 and every member healthy\. Last status: master-0\.example\.com: .*no route to host/,
          );
        assert.equal(countCommands(etcd, removalTask(3)), 1);
      }
    });

    it("waits for a remaining member that becomes unhealthy a second after the removal", async () => {
      const etcd = played(4, [3]);
      const host = etcd.host(1);
      let endedAt = 0;
      etcd.after = (what) => {
        if (what === removalTask(3)) {
          setTimeout(() => (host.ill = "failed to commit proposal"), 1000);
          setTimeout(() => (host.ill = ""), 15_000);
          endedAt = Date.now() + 15_000;
        } else assert.ok(Date.now() >= endedAt + 2000, what);
        return undefined;
      };
      await finishesInNoTime(() => etcd.up());
      assertRemoved(etcd, 4, [3]);
    });

    it("succeeds without a command if someone else has removed the member in the meantime", async () => {
      const etcd = played(4, [3]);
      const steps = etcd.plan();
      etcd.remove(3);
      await finishesInNoTime(() => etcd.up(steps));
      assert.deepEqual(etcd.told, [`${master(3)}: ${off}`]);
      assertRemoved(etcd, 4, [3]);
    });

    it("retries with growing pauses while etcd reports `unhealthy cluster` after a restart", async () => {
      const etcd = played(4, [3]);
      const begun = Date.now();
      const at: number[] = [];
      etcd.before = (what) => {
        if (what !== removalTask(3)) return undefined;
        at.push(Math.round((Date.now() - begun) / 1000));
        return Date.now() - begun < 5000 ? { code: 1, stdout: "Error:  etcdserver: unhealthy cluster\n" } : undefined;
      };
      await finishesInNoTime(() => etcd.up());
      const pauses = at.slice(1).map((second, n) => second - (at[n] ?? 0));
      assert.deepEqual(
        pauses,
        pauses.toSorted((a, b) => a - b),
      );
      assert.ok(at.length >= 3 && at.length <= 5, at.join());
      assertRemoved(etcd, 4, [3]);
    });

    it("fails with etcd's message if `unhealthy cluster` lasts for 90 s", async () => {
      const etcd = played(4, [3]);
      const begun = Date.now();
      etcd.before = (what) =>
        what === removalTask(3) ? { code: 1, stdout: "Error:  etcdserver: unhealthy cluster\n" } : undefined;
      const message = await failureWithFakeClock(() => etcd.up());
      assert.match(
        message,
        /^Timed out after \d+ s waiting until etcd member ed4f0efd277d7599 is removed\. Last status: .*unhealthy cluster/,
      );
      assert.ok(Date.now() - begun < 130_000);
      assert.deepEqual(etcd.removed, []);
    });

    it("fails at once on a permanent error", async () => {
      const etcd = played(4, [3]);
      etcd.before = (what) =>
        what === removalTask(3) ? { code: 1, stdout: "Error: etcdserver: permission denied\x1b[2J\n" } : undefined;
      const begun = Date.now();
      assert.equal(
        await failureWithFakeClock(() => etcd.up()),
        `Could not remove the etcd member of ${master(3)} (${memberIdOf(3)}). \`etcdctl member remove\` on ${master(0)} reported: Error: etcdserver: permission denied\\x1b[2J. Fix the problem that etcdctl reported, then try again.`,
      );
      assert.ok(Date.now() - begun < 5000);
      assert.equal(countCommands(etcd, removalTask(3)), 1);
    });

    it("waits for a remaining member that is unhealthy for a few seconds", async () => {
      const etcd = played(4, [3]);
      const steps = etcd.plan();
      const host = etcd.host(1);
      host.ill = "failed to commit proposal: context deadline exceeded";
      setTimeout(() => (host.ill = ""), 20_000);
      await finishesInNoTime(() => etcd.up(steps));
      assert.equal(countCommands(etcd, removalTask(3)), 1);
      assertRemoved(etcd, 4, [3]);
    });

    it("refuses at once, and sends no command, if etcd has an alarm", async () => {
      const etcd = played(4, [3]);
      const steps = etcd.plan();
      etcd.host(1).alarm = "NOSPACE";
      etcd.host(0).alarm = "NOSPACE";
      const begun = Date.now();
      const error = await withFakeClock(() => etcd.up(steps));
      assert.equal(error?.name, "Refusal");
      assert.match(
        error.message,
        /^The etcd member of master-3\.example\.com \(ed4f0efd277d7599\) was not removed, .*\n- .*NOSPACE/,
      );
      assert.ok(Date.now() - begun < 5000);
      assert.deepEqual(etcd.told, []);
    });

    describe("going from five members to three", () => {
      it("stops a removed member's etcd before removing the next member", async () => {
        const etcd = played(5, [3, 4]);
        await finishesInNoTime(() => etcd.up());
        assert.deepEqual(etcd.told, [
          `${master(0)}: ${removalTask(3)}`,
          `${master(3)}: ${off}`,
          `${master(0)}: ${removalTask(4)}`,
          `${master(4)}: ${off}`,
        ]);
        assertRemoved(etcd, 5, [3, 4]);
      });

      it("refuses the second removal if a remaining member becomes unhealthy, and finishes it after the repair", async () => {
        const etcd = played(5, [3, 4]);
        const host = etcd.host(2);
        etcd.after = (what) => {
          if (what === off) host.ill = "failed to commit proposal: context deadline exceeded";
          return undefined;
        };
        const begun = Date.now();
        const error = await withFakeClock(() => etcd.up());
        assert.equal(error?.name, "Refusal");
        assert.match(
          error.message,
          /^The etcd member of master-4\.example\.com \(a3f1c5e7d9b8240a\) was not removed, because a safety check failed\.\n- .*master-2\.example\.com \(fd422379fda50e48\) is not healthy/,
        );
        assert.ok(Date.now() - begun > 85_000 && Date.now() - begun < 130_000, `${Date.now() - begun}`);
        assert.deepEqual(etcd.members, [0, 1, 2, 4]);
        assert.equal(etcd.hosts[3]?.pod, false);
        assert.equal(countCommands(etcd, removalTask(4)), 0);
        etcd.after = () => undefined;
        host.ill = "";
        await finishesInNoTime(() => etcd.up());
        assert.equal(countCommands(etcd, removalTask(3)), 1);
        assertRemoved(etcd, 5, [3, 4]);
      });

      it("requires a leaving member that has died in the meantime to go first, as the next run plans", async () => {
        const etcd = played(5, [3, 4]);
        const steps = etcd.plan();
        etcd.host(4).ill = "failed to commit proposal: context deadline exceeded";
        assert.match(
          await failureWithFakeClock(() => etcd.up(steps)),
          /not safe to remove master-3\.example\.com from etcd before master-4/,
        );
        assert.deepEqual(etcd.told, []);
        await finishesInNoTime(() => etcd.up());
        assert.deepEqual(etcd.removed, [memberIdOf(4), memberIdOf(3)]);
        assertRemoved(etcd, 5, [3, 4]);
      });

      it("transfers leadership first if the next leaving member has just been elected", async () => {
        const etcd = played(5, [3, 4], 4);
        const ledAt: Record<string, number | undefined> = {};
        etcd.before = (what) => {
          if (what.startsWith("removing")) ledAt[what] = etcd.leader;
          return undefined;
        };
        const steps = etcd.plan();
        etcd.leader = 3;
        await finishesInNoTime(() => etcd.up(steps));
        assert.notEqual(ledAt[removalTask(3)], 3);
        assert.notEqual(ledAt[removalTask(4)], 4);
        assertRemoved(etcd, 5, [3, 4]);
      });
    });

    describe("reaches the same state, with one removal per member, after a kill before or after any command", () => {
      for (const [count, leaving, leader] of [
        [4, [3], 0],
        [4, [3], 3],
        [5, [3, 4], 4],
      ] as const)
        it(`from ${count} members to ${count - leaving.length}, with ${master(leader)} as the leader`, async () => {
          const change = purging(removalPlanOf(count, leaving).change);
          const undisturbed = new FakeEtcd(version, count, change, leader);
          await finishesInNoTime(() => undisturbed.up());
          for (const at of sampleOf([...undisturbed.told.keys()]))
            for (const when of ["before", "after"] as const) {
              const etcd = new FakeEtcd(version, count, change, leader);
              etcd[when] = () => {
                if (etcd.told.length <= at) return undefined;
                etcd.dead = true;
                return new Error("killed");
              };
              await failureWithFakeClock(() => etcd.up());
              etcd.dead = false;
              etcd[when] = () => undefined;
              // Commands that the killed run had already sent continue on the host.
              mock.timers.tick(10_000);
              await finishesInNoTime(() => etcd.up());
              assertRemoved(etcd, count, leaving);
              assert.deepEqual(etcd.removed.toSorted(), leaving.map(memberIdOf).toSorted());
              assert.ok(leaving.every((n) => etcd.hosts[n]?.data === false));
            }
        });
    });

    it("removes an unstarted member and the member of a dead host without contacting the host", async () => {
      for (const away of [true, false]) {
        const { change } = removalPlanOf(5, [3, 4], [`host-gone:${master(4)}`]);
        const etcd = new FakeEtcd(version, 5, change);
        const host = etcd.host(4);
        host.reachable = !away;
        host.started = away;
        await finishesInNoTime(() => etcd.up());
        assert.deepEqual(etcd.removed, [memberIdOf(4), memberIdOf(3)]);
        assert.deepEqual(etcd.members, [0, 1, 2]);
        assert.equal(
          etcd.told.some((message) => message.startsWith(master(4))),
          !away,
        );
      }
    });

    it("sets the data aside if that is configured, but never while a remaining host still lists the member", async () => {
      const change = purging(removalPlanOf(4, [3]).change);
      const etcd = new FakeEtcd(version, 4, change);
      const step = etcd.plan().find((step) => step.do === "set-aside-data") ?? assert.fail();
      assert.match(
        await failureWithFakeClock(() => etcd.up([step])),
        /was not renamed\. master-0\.example\.com still lists master-3\.example\.com as etcd member ed4f/,
      );
      assert.deepEqual(etcd.told, []);
      await finishesInNoTime(() => etcd.up());
      assert.equal(countCommands(etcd, aside), 1);
      assertRemoved(etcd, 4, [3]);
    });
  });

describe("does not stop an etcd 3.2 leader first if too few other members would remain", () => {
  it("going from two members to one, the removal itself ends the leadership, as the plan says", async () => {
    const { change } = removalPlanOf(2, [1], ["below-three-masters"]);
    const etcd = new FakeEtcd("3.2.32", 2, change, 1);
    assert.match(
      etcd.plan()[0]?.title ?? "",
      /^repeat the safety checks, remove etcd member .*, which is the leader, /,
    );
    await finishesInNoTime(() => etcd.up());
    assert.deepEqual(
      etcd.told.filter((message) => !message.endsWith(move)),
      [`${master(0)}: ${removalTask(1)}`, `${master(1)}: ${off}`],
    );
    assertRemoved(etcd, 2, [1]);
  });
  it("neither stops nor removes the leader if a remaining member becomes unhealthy before the stop", async () => {
    const etcd = new FakeEtcd("3.2.32", 4, removalPlanOf(4, [3]).change, 3);
    const steps = etcd.plan();
    assert.equal(steps[0]?.do, "stop-leader");
    etcd.host(0).ill = "failed to commit proposal: context deadline exceeded";
    const error = await withFakeClock(() => etcd.up(steps));
    assert.equal(error?.name, "Refusal");
    assert.match(
      error.message,
      /^The etcd leader on master-3\.example\.com .* was not stopped, because a safety check failed\.\n- .*master-0\.example\.com/,
    );
    assert.deepEqual(etcd.told, []);
  });
  it("never stops the leader of two members, even if a step requests it", async () => {
    const etcd = new FakeEtcd("3.2.32", 2, removalPlanOf(2, [1], ["below-three-masters"]).change, 1);
    const stop: Step = { do: "stop-leader", host: master(1), member: memberIdOf(1), title: "stop" };
    assert.match(
      await failureWithFakeClock(() => etcd.up([stop])),
      /Only 1 of 2 members would be healthy, but quorum needs 2\./,
    );
    assert.deepEqual(etcd.told, []);
  });
});

const fourMembers = (leader = 0) => new FakeEtcd("3.4.27", 4, removalPlanOf(4, [3]).change, leader);
const removalOf = (etcd: FakeEtcd): Step[] => etcd.plan().filter((step) => step.do === "remove-member");

describe("before a failed removal is tried again", () => {
  it("the safety checks are repeated on fresh facts", async () => {
    const etcd = fourMembers();
    etcd.before = () => {
      etcd.host(0).alarm = "NOSPACE";
      etcd.before = () => undefined;
      return { code: 1, stdout: "Error: etcdserver: request timed out" };
    };
    assert.match(await failureWithFakeClock(() => etcd.up()), /was not removed, because a safety check failed/);
    assert.deepEqual([etcd.told, etcd.removed], [[`${master(0)}: ${removalTask(3)}`], []]);
  });

  it("the member list must be readable, and shows whether the removal has worked", async () => {
    const etcd = fourMembers();
    const setReachable = (reachable: boolean) => [0, 1, 2].forEach((n) => (etcd.host(n).reachable = reachable));
    etcd.after = (what) => {
      setReachable(false);
      setTimeout(setReachable, 10_000, true);
      return etcd.lost(what);
    };
    await finishesInNoTime(() => etcd.up(removalOf(etcd)));
    assert.deepEqual([etcd.told, etcd.members], [[`${master(0)}: ${removalTask(3)}`], [0, 1, 2]]);
  });
});

describe("a removal is not tried again after", () => {
  const failed = new RemoteError({ host: master(0), what: "removing", outcome: "failed", seen: "sudo: not allowed" });
  for (const [what, error] of Object.entries({ "a failed command": failed, "an error of this run": new Error("bug") }))
    it(what, async () => {
      const etcd = fourMembers();
      etcd.before = () => error;
      assert.equal(await withFakeClock(() => etcd.up()), error);
      assert.equal(etcd.told.length, 1);
    });
});

describe("a member whose state has changed since the plan was made", () => {
  const [transfer, removal] = [`${master(3)}: ${move}`, `${master(0)}: ${removalTask(3)}`];
  /** Returns the commands, each with the seconds after which it was sent. */
  async function commandsOfRemoval(etcd: FakeEtcd, arrange: () => unknown): Promise<[string, number][]> {
    const [steps, begun, sentAt] = [removalOf(etcd), Date.now(), [] as number[]];
    arrange();
    etcd.before = () => void sentAt.push((Date.now() - begun) / 1000);
    await finishesInNoTime(() => etcd.up(steps));
    return etcd.told.map((command, n) => [command, sentAt[n] ?? NaN]);
  }

  it("is asked once to give up a new leadership, even if it is elected again", async () => {
    const etcd = fourMembers();
    etcd.after = (what) => {
      if (what === move) setTimeout(() => (etcd.leader = 3), 1500);
      return undefined;
    };
    assert.deepEqual(await commandsOfRemoval(etcd, () => (etcd.leader = 3)), [
      [transfer, 0],
      [removal, 2],
    ]);
  });

  it("is given 40 s to step down if it is an unhealthy leader, and is not asked to", async () => {
    const etcd = fourMembers();
    const arrange = () => ([etcd.leader, etcd.host(3).ill] = [3, "slow disk"]);
    assert.deepEqual(await commandsOfRemoval(etcd, arrange), [[removal, 41]]);
  });

  it("is removed at once, after one check of its two needs, if it is no longer the leader", async () => {
    const etcd = fourMembers(3);
    assert.deepEqual(await commandsOfRemoval(etcd, () => (etcd.leader = 1)), [[removal, 0]]);
    assert.equal(etcd.checkedNeeds, 2);
  });

  it("is removed at once if it is an unhealthy follower, even during an election", async () => {
    const etcd = fourMembers();
    const arrange = () => {
      [etcd.leader, etcd.host(3).ill] = [undefined, "slow disk"];
      setTimeout(() => etcd.elect(), 20_000);
    };
    assert.deepEqual(await commandsOfRemoval(etcd, arrange), [[removal, 0]]);
  });
});

describe("etcd counts as stable", () => {
  /** Waits for the first `count` members after master 3's removal. Returns the seconds that this took. */
  async function secondsUntilStable(etcd: FakeEtcd, count = 3): Promise<number> {
    const begun = Date.now();
    let seconds = NaN;
    await finishesInNoTime(async () => {
      await waitForStableEtcd(etcd.context(), remainingMembers(count, []).map(memberIdOf));
      seconds = (Date.now() - begun) / 1000;
    });
    return seconds;
  }

  it("after two checks 2 s apart, in whichever order the members are listed", async () => {
    const etcd = fourMembers();
    etcd.members = [2, 0, 1];
    assert.equal(await secondsUntilStable(etcd), 2);
  });

  it("if a member has not started, but leaves too", async () => {
    const etcd = fourMembers();
    etcd.host(3).started = false;
    assert.equal(await secondsUntilStable(etcd, 4), 2);
  });

  const faults: Record<string, (etcd: FakeEtcd) => unknown> = {
    "a member still lists the removed one": (etcd) => (etcd.host(1).believes = { members: [0, 1, 2, 3] }),
    "a member is unhealthy": (etcd) => (etcd.host(1).ill = "slow disk"),
    "a member cannot be queried": (etcd) => (etcd.host(1).reachable = false),
    "the members report different leaders": (etcd) => (etcd.host(1).believes = { leader: 1 }),
    "there is no leader": (etcd) => (etcd.leader = undefined),
    "the removed member is still reported as the leader": (etcd) => (etcd.leader = 3),
  };
  for (const [fault, arrange] of Object.entries(faults))
    it(`not while ${fault}`, async () => {
      const etcd = fourMembers();
      etcd.remove(3);
      arrange(etcd);
      setTimeout(() => ([etcd.leader, etcd.hosts[1]] = [0, etcd.host(0)]), 5000);
      assert.equal(await secondsUntilStable(etcd), 8);
    });

  it("not while a member that this change does not remove has not started", async () => {
    const etcd = new FakeEtcd("3.4.27", 5, removalPlanOf(4, [3]).change);
    etcd.host(4).started = false;
    setTimeout(() => (etcd.host(4).started = true), 5000);
    assert.equal(await secondsUntilStable(etcd, 5), 8);
  });
});

describe("setting the data aside", () => {
  const folders = { ...defaultEtcdFolders, wal: "/srv/wal" };
  const setAside = (etcd: FakeEtcd) =>
    setAsideData(etcd.context(), { do: "set-aside-data", host: master(3), folders, title: "" });
  const afterRemoval = (): FakeEtcd => Object.assign(fourMembers(), { members: [0, 1, 2] });

  it("renames the planned folders on the removed host, with the run's ID", async () => {
    const etcd = afterRemoval();
    await setAside(etcd);
    const paths = ["/srv/wal", "/var/lib/etcd/member"];
    assert.deepEqual([etcd.told, etcd.unpermitted], [[`${master(3)}: ${aside}`], []]);
    assert.deepEqual(etcd.scripts, [renameEtcdDataScript(paths, ".removed-run", "/etc/origin/node/pods/etcd.yaml")]);
  });

  for (const [fault, state, error] of [
    ["still lists the member", { believes: { members: [0, 1, 2, 3] } }, { code: "member-not-removed" }],
    ["cannot be queried", { reachable: false }, /was not renamed\. .*master-2\S+ did not return the member list/],
  ] as const)
    it(`renames nothing if only the last remaining host ${fault}`, async () => {
      const etcd = afterRemoval();
      Object.assign(etcd.host(2), state);
      await assert.rejects(setAside(etcd), error);
      assert.deepEqual(etcd.told, []);
    });
});
