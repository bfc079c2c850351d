/** A sibling's files become the new master's, and whatever still names the sibling is a problem. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { deriveFiles, isCopied } from "../../../providers/cluster/new-master/files.ts";
import { filterKeys, mapValues } from "../../../providers/formats/collections.ts";
import {
  type StockHost,
  asTexts,
  derivationFrom,
  kubeconfigFor,
  stockNewcomer,
  paths,
  otherMaster,
  sibling,
  stockFiles,
} from "./stock-master.ts";

const stock = stockFiles(sibling, [sibling, otherMaster]);

function derive(given: Record<string, string | undefined>, derivation = derivationFrom(sibling)) {
  const { files, problems } = deriveFiles(asTexts(given), derivation);
  return { files: mapValues(Object.fromEntries(files), ({ text }) => text), problems };
}

/** What the playbooks would have written on the new master, which joins the lists that it needs to be in. */
function expectedFrom(from: StockHost, hasProxy = false): Record<string, string> {
  const files = stockFiles(stockNewcomer, [from, otherMaster], hasProxy);
  const lastUrl = `  - https://${otherMaster.name}:2379\n`;
  return {
    ...files,
    [paths.config]: `${files[paths.config]}`
      .replace("masterCount: 2", "masterCount: 3")
      .replace(lastUrl, `$&  - https://${stockNewcomer.name}:2379\n`),
    [paths.env]: `${files[paths.env]}`.replace(
      `${from.address},${from.name},`,
      `${from.address},${stockNewcomer.address},${from.name},${stockNewcomer.name},`,
    ),
  };
}

describe("a stock master's files become those that the playbooks would write", () => {
  const names = [sibling.name, "master.example.com", "master-1", "master", "etcd", "etcd3", "master-etcd"];
  for (const name of names)
    for (const hasProxy of [false, true])
      it(`from ${name}${hasProxy ? ", with a proxy" : ""}`, () => {
        const from = { ...sibling, name };
        // A name without dots or without dashes does not show how they are written in that place.
        const plain = (text: string) =>
          name === sibling.name ? text : text.replaceAll(/master\\?-3\\?[.-]example\\?[.-]com/g, stockNewcomer.name);
        const { files, problems } = derive(stockFiles(from, [from, otherMaster], hasProxy), derivationFrom(from));
        assert.deepEqual([mapValues(files, plain), problems], [mapValues(expectedFrom(from, hasProxy), plain), []]);
      });
});

describe("the way in which a file is written is kept", () => {
  const cors = /^corsAllowedOrigins:\n((?:- .*\n)+)/m;
  const entriesOf = (list: string): string[] => list.trim().replaceAll(/^- /gm, "").split("\n");
  const styles: Record<string, (text: string) => string> = {
    CRLF: (text) => text.replaceAll("\n", "\r\n"),
    "a BOM before the CORS entries": (text) => `\uFEFF${cors.exec(text)?.[0] ?? ""}${text.replace(cors, "")}`,
    "no final newline": (text) => text.trimEnd(),
    "quoted values": (text) => text.replaceAll(/^(ETCD_\w+=| +(?:masterIP|server): )(.*)/gm, '$1"$2"'),
    "exported variables": (text) => text.replaceAll(/^ETCD_/gm, "export $&"),
    "CORS entries as Python 3 escapes them": (text) => text.replaceAll("\\-", "-"),
    "CORS entries as before 3.7": (text) =>
      text.replaceAll(/\^\(\?i\)https:\/\/(.*)\(:\|\\z\)/g, (_all, name: string) => name.replaceAll("\\", "")),
    "CORS entries without a port": (text) => text.replaceAll("(:|\\z)", "\\z"),
    "CORS entries in double quotes and brackets": (text) =>
      text.replace(cors, (_all, list: string) => `corsAllowedOrigins: ${JSON.stringify(entriesOf(list))}\n`),
    "a kubeconfig's cluster on one line": (text) => text.replace(/- cluster:\n +(.*)\n +(.*)/, "- cluster: {$1, $2}"),
    "comments after values": (text) => text.replaceAll(/^ +(?:- name|masterIP): .*/gm, "$& # a note"),
    "a mapping in braces": (text) =>
      text.replace(/(?<=^kubernetesMasterConfig:)[^]*?(masterCount.*)\n +(masterIP.*)\n.*/m, " {$1, $2}"),
  };
  for (const [title, restyle] of Object.entries(styles))
    it(title, () => {
      const files = mapValues(expectedFrom(sibling, true), restyle);
      assert.deepEqual(derive(mapValues(stockFiles(sibling, [sibling, otherMaster], true), restyle)), {
        files,
        problems: [],
      });
    });
});

it("a name in upper case is replaced", () => {
  const { files, problems } = derive(stockFiles({ ...sibling, name: "MASTER-1.Example.COM" }, [sibling, otherMaster]));
  assert.deepEqual([files, problems], [expectedFrom(sibling), []]);
});

it("a master without a member gets neither etcd's files nor a URL of its own", () => {
  const expected = { ...stockFiles(stockNewcomer, [sibling, otherMaster]) };
  const files = filterKeys(expected, (path) => path !== paths.etcdConf && path !== paths.etcdPod);
  assert.deepEqual(derive(stock, derivationFrom(sibling, { hasEtcd: false, masterCount: 2 })), { files, problems: [] });
});

it("the kubelet starts from the administrator's credential, not from the sibling's", () => {
  const own = kubeconfigFor("api.example.com", `system:node:${sibling.name}`);
  assert.deepEqual(derive({ ...stock, "/etc/origin/node/node.kubeconfig": own }).files, expectedFrom(sibling));
});

describe("these are copied unchanged", () => {
  const cases: Record<string, [path: string, text: string]> = {
    "another master": ["/etc/origin/master/old.kubeconfig", kubeconfigFor(otherMaster.name, "system:admin")],
    "a comment": ["/etc/sysconfig/docker-network", `# from ${sibling.name}\n`],
    "flannel's members": ["/etc/sysconfig/flanneld", `FLANNEL_ETCD_ENDPOINTS=https://${sibling.name}:2379\n`],
    "kube-proxy's rules, which the playbooks save with their own": [
      "/etc/sysconfig/iptables",
      `-A KUBE-SEP-ABC -p tcp -j DNAT --to-destination ${sibling.address}:8443\n`,
    ],
  };
  for (const [title, [path, text]] of Object.entries(cases))
    it(title, () => {
      const { files, problems } = derive({ ...stock, [path]: text });
      assert.deepEqual([files[path], problems], [text, []]);
    });
});

describe("these are problems", () => {
  const withSetting = (line: string) => ({ [paths.config]: `${stock[paths.config]}${line}\n` });
  const inConfig = /master-config\.yaml refers to master-1\.example\.com \(line 39\)/;
  // Its common name is the sibling's.
  const certificate = `-----BEGIN CERTIFICATE-----
MIH4MIGrAhRnE69Zptory45GI5eKkntFVx9JkTAFBgMrZXAwHzEdMBsGA1UEAwwU
bWFzdGVyLTEuZXhhbXBsZS5jb20wHhcNMjcwMTA4MTQxMDI0WhcNMjcwMTA5MTQx
MDI0WjAfMR0wGwYDVQQDDBRtYXN0ZXItMS5leGFtcGxlLmNvbTAqMAUGAytlcAMh
APYK5cpP8dTyOTDtMvzO169EdIIwhONeTtyndHb2X9arMAUGAytlcANBAFDRoDdG
87Tme6C7sfb4j39DX+mtRvPxzz1K/e798ON4FpNiYFZMvVFzvkUsdmjYrst+SNnJ
OOFvltIZHO9pSgQ=
-----END CERTIFICATE-----
`;
  const cases: Record<string, [files: Record<string, string | undefined>, problem: RegExp]> = {
    "a service on the sibling": [withSetting(`url: ldap://${sibling.name}/o=a`), inConfig],
    "its short name in a URL": [withSetting("url: ldap://master-1/o=a"), inConfig],
    "its name in upper case": [withSetting("host: MASTER-1.EXAMPLE.COM"), inConfig],
    "its name, escaped twice": [withSetting(String.raw`match: "master-1\\.example\\.com"`), inConfig],
    "an address without a counterpart": [withSetting("host: 10.128.0.1"), inConfig],
    "a firewall rule": [{ "/etc/sysconfig/iptables": `-A INPUT -d ${sibling.address}/32\n` }, /iptables refers/],
    "the sibling as name server": [{ "/etc/origin/node/resolv.conf": "nameserver 10.0.0.1" }, /resolv\.conf refers/],
    "its certificate": [{ "/etc/origin/master/named_certificates/a.crt": certificate }, /a\.crt is a certificate of/],
    "its certificate in a kubeconfig": [
      { "/etc/origin/node/a.kubeconfig": `client-certificate-data: ${btoa(certificate)}\n` },
      /a\.kubeconfig is a certificate of/,
    ],
    "a file that is needed but not copied": [
      { [paths.etcdConf]: `${stock[paths.etcdConf]}ETCD_PEER_CERT_FILE=/etc/etcd/site.crt\n` },
      /reads \/etc\/etcd\/site\.crt/,
    ],
    "a member name that is not the host's, and would be used twice": [
      { [paths.etcdConf]: `${stock[paths.etcdConf]}ETCD_NAME=first\n` },
      /ETCD_NAME/,
    ],
    "a name override": [{ "/etc/sysconfig/KUBELET_HOSTNAME_OVERRIDE": "other" }, /overrides the name/],
    "no bootstrap.kubeconfig": [{ "/etc/origin/node/bootstrap.kubeconfig": undefined }, /bootstrap\S+ is missing/],
    "no admin.kubeconfig": [{ [paths.admin]: undefined }, /admin\.kubeconfig is missing/],
    "etcd as a service": [{ [paths.etcdPod]: undefined }, /static pod/],
  };
  for (const [title, [files, problem]] of Object.entries(cases))
    it(title, () => {
      const { problems } = derive({ ...stock, ...files });
      assert.equal(problems.length, 1, problems.join("\n"));
      assert.match(problems.join(), problem);
    });

  for (const line of ["url: ldap://master/o=a", "endpoint: master:9000", "SERVER='master'"])
    it(`a sibling called master, in ${line}`, () => {
      const from = { ...sibling, name: "master" };
      const { problems } = derive({ ...stockFiles(from, [from]), "/etc/origin/a": line }, derivationFrom(from));
      assert.deepEqual(problems, ["/etc/origin/a refers to master (line 1)."]);
    });
});

it("identity, history, the first master's files and unknown pods stay on the sibling", () => {
  const inFolder = (folder: string, names: string): string[] => names.split(/\s+/).map((name) => `${folder}/${name}`);
  const omitted = [
    ...inFolder("/etc", "cni/net.d/80-openshift-network.conf etcd/ca/serial etcd/generated_certs etcd/peer.key"),
    ...inFolder("/etc/origin", "generated-configs logging/ca.key openvswitch/conf.db node-cert-config-backup-1.tgz"),
    ...inFolder("/etc/origin/node", "certificates/kubelet-client-current.pem pods/site.yaml tmp/node-config.yaml"),
    ...inFolder(
      "/etc/origin/master",
      `ca.serial.txt etcd.server.key master.server.key master.etcd-client.csr master.env.before-120000-abcdef
      master-config.yaml.77.2019-01-01@10:00:00~ master-config.yaml.20190101T100000 master-config.yaml.prepatch`,
    ),
  ];
  const copied = [
    ...inFolder("/etc", "etcd etcd/ca etcd/ca.crt origin/node/pods origin/node/client-ca.crt"),
    ...inFolder("/etc/origin/master", "ca.key master.etcd-ca.crt master.kubelet-client.key named_certificates/a.key"),
  ];
  assert.deepEqual(
    [...omitted, ...copied].filter((path) => isCopied(path, true)),
    copied,
  );
});
