/** Lets a test restore use the cluster's own etcd binaries. They are not trusted, so they run in a drill's sandbox. */
import { withProgramsInPath } from "../../cluster/drill/boot-scripts.ts";
import { testRestoreExitCodes, testRestoreLimits } from "../../cluster/etcd/test-restore-script.ts";
import { escapeAsOneLine, sh } from "../../formats/text/quote.ts";
import { Refusal } from "../../formats/text/refusal.ts";
import type { ScriptRunner } from "../../remote/host/host.ts";
import { checkPrograms, requireMemory } from "./apply-boot.ts";
import { type ProgramSources, findPrograms } from "./apply-programs.ts";
import { inSandbox, requireDrillKernel } from "./apply-sandbox.ts";

/** With any other exit code, the test restore has ended before it ran etcd. */
const verdicts: readonly number[] = [0, ...Object.values(testRestoreExitCodes)];

/**
 * @param bytes the size of the snapshot, which is the only input that a script can have
 * @throws Refusal with the code `drill-impossible` if the binaries or the sandbox cannot start
 */
export async function withClusterEtcd<T>(
  sources: ProgramSources,
  bytes: number,
  work: (runner: ScriptRunner) => Promise<T>,
): Promise<T> {
  requireDrillKernel();
  requireMemory(2 * bytes);
  const programs = await findPrograms(sources, ["etcd", "etcdctl"]);
  const layout = { bytes: testRestoreLimits(bytes).room + 2 ** 20, addresses: [], programs: programs.files };
  return inSandbox(layout, async (sandbox) => {
    await checkPrograms(sandbox, programs);
    const run: ScriptRunner["run"] = async (script, { what, deadline, stdin }) => {
      const [started, data] = [performance.now(), typeof stdin === "function" && { data: stdin() }];
      const piped = withProgramsInPath(sh`head -c ${data ? bytes : 0} <&4 | sh -c ${script}`);
      const { code, output } = await sandbox(piped, { what, deadline, ...data });
      if (!verdicts.includes(code))
        throw new Refusal("drill-impossible", { summary: escapeAsOneLine(output.slice(-300)) });
      return { code, stdout: output, stderr: output, bytes: Buffer.from(output), took: performance.now() - started };
    };
    return work({ name: "this machine (sandbox)", ask: run, run });
  });
}
