import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { describe, it } from "node:test";
import { findArchivedCas } from "../../../providers/cluster/archive/archived-ca.ts";
import type { ManifestEntry } from "../../../providers/formats/archive-entries.ts";
import { sha256OfText } from "../../support/world.ts";

const file = (path: string, text = path, overrides: Partial<ManifestEntry> = {}): ManifestEntry => ({
  path,
  type: "file",
  size: text.length,
  sha256: sha256OfText(text),
  ...overrides,
});
const folder = (path: string): ManifestEntry => ({ path, type: "folder", size: 0 });
const link = (path: string, target: string, type: ManifestEntry["type"] = "link"): ManifestEntry => ({
  path,
  type,
  size: 0,
  target,
});
/** Returns the manifest entries of etcd's CA under the given folder. */
const tree = (root: string): ManifestEntry[] => [
  folder(`${root}/ca`),
  folder(`${root}/generated_certs`),
  file(`${root}/generated_certs/m-1/server.key`, "server"),
  file(`${root}/ca/serial`, "0A\n"),
  file(`${root}/ca/ca.key`, "key"),
  file(`${root}/ca/ca.crt`, "certificate"),
  file(`${root}/ca.crt`, "trusted"),
];
const digestOf = (...lines: [text: string, path: string][]): string =>
  sha256OfText(lines.map(([text, path]) => `${sha256OfText(text)}  ${path}\n`).join(""));
const expectedDigest = digestOf(
  ["certificate", "ca/ca.crt"],
  ["key", "ca/ca.key"],
  ["0A\n", "ca/serial"],
  ["server", "generated_certs/m-1/server.key"],
);
const serials = { "etc/etcd/ca/serial": "0A\n", "etc/origin/master/etc/etcd/ca/serial": "0B" };
const singleCa = (entries: ManifestEntry[]) => {
  const [ca, ...more] = findArchivedCas(entries, serials);
  assert.ok(ca !== undefined && more.length === 0);
  return ca;
};

describe("finding CAs in an archive's manifest", () => {
  it("finds nothing if there is no serial file", () =>
    assert.deepEqual(findArchivedCas([file("etc/etcd/ca.crt"), folder("etc/etcd/ca")], serials), []));
  it("finds etcd's CA in both locations, with the same digest as on the host", () => {
    assert.deepEqual(singleCa(tree("etc/etcd")), {
      path: "/etc/etcd/ca/serial",
      serial: "0A",
      certificate: [sha256OfText("certificate")],
      key: true,
      digest: expectedDigest,
      members: ["etc/etcd/ca", "etc/etcd/generated_certs"],
    });
    const nested = singleCa(tree("etc/origin/master/etc/etcd"));
    assert.deepEqual(
      [nested.serial, nested.digest, nested.path],
      ["0B", expectedDigest, "/etc/origin/master/etc/etcd/ca/serial"],
    );
  });
  it("uses the hash of the serial file as the digest of OpenShift's CA", () =>
    assert.deepEqual(
      findArchivedCas(
        [
          file("etc/origin/master/ca.serial.txt", "1F"),
          file("etc/origin/master/ca.crt", "c"),
          file("etc/origin/master/ca.key", "k"),
        ],
        { "etc/origin/master/ca.serial.txt": " 1F\n" },
      ),
      [
        {
          path: "/etc/origin/master/ca.serial.txt",
          serial: "1F",
          certificate: [sha256OfText("c")],
          key: true,
          digest: sha256OfText("1F"),
          members: ["etc/origin/master/ca.serial.txt"],
        },
      ],
    ));
  it("extracts only ca if there is no generated_certs", () => {
    const { members, digest } = singleCa(tree("etc/etcd").filter(({ path }) => !path.includes("generated_certs")));
    assert.deepEqual(members, ["etc/etcd/ca"]);
    assert.equal(digest, digestOf(["certificate", "ca/ca.crt"], ["key", "ca/ca.key"], ["0A\n", "ca/serial"]));
  });
  it("reports a missing serial, a missing key and an empty key", () => {
    assert.equal(findArchivedCas(tree("etc/etcd"), {})[0]?.serial, "");
    assert.equal(singleCa(tree("etc/etcd").filter(({ path }) => !path.endsWith("ca.key"))).key, false);
    assert.equal(singleCa([...tree("etc/etcd"), file("etc/etcd/ca/ca.key", "")]).key, false);
  });

  it("hashes a hard link like its target, whichever of the two was archived first", () => {
    const linked = [...tree("etc/etcd"), link("etc/etcd/generated_certs/m-1/ca.crt", "etc/etcd/ca/ca.crt")];
    const reversed = [
      ...tree("etc/etcd").filter(({ path }) => path !== "etc/etcd/ca/ca.crt"),
      file("etc/etcd/generated_certs/m-1/ca.crt", "certificate"),
      link("etc/etcd/ca/ca.crt", "etc/etcd/generated_certs/m-1/ca.crt"),
    ];
    const wanted = digestOf(
      ["certificate", "ca/ca.crt"],
      ["key", "ca/ca.key"],
      ["0A\n", "ca/serial"],
      ["certificate", "generated_certs/m-1/ca.crt"],
      ["server", "generated_certs/m-1/server.key"],
    );
    for (const entries of [linked, reversed]) {
      const { digest, certificate, members } = singleCa(entries);
      assert.deepEqual([digest, certificate], [wanted, [sha256OfText("certificate")]]);
      assert.deepEqual(members, ["etc/etcd/ca", "etc/etcd/generated_certs"]);
    }
  });
  it("also extracts the target of a hard link that points outside the CA", () => {
    const entries = [...tree("etc/etcd"), link("etc/etcd/generated_certs/ca.crt", "etc/etcd/ca.crt")];
    assert.deepEqual(singleCa(entries).members, ["etc/etcd/ca", "etc/etcd/generated_certs", "etc/etcd/ca.crt"]);
    assert.match(singleCa(entries).digest, /^[0-9a-f]{64}$/);
  });
  it("has no digest if a file name is not valid UTF-8", () =>
    assert.equal(singleCa([...tree("etc/etcd"), file("etc/etcd/ca/\uFFFD")]).digest, ""));
  it("has no digest for a broken hard link, a link to itself, or a file without a hash", () => {
    for (const invalid of [
      link("etc/etcd/ca/x", "etc/gone"),
      link("etc/etcd/ca/x", "etc/etcd/ca/x"),
      { path: "etc/etcd/ca/x", type: "file", size: 1 } satisfies ManifestEntry,
      file("etc/etcd/ca/x", "x", { sha256: "0".repeat(63) }),
    ])
      assert.equal(singleCa([...tree("etc/etcd"), invalid]).digest, "", invalid.target);
  });
  it("reports symbolic links and devices inside the CA, and ignores those outside it", () => {
    for (const type of ["symlink", "other"] as const) {
      assert.equal(singleCa([...tree("etc/etcd"), link("etc/etcd/ca/x", "serial", type)]).digest, "links");
      assert.equal(singleCa([...tree("etc/etcd"), link("etc/etcd/x", "serial", type)]).digest, expectedDigest);
    }
  });
  it("reports a CA that is too large", () =>
    assert.equal(singleCa([...tree("etc/etcd"), file("etc/etcd/ca/x", "x", { size: 2 ** 26 })]).digest, "large"));
  it("sorts names by bytes, as sort does in the C locale, not by UTF-16", () => {
    const names = ["\u{1F600}", "\uFFFC", "Z", "a", "_", " ", "ca-x"];
    const entries = names.map((name) => file(`etc/etcd/ca/${name}`, name));
    const sorted = names.toSorted((a, b) => Buffer.compare(Buffer.from(a), Buffer.from(b)));
    const hash = createHash("sha256");
    for (const [text, path] of [
      ...sorted.map((name) => [name, `ca/${name}`] as const),
      ["certificate", "ca/ca.crt"] as const,
      ["key", "ca/ca.key"] as const,
      ["0A\n", "ca/serial"] as const,
      ["server", "generated_certs/m-1/server.key"] as const,
    ].toSorted((a, b) => Buffer.compare(Buffer.from(a[1]), Buffer.from(b[1]))))
      hash.update(`${sha256OfText(text)}  ${path}\n`);
    assert.equal(singleCa([...tree("etc/etcd"), ...entries]).digest, hash.digest("hex"));
  });
});
