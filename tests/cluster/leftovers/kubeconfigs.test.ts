/** Finds the server of kubeconfigs with the real sh and awk, in files as `oc`, people and other programs write them. */
import assert from "node:assert/strict";
import { after, describe, it } from "node:test";
import { hostPatterns } from "../../../providers/cluster/host/patterns.ts";
import { parseHostLeftovers, hostLeftoversScript } from "../../../providers/cluster/leftovers/host-files.ts";
import { parseKubeconfigFacts } from "../../../providers/cluster/leftovers/kubeconfigs.ts";
import { FakeShellHost, shells } from "../../support/fake-host.ts";
import { decodeProbeOutput } from "../../support/world.ts";

const secret = "LABCANARYkey";
const [lb, m0] = ["https://lb-0.example.com:8443", "https://master-0.example.com:8443"];

/** A kubeconfig as `oc adm create-kubeconfig` writes it, with a second cluster for the public URL. */
const withTwoClusters = (current: string): string => `apiVersion: v1
clusters:
- cluster:
    certificate-authority-data: ${secret}==
    server: ${lb}
  name: lb-0-example-com:8443
- cluster:
    certificate-authority-data: ${secret}==
    server: ${m0}
  name: master-0-example-com:8443
contexts:
- context:
    cluster: lb-0-example-com:8443
    namespace: default
    user: ${secret}
  name: default/lb
- context:
    cluster: master-0-example-com:8443
    user: ${secret}
  name: default/master-0
current-context: ${current}
kind: Config
preferences: {}
users:
- name: system:admin/lb-0-example-com:8443
  user:
    client-certificate-data: ${secret}
    token: ${secret}
`;
const flow = `kind: Config
clusters: [{name: lab, cluster: {server: "${m0}", certificate-authority-data: ${secret}==}}]
users: [{name: u, user: {client-key-data: ${secret}, password: "a: ${secret}"}}]
contexts: [{name: c, context: {cluster: lab, user: u}}]
current-context: c
`;
const json = JSON.stringify({
  "current-context": "c",
  clusters: [{ name: "lab", cluster: { server: m0, "certificate-authority-data": secret } }],
  contexts: [{ name: "c", context: { cluster: "lab", user: secret } }],
  users: [{ name: "u", user: { token: secret } }],
});

const [first, second] = ["lb-0-example-com:8443", "master-0-example-com:8443"];
const table: [string, string, { cluster: string; server: string; lines: number[] } | undefined][] = [
  ["the first of two clusters", withTwoClusters("default/lb"), { cluster: first, server: lb, lines: [5] }],
  ["the second of two clusters", withTwoClusters("default/master-0"), { cluster: second, server: m0, lines: [9] }],
  [
    "Windows line endings",
    withTwoClusters("default/lb").replaceAll("\n", "\r\n"),
    { cluster: first, server: lb, lines: [5] },
  ],
  ["YAML flow style", flow, { cluster: "lab", server: m0, lines: [2] }],
  ["JSON", json, { cluster: "lab", server: m0, lines: [1] }],
  [
    "a comment at the end of every line",
    withTwoClusters("default/lb").replaceAll("\n", ` # name: ${secret}\n`),
    { cluster: first, server: lb, lines: [5] },
  ],
  [
    "the old server in a comment",
    withTwoClusters("default/lb").replace(lb, `${lb}\t#server: ${m0}`),
    { cluster: first, server: lb, lines: [5] },
  ],
  ["JSON indented with tabs", JSON.stringify(JSON.parse(json), null, "\t"), { cluster: "lab", server: m0, lines: [7] }],
  ["a byte order mark", `\ufeff${json}`, { cluster: "lab", server: m0, lines: [1] }],
  ["a hash inside quotes", flow.replace('"a: ', '"a # name: '), { cluster: "lab", server: m0, lines: [2] }],
  ["no current context", withTwoClusters('""'), undefined],
  ["a context that does not exist", withTwoClusters("other"), undefined],
  ["a file that is not a kubeconfig", `${secret}\n- [`, undefined],
  ["an empty file", "", undefined],
];

describe("finding the server of a kubeconfig", () => {
  const host = new FakeShellHost(["wc", "find"]);
  after(() => host.remove());
  for (const shell of shells)
    for (const [n, [name, text, expected]] of table.entries())
      it(`${shell}: ${name}`, async () => {
        const path = "/etc/origin/node/node.kubeconfig";
        host.file(`${n}${path}`, text);
        const { stdout } = await host.run(
          hostLeftoversScript([hostPatterns("m9", "10.0.0.9")], host.at(String(n))),
          shell,
        );
        const { kubeconfigs } = parseHostLeftovers(stdout, ["m9"]);
        assert.deepEqual(kubeconfigs, expected && [{ path, ...expected }]);
        assert.doesNotMatch(decodeProbeOutput(stdout), new RegExp(secret));
      });
  it("names the file at which it gives up", async () => {
    for (let n = 10; n < 50; n += 1) host.file(`many/etc/origin/node/${n}.kubeconfig`, flow);
    const { stdout } = await host.run(hostLeftoversScript([hostPatterns("m9", "10.0.0.9")], host.at("many")));
    const { kubeconfigs, notChecked = [] } = parseHostLeftovers(stdout, ["m9"]);
    assert.equal(kubeconfigs?.length, 30);
    assert.match(notChecked.join(), /stopped after 30 files, before \/etc\/origin\/node\/40.kubeconfig\)/);
  });
});

it("skips a kubeconfig with an invalid URL, an overlong URL or an unprintable cluster name", () => {
  const outputOf = (server: string, cluster = "a") =>
    parseKubeconfigFacts(
      `file /x\ncurrent-context: c\ncontexts: [{name: c, context: {cluster: "${cluster}"}}]\nclusters: [{name: "${cluster}", cluster: {server: "${server}"}}]\n`,
    );
  assert.equal(outputOf(lb).length, 1);
  assert.deepEqual([...outputOf("no url"), ...outputOf(`${lb}/${"x".repeat(400)}`), ...outputOf(lb, "a\\e[2J")], []);
});
