/** A master's keys go only to a machine that the user has confirmed, and on which the master would start. */
import assert from "node:assert/strict";
import { it } from "node:test";
import { decideScope } from "../../../providers/actions/recovery/scope.ts";
import { refuseRecovery } from "../../../providers/checks/recovery/refusals.ts";
import type { MasterFacts } from "../../../providers/cluster/master/facts.ts";
import type { MasterArchive } from "../../../providers/cluster/master/return-facts.ts";
import { requireMasterFacts } from "../../../providers/engine/model/planner.ts";
import type { World } from "../../../providers/engine/model/world.ts";
import {
  recoveryRequestFrom,
  snapshotSetOf,
  surveyOf,
  withMasterToRebuild,
  worldWithoutQuorum,
} from "../../support/recovery-survey.ts";
import { ca, changeWithout, master, probedAt, withMaster } from "../../support/world.ts";

const [m0, m1, m2] = [master(0), master(1), master(2)];
const empty = [0, 1, 2].reduce((world, n) => withMasterToRebuild(world, n), worldWithoutQuorum);
const { identity, nodeService } = requireMasterFacts(worldWithoutQuorum, m1);
const confirmations = [m0, m1, m2].map(
  (name) => `machine-changed:${name}:${requireMasterFacts(empty, name).identity.machineId}`,
);

const withSecond = (facts: Partial<MasterFacts>, world = empty): World => withMaster(world, m1, facts);
const lacking = (
  world: World,
  n: number,
  lacks: Partial<MasterArchive["lacks"]>,
  more: Partial<MasterArchive> = {},
): World =>
  withMasterToRebuild(world, n, { lacks: { packages: undefined, images: [], optionalMissing: [], ...lacks }, ...more });

/** The second master's archive is older than those of the others. */
const older = withMasterToRebuild(empty, 1, { archive: `/backups/${m1}/${m1}-20251224-021500-abcdef.tar.gz` });
const withImages = (world: World): World =>
  [m0, m1, m2].reduce(
    (state, name) =>
      withMaster(state, name, {
        manifests: [`spec:\n  containers:\n  - image: origin:${name === m1 ? "old" : "new"}\n`],
      }),
    world,
  );
const renewed = [m0, m2].reduce(
  (world, name) => withMaster(world, name, { trust: { etcd: ["bundle", ca.etcd, "new"], openshift: [ca.openshift] } }),
  older,
);
const [peerCertificate, apiCertificate] = ["/etc/etcd/peer.crt", "/etc/origin/master/master.server.crt"];
const renamed = { identity: { ...identity, hostname: "other", fullName: "other" } };

interface Case {
  readonly world: World;
  readonly acknowledge?: readonly string[];
  readonly leaveOut?: string[];
  readonly refused?: RegExp;
}

const cases: Readonly<Record<string, Case>> = {
  "confirmed machines": { world: empty },
  "a machine that is not confirmed": {
    world: empty,
    acknowledge: confirmations.slice(1),
    refused: /^machine-empty: master-0.* at 192\.168\.55\.8 /,
  },
  "a machine that runs a node service": {
    world: withSecond({ nodeService }),
    refused: /^restore-occupied: master-1.* at 192\.168\.55\.12,/,
  },
  "a master without an archive": {
    world: {
      ...empty,
      returnFacts: {
        kept: {},
        credentials: {},
        archives: { ...empty.returnFacts?.archives, [m1]: { unknown: "none" } },
      },
    },
    refused: /^restore-no-archive: master-1.*--gone master-1/,
  },
  "another host name": { world: withSecond(renamed), refused: /^restore-other-name: .*set-hostname master-1/ },
  "a host name that the archive's certificate has": {
    world: withSecond({ ...renamed, certificates: [{ path: apiCertificate, ends: undefined, names: ["other"] }] }),
  },
  "missing software, with one list of commands for the machines that lack the same": {
    world: lacking(lacking(lacking(empty, 0, { packages: "yum a" }), 1, { images: ["pull b"] }), 2, {
      packages: "yum a",
    }),
    refused:
      /^restore-not-installed: [^.]*\. Run this on master-0\S+ master-2\S+ +yum a Run this on master-1\S+ +pull b$/,
  },
  "a missing image without a digest": {
    world: lacking(
      empty,
      1,
      { images: ["pull b"], withoutDigest: ["b:1"] },
      { unreadDigests: ["The set is damaged."] },
    ),
    refused: /^restore-not-installed: .*No digest is known for b:1\..*The set is damaged\./,
  },
  "expired certificates, with a time before the first expiry": {
    world: withSecond({
      certificates: [
        { path: apiCertificate, ends: probedAt },
        { path: peerCertificate, ends: probedAt - 100 },
      ],
    }),
    refused: new RegExp(
      `^restore-outdated: .*server\\.crt expired on 2023-11-15.*peer\\.crt.*date --set @${probedAt - 100 - 86_400} `,
    ),
  },
  "an expired etcd certificate of a master without a member": {
    world: withSecond({ certificates: [{ path: peerCertificate, ends: probedAt }] }),
    leaveOut: [m1],
  },
  "an expired API certificate of that master": {
    world: withSecond({ certificates: [{ path: apiCertificate, ends: probedAt }] }),
    leaveOut: [m1],
    refused: /^restore-outdated: Certificates/,
  },
  "an older archive that matches the others": { world: older },
  "an older archive with another image": {
    world: withImages(older),
    refused:
      /^restore-outdated: The last archive of master-1\S+ from set 20251224.*origin:old instead of origin:new.*--gone master-1/,
  },
  "another image in the same set": { world: withImages(empty) },
  "an older archive without a newer CA": {
    world: renewed,
    refused: /^restore-outdated: [^:]* master-0\S+ It lacks the newer etcd CA\. If/,
  },
  "an older archive without any etcd CA": {
    world: withSecond({ trust: { etcd: [], openshift: [ca.openshift] } }, renewed),
  },
};

for (const [title, { world, acknowledge = confirmations, leaveOut = [], refused }] of Object.entries(cases))
  it(`a rebuild of the masters ${refused ? "refuses" : "accepts"} ${title}`, () => {
    const survey = surveyOf(world, { change: changeWithout(3, [], acknowledge), disks: {} });
    const scope = decideScope(survey, recoveryRequestFrom({ set: snapshotSetOf(1).name }, { leaveOut }), "new");
    const texts = refuseRecovery(survey, scope).map(({ code, message }) => `${code}: ${message.replaceAll("\n", " ")}`);
    assert.equal(texts.length, refused ? 1 : 0, texts.join("\n"));
    assert.match(texts.join(), refused ?? /^$/);
  });
