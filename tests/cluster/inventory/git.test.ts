/** Tests the parser of an inventory file's git state. */
import assert from "node:assert/strict";
import { it } from "node:test";
import { withFramedOutput } from "../../../providers/cluster/host/framed-output.ts";
import { parseGitFacts } from "../../../providers/cluster/inventory/git.ts";
import { FakeShellHost } from "../../support/fake-host.ts";

it("a file is outside a work tree only if the script says so", async (t) => {
  const host = new FakeShellHost();
  t.after(() => host.remove());
  const parse = async (script: string) => parseGitFacts((await host.run(withFramedOutput(script))).stdout, 1);
  assert.deepEqual(await parse("frame state:0 absent"), [undefined]);
  assert.deepEqual(await parse("value top:0 /t; value state:0 clean"), [{ top: "/t", state: "clean" }]);
  for (const state of ["''", "chan"])
    await assert.rejects(parse(`value top:0 /t; value state:0 ${state}`), /could not understand/);
});
