/** Tests how the restore drill reads archived configuration files, and checks that their certificates match. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, describe, it } from "node:test";
import { type ArchivedFiles, archivedFilesOf } from "../../../providers/cluster/drill/archived-files.ts";
import {
  readApiSettings,
  readMemberSettings,
  planSandboxNetwork,
  urlOfMember,
} from "../../../providers/cluster/drill/boot-settings.ts";
import { requireMatchingCas, requireSameCluster } from "../../../providers/cluster/drill/certificates.ts";
import type { ArchiveEntry } from "../../../providers/formats/archive-entries.ts";
import { newCaShell } from "../../backup/drill/corrupt.ts";

const folder = mkdtempSync(join(tmpdir(), "boot-settings-"));
after(() => rmSync(folder, { recursive: true }));
const signed = (name: string, by: string, extension = "basicConstraints=CA:FALSE"): string =>
  `${newCaShell(name, name)} -days 30 -CA ${by}.crt -CAkey ${by}.key -addext ${extension}`;
const certificates = [
  ...["ca", "etcd-ca", "stranger"].map((name) => newCaShell(name, name)),
  signed("between", "ca", "basicConstraints=CA:TRUE"),
  ...[signed("admin", "ca"), signed("server", "ca"), signed("deep", "between"), signed("client", "etcd-ca")],
  signed("member", "etcd-ca", "subjectAltName=DNS:alias.example.com"),
];
execFileSync("sh", ["-ec", certificates.join("\n")], { cwd: folder, stdio: "pipe" });
const pem = (name: string): string => readFileSync(join(folder, name), "utf8");

const kubeconfig = (server: string): string => `current-context: own
contexts: [{name: other, context: {cluster: public, user: admin}}, {name: own, context: {cluster: own, user: admin}}]
clusters:
- {name: public, cluster: {server: "https://public.example.com"}}
- {name: own, cluster: {server: "${server}", certificate-authority-data: ${btoa(pem("ca.crt"))}}}
users: [{name: admin, user: {client-certificate-data: ${btoa(pem("admin.crt"))}}}]
`;
const archivedConfig = `servingInfo: {bindAddress: "0.0.0.0:443", certFile: master.server.crt, keyFile: master.server.key, clientCA: ca.crt}
etcdClientInfo:
  ca: /etc/origin/master/master.etcd-ca.crt
  certFile: master.etcd-client.crt
  keyFile: master.etcd-client.key
  urls:
  - https://etcd-0.example.com:2379
  - https://etcd-1.example.com:2379
kubernetesMasterConfig: {masterIP: 192.0.2.1}
masterClients: {openshiftLoopbackKubeConfig: openshift-master.kubeconfig}
bindPassword: CANARY
`;
const etcdConf = `ETCD_NAME=etcd-1.example.com
#ETCD_WAL_DIR=/elsewhere
ETCD_LISTEN_CLIENT_URLS="https://192.0.2.11:2379,https://127.0.0.1:2379"
ETCD_INITIAL_ADVERTISE_PEER_URLS=https://peer-1.example.com:2380
ETCD_CERT_FILE=/etc/etcd/server.crt
ETCD_TRUSTED_CA_FILE=/etc/etcd/ca.crt
`;

type Texts = Readonly<Record<string, string>>;
const archivedUnder = (host: string, place: string, texts: Texts): ArchivedFiles =>
  archivedFilesOf(host, [], new Map(Object.entries(texts).map(([name, text]) => [`${place}/${name}`, text])));
const masterWith = (texts: Texts = {}) =>
  readApiSettings(
    archivedUnder("master-0", "etc/origin/master", {
      "master-config.yaml": archivedConfig,
      "openshift-master.kubeconfig": kubeconfig("https://master-0.example.com"),
      "admin.kubeconfig": kubeconfig("https://lb.example.com"),
      ...{ "ca.crt": pem("ca.crt"), "ca.key": pem("ca.key"), "master.server.crt": pem("server.crt") },
      ...{ "master.etcd-ca.crt": pem("etcd-ca.crt"), "master.etcd-client.crt": pem("client.crt") },
      ...texts,
    }),
  );
const memberWith = (texts: Texts = {}) =>
  readMemberSettings(
    archivedUnder("etcd-1", "etc/etcd", {
      "etcd.conf": etcdConf,
      "server.crt": pem("member.crt"),
      "ca.crt": pem("etcd-ca.crt"),
      ...texts,
    }),
    "systemd",
  );

it("a file that the API's pod mounts under another name is read from its path on the host", () => {
  const { host, read } = masterWith().files;
  const key = "/etc/origin/master/master.server.key";
  const texts: Texts = {
    "/opt/api.key": "the key",
    "/etc/origin/node/pods/apiserver.yaml": `spec:
  containers: [{ name: api, volumeMounts: [{ name: key, mountPath: ${key} }] }]
  volumes: [{ name: key, hostPath: { path: /opt/api.key } }]`,
  };
  const { files, mountedFiles } = readApiSettings({ host, read: (path) => texts[path] ?? read(path) });
  assert.deepEqual([files.read(key), mountedFiles], ["the key", { [key]: "/opt/api.key" }]);
});

describe("names and addresses", () => {
  const networkOf = (master = masterWith(), member = memberWith()) =>
    planSandboxNetwork(master, member, urlOfMember(master, member) ?? "");
  it("come from the configuration, and the other members get an unreachable address", () => {
    assert.deepEqual(networkOf(), {
      addresses: ["192.0.2.1", "192.0.2.11"],
      hosts:
        "240.0.0.1 etcd-0.example.com\n192.0.2.11 etcd-1.example.com\n192.0.2.1 master-0.example.com\n192.0.2.11 peer-1.example.com\n127.0.0.1 localhost\n",
    });
  });
  it("are the same in files with Windows line endings", () => {
    const withCrlf = (text: string): string => text.replaceAll("\n", "\r\n");
    assert.deepEqual(
      networkOf(
        masterWith({ "master-config.yaml": `\ufeff${withCrlf(archivedConfig)}` }),
        memberWith({ "etcd.conf": withCrlf(etcdConf) }),
      ),
      networkOf(),
    );
  });
  it("identify the member by its address or its certificate, and match no other host", () => {
    const urlBy = (host: string) =>
      urlOfMember(
        masterWith({ "master-config.yaml": archivedConfig.replace("etcd-1.example.com", host) }),
        memberWith(),
      );
    assert.deepEqual(["192.0.2.11", "alias.example.com", "etcd-9.example.com"].map(urlBy), [
      "https://192.0.2.11:2379",
      "https://alias.example.com:2379",
      undefined,
    ]);
  });
  it("are refused with the file and key, without quoting a value", () => {
    const refusal = (text: string) => () => masterWith({ "master-config.yaml": text });
    assert.throws(
      refusal(`${archivedConfig}  x: [CANARY`),
      /^(?![^]*CANARY).*\/etc\/origin\/master\/master-config\.yaml in the archive of master-0 is not valid YAML \(line 1\d: [a-z ]+\)/,
    );
    assert.throws(
      refusal(archivedConfig.replace("etcd-0.example.com", "a b")),
      /has a missing or invalid value for etcdClientInfo\.urls\.0/,
    );
    assert.throws(refusal(""), /is empty, or contains no `name: value` settings/);
    assert.throws(
      refusal(archivedConfig.replace("openshift-master.kube", "gone.kube")),
      /gone\.kubeconfig in the archive of master-0 is missing/,
    );
    assert.throws(
      () => memberWith({ "etcd.conf": "ETCD_NAME=a\n" }),
      /etcd\.conf in the archive of etcd-1 does not set ETCD_LISTEN_CLIENT_URLS/,
    );
  });
});

it("follows links within the archive, and stops at a loop", () => {
  const link = (path: string, target: string, type: ArchiveEntry["type"] = "symlink"): ArchiveEntry => ({
    path,
    target,
    type,
    mode: "0777",
    uid: 0,
    gid: 0,
    size: 0,
  });
  const entries = [
    link("etc/origin", "/data/origin"),
    link("data/origin/a", "../origin/b"),
    link("data/origin/b", "data/c", "link"),
    link("loop", "loop/x"),
  ];
  const { read } = archivedFilesOf("master-0", entries, new Map([["data/c", "text"]]));
  assert.deepEqual(["/etc/origin/a", "/../../data/./c", "/loop", "/etc/passwd"].map(read), [
    "text",
    "text",
    undefined,
    undefined,
  ]);
});

describe("the CA checks", () => {
  const now = Date.now();
  const checking =
    (master: Texts, member: Texts = {}, at = now) =>
    () =>
      requireMatchingCas(masterWith(master), memberWith(member), at);
  it("accept bundles and an intermediate CA", () => {
    assert.doesNotThrow(checking({}));
    assert.doesNotThrow(
      checking({
        "ca.crt": pem("stranger.crt") + pem("ca.crt"),
        "master.server.crt": pem("deep.crt") + pem("between.crt"),
      }),
    );
  });
  const foreignCa = pem("stranger.crt");
  for (const [what, attempt, cause] of [
    [
      "the client CA",
      checking({ "ca.crt": foreignCa }),
      /admin\.kubeconfig in the backup of master-0 is signed by the wrong CA\. The certificate is signed by "ca"\. That CA is missing from the CA file \S+\/ca\.crt in the backup of master-0\. The CA file starts with a different CA, "stranger"/,
    ],
    [
      "the API's certificate",
      checking({ "master.server.crt": foreignCa + pem("between.crt") }),
      /master\.server\.crt in the backup of master-0 is signed by the wrong CA\. The certificate is signed by "stranger"\. /,
    ],
    [
      "the etcd CA on the master",
      checking({ "master.etcd-ca.crt": foreignCa }),
      /server\.crt in the backup of etcd-1 .* missing from the CA file \S+master\.etcd-ca\.crt in the backup of master-0/,
    ],
    [
      "the etcd CA on the member",
      checking({}, { "ca.crt": foreignCa }),
      /etcd-client\.crt in the backup of master-0 .* missing from the CA file \/etc\/etcd\/ca\.crt in the backup of etcd-1/,
    ],
    [
      "the CA key",
      checking({ "ca.key": pem("stranger.key") }),
      /master\/ca\.key does not match its certificate\. The certificate is \S+\/ca\.crt /,
    ],
    [
      "the etcd CA key",
      checking({}, { "ca/ca.crt": foreignCa, "ca/ca.key": "" }),
      /\/etc\/etcd\/ca\/ca\.key does not match its certificate\. The certificate is \S+\/ca\.crt /,
    ],
    ["an empty file", checking({ "ca.crt": "" }), /ca\.crt in the backup of master-0 contains no certificate/],
    [
      "an expired certificate",
      checking({}, {}, now + 31 * 86_400_000),
      /admin\.kubeconfig in the backup of master-0 has expired\. It expired on 20\d\d-/,
    ],
  ] as const)
    it(`report ${what}`, () => assert.throws(attempt, cause));

  it("detect the snapshot of another cluster, unless it is encrypted", () => {
    const published = (value: string) => () => requireSameCluster(masterWith(), `k8s\0\x12${value}\x1a`, "a.db");
    assert.doesNotThrow(published(foreignCa + pem("ca.crt")));
    assert.doesNotThrow(published("k8s:enc:aescbc:v1:key1:"));
    assert.throws(
      published(foreignCa),
      /from a different cluster .* trusts the CA "stranger"\..* The snapshot is a\.db\./,
    );
  });
});
