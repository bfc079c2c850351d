/** The last check of the backup and the CAs, just before the first master's member is removed. */
import assert from "node:assert/strict";
import { it } from "node:test";
import { guaranteeRefusals } from "../../../providers/actions/etcd/guarantees.ts";
import type { CaFacts } from "../../../providers/cluster/master/facts.ts";
import type { World } from "../../../providers/engine/model/world.ts";
import type { BackupKind } from "../../../providers/formats/backup-names.ts";
import { archivedCaOf, caFactsAt, master, poweredOff, removalPlanOf, withMaster } from "../../support/world.ts";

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
