/**
 * Tests the survey on real etcd processes. Each is a separate cluster, so equal writes produce equal data. A wrapper
 * named etcdctl redirects the queries to them.
 */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { chmodSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { surveyMembers, surveyFromHost } from "../../../providers/actions/etcd/collect.ts";
import { sshDriver } from "../../../providers/actions/apply-over-ssh.ts";
import {
  type MemberAddress,
  type MemberSurvey,
  compactRevisionsOf,
  groupsWithDifferentData,
  areMembersInSync,
  hasSurveyResult,
  revisionOf,
} from "../../../providers/cluster/etcd/member-survey.ts";
import type { Session } from "../../../providers/engine/lifecycle/session.ts";
import type { Change, World } from "../../../providers/engine/model/world.ts";
import { parseEndpointStatus } from "../../../providers/formats/etcd/etcdctl-output.ts";
import type { ScriptRunner } from "../../../providers/remote/host/host.ts";
import { localRunner } from "../../../providers/remote/machine/local-host.ts";
import { type Etcd, hasEtcdPrograms, startEtcd } from "../../resources/etcd-snapshot/etcd.ts";
import {
  type FakePart,
  changeWithout,
  master,
  masterAddress,
  memberIdOf,
  probeOutput,
  removalPlanOf,
  withEtcd,
} from "../../support/world.ts";

const skip = hasEtcdPrograms ? false : "there is no etcd here (apt-get install etcd-server etcd-client)";
const folder = mkdtempSync(join(tmpdir(), "survey-"));
const calls = join(folder, "calls");
const etcds: Etcd[] = [];
const asked: Record<string, MemberAddress> = {};

/** Runs scripts locally, with the etcdctl wrapper first on the PATH. */
const host = {
  name: "master-0",
  address: "10.0.0.10",
  ask: ((script, options) =>
    localRunner.ask(`PATH=${folder}/bin:$PATH\n${script}`, options)) satisfies ScriptRunner["ask"],
};
const runSurvey = (members = asked): Promise<MemberSurvey> => surveyFromHost(host, members, 0.05);
const putKeys = (n: number, ...pairs: [string, string][]) => pairs.forEach((pair) => etcds[n]?.ctl(3, "put", ...pair));
const putKeysOnAll = (...pairs: [string, string][]) => etcds.forEach((_, n) => putKeys(n, ...pairs));
const countAttempts = () => Number(spawnSync("grep", ["-c", "endpoint status", calls], { encoding: "utf8" }).stdout);
const groups = (survey: MemberSurvey) => groupsWithDifferentData(survey).map(({ names }) => names);

/** Redirects `https://10.0.0.1<n>:2379` to the n-th etcd, and `10.0.0.19` to none. Runs the script `more` first. */
function installEtcdctlWrapper(more = ""): void {
  mkdirSync(join(folder, "bin"), { recursive: true });
  const places = etcds.map(
    (etcd, n) => `https://10.0.0.1${n}:2379) cd ${etcd.folder}; set -- "$@" --endpoints unix://c:0 ;;`,
  );
  writeFileSync(
    join(folder, "bin/etcdctl"),
    `#!/bin/sh
all="$*"; url=; n=$#
while [ $n -gt 0 ]; do w=$1; shift; n=$((n - 1))
  case $w in --cert|--key|--cacert) shift; n=$((n - 1)) ;; --endpoints) url=$1; shift; n=$((n - 1)) ;; *) set -- "$@" "$w" ;; esac
done
printf '%s\\n' "$all" >>${calls}
${more}
case $url in ${places.join("\n")}
  *) set -- "$@" --endpoints unix://nowhere:0 --dial-timeout 100ms ;; esac
case "$*" in *nowhere*) exec /usr/bin/etcdctl "$@" --command-timeout 300ms ;; esac
exec /usr/bin/etcdctl "$@"
`,
  );
  chmodSync(join(folder, "bin/etcdctl"), 0o755);
  writeFileSync(calls, "");
}

describe("a survey of real etcd processes", { skip }, () => {
  before(async () => {
    for (let n = 0; n < 3; n += 1) {
      const etcd = await startEtcd();
      etcds.push(etcd);
      const [status] = parseEndpointStatus(etcd.ctl(3, "endpoint", "status", "-w", "json"));
      asked[`master-${n}`] = { id: status?.memberId ?? "", url: `https://10.0.0.1${n}:2379` };
    }
    putKeysOnAll(["a", "1"], ["b", "2"], ["a", "3"]);
  });
  after(async () => {
    await Promise.all(etcds.map((etcd) => etcd.remove()));
    rmSync(folder, { recursive: true });
  });

  it("needs one attempt for equal data, and returns one revision and every hash", async () => {
    installEtcdctlWrapper();
    const survey = await runSurvey();
    assert.deepEqual([survey.through, survey.looks, survey.revision], ["master-0", 1, "4"]);
    for (const { status, hash, seen } of Object.values(survey.members)) {
      assert.equal(seen, "");
      assert.equal(revisionOf(status), "4");
      assert.ok(hash !== undefined && hash !== "none" && Number(hash.hash) > 0, JSON.stringify(hash));
    }
    assert.deepEqual(
      [groups(survey), compactRevisionsOf(survey.members), areMembersInSync(survey)],
      [[], ["-1"], true],
    );
    assert.equal(countAttempts(), 3);
  });

  it("compares a member that is ahead of the others at the revision that all have", async () => {
    installEtcdctlWrapper();
    putKeys(1, ["only", "there"]);
    const survey = await runSurvey();
    assert.deepEqual([survey.looks, survey.revision, groups(survey)], [1, "4", []]);
    putKeys(0, ["only", "there"]);
    putKeys(2, ["only", "there"]);
  });

  it("reports a dead member separately, without affecting the other results", async () => {
    installEtcdctlWrapper();
    const survey = await runSurvey({ ...asked, "master-9": { id: "abc", url: "https://10.0.0.19:2379" } });
    const { "master-9": dead, ...others } = survey.members;
    assert.deepEqual([dead?.status, dead?.hash], [undefined, undefined]);
    assert.match(dead?.seen ?? "", /deadline exceeded|refused|no such file/);
    assert.deepEqual(
      Object.values(others).map(({ seen }) => seen),
      ["", "", ""],
    );
    assert.deepEqual([survey.looks, groups(survey)], [1, []]);
  });

  it("detects that a different member responds than the listed one", async () => {
    installEtcdctlWrapper();
    const survey = await runSurvey({ "master-0": { id: "1", url: "https://10.0.0.10:2379" } });
    assert.deepEqual([survey.revision, survey.members["master-0"]?.status], ["", undefined]);
    assert.match(
      survey.members["master-0"]?.seen ?? "",
      /^The wrong etcd member responds at this address: its ID is [0-9a-f]+ instead of 1\. Find the host of each ID with `etcdctl member list`/,
    );
  });

  it("tries again if one member has not compacted yet, and then finds equal data", async () => {
    etcds[0]?.ctl(3, "compact", "3");
    etcds[1]?.ctl(3, "compact", "3");
    // The third member compacts between the first attempt and the second.
    installEtcdctlWrapper(
      `case "$url $*" in *12:2379*hashkv*) if [ -e ${folder}/looked ]; then (cd ${etcds[2]?.folder}; /usr/bin/etcdctl --endpoints unix://c:0 compact 3) >/dev/null 2>&1; fi; :>${folder}/looked ;; esac`,
    );
    const survey = await runSurvey();
    assert.ok(survey.looks > 1, "settled at once");
    assert.deepEqual([areMembersInSync(survey), compactRevisionsOf(survey.members), groups(survey)], [true, ["3"], []]);
  });

  it("makes three attempts if one member never compacts, and does not compare its data", async () => {
    etcds[0]?.ctl(3, "compact", "4");
    installEtcdctlWrapper();
    const survey = await runSurvey();
    assert.deepEqual([survey.looks, areMembersInSync(survey), groups(survey)], [3, false, []]);
    assert.deepEqual(compactRevisionsOf(survey.members).toSorted(), ["3", "4"]);
    etcds[1]?.ctl(3, "compact", "4");
    etcds[2]?.ctl(3, "compact", "4");
  });

  it("reports after one attempt that etcdctl 3.2 has no hashes", async () => {
    // This imitates 3.2.32, which prints its help and reports the unknown flag.
    installEtcdctlWrapper(
      `case "$*" in *hashkv*) printf 'Error: unknown flag: --rev\\n\\nUsage:\\n  etcdctl endpoint [command]\\n' >&2; exit 1 ;; esac`,
    );
    const survey = await runSurvey();
    assert.deepEqual(
      [survey.looks, ...Object.values(survey.members).map(({ hash }) => hash)],
      [1, "none", "none", "none"],
    );
    assert.deepEqual([groups(survey), areMembersInSync(survey)], [[], true]);
  });

  it("treats a response that cannot be parsed as no response", async () => {
    installEtcdctlWrapper(`case "$url $*" in *11:2379*status*) echo '[{"Endpoint":"x","Status":{}}]'; exit 0 ;; esac`);
    const survey = await runSurvey();
    assert.equal(survey.members["master-1"]?.status, undefined);
    assert.match(
      survey.members["master-1"]?.seen ?? "",
      /a decimal number of at most 64 bits was expected|The unexpected output is/,
    );
    assert.equal(survey.members["master-0"]?.seen, "");
  });

  it("reports different data only after three attempts", async () => {
    putKeys(0, ["c", "yes"]);
    putKeys(1, ["c", "no"]);
    putKeys(2, ["c", "yes"]);
    installEtcdctlWrapper();
    const survey = await runSurvey();
    assert.deepEqual(
      [survey.looks, survey.revision, groups(survey)],
      [3, "6", [["master-0", "master-2"], ["master-1"]]],
    );
    assert.equal(countAttempts(), 9);
  });

  it("makes three attempts if two members are far behind, and reports each member's revision", async () => {
    installEtcdctlWrapper(
      `case "$url $*" in *12:2379*status*) cd ${etcds[2]?.folder}; /usr/bin/etcdctl "$@" --endpoints unix://c:0 | sed 's/"revision":[0-9]*/"revision":5000/'; exit 0 ;; esac`,
    );
    const survey = await runSurvey();
    assert.equal(survey.looks, 3);
    assert.equal(revisionOf(survey.members["master-2"]?.status), "5000");
    // The hash is taken at a revision that only the newest member has, so the other two are the ones behind.
    assert.equal(survey.revision, "5000");
    assert.match(survey.members["master-0"]?.seen ?? "", /future revision/);
  });
});

describe("collecting the survey for the World", () => {
  const { world, change } = removalPlanOf(4, [3]);
  const respond =
    (hash: number, without?: string): ((script: string) => string) =>
    (script) =>
      probeOutput(
        Object.fromEntries(
          [...script.matchAll(/^say (\w+):(\d) at https:\/\/([\d.]+):2379/gm)].flatMap(
            ([, what, n, address]): [string, FakePart][] => {
              if (`${what}:${n}` === without) return [];
              const at = [0, 1, 2, 3].find((index) => masterAddress(index) === address) ?? 0;
              const header = `"header":{"member_id":${BigInt(`0x${memberIdOf(at)}`)},"revision":7}`;
              const json =
                what === "status"
                  ? `[{"Endpoint":"x","Status":{${header},"version":"3.4.23"}}]`
                  : `[{"Endpoint":"x","HashKV":{${header},"hash":${hash}}}]`;
              return [[`${what}:${n}`, [json, 0]]];
            },
          ),
        ),
      );
  /** Returns a session whose hosts give these responses, and that records which hosts are queried. */
  const sessionOf = (answers: Record<string, (script: string) => string>) => {
    const scripts: string[] = [];
    const ask = (name: string) => (script: string) => {
      scripts.push(name);
      const answer = answers[name];
      return answer === undefined
        ? Promise.reject(new Error(`${name} does not answer`))
        : Promise.resolve({ code: 0, stdout: answer(script), stderr: "", took: 1 });
    };
    const session = { driver: sshDriver, host: (name: string, address: string) => ({ name, address, ask: ask(name) }) };
    return { session: session as unknown as Session, scripts };
  };
  const first = master(0);
  const second = master(1);
  const through = async (
    answers: Record<string, (script: string) => string>,
    state: World = world,
    of: Change = change,
  ) => {
    const { session, scripts } = sessionOf(answers);
    const { survey } = await surveyMembers(session, state, of);
    return { survey, scripts };
  };
  const complete = respond(5);
  /** This response lacks the status of master-0. */
  const partial = respond(5, "status:1");

  it("queries through the first remaining master that responds", async () => {
    const { survey, scripts } = await through({ [first]: complete, [second]: complete });
    assert.ok(hasSurveyResult(survey));
    assert.deepEqual([survey.through, survey.looks, Object.keys(survey.members).length], [first, 1, 4]);
    assert.deepEqual(scripts, [first, first]);
  });
  it("skips a master whose member is unhealthy", async () => {
    const { survey } = await through(
      { [first]: complete, [second]: complete },
      withEtcd(world, { healthy: false }, first),
    );
    assert.equal(hasSurveyResult(survey) && survey.through, second);
  });
  it("tries a second master if the first fails or cannot reach all remaining members", async () => {
    for (const answers of [{ [second]: complete }, { [first]: partial, [second]: complete }]) {
      const { survey } = await through(answers);
      assert.equal(hasSurveyResult(survey) && survey.through, second);
    }
  });
  it("keeps the first master's partial result if the second cannot be queried", async () => {
    const { survey } = await through({ [first]: partial });
    assert.ok(hasSurveyResult(survey));
    assert.deepEqual(
      [survey.through, survey.members[first]?.status, survey.members[first]?.seen],
      [first, undefined, "no response"],
    );
  });
  it("does not try a second master because of a dead leaving member", async () => {
    const { scripts } = await through({
      [first]: (script) => complete(script).replace(/^status:0 .*$/m, ""),
      [second]: complete,
    });
    assert.deepEqual(scripts, [first, first]);
  });
  it("gives the reason if no master can be queried", async () => {
    const { survey } = await through({});
    assert.deepEqual(survey, { unknown: `${second} does not answer` });
  });
  const idle: [what: string, state: World, of: Change][] = [
    ["no master is being retired", world, changeWithout(4, [])],
    ["the member is gone already", withEtcd(world, ({ members }) => ({ members: members.slice(0, 3) })), change],
    ["no host could list the members", withEtcd(world, { healthy: false }), change],
  ];
  for (const [what, state, of] of idle)
    it(`queries no host if ${what}`, async () => {
      const { survey, scripts } = await through({ [first]: complete }, state, of);
      assert.deepEqual([survey, scripts], [undefined, []]);
    });
});
