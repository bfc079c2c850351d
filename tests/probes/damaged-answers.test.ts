/** Damages the answers that `record.ts` recorded on the lab. No damage may change a plan without a word. */
import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { after, describe, it } from "node:test";
import { brotliDecompressSync } from "node:zlib";
import { sshDriver } from "../../providers/actions/apply-over-ssh.ts";
import { groupBy } from "../../providers/formats/collections.ts";
import { RemoteError } from "../../providers/remote/host/errors.ts";
import { isAcceptedExit } from "../../providers/remote/host/host.ts";
import { simulatedDriver } from "../../simulator/driver/driver.ts";
import { localProbes } from "../../simulator/driver/probes.ts";
import { Interrupter } from "../harness/interruption.ts";
import { installCluster } from "../../simulator/model/install.ts";
import { oneLineOf } from "../simulation/support.ts";
import { isFullGrid, sampleOfRuns } from "../support/samples.ts";
import { type Damage, damagesOf, hostMessage } from "./damage.ts";
import {
  type ProbeQuery,
  type ProbeRecording,
  type ProbeAnswer,
  type SceneOutcome,
  playScene,
  probeRecordingPath,
} from "./recording.ts";

const { scenes, backups: archivedFiles } = JSON.parse(
  brotliDecompressSync(readFileSync(probeRecordingPath)).toString(),
) as ProbeRecording;
type Scene = (typeof scenes)[number];
const recordAgain = "Run `node tools/run.mjs tests/probes/record.ts` as root.";

const archive = mkdtempSync(join(tmpdir(), "probes-"));
after(() => rmSync(archive, { recursive: true }));
for (const [path, content] of Object.entries(archivedFiles)) {
  mkdirSync(dirname(join(archive, path)), { recursive: true });
  writeFileSync(join(archive, path), content, "base64");
}

const model = installCluster({});
const simulated = simulatedDriver(model, new Interrupter(undefined, () => assert.fail("a step ran")));
/** These probes run no script. */
const scriptless = localProbes(model);

const isSameQuery = (a: ProbeQuery, b: ProbeQuery): boolean => a.probe === b.probe && a.what === b.what;

/** A query that is repeated through another master gets the first master's answer, so it meets the same damage. */
function findAnswer(scene: Scene, query: ProbeQuery): ProbeAnswer | undefined {
  const similar =
    [scene, ...scenes]
      .map(({ answers }) => answers.filter((answer) => isSameQuery(answer, query)))
      .find((found) => found.length > 0) ?? [];
  return similar.find(({ host }) => host === query.host) ?? similar[0];
}

function replay(scene: Scene, target?: ProbeQuery, damage?: Damage): Promise<SceneOutcome> {
  // One sleep ends Preflight's wait of a minute, and the hosts' recorded clocks are close enough before and after it.
  let now = scene.time - 25_000;
  const clock = { now: () => now, sleep: () => Promise.resolve(void (now += 61_000)) };
  const driver = { ...simulated, clock, probes: { ...sshDriver.probes, ...scriptless } };
  const config = { ...scene.config, backup: { ...scene.config.backup, archive } };
  return playScene({ ...scene, config }, driver, (query, { ok }) => {
    const found = findAnswer(scene, query);
    if (found === undefined) return Promise.reject(new Error(`Could not replay "${query.what}". ${recordAgain}`));
    const isTarget = target !== undefined && isSameQuery(found, target) && found.host === target.host;
    const { code, stdout, stderr } = (isTarget ? damage?.apply(found.stdout) : undefined) ?? {
      ...found,
      code: 0,
      stderr: "",
    };
    return isAcceptedExit(code, ok)
      ? Promise.resolve({ code, stdout, stderr, bytes: Buffer.from(stdout), took: 1 })
      : Promise.reject(new RemoteError({ ...query, outcome: "failed", seen: `exit code ${code}`, output: stderr }));
  });
}

const namesAGap = (note: string): boolean => /not (?:be )?checked|could not|was skipped|next run/i.test(note);
const onlyIn = (a: readonly string[], b: readonly string[]): string[] => a.filter((item) => !b.includes(item));

/** Returns what is wrong with the outcome of a damaged answer. */
function judge(
  intact: SceneOutcome,
  { refusal, work, notes }: SceneOutcome,
  { hasMessage }: Damage,
): string | undefined {
  if ([refusal, ...notes].join().includes(recordAgain)) return `a query has no recording. ${recordAgain}`;
  // Ansible's output is never quoted, because it has the values of variables.
  if (refusal.includes("ansible-disagrees")) return undefined;
  if (refusal !== "")
    return hasMessage && !refusal.includes(hostMessage) ? `the host is not quoted: ${oneLineOf(refusal)}` : undefined;
  const differences = [...onlyIn(intact.work, work), ...onlyIn(work, intact.work), ...onlyIn(intact.notes, notes)];
  if (differences.length === 0 || onlyIn(notes, intact.notes).some(namesAGap)) return undefined;
  return `silently different: ${differences.join("; ")}`;
}

it("every probe has a recording", () => {
  const recorded = scenes.flatMap(({ answers }) => answers.map(({ probe }) => probe));
  // `backup --host` saves what it can despite a damaged answer, and is tested on a failing disk instead.
  const covered = [...recorded, ...Object.keys(scriptless), "savedHost"];
  assert.deepEqual(onlyIn(Object.keys(sshDriver.probes), covered), [], recordAgain);
});

/** master-2 and master-3 have the same part as master-1. The load balancers differ in their sockets. */
const hasTwin = (answer: ProbeAnswer, { answers }: Scene): boolean =>
  /^master-[23]/.test(answer.host) &&
  answers.some((other) => isSameQuery(other, answer) && other.host.startsWith("master-1"));

const damagedBefore = new Set<string>();
for (const scene of scenes)
  describe(`while ${scene.title}`, () => {
    let intact: Promise<SceneOutcome> | undefined;
    it("the intact answers leave nothing unknown", async () => {
      const { refusal, work, notes } = await (intact ??= replay(scene));
      assert.deepEqual(
        [refusal, notes.filter((note) => namesAGap(note) && !note.includes("this etcd version"))],
        ["", []],
      );
      assert.notEqual(work.length, 0);
    });
    const cases = scene.answers.flatMap((answer) => {
      const title = `${answer.probe}: ${answer.what} on ${answer.host}`;
      // Each answer meets every damage in its first scene, and in later scenes with --full-grid.
      if (hasTwin(answer, scene) || (damagedBefore.has(title) && !isFullGrid)) return [];
      damagedBefore.add(title);
      return damagesOf(answer.stdout).map((damage) => ({ title, answer, damage }));
    });
    for (const [title, some] of groupBy(sampleOfRuns(cases, 211, 7), (each) => each.title))
      it(title, async () => {
        const problems: string[] = [];
        for (const { answer, damage } of some) {
          const problem = judge(await (intact ??= replay(scene)), await replay(scene, answer, damage), damage);
          if (problem !== undefined) problems.push(`${damage.title}: ${problem}`);
        }
        assert.deepEqual(problems, []);
      });
  });
