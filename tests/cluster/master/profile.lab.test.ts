/** Runs the profile probe in a real shell, and reads the same files from an archive. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { after, describe, it } from "node:test";
import { probeProfile } from "../../../providers/backup/collect-compared-files.ts";
import { hashFile, manifestPath } from "../../../providers/backup/store/local-archive.ts";
import { openTar } from "../../../providers/backup/store/open-archive.ts";
import { readEntries } from "../../../providers/backup/store/tar-entries.ts";
import {
  type ComparisonQuery,
  type ProfileFacts,
  hashOfSecret,
  profileProbe,
} from "../../../providers/cluster/master/profile.ts";
import type { ProbeContext } from "../../../providers/engine/lifecycle/probes.ts";
import type { ArchiveEntry } from "../../../providers/formats/archive-entries.ts";
import { RemoteError } from "../../../providers/remote/host/errors.ts";
import type { RemoteHost } from "../../../providers/remote/host/host.ts";
import { FakeShellHost, shells } from "../../support/fake-host.ts";
import { fc } from "../../support/fast-check.ts";
import { changeWithout, decodeProbeOutput, probeOutput } from "../../support/world.ts";
import { machineTool } from "../../support/machine-tool.ts";
import { selfSignedPem } from "./self-signed.ts";

const fakeHost = new FakeShellHost(["sha256sum"]);
after(() => fakeHost.remove());

const context = { settings: changeWithout(3, []).settings } as ProbeContext;
const emptyQuery: ComparisonQuery = { certificates: [], secrets: [], images: [] };
const [first, second] = [selfSignedPem("one", 5), selfSignedPem("two", 700)];

async function profileOf(query: Partial<ComparisonQuery>, shell?: string): Promise<ProfileFacts> {
  const host = { ask: (script: string) => fakeHost.run(script, shell) } as unknown as RemoteHost;
  const facts = await probeProfile(context, host, { ...emptyQuery, ...query });
  return "unknown" in facts ? assert.fail(facts.unknown) : facts;
}

for (const shell of shells)
  describe(shell, () => {
    it("gives the same hash however an editor saved the file, and a different hash for a different secret", async () => {
      const clean = "secrets:\n- authentication: abc\n";
      const texts = [
        clean,
        `\uFEFF# rotated\r\n${clean.replaceAll("\n", " \r\n")}`,
        clean.trim(),
        clean.replace("abc", "abd"),
      ];
      const secrets = texts.map((text, at) => fakeHost.file(`it's ${at}`, text));
      const { hashes } = await profileOf({ secrets: [...secrets, fakeHost.at("missing")] }, shell);
      assert.deepEqual(Object.keys(hashes), secrets);
      assert.deepEqual(
        Object.values(hashes).map((hash) => hash === hashOfSecret(Buffer.from(clean))),
        [true, true, true, false],
      );
    });

    it("reads the certificates of a file, and never sends its key", async () => {
      const truncated = first.certificate.replace("-----END CERTIFICATE-----\n", "");
      const path = fakeHost.file(
        "both.pem",
        first.key + first.certificate + truncated + second.key + second.certificate.replaceAll("\n", "\r\n"),
      );
      const { certificates } = await profileOf({ certificates: [path] }, shell);
      assert.deepEqual(
        certificates[path]?.map(({ subject }) => subject),
        ["CN=one", "CN=two"],
      );
      const { stdout } = await fakeHost.run(
        profileProbe({ ...emptyQuery, certificates: [path], secrets: [path] }),
        shell,
      );
      const answer = decodeProbeOutput(stdout);
      for (const { key } of [first, second]) assert.ok(!answer.includes(key.split("\n")[1] ?? ""));
    });
  });

it("computes the same hash on a host and locally, for any bytes", async () => {
  const piece = fc.oneof(
    fc.constantFrom("#", "\n", "\r", " ", "\t", "\v", "\0", "\xEF\xBB\xBF", "\xA0", "\x85"),
    fc.string(),
  );
  const samples = fc
    .sample(fc.array(piece), { seed: 63, numRuns: 60 })
    .map((partial) => Buffer.from(partial.join(""), "latin1"));
  const secrets = samples.map((_bytes, at) => fakeHost.at(`sample-${at}`));
  for (const [at, bytes] of samples.entries()) writeFileSync(secrets[at] ?? "", bytes);
  assert.deepEqual(Object.values((await profileOf({ secrets })).hashes), samples.map(hashOfSecret));
});

it("reads image ids from docker and from CRI-O, and the node package from rpm", async () => {
  const [id, images] = ["a".repeat(64), ["r/cp:v3.11", "r/absent:v3.11"]];
  fakeHost.fake("rpm", "echo 'package atomic-openshift-node is not installed'; echo origin-node-3.11.0-1.el7; exit 1");
  fakeHost.fake("docker", `[ "$3" = r/cp:v3.11 ] && printf '[\\n  {\\n    "Id": "sha256:${id}",\\n'`);
  const withDocker = await profileOf({ images });
  assert.deepEqual([withDocker.images, withDocker.nodePackage], [{ "r/cp:v3.11": id }, "origin-node-3.11.0-1.el7"]);
  fakeHost.fake("systemctl", "true");
  fakeHost.fake("crictl", `[ "$2" = r/cp:v3.11 ] && echo '{"status": {"id": "${"b".repeat(64)}"}}'`);
  assert.deepEqual((await profileOf({ images })).images, { "r/cp:v3.11": "b".repeat(64) });
});

it("does not quote truncated output in the error", async () => {
  const output = probeOutput({ "secret:0": "f00dcafe".repeat(8) }).slice(0, -20);
  const failure = { host: "m", what: "hashing", outcome: "unknown", seen: "no answer", output } as const;
  const host = { ask: () => Promise.reject(new RemoteError(failure)) } as unknown as RemoteHost;
  const facts = JSON.stringify(await probeProfile(context, host, emptyQuery));
  assert.match(facts, /no answer/);
  assert.doesNotMatch(facts, /Last lines of output/);
});

it("reads files that will be restored from the archive, following its links, and other files from the host", async () => {
  const [inArchive, onHost] = ["/etc/origin/master", fakeHost.file("own.key", "the host's")];
  fakeHost.file("tree/etc/origin/real/dated.pem", first.key + first.certificate);
  fakeHost.file("tree/etc/origin/master/a.key", "archived\r\n");
  const keys = "resources: [{ resources: [secrets], providers: [aescbc: { keys: [{ name: k, secret: c2U= }] }] }]";
  const keyFiles = [`${inArchive}/keys.yaml`, fakeHost.file(`tree${inArchive}/keys.yaml`, keys)];
  const archive = fakeHost.at("m-20260101-000000-abcdef.tar.gz");
  const pack = `ln a.key b.key; ln -s ../real linked; ln -s linked/dated.pem current.pem; ln -s loop loop
cd ../../..; ${machineTool("tar")} --sort=name -czf ${archive} etc/origin`;
  execFileSync("sh", ["-ec", pack], { cwd: fakeHost.at("tree", inArchive) });
  const entries: ArchiveEntry[] = [];
  await readEntries(await openTar(archive), { each: (entry) => entries.push(entry) });
  const about = { host: "m", machineId: "ab", takenAt: "2026-01-01T00:00:00.000Z", paths: ["/etc/origin"] };
  writeFileSync(manifestPath(archive), JSON.stringify({ ...about, sha256: await hashFile(archive), entries }));

  const [a, b, current, loop] = ["a.key", "b.key", "current.pem", "loop"].map((name) => `${inArchive}/${name}`) as [
    string,
    string,
    string,
    string,
  ];
  const query = { certificates: [current], secrets: [a, b, loop, onHost] };
  const whole = await profileOf({ ...query, restored: { archive, paths: ["/etc/origin"] } });
  const [archived, own] = ["archived", "the host's"].map((text) => hashOfSecret(Buffer.from(text)));
  assert.deepEqual(whole.hashes, { [a]: archived, [b]: archived, [onHost]: own });
  assert.equal(whole.certificates[current]?.[0]?.subject, "CN=one");
  const { entries: found = {} } = await profileOf({
    secrets: keyFiles,
    keyFiles,
    restored: { archive, paths: ["/etc/origin"] },
  });
  const [fromArchive, fromHost] = keyFiles.map((path) => found[path]);
  assert.equal(fromArchive?.[0]?.name, "k");
  assert.deepEqual(fromArchive, fromHost);
  const partial = await profileOf({ ...query, restored: { archive, paths: [b] } });
  assert.deepEqual(partial.hashes, { [b]: archived, [onHost]: own });
});
