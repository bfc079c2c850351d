import assert from "node:assert/strict";
import { after, it } from "node:test";
import {
  parseFramesInOrder,
  partUtf8,
  withFramedOutput,
  inParallelShell,
} from "../../../providers/cluster/host/framed-output.ts";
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
    assert.deepEqual(
      parseFramesInOrder(stdout).map(([name, part]) => [name, part.state, partUtf8(part).length]),
      [
        ["waits", 0, 3],
        ["input", 0, 0],
        ["signals", 3, 0],
        ["large", 0, 200_000],
      ],
    );
  });
