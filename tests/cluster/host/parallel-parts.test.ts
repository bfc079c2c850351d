import assert from "node:assert/strict";
import { after, it } from "node:test";
import { inParallelShell, withFramedOutput } from "../../../providers/cluster/host/framed-output.ts";
import { parseFramedOutput, printedBy } from "../../../providers/cluster/host/sections.ts";
import { FakeShellHost, shells } from "../../support/fake-host.ts";

const host = new FakeShellHost(["mkfifo"]);
after(() => host.remove());

for (const shell of shells)
  it(`${shell} runs two lists of parts at the same time, and neither mixes nor loses their output`, async () => {
    const pipe = host.at(`pipe-${shell}`);
    // The first list waits for the second, whose output is larger than a pipe's buffer.
    const first = `checked waits timeout 20 cat ${pipe}\npart input cat`;
    const second = `checked signals sh -c 'echo go >${pipe}; exit 3'\npart large head -c 200000 /dev/zero`;
    const { stdout } = await host.run(withFramedOutput(`mkfifo ${pipe}\n${inParallelShell(first, second)}`), shell);
    const sections = parseFramedOutput(stdout);
    assert.deepEqual(
      sections.names.map((name) => [name, sections.get(name).state, printedBy(sections.get(name)).length]),
      [
        ["waits", "present", 3],
        ["input", "present", 0],
        ["signals", "failed", 0],
        ["large", "present", 200_000],
      ],
    );
  });
