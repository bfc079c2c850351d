/** Tests the scripts that search for leftovers and credentials, over a real SSH connection. */
import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import { parseCredentialFacts, credentialsScript } from "../../../providers/cluster/credentials/facts.ts";
import { credentialTable } from "../../../providers/cluster/credentials/table.ts";
import { hostPatterns } from "../../../providers/cluster/host/patterns.ts";
import { parseHostLeftovers, hostLeftoversScript } from "../../../providers/cluster/leftovers/host-files.ts";
import { ConnectionPool } from "../../../providers/remote/ssh/connections.ts";
import { type Sshd, startSshd } from "../../remote/sshd.ts";
import { CredentialTree } from "../../resources/retirement-report/credential-tree.ts";

describe("the search scripts over a real sshd", () => {
  let sshd: Sshd;
  let connections: ConnectionPool;
  before(async () => {
    sshd = await startSshd();
    connections = new ConnectionPool(sshd.settings());
  });
  after(async () => {
    await connections.close();
    await sshd.stop();
  });
  it("are transferred intact and return complete output", async () => {
    const host = connections.host({ name: "here", address: "127.0.0.1" });
    const run = async (script: string) => (await host.ask(script, { what: "looking", deadline: 60, ok: "any" })).stdout;
    const words = hostPatterns("master-3.no-such-host.example.com", "203.0.113.21");
    assert.deepEqual(parseHostLeftovers(await run(hostLeftoversScript([words])), ["x"]).cut, "");
    const table = credentialTable("no-such-host", "/nowhere");
    const tree = new CredentialTree();
    try {
      assert.equal(parseCredentialFacts(await run(credentialsScript(table, tree.root)), table).whole, true);
    } finally {
      tree.remove();
    }
  });
});
