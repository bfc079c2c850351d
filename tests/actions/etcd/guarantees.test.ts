/** The last check of the backup and the CAs, just before the first master's member is removed. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { guaranteeRefusals } from "../../../providers/actions/etcd/guarantees.ts";
import type { CaFacts, MasterFacts } from "../../../providers/cluster/master/facts.ts";
import { withLeaving, withMembersMarkedDown } from "../../../providers/engine/model/change-edits.ts";
import type { Change, World } from "../../../providers/engine/model/world.ts";
import type { BackupKind } from "../../../providers/formats/backup-names.ts";
import { asEtcdMembers } from "../../../providers/formats/roles.ts";
import {
  archivedCaOf,
  caFactsAt,
  changeWithout,
  master,
  masterAddress,
  poweredOff,
  removalPlanOf,
  unreachable,
  withMaster,
} from "../../support/world.ts";

const [host, successor, logging] = [master(0), master(1), "/etc/origin/logging"];
const { world, change } = removalPlanOf(4, [0], [`host-gone:${host}`]);

/** Returns copies of the first master's CAs. */
const copies = (etcd: Partial<CaFacts> = {}, openshift: Partial<CaFacts> = {}): CaFacts[] => [
  caFactsAt("/etc/origin/master/ca.serial.txt", "1F", openshift),
  caFactsAt("/etc/etcd/ca/serial", "0A", etcd),
];
const withCopies = (authority: readonly CaFacts[], signers: readonly string[] = []): World =>
  withMaster(world, successor, { authority, signers });
const withSigner = (state: World): World => withMaster(state, host, { signers: [logging] });
const onlyInArchive = (state: World): World => ({
  ...poweredOff(state, host),
  archives: { [host]: [{ ...archivedCaOf(copies()), signers: [logging] }] },
});

const [noSerial, noEtcdCa, noSigner] = [/copy of ca\.serial\.txt/, /copy of etcd's CA/, /CA in \/etc\/origin\/logging/];
const cases: readonly (readonly [string, World, RegExp[], BackupKind[]?])[] = [
  ["a remaining master has both CAs", withCopies(copies()), []],
  ["a remaining master has newer serials", withCopies(copies({ serial: "0B" }, { serial: "20" })), []],
  ["no remaining master has the CAs", world, [noSerial, noEtcdCa]],
  ["the copy of etcd's CA has an older serial", withCopies(copies({ serial: "09" })), [noEtcdCa]],
  ["the copy of OpenShift's serial is older", withCopies(copies({}, { serial: "1E" })), [noSerial]],
  ["the copy of etcd's CA lacks its key", withCopies(copies({ key: false })), [noEtcdCa]],
  [
    "a remaining master has another CA with the same serial",
    withCopies(copies({ certificate: ["other"] })),
    [noEtcdCa],
  ],
  ["an additional CA has been copied", withSigner(withCopies(copies(), [logging])), []],
  ["an additional CA has not been copied", withSigner(withCopies(copies())), [noSigner]],
  ["the host is gone, and its archived CAs have been copied", onlyInArchive(withCopies(copies(), [logging])), [], []],
  ["the host is gone, and only its archive has an additional CA", onlyInArchive(withCopies(copies())), [noSigner]],
  ["the host is gone, and only its archive has any CA", onlyInArchive(world), [noSerial, noEtcdCa, noSigner]],
  ["the master's files have no backup", withCopies(copies()), [/has no verified backup/], ["etcd-config"]],
];

for (const [when, state, reasons, backups = ["master" as const]] of cases)
  it(`the removal is ${reasons.length === 0 ? "allowed" : "refused"} if ${when}`, () => {
    const messages = guaranteeRefusals(host, backups, state, change).map(({ message }) => message);
    assert.equal(messages.length, reasons.length, messages.join("\n"));
    for (const [n, reason] of reasons.entries()) assert.match(messages[n] ?? "", reason);
  });

describe("the codes of the reasons not to remove a member", () => {
  const [noCa, gone] = ["ca-not-handed-over", `host-gone:${host}`];
  const safe = withCopies(copies());
  const leavingEtcd = withLeaving(changeWithout(4, []), asEtcdMembers({ [host]: masterAddress(0) }));
  const withHost = (patch: Partial<MasterFacts>, state = safe): World => withMaster(state, host, patch);
  const encrypted = (state: World): World => ({
    ...poweredOff(state, host),
    archives: { [host]: [{ ...archivedCaOf([]), signers: [logging], stored: { sha256: "", bytes: 1 } }] },
  });
  const cases: Record<string, [World, Change, BackupKind[], ...codes: string[]]> = {
    "the host has lost a master's files": [withHost({ files: {}, pods: [] }), change, []],
    "the host is unreachable, but not acknowledged as gone": [
      poweredOff(safe, host),
      changeWithout(4, [0]),
      [],
      "no-backup",
    ],
    "the host is acknowledged as gone, but its API runs": [unreachable(safe, host), change, [], "gone-host-running"],
    "the host is unreachable, and its API runs": [unreachable(safe, host), changeWithout(4, [0]), ["master"]],
    "only etcd is left, with a backup of its files": [safe, leavingEtcd, ["etcd-config"]],
    "only etcd is left, without a backup of its files": [safe, leavingEtcd, ["master"], "no-backup"],
    "only etcd is left, on an unreachable host": [poweredOff(safe, host), leavingEtcd, [], "no-backup"],
    "only etcd is left, and its files are lost": [withHost({ files: {} }), leavingEtcd, []],
    "only etcd is left, and the host keeps every CA": [withSigner(world), leavingEtcd, ["etcd-config"], noCa],
    "only etcd is left, and only etcd's CA is missed on an unreachable host": [
      { ...poweredOff(world, host), archives: { [host]: [{ ...archivedCaOf([]), signers: [logging] }] } },
      leavingEtcd,
      ["etcd-config"],
      noCa,
    ],
    "the host shows that it has no CA": [withHost({ authority: [] }, world), change, ["master"]],
    "the host is gone, and no CA is found": [poweredOff(world, host), change, [], noCa, noCa],
    "the host is gone, and a remaining host has incomplete CAs": [
      poweredOff(withCopies(copies({ key: false }, { key: false })), host),
      change,
      [],
    ],
    "the host is gone, and the loss of its CAs is acknowledged": [
      poweredOff(world, host),
      changeWithout(4, [0], [gone, "authority-lost"]),
      [],
    ],
    "the host runs, although the loss of its CAs is acknowledged": [
      world,
      changeWithout(4, [0], ["authority-lost"]),
      ["master"],
      noCa,
      noCa,
    ],
    "the host is gone, and an additional CA is in an archive that cannot be decrypted": [encrypted(safe), change, []],
  };
  for (const [when, [state, own, backups, ...codes]] of Object.entries(cases))
    it(`are ${codes.join(", ") || "none"} if ${when}`, () =>
      assert.deepEqual(
        guaranteeRefusals(host, backups, state, own).map(({ code }) => code),
        codes,
      ));
});

it("a member that is down may have the etcd CA of a host that is gone, but not OpenShift's serial", () => {
  const refusals = guaranteeRefusals(host, [], poweredOff(world, host), withMembersMarkedDown(change, [successor]));
  assert.equal(refusals.length, 1);
  assert.match(refusals[0]?.message ?? "", noSerial);
});
