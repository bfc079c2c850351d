/** Tests how a master is compared with its peers before it returns or is replaced, and by `doctor`. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { diagnosisText } from "../../commands/doctor/page.ts";
import { diagnosisSchema } from "../../commands/doctor/diagnosis.ts";
import { kubeletCertificatePaths } from "../../providers/cluster/master/certificate-summary.ts";
import { masterPaths } from "../../providers/cluster/paths.ts";
import { sha256Hex } from "../../providers/formats/text/sha256.ts";
import { newMachineRisk } from "../../simulator/config.ts";
import { killAt } from "../harness/interruption.ts";
import type { Cluster } from "../../simulator/model/cluster.ts";
import { reinstall } from "../../simulator/model/install.ts";
import { masterFile, redeployCertificates, replaceKeyFiles, simulatedCertificate } from "../../simulator/model/keys.ts";
import type { Machine } from "../../simulator/model/machine.ts";
import { adoptedStack, preparedOnce } from "../harness/prepared-stacks.ts";
import type { Stack } from "../harness/stack.ts";
import { masterName, nodeName, oneLineOf, powerOff, quickUp, refusalOfUp } from "./support.ts";

const [m0, m1, m2, m3] = [masterName(0), masterName(1), masterName(2), masterName(3)];
const newHash = sha256Hex("a new secret");
const day = 86_400;

/** Returns a stack in which master-3 is retired and has just been declared again. */
const aboutToReturn = (): Promise<Stack> =>
  preparedOnce("master-3 is about to return", async () => {
    const stack = (await adoptedStack()).deleteLine(m3);
    await quickUp(stack);
    return stack.putLine(m3);
  });

type MachineChange = (machine: Machine, cluster: Cluster) => unknown;

function changed(stack: Stack, names: readonly string[], change: MachineChange): Stack {
  for (const name of names) change(stack.cluster.machine(name), stack.cluster);
  return stack;
}

const newSecret =
  (name: string, setting = ""): MachineChange =>
  (machine, cluster) => {
    replaceKeyFiles(machine, { hashes: { [masterFile(name)]: newHash } });
    if (setting !== "") cluster.edit(machine, masterPaths.masterConfig, (text) => text + setting);
  };

const addToBundle =
  (expires: number): MachineChange =>
  (machine) => {
    const path = masterFile("ca-bundle.crt");
    const bundle = [simulatedCertificate("CN=corporate", { expires }), ...(machine.keys.certificates[path] ?? [])];
    replaceKeyFiles(machine, { certificates: { [path]: bundle } });
  };

const encryption = "  apiServerArguments:\n    experimental-encryption-provider-config: [encryption-config.yaml]\n";
const harmful: Readonly<Record<string, MachineChange>> = {
  "the service signer CA": newSecret("service-signer.key"),
  "the service account keys": newSecret("serviceaccounts.public.key"),
  "the session secrets": newSecret("s.yaml", "oauthConfig:\n  sessionConfig: { sessionSecretsFile: s.yaml }\n"),
  "the encryption configuration": newSecret("encryption-config.yaml", encryption),
  "the CA bundle": addToBundle(Date.UTC(2040, 0) / 1000),
};
const harmless: Readonly<Record<string, MachineChange>> = {
  "the identity provider files": newSecret(
    "htpasswd",
    "oauthConfig:\n  identityProviders:\n  - provider: { file: /etc/origin/master/htpasswd }\n",
  ),
  "the named certificates": newSecret("n.pem", "servingInfo:\n  namedCertificates: [{ keyFile: n.pem }]\n"),
  "the CA bundle": addToBundle(1),
  "a container image": (machine) => (machine.versions = { imageId: "2".repeat(64) }),
  "the node package": (machine) => (machine.versions = { nodePackage: "origin-node-3.11.9-1.el7" }),
};

describe("a return", () => {
  it("[slow] is refused after redeploy-certificates.yml, until all the files that the refusal lists are copied", async () => {
    const stack = await aboutToReturn();
    redeployCertificates(stack.cluster);
    const refusal = await refusalOfUp(stack);
    assert.match(refusal, /master-3\S+ cannot be restored, .* differs from master-0\S+, .* in the front-proxy CA\. /);
    const [ca = "", client = "", key] =
      /To fix this, copy (.*?) from master-0\S+ to master-3/.exec(refusal)?.[1]?.split(", ") ?? [];
    assert.equal(key, masterFile("aggregator-front-proxy.key"));
    const copy = (path: string): void =>
      replaceKeyFiles(stack.cluster.machine(m3), {
        certificates: { [path]: stack.cluster.machine(m0).keys.certificates[path] ?? [] },
      });
    copy(ca);
    assert.match(await refusalOfUp(stack), /in the front-proxy CA\. Details: \S+aggregator-front-proxy\.crt\. /);
    copy(client);
    assert.match((await stack.mustUp()).summary, /4 of 4 masters ready/);
  });

  for (const [title, change] of Object.entries(harmful))
    it(`is refused if the others have changed ${title}`, async () => {
      const refusal = await refusalOfUp(changed(await aboutToReturn(), [m0, m1, m2], change));
      assert.ok(refusal.includes(` in ${title}. Details: /etc/origin/master/`), refusal);
      assert.ok(!refusal.includes(newHash.slice(0, 8)));
    });

  for (const [title, change] of Object.entries(harmless))
    it(`only has a note about ${title}`, async () => {
      const { refusal, notes } = await changed(await aboutToReturn(), [m0, m1, m2], change).preflight();
      assert.equal(refusal, "");
      assert.equal(notes.filter((note) => note.startsWith(`${m3} differs`) && note.includes(title)).length, 1);
    });

  it("[slow] leaves no hash of a password file in the state or in the output", async () => {
    const stack = await aboutToReturn();
    const run = await changed(stack, [m0, m1, m2], harmless["the identity provider files"] ?? assert.fail()).mustUp();
    assert.match(run.notes.join("\n"), /htpasswd/);
    assert.ok(!JSON.stringify([stack.state, stack.cluster.journal, run]).includes(newHash.slice(0, 8)));
  });

  it("is compared with what the majority of the peers have", async () => {
    const change = newSecret("service-signer.key");
    assert.equal((await changed(await aboutToReturn(), [m0], change).preflight()).refusal, "");
    assert.match(
      await refusalOfUp(changed(await aboutToReturn(), [m1, m2], change)),
      /differs from master-1\S+, master-2/,
    );
  });

  it("is refused if the master cannot be compared", async () => {
    const run = await (
      await aboutToReturn()
    ).up({ probes: () => ({ profile: () => Promise.resolve({ unknown: "slow" }) }) });
    assert.match(
      oneLineOf(run.refusal),
      /Could not compare the keys and certificates of master-3\S+ with those of the other masters\. .* - master-0\S+: slow/,
    );
  });

  it("[slow] is not blocked if the master's API never stopped", async () => {
    const stack = (await adoptedStack()).deleteLine(m3);
    await quickUp(stack, killAt("cordon", "after"));
    const run = await changed(stack, [m0, m1, m2], newSecret("service-signer.key")).putLine(m3).mustUp();
    assert.match(run.notes.join("\n"), /master-3\S+ differs from .* in the service signer/);
  });

  it("reports a kubelet's serving certificate that has expired", async () => {
    const stack = await aboutToReturn();
    const certificates = { [kubeletCertificatePaths.server]: [simulatedCertificate("CN=node", { expires: 1 })] };
    replaceKeyFiles(stack.cluster.machine(m3), { certificates });
    assert.match(
      (await stack.preflight()).notes.join("\n"),
      /approve the certificate signing request of master-3\S+ .* serving certificate has expired/,
    );
  });
});

it("a replacement is refused from an archive that is older than redeploy-certificates.yml, but not from a newer one", async () => {
  const stack = await adoptedStack();
  const replaced = (from: Stack): Stack =>
    from.acknowledge(newMachineRisk(reinstall(from.cluster, from.cluster.machine(m2))));
  redeployCertificates(stack.cluster);
  assert.match(
    await refusalOfUp(replaced(stack.copy())),
    /in the front-proxy CA\. .* its newest backup archive\. The files on the other masters have changed since that backup/,
  );
  assert.match((await replaced(stack.nightlyBackup()).mustUp()).summary, /4 of 4 masters ready/);
});

describe("doctor", () => {
  it("[slow] finds nothing on a healthy cluster", async () => {
    const { differences, expiringCertificates, pendingCertificateRequests, unchecked } = await (
      await adoptedStack()
    ).doctor();
    assert.deepEqual([differences, expiringCertificates, pendingCertificateRequests, unchecked].flat(), []);
  });

  it("[slow] shows drift between the masters, but still says that each can be retired", async () => {
    const stack = changed(await adoptedStack(), [m2], newSecret("serviceaccounts.private.key"));
    const diagnosis = await changed(stack, [m0], harmless["a container image"] ?? assert.fail()).doctor();
    assert.deepEqual(diagnosisSchema.parse(diagnosis), diagnosis);
    assert.deepEqual(
      diagnosis.differences.map(({ item, masters, peers, harmful: isHarmful }) => [item, masters, peers, isHarmful]),
      [
        ["service-account-keys", [m2], [m0, m1, m3], true],
        ["image", [m0], [m1, m2, m3], false],
      ],
    );
    assert.match(
      oneLineOf(diagnosisText(diagnosis)),
      /in a container image\. Details: master-0\S+ has \S+:v3\.11\.1 with image ID 2{12}, but master-1\S+ has \S+ with image ID 1{12}\. Look up .* on master-1\S+ .* and pull the image .* on master-0/,
    );
    assert.ok(!JSON.stringify(diagnosis).includes(newHash.slice(0, 8)));
    assert.ok(diagnosis.masters.every(({ answer }) => answer === "yes"));
  });

  it("lists the certificates that expire within 90 days, on nodes too, and pending requests", async () => {
    const stack = await adoptedStack();
    const { cluster } = stack;
    const expiring = (host: string, path: string, days: number): void => {
      const certificate = simulatedCertificate(`CN=${days}`, { expires: cluster.now + days * day + 3600 });
      replaceKeyFiles(cluster.machine(host), { certificates: { [path]: [certificate] } });
    };
    for (const host of [m0, m1]) expiring(host, masterFile("admin.crt"), 89);
    expiring(m1, masterFile("master.server.crt"), 91);
    expiring(nodeName(0), kubeletCertificatePaths.server, -2);
    cluster.pendingRequests = [
      { name: "csr-1", requestor: `system:node:${nodeName(0)}`, created: "2026-01-01T00:00:00Z" },
    ];
    const diagnosis = await stack.doctor();
    assert.deepEqual(
      diagnosis.expiringCertificates.map(({ host, subject }) => `${host} ${subject}`),
      [`${nodeName(0)} CN=-2`, `${m0} CN=89`, `${m1} CN=89`],
    );
    assert.deepEqual(diagnosis.pendingCertificateRequests, cluster.pendingRequests);
    const text = oneLineOf(diagnosisText(diagnosis));
    assert.match(text, /CN=-2 has expired \(2026-01-04\)\. It is in \S+kubelet-server-current\.pem \(on node-0/);
    assert.match(text, /CN=89 expires in 89 days \(\S+\)\. It is in \S+admin\.crt \(on master-0\S+, master-1\S+ -/);
    assert.match(text, /Pending certificate signing requests \(CSRs\): - system:node:node-0\S+ requested csr-1 /);
  });

  it("says which host it could not check", async () => {
    const { unchecked } = await powerOff(await adoptedStack(), nodeName(0)).doctor();
    assert.match(unchecked.join("\n"), /^Could not check the certificates of node-0\S+\. .*Timed out[^\n]*$/);
  });
});
