/** `npm run bench:record`: times the `record` command after ten years of nightly backups, with a heap of 64 MiB. */
import { spawnSync } from "node:child_process";
import { appendFileSync, mkdtempSync, rmSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { formatDuration } from "../providers/formats/text/duration.ts";
import { transcriptPathIn } from "../providers/remote/record/transcript.ts";
import { nightlyRun } from "../tests/commands/sealed-run.ts";
import { main, showProgress } from "../tools/progress.ts";

const cli = join(import.meta.dirname, "../commands/cli.ts");

function timeRecord(archive: string, words: readonly string[]): boolean {
  const started = performance.now();
  const all = ["--max-old-space-size=64", cli, "record", "--archive", archive, ...words];
  const { status, stderr } = spawnSync(process.execPath, all, { encoding: "utf8" });
  const took = formatDuration((performance.now() - started) / 1000);
  showProgress(`${["record", ...words].join(" ")}: ${status === 0 ? took : `failed: ${stderr}`}`);
  return status === 0;
}

await main(() => {
  const archive = mkdtempSync(join(tmpdir(), "openshift-masters-bench-"));
  try {
    for (let night = 1; night <= 3653; night += 1)
      appendFileSync(transcriptPathIn(archive), `${nightlyRun(night).join("\n")}\n`);
    showProgress(`the transcript has ${Math.round(statSync(transcriptPathIn(archive)).size / 1e6)} MB`);
    const passed = [[], ["021500-000001"], ["021500-000001", "--html"]].map((words) => timeRecord(archive, words));
    return Promise.resolve(passed.every(Boolean) ? 0 : 1);
  } finally {
    rmSync(archive, { recursive: true });
  }
});
