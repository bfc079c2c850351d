import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { dropMember } from "../../providers/formats/etcd/conf.ts";
import { dropEndpoint } from "../../providers/formats/flanneld.ts";
import { HaproxyConfig } from "../../providers/formats/haproxy/config.ts";
import { disableHostServers, dropHostServers } from "../../providers/formats/haproxy/edit.ts";
import { restoreHostServers, publicServerLines } from "../../providers/formats/haproxy/recorded-lines.ts";
import { parseHostsEntries, withoutEntries } from "../../providers/formats/hosts-file.ts";
import { type FileFormat, maskHaproxyOutput, maskedDiff } from "../../providers/formats/masked-file.ts";
import { dropMasterFromConfig, dropNoProxy } from "../../providers/formats/master-config.ts";
import { Refusal } from "../../providers/formats/text/refusal.ts";
import { cpuMilliseconds } from "../support/cpu-time.ts";
import { fc } from "../support/fast-check.ts";
import { samples } from "../support/samples.ts";
import { fileFactsOf } from "../support/world.ts";
import { editInventory } from "./inventory/one-file.ts";

const host = { name: "m1", addresses: ["10.0.0.1"] };
const diff = (format: FileFormat, before: string, after: string): string[] =>
  maskedDiff({ before: fileFactsOf("file", before), after }, format)
    .split("\n")
    .slice(2);
const haproxy = (text: string): HaproxyConfig => new HaproxyConfig([{ path: "haproxy.cfg", text }]);
const editedText = ({ config }: { config: HaproxyConfig }): string => config.files[0]?.text ?? "";
const dropServer = (text: string): string => editedText(dropHostServers(haproxy(text), host));
const dropIni = (text: string): string => editInventory(text, "ini", [host]).text;
const dropYaml = (text: string): string => editInventory(text, "yaml", [host]).text;
const dropMaster = (text: string): string => dropMasterFromConfig(text, host, 1).text;
const dropPeer = (text: string): string => dropMember(text, { name: "m1", peerURLs: ["https://10.0.0.1:2380"] }).text;
const dropHostsEntry = (text: string): string =>
  withoutEntries(
    text,
    parseHostsEntries(text).filter(({ names }) => names.includes("m1")),
  );
const pool = "backend api\n  server m0 10.0.0.0:8443 check\n";

/**
 * Each `§` is a position for a secret. Outside quotes it may make the file invalid, which tests the refusal. A cookie
 * is stored in the state, because haproxy sends it to every client.
 */
const files: readonly (readonly [FileFormat, (text: string) => string, string])[] = [
  ["ini", dropIni, `# §\n[all:vars]\npw=§\n[masters] # §\nm0 pw="§"\nm1 ansible_host=10.0.0.1 ipmi_pw="§" x.y="{a: §}" #§\n; §\n[nodes]\nm[0:2] url="http://u:§@h" pin="§"\n[nodes:vars]\na = §`],
  ["ini", dropIni, `[masters]\nm0\nm1 ansible_host="u:§@10.0.0.1" openshift_node_group_name="§" a="§"\n`],
  ["ini", dropIni, `[masters]\nm0\nm1 a=1 § invalid\n`],
  ["yaml", dropYaml, `masters: # §\n  vars: { pw: "§" }\n  hosts:\n    m0: { pw: "§" }\n    m1: # §\n      # §\n      pw: "§"\n      list: ["§", { "§": "§" }]\n      urls:\n        ansible_host: "§"\n      key: |\n        §\n\n        m1: §\n      long: 'a\n        b: §'\n    m2: { pw: "§" }\n`],
  ["yaml", dropYaml, `masters:\n  hosts:\n    m0:\n    m1:\n      a: §\n      b: !§ x\n      c: |§\n      d: "\\§"\n`],
  ["yaml", dropYaml, `{"masters": {"vars": {"pw": "§", "map": {"§": 1}}, "hosts": {"m0": {"pw": "§"}, "m1": {"pw": "§"}}}}`],
  ["yaml", dropMaster, `etcdClientInfo:\n  pw: "§"\n  urls: # §\n  - https://m0:2379 # §\n  - https://m1:2379 # §\n  x: §\nkubernetesMasterConfig:\n  masterCount: 2 # §\n  pw: "§"\n`],
  ["yaml", dropMaster, `{ etcdClientInfo: { pw: "§", urls: ["https://u:§@m0:2379", "https://m1:2379"] }, oauthConfig: { a: ["§"] } } # §\n`],
  ["yaml", dropMaster, `etcdClientInfo:\n  urls: ["https://m1:2379/?t=§"]\na: |§\n`],
  ["yaml", dropMaster, `etcdClientInfo:\n  urls: ["https://m1:2379/§"]\n`],
  ["shell", (text) => dropNoProxy(text, host).text, `# §\nHTTP_PROXY="http://u:§@proxy:3128"\nHTTPS_PROXY="u:§@proxy"\nNO_PROXY=m0,m1 # §\nPW="§"\nno_proxy="m1,http://u:§@m0"\nKEY="a\n§"`],
  ["shell", dropPeer, `ETCD_INITIAL_CLUSTER_TOKEN="§"\nETCD_INITIAL_CLUSTER=m0=https://10.0.0.0:2380,m1=https://10.0.0.1:2380 # §\n#ETCD_X=§\n`],
  ["shell", dropPeer, `ETCD_INITIAL_CLUSTER="m0=https://10.0.0.0:2380,m1=https://u:§@10.0.0.1:2380"\n`],
  ["shell", (text) => dropEndpoint(text, host).text, `FLANNEL_OPTIONS="-etcd-password=§"\nFLANNEL_ETCD_ENDPOINTS="https://u:§@m0:2379,https://m1:2379" # §\nX=§`],
  ["hosts", dropHostsEntry, `# §\n10.0.0.0 m0 # §\n10.0.0.1 m1 #§\n# §`],
  ["haproxy", dropServer, `${pool}  stats auth u:"§"\n  server m1 10.0.0.1:8443 check agent-send "§" unknown "§" "§" # §\n  http-request set-header X "§"\n`],
  ["haproxy", (text) => editedText(disableHostServers(haproxy(text), host, true)), `${pool}  server m1 10.0.0.1:8443 cookie "§" check #§\n`],
  ["haproxy", dropServer, `${pool}  server m1 10.0.0.1:8443\n  use-server m1 if { hdr(x) "§" } # §\n`],
  ["haproxy", dropServer, `${pool}  server m1 10.0.0.1:8443\n  server x 10.0.0.9:1 addr 10.0.0.1 agent-send "§" # §\n`],
]; // prettier-ignore

describe("a secret in any position of an edited file", () => {
  /** Every part of a secret has a marker. The parts look like words, host names, addresses, numbers and assignments. */
  const parts = fc.constantFrom("Zq", "Zq.example.com", "7391", "10.7391.0.1", "Zq=Zq", "Zq:7391", "https://Zq");
  const joints = fc.constantFrom("@", ",", " ", "#", " #", ": ", "=", "/", "-", "!", "}", "&");
  const secrets = fc.oneof(
    parts,
    fc.tuple(parts, joints, parts, joints, parts).map((all) => all.join("")),
  );

  for (const [format, edit, template] of files)
    it(`is in no diff, refusal or state: ${JSON.stringify(template.slice(0, 60))}`, () => {
      const [first = "", ...rest] = template.split("§");
      const pageWith = (secret: string, position: number): string => {
        const text = first + rest.map((after, at) => (at === position ? secret : "x") + after).join("");
        try {
          const state = format === "haproxy" ? Object.values(publicServerLines(haproxy(text), [host])) : [];
          // The reverse edit is that of a restore.
          return [
            ...state.filter(() => !template.includes("cookie")),
            ...diff(format, text, edit(text)),
            ...diff(format, edit(text), text),
          ].join("\n");
        } catch (error) {
          if (error instanceof Refusal) return error.message;
          throw error;
        }
      };
      assert.notEqual(pageWith("", -1), "");
      fc.assert(
        fc.property(secrets, (secret) =>
          rest.forEach((_, position) => assert.doesNotMatch(pageWith(secret, position), /Zq|7391/)),
        ),
        { numRuns: samples(20) },
      );
    });
});

describe("a diff shows what a reviewer needs", () => {
  const cases: [FileFormat, (text: string) => string, string, string[]][] = [
    [
      "ini",
      dropIni,
      "[masters]\nm0\nm1 ansible_host=10.0.0.1 pw='a b' openshift_node_group_name='node-config-master' # why\n[nodes]\nm[0:2] x=1\n",
      [
        "@@ -3,1 +2,0 @@ [masters]",
        "-m1 ansible_host=10.0.0.1 pw=[masked] openshift_node_group_name='node-config-master' #[masked]",
        "@@ -5,1 +4,2 @@ [nodes]",
        "-m[0:2] x=[masked]",
        "+m0 x=[masked]",
        "+m2 x=[masked]",
      ],
    ],
    [
      "yaml",
      dropYaml,
      "masters:\n  hosts:\n    m0:\n    m1:\n      ansible_host: fd00::1\n      labels: { a: b }\n",
      [
        "@@ -4,3 +3,0 @@ masters.hosts",
        "-    m1:",
        "-      ansible_host: fd00::1",
        "-      labels: { [masked]: [masked] }",
      ],
    ],
    [
      "yaml",
      dropMaster,
      "etcdClientInfo:\n  urls:\n  - https://m0:2379\n  - https://m1:2379\na: b\nkubernetesMasterConfig:\n  masterCount: 2\n",
      [
        "@@ -4,1 +3,0 @@ etcdClientInfo.urls",
        "-  - https://m1:2379",
        "@@ -7,1 +6,1 @@ kubernetesMasterConfig",
        "-  masterCount: 2",
        "+  masterCount: 1",
      ],
    ],
    [
      "shell",
      (text) => dropNoProxy(text, host).text,
      'A=b\nexport NO_PROXY=".svc,*.a.com,10.0.0.0/8,[fd00::1],m1"\n',
      [
        "@@ -2,1 +2,1 @@",
        '-export NO_PROXY=".svc,*.a.com,10.0.0.0/8,[fd00::1],m1"',
        '+export NO_PROXY=".svc,*.a.com,10.0.0.0/8,[fd00::1]"',
      ],
    ],
    [
      "haproxy",
      (text) => editedText(disableHostServers(haproxy(text), host, true)),
      `${pool}  server  m1 10.0.0.1:8443 check inter 2s cookie c\n`,
      [
        "@@ -3,1 +3,1 @@ backend api",
        "-  server  m1 10.0.0.1:8443 check inter 2s cookie [masked]",
        "+  server  m1 10.0.0.1:8443 check inter 2s cookie [masked] disabled #openshift-masters",
      ],
    ],
    [
      "hosts",
      dropHostsEntry,
      "10.0.0.0 m0\n10.0.0.1 m1.a.com m1 # rack 2",
      ["@@ -2,1 +1,0 @@", "-10.0.0.1 m1.a.com m1 #[masked]"],
    ],
  ];
  for (const [format, edit, text, shown] of cases)
    it(`${format}: ${shown[0] ?? ""}`, () => assert.deepEqual(diff(format, text, edit(text)), shown));

  it("also with the spaces that systemd allows around =", () =>
    assert.equal(diff("shell", "", "ETCD_NAME = m1\n").at(-1), "+ETCD_NAME = m1"));

  it("with control characters escaped, and long lines cut", () => {
    assert.deepEqual(diff("yaml", "", '"a\x1b\u202e": 1\n').at(-1), '+"a\\x1b\\u202e": [masked]');
    assert.match(diff("shell", "", `NO_PROXY=${"a,".repeat(1000)}\n`).at(-1) ?? "", /^.{500}…$/);
  });
});

it("masks hostile lines quickly", () => {
  const lines = ["a.b-", " ", "://:a", '\\"', "a:", "1.", " a=", " '"].map(
    (piece) => `NO_PROXY=${piece.repeat(20_000)}!\n`,
  );
  for (const format of ["ini", "shell", "haproxy", "hosts"] as const) {
    const text = lines.join("") + lines.join("").replaceAll("NO_PROXY=", "");
    const taken = cpuMilliseconds(2000, () => diff(format, "", text));
    assert.ok(taken < 2000, `${format}: ${taken} ms of the processor's time`);
  }
});

it("masks what haproxy quotes from its configuration", () => {
  const alert = "[ALERT] parsing [/etc/haproxy/haproxy.cfg:9] :";
  assert.equal(
    maskHaproxyOutput(`${alert} 'server m1' unknown keyword 'Zq'.`),
    `${alert} 'server m1' unknown keyword '[masked]'.`,
  );
  assert.equal(
    maskHaproxyOutput(`${alert} unmatched quote:\n  x "Zq\n    ^\n`),
    `${alert} unmatched quote:\n[masked]\n    ^\n`,
  );
});

it("a server line is restored from the state with its options, but without its comment", () => {
  const line = "  server m1 10.0.0.1:8443 check ssl ca-file /etc/ca.crt cookie c1";
  const stored = publicServerLines(haproxy(`${pool}${line} # Zq\n`), [host]);
  assert.equal(editedText(restoreHostServers(haproxy(pool), stored, host)), `${pool}${line}\n`);
});
