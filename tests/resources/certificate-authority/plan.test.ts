import assert from "node:assert/strict";
import { beforeEach, describe, it } from "node:test";
import { caDriftNotes, findCaHolders, currentCaHolder } from "../../../providers/actions/ca-holders.ts";
import type { ArchivedCa } from "../../../providers/cluster/archive/archived-ca.ts";
import type { MasterFacts } from "../../../providers/cluster/master/facts.ts";
import { extraCaFolders } from "../../../providers/cluster/paths.ts";
import { withLeaving, withStaying } from "../../../providers/engine/model/change-edits.ts";
import type { Step } from "../../../providers/engine/model/step.ts";
import type { Change, World } from "../../../providers/engine/model/world.ts";
import { Refusal, FactsUnavailable } from "../../../providers/formats/text/refusal.ts";
import { planCaHandOvers } from "../../../providers/resources/certificate-authority/plan.ts";
import { fc } from "../../support/fast-check.ts";
import {
  archivedCaOf,
  caFactsAt,
  changeWithout,
  healthyWorld,
  inventoryOfFile,
  inventoryText,
  master,
  removalPlanOf,
  sha256OfText,
  replaceOrThrow,
  unreachable,
  withMaster,
  worldAfter,
} from "../../support/world.ts";

type HandOverOrder = Step<"hand-over">;
const [serial, etcdSerialPath, slip] = [
  "/etc/origin/master/ca.serial.txt",
  "/etc/etcd/ca/serial",
  "/etc/origin/master/etc/etcd/ca/serial",
] as const;
const fourth = removalPlanOf(4, [0]);
/** Formats each step as `authority serial source>target`. A source is a master's number or an archive's day. */
const summarizeHandOvers = (world: World, change: Change): string[] =>
  planCaHandOvers(world, change).map((step) => {
    assert.ok(step.do === "hand-over");
    return `${step.authority} ${step.serial} ${sourceOf(step)}>${numberIn(step.host)}`;
  });
const sourceOf = ({ from }: HandOverOrder): string => {
  if ("made" in from) return "new";
  return "host" in from ? numberIn(from.host) : from.archive.takenAt.slice(0, 10);
};
const numberIn = (host: string): string => /\d/.exec(host)?.[0] ?? "";
/** Sets the CAs that each master holds, by the master's number. Masters that are not listed hold none. */
function withCaHolders(world: World, held: Readonly<Record<number, MasterFacts["authority"]>>): World {
  return Object.keys(world.hosts).reduce(
    (state, name) =>
      "unreachable" in (state.hosts[name] ?? {})
        ? state
        : withMaster(state, name, { authority: held[Number(numberIn(name))] ?? [] }),
    world,
  );
}
const worldAfterPlan = (world: World, change: Change): World =>
  planCaHandOvers(world, change).reduce(worldAfter, world);
const withInventory = (world: World, edit: (text: string) => string): World => ({
  ...world,
  inventory: inventoryOfFile("/srv/stack/hosts", edit(inventoryText(4))),
});
const withArchives = (world: World, n: number, ...archives: ArchivedCa[]): World => ({
  ...world,
  archives: { ...world.archives, [master(n)]: archives },
});
/** Reorders the [etcd] group. */
const etcdGroup = (numbers: readonly number[]) => (text: string) =>
  replaceOrThrow(
    text,
    "[etcd]\nmaster-[0:3].example.com\n",
    `[etcd]\n${numbers.map((n) => `${master(n)}\n`).join("")}`,
  );

describe("the first master leaves", () => {
  const { world, change } = fourth;
  let steps: Step[];
  beforeEach(() => void (steps = planCaHandOvers(world, change)));
  it("the serial goes to all remaining masters, the successor first, and etcd's CA goes to the successor", () =>
    assert.deepEqual(summarizeHandOvers(world, change), [
      "openshift 1F 0>1",
      "openshift 1F 0>2",
      "openshift 1F 0>3",
      "etcd 0A 0>1",
    ]));
  it("the titles show the CA, its serial and its source, and the commands show the destination", () => {
    const [first, last] = [steps[0], steps[3]];
    assert.equal(
      first?.title,
      "copy the serial number counter of OpenShift's CA (ca.serial.txt), now at 1F, from master-0.example.com (/etc/origin/master/ca.serial.txt) to master-1.example.com, and sign a test certificate",
    );
    assert.equal(
      last?.title,
      "copy etcd's CA (/etc/etcd/ca) with its serial number counter at 0A from master-0.example.com (/etc/etcd/ca) to master-1.example.com, and sign a test certificate",
    );
    assert.match(
      last.commands?.join("\n") ?? "",
      /openssl ca .*\n.*mv .*generated_certs; mv .*\/etc\/etcd\/ca +# on the receiving host: .*$/,
    );
  });
  it("the commands name the source, and the files of each CA", () =>
    assert.deepEqual(
      [steps[0], steps[3]].map((step) => step?.commands?.[0]?.replace(/ +#.*/, "")),
      ["ca.serial.txt", "ca generated_certs"].map((files) => `tar on ${master(0)} | tar -x ${files}`),
    ));
  it("each step identifies the copied files by their digest", () => {
    const last = steps[3];
    assert.ok(last?.do === "hand-over");
    assert.deepEqual(
      [last.place, last.digest, last.from],
      [etcdSerialPath, sha256OfText("the tree of 0A"), { host: master(0) }],
    );
  });
  it("after the steps, the plan is empty and the successor holds both CAs", () => {
    const done = worldAfterPlan(world, change);
    assert.deepEqual(summarizeHandOvers(done, change), []);
    assert.deepEqual(
      [currentCaHolder(done, change, "openshift"), currentCaHolder(done, change, "etcd")],
      [master(1), master(1)],
    );
  });
  it("after a kill at any step, the next run does the remaining steps", () => {
    for (const n of steps.keys()) {
      const killed = steps.slice(0, n).reduce(worldAfter, world);
      assert.equal(summarizeHandOvers(killed, change).length, steps.length - n);
      assert.deepEqual(summarizeHandOvers(worldAfterPlan(killed, change), change), []);
    }
  });
  it("nothing is planned if a different master leaves", () => {
    const { world: state, change: last } = removalPlanOf(4, [3]);
    assert.deepEqual(summarizeHandOvers(state, last), []);
  });
  it("the third master is the successor if the first two leave", () => {
    const { world: state, change: two } = removalPlanOf(5, [0, 1]);
    assert.deepEqual(summarizeHandOvers(state, two), [
      "openshift 1F 0>2",
      "openshift 1F 0>3",
      "openshift 1F 0>4",
      "etcd 0A 0>2",
    ]);
  });
});

describe("choosing the source and the target of a hand-over", () => {
  const { world, change } = fourth;
  const cases: [what: string, held: Record<number, MasterFacts["authority"]>, steps: string[]][] = [
    ["nobody", {}, []],
    ["identical CAs", { 0: [caFactsAt(etcdSerialPath, "0A")], 1: [caFactsAt(etcdSerialPath, "0A")] }, []],
    [
      "the same serial but different files",
      {
        0: [caFactsAt(etcdSerialPath, "0A")],
        1: [caFactsAt(etcdSerialPath, "0A", { digest: sha256OfText("half") })],
      },
      ["etcd 0A 0>1"],
    ],
    [
      "the successor has an older serial",
      { 0: [caFactsAt(etcdSerialPath, "0A")], 1: [caFactsAt(etcdSerialPath, "09")] },
      ["etcd 0A 0>1"],
    ],
    [
      "the successor has a newer serial",
      { 0: [caFactsAt(etcdSerialPath, "0A")], 1: [caFactsAt(etcdSerialPath, "0B")] },
      [],
    ],
    [
      "serials are compared as numbers, not as text",
      { 0: [caFactsAt(etcdSerialPath, "9")], 1: [caFactsAt(etcdSerialPath, "10")] },
      [],
    ],
    [
      "serials beyond 2^64",
      {
        0: [caFactsAt(etcdSerialPath, "FFFFFFFFFFFFFFFFFE")],
        1: [caFactsAt(etcdSerialPath, "FFFFFFFFFFFFFFFFFF")],
      },
      [],
    ],
    [
      "another remaining master has a newer serial",
      { 0: [caFactsAt(etcdSerialPath, "0A")], 2: [caFactsAt(etcdSerialPath, "0B")] },
      ["etcd 0B 2>1"],
    ],
    ["only another remaining master has the CA", { 2: [caFactsAt(etcdSerialPath, "0B")] }, ["etcd 0B 2>1"]],
    ["the leaving master has a misplaced CA", { 0: [caFactsAt(slip, "0A")] }, ["etcd 0A 0>1"]],
    [
      "the leaving master's misplaced CA is newer",
      { 0: [caFactsAt(etcdSerialPath, "01"), caFactsAt(slip, "0A")] },
      ["etcd 0A 0>1"],
    ],
    ["the successor's misplaced CA is newer", { 0: [caFactsAt(etcdSerialPath, "01")], 1: [caFactsAt(slip, "0A")] }, []],
    [
      "the successor's CA has no key",
      { 0: [caFactsAt(etcdSerialPath, "01")], 1: [caFactsAt(etcdSerialPath, "0A", { key: false })] },
      ["etcd 01 0>1"],
    ],
    [
      "the successor's serial is corrupt",
      { 0: [caFactsAt(etcdSerialPath, "01")], 1: [caFactsAt(etcdSerialPath, "0x")] },
      ["etcd 01 0>1"],
    ],
    [
      "some remaining masters have an older serial, or none",
      { 0: [caFactsAt(serial, "1F")], 1: [caFactsAt(serial, "1F")], 2: [caFactsAt(serial, "1E")] },
      ["openshift 1F 0>2", "openshift 1F 0>3"],
    ],
    [
      "a remaining master has the newest serial",
      { 0: [caFactsAt(serial, "1F")], 2: [caFactsAt(serial, "20")] },
      ["openshift 20 2>1", "openshift 20 2>3"],
    ],
    ["the successor has the newest serial", { 0: [caFactsAt(serial, "1F")], 1: [caFactsAt(serial, "20")] }, []],
    ["all have the same serial", Object.fromEntries([0, 1, 2, 3].map((n) => [n, [caFactsAt(serial, "1F")]])), []],
  ];
  for (const [what, held, steps] of cases)
    it(what, () => {
      const state = withCaHolders(world, held);
      assert.deepEqual(summarizeHandOvers(state, change), steps);
      assert.deepEqual(summarizeHandOvers(worldAfterPlan(state, change), change), []);
    });

  it("the step has the path of the copy that is used as the source", () => {
    const step = planCaHandOvers(withCaHolders(world, { 0: [caFactsAt(slip, "0A")] }), change)[0];
    assert.ok(step?.do === "hand-over");
    assert.equal(step.place, slip);
    assert.match(
      step.title,
      /from master-0\.example\.com \(\/etc\/origin\/master\/etc\/etcd\/ca\) to master-1\.example\.com,/,
    );
  });
  it("the step reports the serial that it replaces", () => {
    const state = withCaHolders(world, {
      0: [caFactsAt(etcdSerialPath, "0A")],
      1: [caFactsAt(etcdSerialPath, "09")],
    });
    assert.match(
      planCaHandOvers(state, change)[0]?.title ?? "",
      /, keep a copy of the CA files that are replaced \(counter at 09\), and sign/,
    );
  });
  it("if a holder in the middle leaves and serials are equal, the first host in the inventory is the source", () => {
    const middle = removalPlanOf(4, [2]);
    const state = withCaHolders(middle.world, {
      2: [caFactsAt(etcdSerialPath, "0A"), caFactsAt(serial, "1F")],
    });
    assert.deepEqual(summarizeHandOvers(state, middle.change), [
      "openshift 1F 2>0",
      "openshift 1F 2>1",
      "openshift 1F 2>3",
      "etcd 0A 2>0",
    ]);
    const [first = assert.fail()] = planCaHandOvers(state, middle.change);
    assert.deepEqual(summarizeHandOvers(worldAfter(state, first), middle.change), [
      "openshift 1F 0>1",
      "openshift 1F 0>3",
      "etcd 0A 2>0",
    ]);
    assert.deepEqual(summarizeHandOvers(worldAfterPlan(state, middle.change), middle.change), []);
  });
  it("a different copy on a leaving last master does not replace the first master's CA", () => {
    const last = removalPlanOf(4, [3]);
    const state = withCaHolders(last.world, {
      0: [caFactsAt(etcdSerialPath, "0A")],
      3: [caFactsAt(etcdSerialPath, "0A", { digest: sha256OfText("half") })],
    });
    assert.deepEqual(summarizeHandOvers(state, last.change), []);
  });
  it("a remaining holder that is not first in the inventory keeps the CA when another master leaves", () => {
    const last = removalPlanOf(4, [3]);
    assert.deepEqual(
      summarizeHandOvers(withCaHolders(last.world, { 1: [caFactsAt(etcdSerialPath, "0A")] }), last.change),
      [],
    );
  });

  describe("the inventory's order decides the successor", () => {
    it("a different first host in [etcd] gives a different successor", () => {
      const state = withInventory(world, etcdGroup([0, 3, 2, 1]));
      assert.deepEqual(summarizeHandOvers(state, change).at(-1), "etcd 0A 0>3");
      assert.deepEqual(summarizeHandOvers(state, change).slice(0, 3), summarizeHandOvers(world, change).slice(0, 3));
    });
    it("the first host in the inventory is chosen among equal holders", () => {
      const state = withInventory(world, etcdGroup([3, 2, 1, 0]));
      const alike = withCaHolders(state, {
        0: [caFactsAt(etcdSerialPath, "0A")],
        2: [caFactsAt(etcdSerialPath, "0A")],
      });
      assert.equal(findCaHolders(alike, change, "etcd").holder?.host, master(2));
      assert.equal(
        findCaHolders(
          withCaHolders(world, { 0: [caFactsAt(etcdSerialPath, "0A")], 2: [caFactsAt(etcdSerialPath, "0A")] }),
          change,
          "etcd",
        ).holder?.host,
        master(0),
      );
    });
    it("aliases are matched by ansible_host", () => {
      const state = withInventory(world, (text) =>
        replaceOrThrow(
          text,
          "[etcd]\nmaster-[0:3].example.com\n",
          "[etcd]\ne0 ansible_host=192.168.55.8\ne2 ansible_host=192.168.55.13\ne1 ansible_host=192.168.55.12\n",
        ),
      );
      assert.deepEqual(summarizeHandOvers(state, change).at(-1), "etcd 0A 0>2");
    });
    for (const [what, inventory] of [
      ["cannot be read", { unreachable: "ENOENT" }],
      ["cannot be parsed", inventoryOfFile("/h", "[etcd\n")],
      ["lists no hosts", inventoryOfFile("/h", "[lb]\nlb-0.example.com\n")],
    ] as const)
      it(`the declared order is used if the inventory ${what}`, () =>
        assert.deepEqual(summarizeHandOvers({ ...world, inventory }, change), summarizeHandOvers(world, change)));
  });
});

describe("the holder is gone", () => {
  const { world } = fourth;
  const change = changeWithout(4, [0], [`host-gone:${master(0)}`]);
  const gone = unreachable(world, master(0));
  const all = [caFactsAt(serial, "1F"), caFactsAt(etcdSerialPath, "0A")];
  const days = ["2026-11-22T10:00:00.000Z", "2026-11-21T10:00:00.000Z"] as const;

  it("takes the CAs from the newest archive, and shows its date and hash", () => {
    const state = withArchives(gone, 0, archivedCaOf(all, days[0]), archivedCaOf(all, days[1]));
    const steps = planCaHandOvers(state, change);
    assert.deepEqual(
      summarizeHandOvers(state, change),
      [1, 2, 3].map((n) => `openshift 1F 2026-11-22>${n}`).concat("etcd 0A 2026-11-22>1"),
    );
    assert.match(
      steps[0]?.title ?? "",
      new RegExp(
        `from the archive /srv/backups/2026-11-22\\.tar\\.gz of master-0\\.example\\.com \\(taken 2026-11-22T10:00:00\\.000Z, sha256 ${sha256OfText(days[0]).slice(0, 12)}\\) to master-1\\.example\\.com, and sign`,
      ),
    );
  });
  it("the next run finishes after a kill, and the plan is then empty", () => {
    const state = withArchives(gone, 0, archivedCaOf(all));
    const steps = planCaHandOvers(state, change);
    for (const n of steps.keys()) {
      const killed = steps.slice(0, n).reduce(worldAfter, state);
      assert.equal(summarizeHandOvers(killed, change).length, steps.length - n);
      assert.deepEqual(summarizeHandOvers(worldAfterPlan(killed, change), change), []);
    }
  });
  it("takes each of the two CAs from the newest archive that contains it", () =>
    assert.deepEqual(
      summarizeHandOvers(
        withArchives(gone, 0, archivedCaOf(all.slice(1), days[0]), archivedCaOf(all.slice(0, 1), days[1])),
        change,
      ),
      [1, 2, 3].map((n) => `openshift 1F 2026-11-21>${n}`).concat("etcd 0A 2026-11-22>1"),
    ));
  it("prefers a remaining master's serial only if it is newer", () => {
    const state = withArchives(gone, 0, archivedCaOf(all));
    const newer = withMaster(state, master(1), {
      authority: [caFactsAt(etcdSerialPath, "0B"), caFactsAt(serial, "20")],
    });
    assert.deepEqual(summarizeHandOvers(newer, change), []);
    assert.equal(
      summarizeHandOvers(withMaster(state, master(1), { authority: [caFactsAt(etcdSerialPath, "09")] }), change).at(-1),
      "etcd 0A 2026-11-20>1",
    );
  });
  it("ignores an archive whose CA differs from that of the remaining masters", () => {
    const foreign = archivedCaOf([caFactsAt(etcdSerialPath, "FF", { certificate: [sha256OfText("foreign")] })]);
    const state = withMaster(withArchives(gone, 0, foreign), master(1), {
      authority: [caFactsAt(etcdSerialPath, "01")],
    });
    assert.deepEqual(summarizeHandOvers(state, change), []);
  });
  it("uses an encrypted archive only if an identity is configured", () => {
    const archive = { ...archivedCaOf(all), stored: { sha256: sha256OfText("age"), bytes: 1 } };
    const state = withArchives(gone, 0, archive);
    assert.deepEqual(summarizeHandOvers(state, change), []);
    const backup = { ...change.settings.backup, identity: "~/age.key" };
    assert.equal(summarizeHandOvers(state, { ...change, settings: { ...change.settings, backup } }).length, 4);
  });
  it("ignores the archives of a reachable host", () => {
    const newer = archivedCaOf(all.map((authority) => ({ ...authority, serial: "FFFF" })));
    assert.deepEqual(summarizeHandOvers(withArchives(world, 0, newer), change), summarizeHandOvers(world, change));
  });
  it("plans nothing without an archive, which Preflight refuses", () =>
    assert.deepEqual(summarizeHandOvers(gone, change), []));
  it("fails with unavailable facts if the host's loss is not acknowledged", () =>
    assert.throws(
      () => planCaHandOvers(gone, fourth.change),
      (error) => error instanceof FactsUnavailable,
    ));
  it("fails with unavailable facts if a remaining master is unreachable", () =>
    assert.throws(
      () => planCaHandOvers(unreachable(world, master(2)), fourth.change),
      (error) => error instanceof FactsUnavailable,
    ));
});

describe("a refused hand-over is not planned", () => {
  it("refuses a CA that is not trusted", () => {
    const state = withMaster(fourth.world, master(3), { trust: { openshift: [], etcd: [] } });
    assert.throws(
      () => planCaHandOvers(state, fourth.change),
      (error) =>
        error instanceof Refusal &&
        !(error instanceof FactsUnavailable) &&
        /The cluster does not trust/.test(error.message),
    );
  });
});

it("for any distribution of the CAs, applying the plan leaves nothing to do and lowers no serial", () => {
  const place = fc.record({
    path: fc.constantFrom(serial, etcdSerialPath, slip),
    serial: fc.integer({ min: 1, max: 30 }),
  });
  const held = fc.array(fc.uniqueArray(place, { selector: ({ path }) => path, maxLength: 3 }), {
    minLength: 4,
    maxLength: 4,
  });
  const leaving = fc.constantFrom([0], [1], [3], [0, 2], [2, 3]);
  fc.assert(
    fc.property(held, leaving, (all, gone) => {
      const { world, change } = removalPlanOf(4, gone);
      const state = withCaHolders(
        world,
        all.map((places) => places.map((place) => caFactsAt(place.path, place.serial.toString(16)))),
      );
      const done = worldAfterPlan(state, change);
      assert.deepEqual(summarizeHandOvers(done, change), []);
      for (const name of ["openshift", "etcd"] as const) {
        const before = findCaHolders(state, change, name).holder;
        const now = findCaHolders(done, withLeaving(change, {}), name).holder;
        assert.equal(now?.serial, before?.serial);
      }
    }),
  );
});

describe("the notes that `read` reports", () => {
  const world = healthyWorld(4);
  const change = changeWithout(4, []);
  const recorded = { openshift: master(0), etcd: master(0) };
  it("reports nothing if the holders are as recorded, or if nothing is recorded yet", () => {
    assert.deepEqual(caDriftNotes(world, change, recorded), []);
    assert.deepEqual(caDriftNotes(world, change, undefined), []);
    assert.deepEqual(caDriftNotes(world, change, { openshift: "", etcd: "" }), []);
  });
  it("reports a lost CA", () =>
    assert.deepEqual(
      caDriftNotes(withMaster(world, master(0), { authority: [caFactsAt(etcdSerialPath, "0A")] }), change, recorded),
      [
        `${master(0)} no longer has ca.serial.txt, the serial number file of OpenShift's CA. No other configured host has a complete copy. Restore what is missing from a backup.`,
      ],
    ));
  it("reports a CA that was moved manually", () =>
    assert.deepEqual(
      caDriftNotes(
        withCaHolders(world, { 0: [caFactsAt(serial, "1F")], 2: [caFactsAt(etcdSerialPath, "0A")] }),
        change,
        recorded,
      ),
      [
        `${master(0)} no longer has etcd's CA (/etc/etcd/ca). ${master(2)} has the newest copy. Before you run an openshift-ansible playbook, make sure that the first host of [etcd] in the inventory has the newest copy.`,
      ],
    ));
  it("treats a CA without its key as lost", () =>
    assert.equal(
      caDriftNotes(
        withCaHolders(world, { 0: [caFactsAt(serial, "1F"), caFactsAt(etcdSerialPath, "0A", { key: false })] }),
        change,
        recorded,
      ).length,
      1,
    ));
  it("does not report a loss if the holder is unreachable or no longer declared", () => {
    assert.deepEqual(caDriftNotes(unreachable(world, master(0)), change, recorded), []);
    const { world: state, change: less } = fourth;
    assert.deepEqual(caDriftNotes(worldAfterPlan(state, less), less, recorded), []);
  });
  it("reports a duplicate CA", () => {
    const state = withMaster(world, master(2), {
      authority: [caFactsAt(etcdSerialPath, "01", { certificate: [sha256OfText("x")] })],
    });
    assert.match(
      caDriftNotes(state, change, recorded).join("\n"),
      /^The copies of etcd's CA have different certificates\. The copies are: \S+ on master-0.*; \S+ on master-2.* run `openssl verify -CAfile <ca\.crt> \/etc\/etcd\/peer\.crt`\. .* For each copy that fails, move its folder elsewhere\.$/,
    );
    assert.deepEqual(
      caDriftNotes(withMaster(world, master(2), { authority: [caFactsAt(etcdSerialPath, "01")] }), change, recorded),
      [],
    );
  });
});

describe("signers that only the first master has", () => {
  const { world, change } = fourth;
  const [logging, catalog] = extraCaFolders;
  const planned = (state: World, change: Change) =>
    planCaHandOvers(state, change).flatMap((step) =>
      step.do === "take-signer" ? [`${step.folder} ${"host" in step.from ? "host" : "archive"}>${step.host}`] : [],
    );
  const having = withMaster(world, master(0), { signers: extraCaFolders });

  it("are copied to the first remaining master, after which nothing more is planned", () => {
    assert.deepEqual(planned(having, change), [`${logging} host>${master(1)}`, `${catalog} host>${master(1)}`]);
    assert.deepEqual(planned(worldAfterPlan(having, change), change), []);
  });
  it("are not copied if a remaining master has them", () =>
    assert.deepEqual(planned(withMaster(having, master(3), { signers: [logging] }), change), [
      `${catalog} host>${master(1)}`,
    ]));
  it("are not copied if their master remains", () =>
    assert.deepEqual(
      planned(
        withMaster(removalPlanOf(4, [3]).world, master(0), { signers: extraCaFolders }),
        removalPlanOf(4, [3]).change,
      ),
      [],
    ));
  it("are not copied if no master remains", () => assert.deepEqual(planned(having, withStaying(change, {})), []));
  it("are never taken from the archive of a reachable host", () =>
    assert.deepEqual(planned(withArchives(world, 0, { ...archivedCaOf([]), signers: extraCaFolders }), change), []));
  it("come from a running host rather than from an archive, and from no archive that cannot be decrypted", () => {
    const archive = { ...archivedCaOf([]), signers: extraCaFolders };
    const running = withMaster(unreachable(world, master(0)), master(1), { signers: [catalog] });
    const two = changeWithout(4, [0, 1], [`host-gone:${master(0)}`]);
    const steps = planCaHandOvers(withArchives(running, 0, archive), two);
    assert.deepEqual(
      steps.map((step) => step.do === "take-signer" && [step.from, step.commands]),
      [
        [{ archive }, [`the archive ${archive.archive} | tar -x ${logging.slice(1)}`]],
        [{ host: master(1) }, [`tar on ${master(1)} | tar -x ${catalog.slice(1)}`]],
      ],
    );
    const encrypted = { ...archive, stored: { sha256: sha256OfText("age"), bytes: 1 } };
    assert.deepEqual(planned(withArchives(running, 0, encrypted), two), [`${catalog} host>${master(2)}`]);
  });
  it("are taken from the archive if the host is dead", () => {
    const archive = {
      ...archivedCaOf([caFactsAt(serial, "1F"), caFactsAt(etcdSerialPath, "0A")]),
      signers: extraCaFolders,
    };
    const dead = withArchives(unreachable(world, master(0)), 0, archive);
    const accepting = removalPlanOf(4, [0], [`host-gone:${master(0)}`]).change;
    assert.deepEqual(planned(dead, accepting), [`${logging} archive>${master(1)}`, `${catalog} archive>${master(1)}`]);
  });
});

describe("the first master is dead and has no archive", () => {
  const dead = unreachable(fourth.world, master(0));
  const accepting = removalPlanOf(4, [0], [`host-gone:${master(0)}`, "authority-lost"]).change;
  it("if acknowledged, OpenShift's serial restarts on every master, above all serials that were issued", () => {
    const steps = summarizeHandOvers(dead, accepting);
    assert.deepEqual(
      steps.map((step) => step.replace(/ [0-9A-F]{10} /, " … ")),
      ["openshift … new>1", "openshift … new>2", "openshift … new>3"],
    );
    const begun = Number.parseInt(steps[0]?.split(" ")[1] ?? "", 16);
    assert.ok(begun > 2 ** 32 && begun < 2 ** 53, String(begun));
    assert.deepEqual(planCaHandOvers(dead, accepting)[0]?.commands, [
      `echo ${steps[0]?.split(" ")[1] ?? ""} >/etc/origin/master/ca.serial.txt`,
    ]);
    assert.deepEqual(summarizeHandOvers(worldAfterPlan(dead, accepting), accepting), []);
  });
  it("after a kill, the other masters get the serial that the first one already has", () => {
    const [first] = planCaHandOvers(dead, accepting);
    const next = summarizeHandOvers(worldAfter(dead, first ?? assert.fail()), accepting);
    assert.deepEqual(
      next.map((step) => step.replace(/ [0-9A-F]{10} /, " … ")),
      ["openshift … 1>2", "openshift … 1>3"],
    );
  });
  it("without the acknowledgement, no new serial is created", () =>
    assert.deepEqual(summarizeHandOvers(dead, removalPlanOf(4, [0], [`host-gone:${master(0)}`]).change), []));
});
