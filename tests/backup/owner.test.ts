/** The one rule for "is this set ours?". */
import assert from "node:assert/strict";
import { test } from "node:test";
import { judgeSets, stackMarkOf, type OwnerClues, type SetEvidence } from "../../providers/backup/owner.ts";
import { checkSettings } from "../../providers/formats/check-settings.ts";

const stackOf = (masters: Record<string, string>, path = "./hosts") =>
  checkSettings({
    masters: Object.fromEntries(Object.entries(masters).map(([name, address]) => [name, { address }])),
    inventory: { path },
  });

const settings = stackOf({ m0: "192.0.2.1", m1: "192.0.2.2" });
const ours = stackMarkOf(settings);
const copiedStack = stackMarkOf(stackOf({ m0: "198.51.100.1", m1: "198.51.100.2" }));
const twinNetwork = stackMarkOf(stackOf({ m0: "192.0.2.1", m1: "192.0.2.2" }, "./twin"));

type Evidence = Partial<SetEvidence>;
/** @param keys one letter for the service accounts' key, and a digit for etcd's CA */
const set = (keys: string, more: Evidence = {}): Evidence => ({ keys: keys.split(""), ...more });
const [here, elsewhere] = [{ addresses: ["192.0.2.1"] }, { addresses: ["198.51.100.1"] }];

/** The newest set comes first. The sets are named by their index. */
const cases: Record<string, [sets: Evidence[], expected: string, clues?: OwnerClues]> = {
  "a copied stack file makes another owner": [
    [set("b2", { stack: copiedStack }), set("a1", { stack: ours })],
    "foreign own",
  ],
  "so do the same names and addresses in another network": [
    [set("b2", { stack: twinNetwork }), set("a1", { stack: ours })],
    "foreign own",
  ],
  "a renewed CA and a new key keep the owner": [[set("b2", { stack: ours }), set("a2"), set("a1")], "own own own"],
  "a clone on other machines is not ours, although it has our keys": [
    [set("a1", { stack: copiedStack }), set("a1", { stack: ours, ...here }), set("a1", elsewhere), set("a1", here)],
    "unclear own unclear own",
    { keys: ["1"] },
  ],
  "one set with a stack's mark is enough to tell a clone": [
    [set("a1", { stack: copiedStack }), set("a1", { stack: ours, ...here }), set("a1", here)],
    "unclear own own",
  ],
  "the hosts' CA chooses among clones, although a newer set has our masters": [
    [set("b2", { stack: ours }), set("a1", { stack: copiedStack }), set("a1", { stack: ours })],
    "foreign unclear own",
    { keys: ["1"] },
  ],
  "without a clone, a retired host's archive is ours": [
    [set("a1", { stack: ours }), set("a", { hosts: ["gone"] })],
    "own own",
  ],
  "a lone archive goes with the clone that has its host": [
    [
      set("a1", { stack: copiedStack, hosts: ["c0", "m0"] }),
      set("a1", { stack: ours, hosts: ["m0", "m1"] }),
      ...["c0", "m0", "m1"].map((host) => set("a", { hosts: [host] })),
    ],
    "unclear own unclear unclear own",
  ],
  "a backup without a quorum, right after the upgrade, does not disown the older sets": [
    [set("a1", { stack: ours }), set("a1", { ...elsewhere, clusterId: "x" })],
    "own own",
  ],
  "replacing every master keeps the owner": [
    [set("a1", { stack: ours, clusterId: "x" }), set("a1", { stack: copiedStack, clusterId: "x" })],
    "own own",
  ],
  "a later set joins two groups": [[set("b1", { stack: ours }), set("a2"), set("a1")], "own own own"],
  "a cluster that was installed again at the same addresses is another": [
    [set("b2", { stack: ours }), set("a1", { stack: ours })],
    "own foreign",
  ],
  "a new project finds the cluster of its masters": [
    [set("b2", { stack: copiedStack }), set("a1", { stack: twinNetwork })],
    "foreign own",
  ],
  "a stack without a backup does not take over the sets of its original": [
    [set("b2", { stack: copiedStack }), set("c3", { hosts: ["other"] })],
    "unclear foreign",
  ],
  "older sets are told apart by their hosts": [[set("b2", { hosts: ["other"] }), set("a1")], "foreign own"],
  "or else by the addresses of etcd": [[set("b2", elsewhere), set("a1", here)], "foreign own"],
  "or by the other cluster's newer sets": [
    [set("b2", { stack: copiedStack }), set("b2"), set("a1")],
    "foreign foreign own",
  ],
  "a name alone is not enough against an address": [[set("b2", elsewhere)], "unclear"],
  "even if only one of our masters has an IP address": [
    [set("b2", elsewhere)],
    "unclear",
    { settings: stackOf({ m0: "m0.example.com", m1: "192.0.2.2" }) },
  ],
  "but it is if none has": [[set("b2", elsewhere)], "own", { settings: stackOf({ m0: "m0.example.com" }) }],
  "a run's own set is ours wherever it was taken": [[set("b2", elsewhere)], "own", { set: "0" }],
  "and even without keys": [[set("", { clusterId: "z" })], "own", { set: "0" }],
  "older sets of two clusters that look alike are unclear": [[set("b2", here), set("a1", here)], "unclear unclear"],
  "until a run knows its own set": [[set("b2", here), set("a1", here)], "foreign own", { set: "1" }],
  "or the hosts' CA": [[set("b2", { stack: ours }), set("a1")], "foreign own", { keys: ["1"] }],
  "the archive of a host whose line is deleted counts for that host": [
    [set("a1", { hosts: ["gone"] })],
    "own",
    { host: "gone" },
  ],
  "a snapshot without keys goes with its etcd cluster ID": [
    [
      set("a1", { stack: ours, clusterId: "x" }),
      set("b2", { clusterId: "y" }),
      ...["x", "y", "z"].map((clusterId) => set("", { clusterId })),
    ],
    "own foreign own foreign unclear",
  ],
  "an archive without keys goes with its host, unless both clusters have one of that name": [
    [set("a1", { stack: ours }), set("b2"), set(""), set("", { hosts: ["m1"] })],
    "own foreign unclear own",
  ],
  "without a stack, only a single cluster is the wanted one": [
    [set("b2"), set("a1")],
    "unclear unclear",
    { settings: undefined },
  ],
};

for (const [title, [sets, expected, clues]] of Object.entries(cases))
  test(title, () => {
    const evidence = sets.map((each, index) => ({ name: `set ${index}`, keys: [], hosts: ["m0"], ...each }));
    const { ownership } = judgeSets(evidence, { settings, ...clues, set: clues?.set && `set ${clues.set}` });
    assert.equal(evidence.map(({ name }) => ownership.get(name)).join(" "), expected);
  });
