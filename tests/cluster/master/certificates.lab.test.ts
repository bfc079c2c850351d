/**
 * Tests reading certificate expiry dates with a real shell. Preflight's use of the dates is tested in
 * `actions/etcd/health.test.ts`.
 */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { rmSync } from "node:fs";
import { after, describe, it } from "node:test";
import { existsShell } from "../../../providers/cluster/host/framed-output.ts";
import { certificatesShell, parseCertificateFacts } from "../../../providers/cluster/master/certificates.ts";
import { FakeShellHost, shells } from "../../support/fake-host.ts";
import { machineTool } from "../../support/machine-tool.ts";
import { selfSignedPem } from "./self-signed.ts";

const host = new FakeShellHost(["openssl"]);
const withoutOpenssl = new FakeShellHost();
after(() => [host, withoutOpenssl].forEach(({ folder }) => rmSync(folder, { recursive: true })));

const [short, long] = [selfSignedPem("m", 5).certificate, selfSignedPem("m", 700).certificate];
const dates = [short, long].map((pem) => {
  const output = execFileSync("openssl", ["x509", "-noout", "-enddate"], { input: pem }).toString();
  return Date.parse(output.slice("notAfter=".length)) / 1000;
});
const [soon, late] = [dates[0] ?? 0, dates[1] ?? 0];

describe("reading certificates on a host", () => {
  const readCertificates = async (shell: string, at = host) => {
    const { stdout } = await at.run(
      `${existsShell}\n${certificatesShell.replaceAll("/etc/etcd", at.at("etc"))}\ncertificates`,
      shell,
    );
    return parseCertificateFacts(stdout.replaceAll(at.at("etc"), "/etc/etcd"));
  };
  for (const shell of shells) {
    it(`${shell}: uses the first certificate of a member's file, and the latest expiry of a CA bundle`, async () => {
      host.file("etc/peer.crt", `Certificate:\n    Data:\n${short}${long}`);
      host.file("etc/server.crt", long.replaceAll("\n", "\r\n"));
      host.file("etc/ca.crt", `# old\n${short}# new\n${long}${short}`);
      assert.deepEqual(await readCertificates(shell), [
        { path: "/etc/etcd/peer.crt", ends: soon },
        { path: "/etc/etcd/server.crt", ends: late },
        { path: "/etc/etcd/ca.crt", ends: late },
      ]);
    });
    it(`${shell}: handles invalid certificates and missing files`, async () => {
      rmSync(host.at("etc"), { recursive: true });
      host.file("etc/peer.crt", "-----BEGIN CERTIFICATE-----\nnonsense\n-----END CERTIFICATE-----\n");
      host.file("etc/ca.crt", "");
      assert.deepEqual(await readCertificates(shell), [
        { path: "/etc/etcd/peer.crt", ends: undefined },
        { path: "/etc/etcd/ca.crt", ends: undefined },
      ]);
    });
    it(`${shell}: works without openssl`, async () => {
      withoutOpenssl.file("etc/peer.crt", long);
      assert.deepEqual(await readCertificates(shell, withoutOpenssl), [{ path: "/etc/etcd/peer.crt", ends: late }]);
    });
  }
});

it("reads the names of the API's certificate, and ignores later certificates in the file", () => {
  const [name, args] = [
    host.at("named"),
    ["-addext", "subjectAltName=DNS:lb-0.example.com,IP:192.168.55.5,IP:fd00::5"],
  ];
  const key = ["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1", "-nodes", "-keyout", name];
  const pem = execFileSync(machineTool("openssl"), ["req", "-x509", ...key, "-subj", "/CN=m", ...args], {
    stdio: "pipe",
  }).toString();
  const [api, etcd] = parseCertificateFacts(
    `/etc/origin/master/master.server.crt\n${pem}${long}/etc/etcd/peer.crt\n${pem}`,
  );
  assert.deepEqual(api?.names, ["lb-0.example.com", "192.168.55.5", "FD00:0:0:0:0:0:0:5"]);
  assert.equal(etcd?.names, undefined);
});

it("ignores other paths and lines", () =>
  assert.deepEqual(
    parseCertificateFacts(
      `sh: 1: Syntax error\n/etc/shadow\n${long}/etc/etcd/peer.crt${long}\n/etc/etcd/server.crt\n\x1b[2J\n/etc/etcd/ca.crt\n${short}`,
    ),
    [
      { path: "/etc/etcd/server.crt", ends: undefined },
      { path: "/etc/etcd/ca.crt", ends: soon },
    ],
  ));
