/** The reasons not to rebuild the masters on empty machines. Those of all machines are reported together. */
import type { RecoveryScope } from "../../actions/recovery/scope.ts";
import { emptyMasters, type RecoverySurvey } from "../../actions/recovery/survey.ts";
import { etcdCertificatePaths, trustsAll } from "../../cluster/master/certificates.ts";
import { emptyLedger } from "../../engine/ledger/ledger.ts";
import { withHostNames } from "../../engine/model/change-edits.ts";
import { addressInChange } from "../../engine/model/change-hosts.ts";
import { requireMasterFacts } from "../../engine/model/planner.ts";
import { pendingArchive } from "../../engine/model/returns.ts";
import type { World } from "../../engine/model/world.ts";
import { formatUtcMinute } from "../../engine/pages/layout.ts";
import { parseBackupSetId } from "../../formats/backup-names.ts";
import { groupBy } from "../../formats/collections.ts";
import type { RecoveryRecord } from "../../formats/recovery-record.ts";
import { verbatim } from "../../formats/text/explained-error.ts";
import { manualPathInProject } from "../../formats/text/own-command.ts";
import { escapeControls } from "../../formats/text/quote.ts";
import { Refusal } from "../../formats/text/refusal.ts";
import { confirmedMachine } from "../host-identities.ts";
import { refuseRestoreOn, refuseUnconfirmedId, refuseWrongHostName } from "../list-of-masters/new-machines.ts";
import { differingImages } from "../list-of-masters/returning-masters.ts";

const withoutMaster = (name: string): string => `power ${name} off, and add \`--gone ${name}\` to recover without it.`;

export function* refuseEmptyMasters({ world, change }: RecoverySurvey, { record }: RecoveryScope): Generator<Refusal> {
  yield* refuseExpiredCertificates(world, record);
  yield* refuseMissingSoftware(world);
  for (const name of emptyMasters(world)) {
    const address = addressInChange(name, change) ?? name;
    const obstacle = refuseRestoreOn(name, address, world, withoutMaster(name));
    if (obstacle !== undefined) yield obstacle;
    else if (confirmedMachine(name, { ledger: emptyLedger, world, change }) === undefined)
      yield refuseUnconfirmedId(name, address, requireMasterFacts(world, name));
    // The entry may be an alias. Without a state or an API, only the archive's certificate has the old host name.
    const others = requireMasterFacts(world, name).certificates.flatMap(({ names = [] }) => names);
    yield* refuseWrongHostName(
      name,
      world,
      withHostNames(change, { [name]: { others } }),
      `put the right one at ${address}.`,
    );
  }
  yield* refuseOutdatedArchives(world);
}

function* refuseMissingSoftware(world: World): Generator<Refusal> {
  const machines = emptyMasters(world).flatMap((name) => {
    const { packages = [], images = [], withoutDigest = [] } = pendingArchive(name, world)?.lacks ?? {};
    const commands = [packages, images].flat();
    return commands.length === 0 ? [] : { name, commands, withoutDigest };
  });
  if (machines.length === 0) return;
  const byTag = [...new Set(machines.flatMap(({ withoutDigest }) => withoutDigest))];
  yield new Refusal("restore-not-installed", {
    summary: "The new machines lack packages or images that the masters need.",
    details: [
      ...(byTag.length === 0
        ? []
        : [`No digest is known for ${byTag.join(", ")}. A tag may point to another image by now.`]),
      ...new Set(machines.flatMap(({ name }) => pendingArchive(name, world)?.unreadDigests ?? [])),
    ].map((text) => escapeControls(text, true)),
    fix: [...groupBy(machines, ({ commands }) => commands.join()).values()].flatMap((same) => [
      `Run this on ${same.map(({ name }) => name).join(", ")}:`,
      ...same[0].commands.map((command) => verbatim(escapeControls(command))),
    ]),
  });
}

const utcOf = (seconds: number): string => formatUtcMinute(new Date(seconds * 1000).toISOString());

/** openshift-ansible renews certificates only on a cluster that runs, so the clocks must allow that first. */
function* refuseExpiredCertificates(world: World, { members }: RecoveryRecord): Generator<Refusal> {
  const expired = emptyMasters(world).flatMap((name) => {
    const { certificates, identity } = requireMasterFacts(world, name);
    return certificates.flatMap(({ path, ends = Infinity }) =>
      ends <= identity.time && (members.includes(name) || !etcdCertificatePaths.includes(path))
        ? { name, path, ends }
        : [],
    );
  });
  if (expired.length === 0) return;
  const dayBefore = Math.min(...expired.map(({ ends }) => ends)) - 86_400;
  yield new Refusal("restore-outdated", {
    summary: "Certificates in the backup have expired, so the masters would not start.",
    details: expired.map(({ name, path, ends }) => `- ${name}: ${path} expired on ${utcOf(ends)}`),
    fix: [
      "If you have newer archives, copy them to `backup.archive`. Otherwise, set the clock back on every master and etcd host:",
      verbatim(`timedatectl set-ntp false && date --set @${dayBefore}`),
      `Then recover, and renew the certificates within a day. See ${manualPathInProject("docs/outage.md#expired-certificates")}.`,
    ],
  });
}

/** A master that was down during the last backups may have an archive from before an upgrade or a new CA. */
function* refuseOutdatedArchives(world: World): Generator<Refusal> {
  const [newest, ...others] = emptyMasters(world)
    .flatMap((name) => {
      const archive = pendingArchive(name, world);
      return archive ? { name, set: parseBackupSetId(archive.archive), facts: requireMasterFacts(world, name) } : [];
    })
    .toSorted((a, b) => b.set.localeCompare(a.set));
  if (newest === undefined) return;
  for (const { name, set, facts } of others.filter((other) => other.set !== newest.set)) {
    const details = [
      ...differingImages(facts, newest.facts).map(([own, other]) =>
        escapeControls(`It has the image ${own} instead of ${other}.`),
      ),
      ...(["openshift", "etcd"] as const).flatMap((ca) =>
        facts.trust[ca].length === 0 || trustsAll(facts.trust[ca], newest.facts.trust[ca])
          ? []
          : `It lacks the newer ${ca} CA.`,
      ),
    ];
    if (details.length > 0)
      yield new Refusal("restore-outdated", {
        summary: `The last archive of ${name}, from set ${set}, does not match the newer one of ${newest.name}.`,
        details,
        fix: `If there is no newer archive, ${withoutMaster(name)}`,
      });
  }
}
