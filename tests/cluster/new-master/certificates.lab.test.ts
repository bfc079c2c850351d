/** Requests, signs and installs certificates with the real openssl and temporary CAs. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { X509Certificate, createPrivateKey } from "node:crypto";
import { existsSync, mkdtempSync, readFileSync, readdirSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { after, it } from "node:test";
import { parsePemCertificates } from "../../../providers/cluster/master/certificates.ts";
import {
  type CertificateOrder,
  certificateOrders,
  installCertificateScript,
  requestCertificateScript,
  signCertificateScript,
} from "../../../providers/cluster/new-master/certificates.ts";
import { createPair } from "./authorities.ts";

const top = mkdtempSync(join(tmpdir(), "new certificates-"));
after(() => rmSync(top, { recursive: true }));
const read = (...path: string[]): string => readFileSync(join(...path), "utf8");

function run(script: string, input = ""): string {
  const { status, stdout, stderr } = spawnSync("bash", ["--posix", "-c", script], { input, encoding: "utf8" });
  if (status !== 0) throw new Error(`failed, with output "${stdout}": ${stderr}`);
  assert.doesNotMatch(stdout + stderr, /PRIVATE KEY/);
  return stdout;
}

/** Returns a folder that can sign in both formats. */
function createCa(serial = "49\n", issuer?: string): string {
  const folder = mkdtempSync(join(top, "ca-"));
  createPair(join(folder, "ca"), issuer === undefined ? {} : { issuer });
  for (const [name, text] of Object.entries({ "ca.serial.txt": serial, serial, "index.txt": "" }))
    writeFileSync(join(folder, name), text, { mode: 0o640 });
  return folder;
}

const name = "master-3.example.com";
const orders = certificateOrders({
  ...{ names: [name, "192.0.2.3"], node: name, apiNames: ["kubernetes", "172.30.0.1"] },
  ...{ hasEtcd: true, hasFlannel: false, daysLeft: (path) => (path.endsWith("/peer.crt") ? 3000 : 10) },
});

/** Returns the order for that file, moved to an empty folder. */
function orderFor(file: string): CertificateOrder {
  const order = orders.find(({ stem }) => basename(stem) === file) ?? assert.fail(file);
  return { ...order, stem: mkdtempSync(join(top, "host-")) + order.stem };
}

const sign = (order: CertificateOrder, ca: string, request = run(requestCertificateScript(order))): string =>
  run(signCertificateScript(order, ca), request);
const install = (order: CertificateOrder, ca: string, certificate: string): string =>
  run(installCertificateScript(order, join(ca, "ca.crt")), certificate);

const [server, client] = ["1.3.6.1.5.5.7.3.1", "1.3.6.1.5.5.7.3.2"];
const ownNames = `DNS:${name}, IP Address:192.0.2.3`;
const apiNames = `IP Address:172.30.0.1, DNS:172.30.0.1, IP Address:192.0.2.3, DNS:192.0.2.3, DNS:kubernetes, DNS:${name}`;
for (const [file, ...expected] of [
  ["peer", `CN=${name}`, ownNames, [server, client], 3000, 1],
  ["master.etcd-client", `CN=${name}`, ownNames, [client], 1825, 1],
  ["kubelet-server", `O=system:nodes\nCN=system:node:${name}`, ownNames, [server], 365, 1],
  ["master.server", "CN=172.30.0.1", apiNames, [server], 730, 2],
] as const)
  it(`${file} is issued as on a stock master, and its key stays private`, () => {
    const [order, ca] = [orderFor(file), createCa()];
    install(order, ca, sign(order, ca));
    const [crt = "", key = ""] = (file === "kubelet-server" ? ["-current.pem", "-current.pem"] : [".crt", ".key"]).map(
      (suffix) => order.stem + suffix,
    );
    const chain = parsePemCertificates(read(crt));
    const leaf = chain[0] ?? assert.fail("no certificate");
    const days = Math.round((Date.parse(leaf.validTo) - Date.parse(leaf.validFrom)) / 86_400_000);
    assert.deepEqual([leaf.subject, leaf.subjectAltName, leaf.keyUsage, days, chain.length], expected);
    assert.ok(leaf.verify(new X509Certificate(read(ca, "ca.crt")).publicKey) && !leaf.ca);
    assert.ok(leaf.checkPrivateKey(createPrivateKey(read(key))));
    assert.equal(statSync(key).mode & 0o777, 0o600);
    assert.equal(readdirSync(join(key, "..")).length, 2);
  });

let sharedRequest: string | undefined;
const anyRequest = (): string => (sharedRequest ??= run(requestCertificateScript(orderFor("peer"))));
const serialOf = (pem: string): number => Number.parseInt(new X509Certificate(pem).serialNumber, 16);

for (const [before, next] of [
  ["49\n", "4A"],
  ["7F\n", "80"],
  ["FF\n", "0100"],
  ["1ab\r\n", "01AC"],
  ["0A", "0B"],
] as const)
  it(`after ${JSON.stringify(before)}, OpenShift's CA uses and stores ${next}, as oc does`, () => {
    const ca = createCa(before);
    assert.equal(serialOf(sign(orderFor("master.server"), ca, anyRequest())), Number.parseInt(next, 16));
    assert.equal(read(ca, "ca.serial.txt"), `${next}\n`);
    assert.equal(statSync(join(ca, "ca.serial.txt")).mode & 0o777, 0o640);
  });

for (const serial of ["", "\n", "12zz\n"])
  it(`nothing is signed with the counter ${JSON.stringify(serial)}`, () => {
    const ca = createCa(serial);
    assert.throws(() => sign(orderFor("master.server"), ca, anyRequest()), /output "": .*ca\.serial\.txt/);
    assert.equal(read(ca, "ca.serial.txt"), serial);
  });

it("etcd's CA stores the next serial, and lists each certificate, even for the same name", () => {
  const [order, ca] = [orderFor("peer"), createCa("FF\n")];
  assert.deepEqual([sign(order, ca, anyRequest()), sign(order, ca, anyRequest())].map(serialOf), [0xff, 0x100]);
  assert.equal(read(ca, "serial"), "0101\n");
  const entry = (serial: string) => `V\t\t${serial}\tunknown\t/CN=${name}\n`;
  assert.equal(read(ca, "index.txt").replaceAll(/\t\d+Z/g, ""), entry("FF") + entry("0100"));
});

for (const file of ["peer", "master.server"])
  it(`${file} is not signed with a key that is not the CA's`, () => {
    const ca = createCa();
    writeFileSync(join(ca, "ca.key"), read(createCa(), "ca.key"));
    assert.throws(() => sign(orderFor(file), ca, anyRequest()), /output "": .*match/s);
    assert.deepEqual([read(ca, "serial"), read(ca, "ca.serial.txt")], ["49\n", "49\n"]);
  });

it("a certificate of another CA or for another key is not installed, and the next run starts afresh", () => {
  const [order, ca] = [orderFor("peer"), createCa()];
  const certificate = sign(order, ca);
  assert.throws(() => install(order, createCa(), certificate), /unable to get local issuer/);
  assert.throws(() => install(order, ca, ""));
  const next = sign(order, ca);
  assert.throws(() => install(order, ca, certificate), /for another key/);
  assert.ok(!existsSync(`${order.stem}.crt`) && !existsSync(`${order.stem}.key`));
  install(order, ca, next);
  assert.equal(read(`${order.stem}.crt`), next);
});

it("a site's own CA may be an intermediate one, whose root is not in ca.crt", () => {
  const [order, ca] = [orderFor("master.server"), createCa("49\n", join(createCa(), "ca"))];
  install(order, ca, sign(order, ca));
  assert.ok(existsSync(`${order.stem}.crt`));
});
