/** Runs the search for the control plane's processes with an `ss` and a `ps` whose answers cannot be true. */
import assert from "node:assert/strict";
import { it } from "node:test";
import { apiSocketShell } from "../../../providers/cluster/host/probe.ts";
import { listenersShell } from "../../../providers/cluster/master/probe.ts";
import { FakeShellHost, shells } from "../../support/fake-host.ts";

const header = "echo 'State Recv-Q Send-Q Local Address:Port Peer Address:Port'";
const api = `echo 'LISTEN 0 128 *:8443 *:* users:(("openshift",pid=7,fd=3))'`;
const [ss, ps] = [`${header}; ${api}`, "echo '    100'"];

const cases: readonly (readonly [title: string, ss: string, ps: string, output: RegExp])[] = [
  ["a process is listed with its start time", ss, ps, /^8443 7 1699999900\n$/],
  ["a stopped control plane has no listeners", `${header}; echo 'LISTEN 0 128 :::22 :::*'`, ps, /^$/],
  ["an age that is not a number is unknown", ss, "echo ELAPSED", /^8443 0 0\n$/],
  ["an age that has overflowed is unknown", ss, "echo 4123168608", /^8443 0 0\n$/],
  ["an API that the steps' filter misses is left out", `${header}; [ "$2" != -p ] || ${api}`, ps, /^$/],
  ["a list without any socket is an error", header, ps, /ss shows no listening socket/],
  ["an empty answer is an error", ":", ps, /unexpected output of ss/],
  ["joined columns are an error", `${header}; echo 'LISTEN0 128 *:8443 *:*'`, ps, /unexpected output of ss: LISTEN0/],
];

for (const shell of shells)
  for (const [title, ssScript, psScript, output] of cases)
    it(`${title} (${shell})`, async (t) => {
      const host = new FakeShellHost();
      t.after(() => host.remove());
      host.clock();
      host.fake("ss", ssScript);
      host.fake("ps", psScript);
      const { stdout } = await host.run(`${apiSocketShell}${listenersShell}started 2379 8443 8444 2>&1`, shell);
      assert.match(stdout, output);
    });
