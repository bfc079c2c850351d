/** Retires a first master that cannot do its steps, without repairing it, by following only what the refusal prints. */
import assert from "node:assert/strict";
import { before, describe, it } from "node:test";
import { breakHost } from "../../lab/break.ts";
import { runInHost } from "../../lab/hosts.ts";
import { resetLab } from "../../lab/lab.ts";
import { loseMachine } from "../../lab/new-machine.ts";
import { assertCaHolders, caFilesOn } from "./authorities.ts";
import { TestStack, assertSucceeded, memberIdsByHost } from "./stack.ts";

const [first, next] = ["master-0", "master-1"];

/** Advances the serials of both CAs. */
const signScript = `o=/etc/origin/master
openssl x509 -req -in $o/master.etcd-client.csr -CA $o/ca.crt -CAkey $o/ca.key -CAserial $o/ca.serial.txt
openssl ca -batch -config /etc/etcd/ca/openssl.cnf -in $o/master.etcd-client.csr`;

for (const sickness of ["runtime-hung", "disk-read-only"] as const)
  describe(sickness, () => {
    let stack: TestStack;
    let caFiles: string;

    before(async () => {
      await resetLab({ masters: 4 });
      // Other stories restart the API servers.
      stack = (await TestStack.create("sick-first")).set("restart", "later");
      assertSucceeded(await stack.up());
      const backedUp = await caFilesOn(first);
      await runInHost(first, signScript);
      caFiles = await caFilesOn(first);
      assert.notEqual(caFiles, backedUp);
      await breakHost(first, sickness);
    });

    it("an `up` with nothing to do succeeds", async () => assertSucceeded(await stack.up()));

    it("`backup` saves every master", async (t) => {
      // This set goes into another folder, so that only the refusal's command can supply the new serials.
      stack.edit((text) => text.replace(/^ {4}archive: .*/m, "$&-aside"));
      t.after(() => stack.edit((text) => text.replace(/-aside$/m, "")));
      const ran = await stack.own("backup");
      assertSucceeded(ran);
      assert.match(ran.output, /contains the files of 4 masters, .* an etcd snapshot/);
    });

    it("the refusal's advice retires the master, and both CAs keep their newest serials", async () => {
      const { code, output } = await stack.drop(first).up();
      assert.notEqual(code, 0, output);
      const [, words = "", risk = ""] =
        /Nothing was changed\.[^]*?npm run backup -- ([^`\n]+)[^]*?power[^]*?(host-gone:[\w.-]*\w)/i.exec(output) ??
        assert.fail(output);
      assertSucceeded(await stack.own("backup", ...words.trim().split(" ")));
      await loseMachine(first);
      assertSucceeded(await stack.acknowledge(risk).up());
      await assertCaHolders(stack, next);
      assert.equal(await caFilesOn(next), caFiles);
      assert.deepEqual([...(await memberIdsByHost(next)).keys()], [next, "master-2", "master-3"]);
    });
  });
