/** Runs the restart of the node service on a fake host. The stories of `recover` use a real systemd. */
import assert from "node:assert/strict";
import { it } from "node:test";
import { restartKubeletScript } from "../../../providers/cluster/recovery/host-scripts.ts";
import { FakeShellHost } from "../../support/fake-host.ts";

const cases = [
  ["a running node service is restarted", "echo ActiveState=active", 0, "origin-node\n"],
  ["a stopped node service stays stopped", "echo ActiveState=inactive", 0, ""],
  ["the step fails if systemd does not answer", "exit 1", 1, ""],
] as const;

for (const [title, show, code, restarted] of cases)
  it(title, async (t) => {
    const host = new FakeShellHost();
    t.after(() => host.remove());
    host.fake(
      "systemctl",
      `case $* in show*origin-node) ${show} ;; show*) echo ActiveState=inactive ;; *) echo "$3" >>"$HERE/restarted" ;; esac`,
    );
    assert.deepEqual([(await host.run(restartKubeletScript)).code, host.read("restarted")], [code, restarted]);
  });
