/** Who has a CA before and after a change, and why it may not be copied. */
import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { caDriftNotes, caHolderAfter, findCaHolders } from "../../providers/actions/ca-holders.ts";
import { refuseCaHandover } from "../../providers/actions/ca-refusals.ts";
import type { CaName } from "../../providers/cluster/archive/archived-ca.ts";
import type { CaFacts } from "../../providers/cluster/master/facts.ts";
import { withStaying } from "../../providers/engine/model/change-edits.ts";
import { stayingHosts } from "../../providers/engine/model/change-hosts.ts";
import type { Change, World } from "../../providers/engine/model/world.ts";
import { filterKeys } from "../../providers/formats/collections.ts";
import {
  archivedCaOf,
  ca,
  caFactsAt,
  changeWithout,
  healthyWorld,
  master,
  sha256OfText,
  unreachable,
  withMaster,
} from "../support/world.ts";

const etcdCopy = (serial: string, more?: Partial<CaFacts>) => caFactsAt("/etc/etcd/ca/serial", serial, more);
const openshift = (serial: string, more?: Partial<CaFacts>) =>
  caFactsAt("/etc/origin/master/ca.serial.txt", serial, more);
const [noKey, foreign] = [{ key: false }, { certificate: [sha256OfText("foreign")] }];

/** Masters are named by their number. */
interface Situation {
  readonly name?: CaName;
  readonly leaving?: number[];
  readonly held?: Readonly<Record<number, CaFacts>>;
  /** The archives of unreachable masters, each with one copy, and the newest first. */
  readonly dead?: Readonly<Record<number, CaFacts[]>>;
  readonly acceptsLoss?: true;
  readonly memberDown?: number;
  readonly withoutOpenssl?: number;
}

const healthy = healthyWorld(4);

function situationOf(situation: Situation): [World, Change, CaName] {
  const { name = "etcd", leaving = [0], held = {}, dead = {}, acceptsLoss, memberDown, withoutOpenssl } = situation;
  let world = healthy;
  for (const n of [0, 1, 2, 3]) {
    world = withMaster(world, master(n), { authority: [held[n] ?? []].flat(), openssl: n !== withoutOpenssl });
    const archives = dead[n]?.map((copy) => archivedCaOf([copy]));
    if (archives) world = { ...unreachable(world, master(n)), archives: { ...world.archives, [master(n)]: archives } };
  }
  const change = changeWithout(4, leaving, acceptsLoss ? ["authority-lost"] : []);
  if (memberDown === undefined) return [world, change, name];
  const down = master(memberDown);
  const { hosts, ...rest } = withStaying(
    change,
    filterKeys(stayingHosts(change), (host) => host !== down),
  );
  return [unreachable(world, down), { ...rest, hosts: { ...hosts, [down]: { isMemberDown: true } } }, name];
}

const numberOf = (host = ""): string => /\d/.exec(host)?.[0] ?? "-";

describe("the holder, the hosts that get a copy, and the host that takes over", () => {
  const cases: Record<string, [Situation, string]> = {
    "nobody has the CA": [{}, "- > ; -"],
    "the first host leaves": [{ held: { 0: etcdCopy("01") } }, "0 > 1; 1"],
    "the first host leaves, and has been overtaken": [{ held: { 0: etcdCopy("01"), 1: etcdCopy("02") } }, "1 > ; 1"],
    "a holder in the middle leaves": [{ leaving: [2, 3], held: { 2: etcdCopy("02"), 3: etcdCopy("01") } }, "2 > 0; 0"],
    "an outdated copy leaves": [{ leaving: [3], held: { 1: etcdCopy("02"), 3: etcdCopy("01") } }, "1 > ; -"],
    "nobody leaves": [{ leaving: [], held: { 1: etcdCopy("02") } }, "1 > ; -"],
    "a serial that is no number does not count": [{ held: { 0: etcdCopy("0x") } }, "- > ; -"],
    "nor does the successor's copy without a key": [
      { held: { 0: etcdCopy("01"), 1: { ...etcdCopy("01"), ...noKey } } },
      "0 > 1; 1",
    ],
    "a certificate is recognized by any of its hashes": [
      { held: { 0: etcdCopy("01"), 1: etcdCopy("01", { certificate: [sha256OfText("bundle"), ca.etcd] }) } },
      "0 > ; 1",
    ],
    "an archive without the key is passed over": [{ dead: { 0: [etcdCopy("02", noKey), etcdCopy("01")] } }, "0 > 1; 1"],
    "an archive whose serial is no number is not used": [{ dead: { 0: [etcdCopy("0x")] } }, "- > ; -"],
    "one remaining host with the archive's CA is enough": [
      { dead: { 0: [etcdCopy("09")] }, held: { 1: etcdCopy("01", foreign), 2: etcdCopy("01") } },
      "0 > 1; 1",
    ],
    "a leaving host's other CA does not disqualify an archive": [
      { leaving: [0, 3], dead: { 0: [etcdCopy("09")] }, held: { 3: etcdCopy("01", foreign) } },
      "0 > 1; 1",
    ],
    "a lost serial is generated": [
      { name: "openshift", leaving: [3], dead: { 3: [] }, acceptsLoss: true },
      "3 > 0,1,2; 0",
    ],
    "but not if an archive has one": [
      { name: "openshift", dead: { 0: [openshift("0x")] }, acceptsLoss: true },
      "- > ; -",
    ],
    "or a host has one": [
      { name: "openshift", dead: { 0: [] }, held: { 1: openshift("0x") }, acceptsLoss: true },
      "- > ; -",
    ],
    "or no master answers": [{ name: "openshift", dead: { 0: [], 1: [], 2: [], 3: [] }, acceptsLoss: true }, "- > ; -"],
  };
  for (const [title, [situation, expected]] of Object.entries(cases))
    test(title, () => {
      const { holder, handOvers, newHolder } = findCaHolders(...situationOf(situation));
      const targets = handOvers.map(({ target }) => numberOf(target));
      assert.equal(`${numberOf(holder?.host)} > ${targets.join()}; ${numberOf(newHolder)}`, expected);
    });

  test("a generated serial counts as a complete copy", () => {
    const { holder } = findCaHolders(...situationOf({ name: "openshift", dead: { 0: [] }, acceptsLoss: true }));
    assert.deepEqual([holder?.key, holder?.certificate.includes(ca.openshift)], [true, true]);
  });

  test("a member that is down keeps its place in the order of etcd's hosts only", () => {
    const orderOf = (name: CaName) => findCaHolders(...situationOf({ name, leaving: [3], memberDown: 0 })).hostOrder;
    assert.deepEqual([orderOf("etcd"), orderOf("openshift")], [[0, 1, 2, 3].map(master), [1, 2, 3].map(master)]);
  });
});

describe("the holder after the change", () => {
  const cases: Record<string, [Situation, string]> = {
    "is the host that gets the copy": [{ held: { 0: etcdCopy("01") } }, "1"],
    "is the present one if nothing is copied": [{ leaving: [3], held: { 2: etcdCopy("01") } }, "2"],
    "is unknown if a remaining host is unreachable": [{ held: { 0: etcdCopy("01") }, dead: { 3: [] } }, "-"],
    "of etcd's CA is unknown while a member is down": [
      { leaving: [3], held: { 2: etcdCopy("01") }, memberDown: 0 },
      "-",
    ],
    "of OpenShift's CA does not depend on a member": [
      { name: "openshift", leaving: [3], held: { 2: openshift("01") }, memberDown: 0 },
      "2",
    ],
  };
  for (const [title, [situation, expected]] of Object.entries(cases))
    test(title, () => assert.equal(numberOf(caHolderAfter(...situationOf(situation))), expected));
});

describe("refusals", () => {
  const cases: Record<string, [Situation, codes: string[]]> = {
    "a leaving host's serial is no number": [{ held: { 0: etcdCopy("0x") } }, ["ca-serial"]],
    "a remaining host's serial does not matter": [{ held: { 0: etcdCopy("01"), 2: etcdCopy("0x") } }, []],
    "the only copy has no key": [{ held: { 0: etcdCopy("0x", noKey) } }, ["ca-incomplete"]],
    "an incomplete copy does not matter beside a complete one": [
      { held: { 0: etcdCopy("01", noKey), 1: etcdCopy("01") } },
      [],
    ],
    "the target has no openssl": [{ held: { 0: etcdCopy("01") }, withoutOpenssl: 1 }, ["openssl-missing"]],
    "two copies of an untrusted CA are refused once": [
      { held: { 0: etcdCopy("01", foreign), 1: etcdCopy("01", foreign) } },
      ["ca-untrusted"],
    ],
    "a third copy is compared with each of the others": [
      { held: { 0: etcdCopy("01"), 1: etcdCopy("01", foreign), 2: etcdCopy("01", foreign) } },
      ["ca-duplicate", "ca-untrusted"],
    ],
  };
  for (const [title, [situation, codes]] of Object.entries(cases))
    test(title, () => {
      const [world, change, name] = situationOf(situation);
      const refusals = refuseCaHandover(world, change, findCaHolders(world, change, name));
      assert.deepEqual(
        refusals.map(({ code }) => code),
        codes,
      );
    });
});

describe("the notes of a refresh", () => {
  const notesOn = (held: NonNullable<Situation["held"]>, skipped: string[] = []): string => {
    const [world, change] = situationOf({ leaving: [], held });
    return caDriftNotes(world, change, { etcd: master(0) }, skipped).join();
  };
  test("name the file that the holder has lost, unless it was not asked", () => {
    assert.match(notesOn({ 0: etcdCopy("01", noKey) }), /no longer has the ca\.key of etcd's CA/);
    assert.equal(notesOn({}, [master(0)]), "");
  });
  test("say how to test and remove a second serial file of OpenShift's CA", () =>
    assert.match(
      notesOn({ 1: openshift("01"), 2: openshift("01", foreign) }),
      /-CAfile <ca\.crt> \/etc\/origin\/master\/master\.server\.crt`.* move its ca\.serial\.txt/,
    ));
});
