/**
 * Tests the search for credentials with the real sh and openssl on generated keys, the parser on malicious output, and
 * that SECURITY.md and docs/rotate-credentials.md match the table of credentials.
 */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdirSync, readFileSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { parseCredentialFacts, credentialsScript } from "../../../providers/cluster/credentials/facts.ts";
import { credentialTable, rotationAdvice } from "../../../providers/cluster/credentials/table.ts";
import { FakeShellHost, shells, syntaxErrorsOf } from "../../support/fake-host.ts";
import { decodeProbeOutput, probeOutput } from "../../support/world.ts";
import { listingTools, localMounts } from "./credential-tree.ts";

const name = "master-3.example.com";
const table = credentialTable(name, "/backup");
const host = new FakeShellHost([...listingTools, "openssl"]);
const tree = (path: string): string => host.at("root", path);

/** Creates a certificate and its key, and returns both texts. */
function certificate(path: string, subject: string): { key: string; crt: string } {
  mkdirSync(join(tree(path), ".."), { recursive: true });
  execFileSync(
    "openssl",
    [
      ...["req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1", "-nodes", "-days", "400"],
      ...["-subj", subject, "-keyout", tree(`${path}.key`), "-out", tree(`${path}.crt`)],
    ],
    { stdio: "ignore" },
  );
  return { key: readFileSync(tree(`${path}.key`), "utf8"), crt: readFileSync(tree(`${path}.crt`), "utf8") };
}
const b64 = (text: string): string => Buffer.from(text).toString("base64");

before(() => {
  for (const root of ["root", "nothing"]) host.file(`${root}/proc/mounts`, localMounts);
  const admin = certificate("etc/origin/master/admin", "/O=system:masters/CN=system:admin");
  const block = `apiVersion: v1\nusers:\n- name: u\n  user:\n    client-certificate-data: ${b64(admin.crt)}\n    client-key-data: ${b64(admin.key)}\n`;
  const flow = `users: [{name: u, user: {client-certificate-data: "${b64(admin.crt)}", client-key-data: ${b64(admin.key)}}}]\n`;
  host.file("root/etc/origin/master/admin.kubeconfig", block);
  host.file("root/root/.kube/config", flow);
  certificate("etc/origin/master/ca", "/CN=openshift-signer@1");
  certificate("etc/etcd/peer", `/CN=${name}`);
  host.file("root/etc/origin/master/serviceaccounts.private.key", admin.key);
  host.file("root/etc/origin/master/named_certificates/shop.key", admin.key);
  host.file("root/etc/origin/master/master-config.yaml", "bindPassword: LABCANARYbind\n");
  host.file("root/etc/origin/master/htpasswd", "developer:LABCANARYhash\n");
  host.file("root/etc/origin/node/bootstrap.kubeconfig", "users:\n- user:\n    token: LABCANARYtoken\n");
  const node = certificate("etc/origin/node/made", `/O=system:nodes/CN=system:node:${name}`);
  host.file("root/etc/origin/node/certificates/kubelet-client-1.pem", node.crt + node.key);
  symlinkSync("kubelet-client-1.pem", tree("etc/origin/node/certificates/kubelet-client-current.pem"));
  host.file(
    "root/etc/origin/node/node.kubeconfig",
    "user:\n  client-certificate: certificates/kubelet-client-current.pem\n",
  );
  host.file("root/etc/etcd/generated_certs/etcd-a/server.key", admin.key);
  host.file("root/var/lib/etcd/member/snap/db", "LABCANARYdb");
  host.file(`root/backup/${name}/x.tar.gz`, "x");
  host.file("root/backup/other.example.com/x.tar.gz", "x");
});
after(() => host.remove());

describe("a host with keys", () => {
  for (const shell of shells) {
    it(`with ${shell}, lists the credentials with their subjects and expiry dates, but never a key`, async () => {
      const { code, stdout, stderr } = await host.run(credentialsScript(table, host.at("root")), shell);
      assert.deepEqual([code, stderr], [0, ""]);
      const { found, openssl, whole } = parseCredentialFacts(stdout, table);
      assert.deepEqual([openssl, whole], [true, true]);
      assert.deepEqual(
        found.map(({ path, subject, files, token }) => [path, subject ?? (token === true ? "a token" : (files ?? ""))]),
        [
          ["/etc/origin/master/admin.kubeconfig", "CN=system:admin,O=system:masters"],
          ["/etc/origin/master/admin.key", "CN=system:admin,O=system:masters"],
          ["/root/.kube/config", "CN=system:admin,O=system:masters"],
          ["/etc/origin/master/ca.key", "CN=openshift-signer@1"],
          ["/etc/origin/master/serviceaccounts.private.key", ""],
          ["/etc/etcd/peer.key", `CN=${name}`],
          ["/etc/etcd/generated_certs", 1],
          ["/etc/origin/node/bootstrap.kubeconfig", "a token"],
          ["/etc/origin/node/node.kubeconfig", `CN=system:node:${name},O=system:nodes`],
          ["/etc/origin/node/made.key", `CN=system:node:${name},O=system:nodes`],
          ["/etc/origin/node/certificates/kubelet-client-1.pem", `CN=system:node:${name},O=system:nodes`],
          ["/etc/origin/master/named_certificates", 1],
          ["/etc/origin/master/master-config.yaml", ""],
          ["/etc/origin/master/htpasswd", ""],
          [`/backup/${name}`, 1],
          ["/var/lib/etcd", 1],
        ],
      );
      const days = (Date.parse(found[0]?.notAfter ?? "") - Date.now()) / 86_400_000;
      assert.ok(days > 398 && days < 401, `${days} days`);
      const all = decodeProbeOutput(stdout);
      assert.doesNotMatch(all, /LABCANARY|PRIVATE|BEGIN/);
      assert.doesNotMatch(all, /[A-Za-z0-9+/]{60}/, "nothing that looks like a key in base64");
    });
    it(`${shell} accepts the script`, () => assert.equal(syntaxErrorsOf(credentialsScript(table), shell), ""));
  }
  it("without openssl, lists the files and reports that they could not be inspected", async () => {
    const bare = new FakeShellHost(listingTools);
    try {
      const { stdout } = await bare.run(credentialsScript(table, host.at("root")));
      const { found, openssl } = parseCredentialFacts(stdout, table);
      assert.deepEqual([openssl, found.length, found[0]?.subject], [false, 16, undefined]);
    } finally {
      bare.remove();
    }
  });
  it("finds nothing on a host without credentials", async () => {
    const { stdout } = await host.run(credentialsScript(table, host.at("nothing")));
    assert.deepEqual(parseCredentialFacts(stdout, table), { found: [], openssl: true, whole: true });
  });
});

describe("untrusted output from a host", () => {
  const read = (...lines: string[]) =>
    parseCredentialFacts(probeOutput({ credentials: lines.join("\n") }), table).found;
  it("malformed lines are ignored", () =>
    assert.deepEqual(
      read("file 99 /x", "file 0 relative", "subject=CN=nobody", "folder 0 many /x", "file 0", "folder 0 0 /etc/empty"),
      [],
    ));
  it("subjects are escaped and truncated, and dates are validated", () => {
    const [credential] = read("file 0 /etc/a", `subject=CN=\x1b[2J${"x".repeat(290)}`, "notAfter=yesterday");
    assert.equal(credential?.subject?.slice(0, 12), "CN=\\x1b[2Jxx");
    assert.equal(credential.subject.length, 200);
    assert.equal(credential.notAfter, undefined);
    assert.equal(read("file 0 /etc/a", "notAfter=Nov  3 10:00:00 2028 GMT")[0]?.notAfter, "2028-11-03T10:00:00.000Z");
    assert.equal(read("file 0 /etc/a", "subject= CN=of openssl 1.0")[0]?.subject, "CN=of openssl 1.0");
  });
  it("a certificate belongs only to the preceding file, and each file is counted once", () => {
    const found = read("file 0 /a", "subject=CN=a", "file 1 /b", "file 2 /a", "subject=CN=forged");
    assert.deepEqual(
      found.map(({ path, subject }) => [path, subject]),
      [
        ["/a", "CN=a"],
        ["/b", undefined],
      ],
    );
  });
  it("only a limited number of lines is read, and truncated output is marked as incomplete", () => {
    const long = Array.from({ length: 11_000 }, (_, n) => `file 0 /${n}`);
    assert.equal(read(...long).length, 10_000);
    assert.equal(parseCredentialFacts(probeOutput({ credentials: "" }), table).whole, false);
  });
});

describe("the documented credentials", () => {
  const page = readFileSync(join(import.meta.dirname, "../../../SECURITY.md"), "utf8");
  const procedures = readFileSync(join(import.meta.dirname, "../../../docs/rotate-credentials.md"), "utf8");
  const named = credentialTable("<host>", "<backup.directory>").flatMap(
    ({ files = [], folders = [], searchFolders = [] }) => [...searchFolders, ...files, ...folders],
  );
  it("lists every path in the table of credentials", () => {
    for (const path of named) assert.ok(page.includes(`\`${path}\``), path);
  });
  it("lists no other path as a credential", () => {
    const section = /^## Credentials on a host$(.*?)^## /ms.exec(page)?.[1] ?? assert.fail("no section");
    const documented = [...section.matchAll(/`(~?\/[^`]+|<backup\.directory>[^`]*)`/g)].map((match) => match[1]);
    assert.deepEqual(
      documented.filter((path) => !named.includes(path ?? "")),
      [],
    );
  });
  it("has a section for every rotation, with its playbooks", () => {
    for (const [title, how] of Object.entries(rotationAdvice)) {
      const section = new RegExp(`^## ${title}$(.*?)(?=^##|(?!.))`, "ms").exec(procedures)?.[1];
      assert.ok(section !== undefined, `no section "${title}"`);
      for (const [playbook] of how.matchAll(/playbooks\/[\w/-]+\.yml/g))
        assert.ok(section.includes(playbook), `${title}: ${playbook}`);
    }
  });
});
