/** The guards of the steps that build a new master. The hosts only record and answer. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import type { Readable } from "node:stream";
import { text } from "node:stream/consumers";
import { type TestContext, describe, it, mock } from "node:test";
import { hashFile, manifestPath } from "../../../providers/backup/store/local-archive.ts";
import { openTar } from "../../../providers/backup/store/open-archive.ts";
import { readEntries } from "../../../providers/backup/store/tar-entries.ts";
import { certificateOrders } from "../../../providers/cluster/new-master/certificates.ts";
import type { StepContext } from "../../../providers/engine/lifecycle/session.ts";
import type { Step } from "../../../providers/engine/model/step.ts";
import type { ArchiveEntry } from "../../../providers/formats/archive-entries.ts";
import type { CommandOptions } from "../../../providers/remote/host/host.ts";
import { copyMaster, issueCertificates, verifyTls } from "../../../providers/resources/master-addition/apply.ts";
import { derivationFrom, paths, sibling, stockFiles } from "../../cluster/new-master/stock-master.ts";
import { failureWithFakeClock, withFakeClock } from "../../support/fake-clock.ts";
import { changeWithout, master, sha256OfText } from "../../support/world.ts";

const [first, newcomer] = [master(1), master(2)];

function contextWith(
  answer: (host: string, options: CommandOptions) => string | Promise<string>,
  requirePermission = (): Promise<void> => Promise.resolve(),
): StepContext {
  const host = (name: string) => {
    const run = async (_script: string, options: CommandOptions) => ({ stdout: await answer(name, options) });
    const ask = (script: string, options: CommandOptions) => {
      assert.doesNotMatch(script, /s_server/, "a listener must be in the audit record");
      return run(script, options);
    };
    return { name, ask, run };
  };
  const session = { host, requirePermission, set: "20260101-120000-abcdef" };
  return { change: changeWithout(3, []), session, log: () => undefined } as unknown as StepContext;
}

describe("copyMaster writes nothing", () => {
  const stock = stockFiles(sibling, [sibling]);

  async function copy(t: TestContext, saved: Record<string, string>, live: Record<string, string | undefined>) {
    const folder = mkdtempSync(join(tmpdir(), "sibling-"));
    t.after(() => rmSync(folder, { recursive: true }));
    const source = join(folder, `${first}-20260101-000000-abcdef.tar.gz`);
    const folders = ["etc/origin", "etc/etcd"];
    for (const [path, content] of Object.entries(saved)) {
      mkdirSync(dirname(folder + path), { recursive: true });
      writeFileSync(folder + path, content);
    }
    execFileSync("tar", ["-czf", source, ...folders], { cwd: folder });
    const entries: ArchiveEntry[] = [];
    await readEntries(await openTar(source), { each: (entry) => entries.push(entry) });
    const about = { host: first, machineId: "ab", takenAt: "2026-01-01T00:00:00.000Z", entries };
    const archived = folders.map((path) => `/${path}`);
    writeFileSync(manifestPath(source), JSON.stringify({ ...about, paths: archived, sha256: await hashFile(source) }));
    const context = contextWith((host, { what, stdin }) => {
      assert.equal(what, "comparing files with the backup archive");
      const lines = [...(stdin as Buffer).toString().matchAll(/(\d+)\0([^\0]*)\0[^\0]*\0/g)].map(([, n, path]) => {
        const now = host === first ? live[`/${path}`] : undefined;
        return `${n} ${now === undefined ? "absent" : `file 644 0 0 ${sha256OfText(now)}`}\n`;
      });
      return lines.join("");
    });
    const step = { host: newcomer, source, derivation: derivationFrom(sibling, { sibling: first }) };
    const rest = { machine: { machineId: "a".repeat(32) }, paths: archived };
    return copyMaster(context, { ...step, ...rest, do: "copy-master", title: "" });
  }

  it("if a file has changed or vanished since the backup", async (t) => {
    const message = /etcd\.conf has changed[^]*master\.env has changed/;
    const live = { ...stock, [paths.env]: "", [paths.etcdConf]: undefined };
    await assert.rejects(copy(t, stock, live), { code: "addition-outdated", message });
  });

  it("if a file still refers to the sibling", async (t) => {
    const files = { ...stock, "/etc/origin/a": sibling.address };
    await assert.rejects(copy(t, files, files), { code: "addition-outdated", message: /origin\/a refers to/ });
  });

  it("to another machine, which it asks only after the files that it copies are found current", async (t) => {
    const saved = { ...stock, "/etc/origin/master/ca.serial.txt": "49\n" };
    await assert.rejects(copy(t, saved, stock), { code: "restore-other-machine" });
  });
});

describe("issueCertificates", () => {
  const host = { names: [newcomer], node: newcomer, apiNames: [], hasEtcd: false, hasFlannel: false };
  const signers = { etcd: { host: master(0), folder: "/a" }, openshift: { host: first, folder: "/b" } };
  const orders = certificateOrders({ ...host, daysLeft: () => 0 }).slice(0, 2);
  const step: Step<"issue-certificates"> = { do: "issue-certificates", title: "", host: newcomer, orders, signers };
  const pem = (kind: string): string => `-----BEGIN ${kind}-----\nAA\n-----END ${kind}-----\n`;
  const [request, certificate] = [pem("CERTIFICATE REQUEST"), pem("CERTIFICATE")];

  it("passes on each request and certificate, without a login's banner", async () => {
    const sent: unknown[] = [];
    const context = contextWith((name, { what, stdin }) => {
      sent.push([name, stdin]);
      return `Welcome\n${what.startsWith("requesting") ? request : certificate}Goodbye\n`;
    });
    await issueCertificates(context, step);
    const signedBy = (signer: string) => [
      [newcomer, ""],
      [signer, request],
      [newcomer, certificate],
    ];
    assert.deepEqual(sent, [master(0), first].flatMap(signedBy));
  });

  it("does not sign once the lock is lost", async () => {
    const hosts: string[] = [];
    const context = contextWith(
      (name) => (hosts.push(name), request),
      () => (hosts.length === 0 ? Promise.resolve() : Promise.reject(new Error("lock lost"))),
    );
    await assert.rejects(issueCertificates(context, step), /lock lost/);
    assert.deepEqual(hosts, [newcomer]);
  });
});

describe("verifyTls", () => {
  const handshake = { host: "192.0.2.3", port: 2380, expects: newcomer, ca: "/ca.crt", stem: "/peer" };
  const handshakes = [newcomer, first].map((from) => ({ ...handshake, from }));
  const step: Step<"verify-tls"> = {
    do: "verify-tls",
    title: "",
    host: newcomer,
    listeners: { 2380: "/peer" },
    handshakes,
  };
  const refused = "192.0.2.3:2380 as a: Connection refused\n";

  /** @param answer what the handshakes of the first master print, by the number of the attempt */
  function verify(t: TestContext, answer: (attempt: number) => string, listenerError?: Error) {
    mock.timers.enable({ apis: ["setTimeout", "Date"] });
    t.after(() => mock.timers.reset());
    const events: string[] = [];
    const context = contextWith(async (host, { stdin }) => {
      if (stdin === undefined) return (events.push(host), host === first ? answer(events.length - 1) : "verified\n");
      if (listenerError !== undefined) throw listenerError;
      await text((stdin as () => Readable)());
      await new Promise(setImmediate);
      return (events.push("stopped"), "");
    });
    return { events, work: () => verifyTls(context, step).finally(() => events.push("returned")) };
  }

  it("repeats only what failed, and returns after the listeners have stopped", async (t) => {
    const { events, work } = verify(t, (attempt) => (attempt < 2 ? refused : "verified\n"));
    assert.equal(await withFakeClock(work), undefined);
    assert.deepEqual(events, [newcomer, first, first, "stopped", "returned"]);
  });

  it("names the connection that keeps failing, and stops the listeners", async (t) => {
    const { events, work } = verify(t, () => refused);
    const message = await failureWithFakeClock(work);
    assert.ok(message.includes(`from ${first} to ${refused.trim()}`), message);
    assert.match(message, /is not in service yet/);
    assert.deepEqual(events.slice(-2), ["stopped", "returned"]);
  });

  it("stops the listeners if a host is lost", async (t) => {
    const { events, work } = verify(t, () => assert.fail("connection lost"));
    assert.equal(await failureWithFakeClock(work), "connection lost");
    assert.deepEqual(events.slice(-2), ["stopped", "returned"]);
  });

  it("does not keep trying if the listeners have failed", async (t) => {
    const { events, work } = verify(t, () => refused, new Error("no listeners"));
    assert.equal(await failureWithFakeClock(work), "no listeners");
    assert.ok(events.length < 5, `${events.length} attempts`);
  });
});
