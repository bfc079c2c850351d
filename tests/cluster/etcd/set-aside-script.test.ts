import assert from "node:assert/strict";
import { afterEach, beforeEach, describe, it } from "node:test";
import { renameEtcdDataScript } from "../../../providers/cluster/etcd/shell.ts";
import { FakeShellHost, shells } from "../../support/fake-host.ts";

for (const shell of shells)
  describe(`moving etcd's data aside (${shell})`, () => {
    let host: FakeShellHost;
    const run = () =>
      host.run(
        renameEtcdDataScript([host.at("wal"), host.at("etcd of it/member")], ".removed-run", host.at("pods/etcd.yaml")),
        shell,
      );
    const ss = (lines: string) => host.fake("ss", `echo 'State Recv-Q Send-Q'; ${lines}`);
    beforeEach(() => {
      host = new FakeShellHost();
      host.file("etcd of it/member/snap/db", "data");
      ss(":");
    });
    afterEach(() => host.remove());

    it("renames the folder with its content, and does nothing when run again", async () => {
      for (let times = 0; times < 2; times++) {
        const { code, stderr } = await run();
        assert.deepEqual([code, stderr], [0, ""]);
        assert.equal(host.read("etcd of it/member.removed-run/snap/db"), "data");
        assert.equal(host.read("etcd of it/member/snap/db"), "");
      }
    });
    it("also renames a separate write-ahead log", async () => {
      host.file("wal/0.wal", "log");
      assert.equal((await run()).code, 0);
      assert.deepEqual(
        [host.read("wal.removed-run/0.wal"), host.read("etcd of it/member.removed-run/snap/db")],
        ["log", "data"],
      );
    });
    const cases: [what: string, state: () => unknown, told: RegExp][] = [
      [
        "etcd's manifest is still in place",
        () => host.file("pods/etcd.yaml", ""),
        /^etcd may still be running: etcd\.yaml is still in the static pod folder$/m,
      ],
      ["etcd's port is still open", () => ss("echo 'LISTEN 0 128 *:2379'"), /port 2379 is still open$/m],
      ["ss prints nothing", () => host.fake("ss", ":"), /unexpected output of ss/],
      ["the port cannot be checked", () => ss("exit 3"), /^$/],
      ["the folder cannot be renamed", () => host.fake("mv", "exit 1"), /is a mount point, set ETCD_WAL_DIR/],
      ["mv reports a success, but renames nothing", () => host.fake("mv", ":"), /^$/],
      [
        "the target name already exists",
        () => host.file("etcd of it/member.removed-run", "x"),
        /member\.removed-run already exists$/m,
      ],
    ];
    for (const [what, arrange, expected] of cases)
      it(`refuses: ${what}`, async () => {
        arrange();
        const { code, stderr } = await run();
        assert.equal(code, 1);
        assert.match(stderr, expected);
        assert.equal(host.read("etcd of it/member/snap/db"), "data");
      });
  });
