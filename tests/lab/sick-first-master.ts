/** Retires a first master that cannot do its steps, without repairing it, by following only what the refusal prints. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { after, before, describe, it } from "node:test";
import { breakHost, cureHost } from "../../lab/break.ts";
import { qualifiedName } from "../../lab/cluster.ts";
import { runInHost } from "../../lab/hosts.ts";
import { loseMachine } from "../../lab/new-machine.ts";
import type { Sickness } from "../../simulator/model/sicknesses.ts";
import { stackFiles } from "../../lab/stack.ts";
import { findCaArchives } from "../../providers/backup/store/own-backups.ts";
import { folderOfStack } from "../backup/stored-files.ts";
import { assertCaHolders, caFilesOn } from "./authorities.ts";
import { type TestStack, assertSucceeded, memberIdsByHost } from "./stack.ts";

const [first, next] = ["master-0", "master-1"];

/** Advances the serials of both CAs. */
const signScript = `o=/etc/origin/master
openssl x509 -req -in $o/master.etcd-client.csr -CA $o/ca.crt -CAkey $o/ca.key -CAserial $o/ca.serial.txt
SAN=DNS:$(hostname) openssl ca -batch -name etcd_ca -config /etc/etcd/ca/openssl.cnf -in $o/master.etcd-client.csr`;

let stack: TestStack;
let caFiles: string;

/** Declares the tests that every sickness must pass. Afterwards, no backup has the CAs' newest serials. */
function sicknessTests(sickness: Sickness): void {
  before(async () => {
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
}

/** Deletes the master's line, and takes the backup that the refusal advises. Returns the risk that it names. */
async function saveAsAdvised(): Promise<string> {
  const { code, output } = await stack.drop(first).up();
  assert.notEqual(code, 0, output);
  const [, words = "", risk = ""] =
    /Nothing was changed\.[^]*?npm run backup -- ([^`\n]+)[^]*?power[^]*?(host-gone:[\w.-]*\w)/i.exec(output) ??
    assert.fail(output);
  assertSucceeded(await stack.own("backup", ...words.trim().split(" ")));
  return risk;
}

/** Declares the tests. The stack must have adopted four masters. The last test retires the first of them. */
export function sickFirstMasterTests(stackOf: () => TestStack): void {
  before(() => (stack = stackOf()));

  describe("disk-read-only", () => {
    sicknessTests("disk-read-only");
    after(() => cureHost(first, "disk-read-only"));

    // Once the machine is off, its sickness makes no difference, so only the next one goes on to the retirement.
    it("the refusal's advice saves both CAs with their newest serials, where a retirement looks for them", async (t) => {
      const config = readFileSync(stack.config, "utf8");
      t.after(() => stack.edit(() => config));
      assert.equal(await saveAsAdvised(), `host-gone:${qualifiedName(first)}`);
      const [{ places, signers = [] } = assert.fail("no archive")] = await findCaArchives(
        folderOfStack(stackFiles.archive),
        qualifiedName(first),
      );
      const saved = new Map(places.map(({ path, serial }) => [path, serial]));
      for (const path of ["/etc/origin/master/ca.serial.txt", "/etc/etcd/ca/serial"])
        assert.equal(saved.get(path), (await runInHost(first, 'cat "$1"', path)).trim(), path);
      assert.deepEqual(signers.toSorted(), ["/etc/origin/logging", "/etc/origin/service-catalog"]);
    });
  });

  describe("containerd-hung", () => {
    sicknessTests("containerd-hung");

    it("the refusal's advice retires the master, and both CAs keep their newest serials", async () => {
      const risk = await saveAsAdvised();
      await loseMachine(first);
      assertSucceeded(await stack.acknowledge(risk).up());
      await assertCaHolders(stack, next);
      assert.equal(await caFilesOn(next), caFiles);
      assert.deepEqual([...(await memberIdsByHost(next)).keys()], [next, "master-2", "master-3"]);
    });
  });
}
