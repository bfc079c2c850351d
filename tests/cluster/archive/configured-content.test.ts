import assert from "node:assert/strict";
import { it } from "node:test";
import { configuredContentOf, otherEtcdFiles } from "../../../providers/cluster/archive/configured-content.ts";
import { pathsToRestore } from "../../../providers/cluster/archive/master-files.ts";
import { masterPaths } from "../../../providers/cluster/paths.ts";
import type { ArchiveEntry } from "../../../providers/formats/archive-entries.ts";
import { fileFromBytes } from "../../../providers/formats/facts.ts";

const manifest = `spec:
  containers: [{ name: api, volumeMounts: [{ name: site, mountPath: /site }] }]
  volumes:
  - { name: site, hostPath: { path: /opt/site } }
  - { name: pki, hostPath: { path: /etc/pki } }
  - { name: data, hostPath: { path: /var/lib/origin } }`;
const config = `auditConfig: { auditFilePath: audit.log }
kubernetesMasterConfig: { apiServerArguments: { audit-log-path: [/site/api.log, "-"] } }
oauthConfig:
  identityProviders:
  - provider: { file: /site/our users }
  - provider: { file: /dev/null, ca: /etc/pki/bundle.crt }
servingInfo: { keyFile: master.server.key, namedCertificates: [{ keyFile: /etc/pki/api.key }] }
`;
const contentWith = (text: string, etcdConf = "") =>
  configuredContentOf({ files: { masterConfig: { text }, etcdConf: { text: etcdConf } }, manifests: [manifest] });

it("a configured file is saved even from a skipped mount, and audit logs are listed as skipped", () => {
  const { mounted, leftOut } = contentWith(config);
  assert.deepEqual(mounted, ["/etc/pki", "/var/lib/origin", "/opt/site/our users"]);
  assert.deepEqual(leftOut.slice(1), [
    "/dev/null (not an ordinary file name)",
    "/etc/origin/master/audit.log (an audit log, and its rotated copies)",
    "/opt/site/api.log (an audit log, and its rotated copies)",
  ]);
  for (const ending of ["\r\n", "\r"])
    assert.deepEqual(contentWith(`\uFEFF${config.replaceAll("\n", ending)}`), contentWith(config));
});

it("a mount with etcd's data is skipped, except for the files that a master needs", () => {
  const conf = "ETCD_DATA_DIR=/var/lib/origin/etcd\nETCD_KEY_FILE=/var/lib/origin/etcd.key";
  assert.deepEqual(contentWith("", conf).mounted, ["/etc/pki", "/var/lib/origin/.docker", "/var/lib/origin/etcd.key"]);
});

it("a configuration that is not YAML is listed as a gap in the archive", () =>
  assert.match(contentWith(`${config}{`).leftOut.join(), /master-config.yaml refers to \(it could not be read/));

it("an etcd member's archive gets the keys outside /etc/etcd, and none of the API's", () => {
  const text = "ETCD_KEY_FILE=/srv/key\nETCD_PEER_KEY_FILE=/srv/key\nETCD_CERT_FILE=/etc/etcd/server.crt";
  const files = { masterConfig: { text: config }, etcdConf: { text } };
  assert.deepEqual(otherEtcdFiles({ files, manifests: [manifest] }), ["/srv/key"]);
});

it("a new machine gets the configured files and their links' targets, but no other file of /etc/pki", () => {
  const entry = (path: string, target?: string): ArchiveEntry => ({
    ...{ path, type: "file", mode: "0600", uid: 0, gid: 0, size: 0 },
    ...(target && { type: "symlink", target }),
  });
  const entries = [
    ...["opt/site/our users", "etc/pki/2026.key", "etc/pki/other.key", "etc/pki/ca-trust/extracted/all"].map((path) =>
      entry(path),
    ),
    entry("etc/pki/api.key", "2026.key"),
    entry("etc/pki/bundle.crt", "ca-trust/extracted/all"),
  ];
  const texts = Object.entries({
    [masterPaths.masterConfig]: config,
    [`${masterPaths.pods}/apiserver.yaml`]: manifest,
  });
  assert.deepEqual(
    pathsToRestore(entries, new Map(texts.map(([path, text]) => [path, fileFromBytes(path, Buffer.from(text))]))),
    ["/opt/site/our users", "/etc/pki/api.key", "/etc/pki/2026.key"],
  );
});
