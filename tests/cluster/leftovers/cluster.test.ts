/** Runs the search of the cluster's objects in a real shell with recorded `oc` output, and parses malformed output. */
import assert from "node:assert/strict";
import { after, describe, it } from "node:test";
import { hostPatterns } from "../../../providers/cluster/host/patterns.ts";
import { parseClusterLeftovers, clusterLeftoversScript } from "../../../providers/cluster/leftovers/cluster.ts";
import { FakeShellHost, shells, syntaxErrorsOf } from "../../support/fake-host.ts";
import { decodeProbeOutput, probeOutput } from "../../support/world.ts";

const [m1, m3] = ["master-1.example.com", "master-3.example.com"];
const patterns = [hostPatterns(m3, "192.168.55.21"), hostPatterns(m1, "192.168.55.12")];
const uuid = "5f0d39c8-7d1c-11ee-9f2a-525400d2a1b0";
const leader = (name: string): string => `{"holderIdentity":"${name}_${uuid}","leaseDurationSeconds":15}`;

/** The output of kubectl 1.24 for objects of these kinds. */
const printed = {
  groups: ['{"groups":[{"name":"apps"},{"name":"coordination.k8s.io"}]}'],
  default: [
    "Endpoints|default|kubernetes|addresses|192.168.55.8",
    "Endpoints|default|kubernetes|addresses|192.168.55.21",
    "Endpoints|default|router|addresses|192.168.55.210",
  ],
  "kube-system": [
    `ConfigMap|kube-system|openshift-master-controllers|leader|${leader(m3)}`,
    `ConfigMap|kube-system|another|leader|${leader("master-33.example.com")}`,
    `Endpoints|kube-system|short|leader|${leader("master-3")}`,
    `Endpoints|kube-system|pod|leader|${leader("some-pod")}`,
    'ConfigMap|kube-system|calico-config|etcd_endpoints|"https://192.168.55.8:2379,https://192.168.55.21:2379"',
    String.raw`ConfigMap|kube-system|calico-config|note|"a\nmaster-1.example.com\nb"`,
  ],
  leases: [
    `Lease|kube-system|kube-controller-manager|holderIdentity|${m3}_${uuid}`,
    "Lease|kube-system|x|holderIdentity|<no value>",
  ],
  webconsole: [
    `ConfigMap|openshift-web-console|webconsole-config|webconsole-config.yaml|"clusterInfo:\\n  masterPublicURL: https://${m3}:8443\\n"`,
  ],
  oauthclients: [
    `OAuthClient|-|openshift-web-console|redirectURIs|https://${m3}:8443/console/`,
    "OAuthClient|-|cockpit-oauth-client|redirectURIs|https://registry-console.example.com",
    `DeploymentConfig|default|registry-console|OPENSHIFT_OAUTH_PROVIDER_URL|"https://${m3}:8443" `,
  ],
  catalog: [`DaemonSet|kube-service-catalog|apiserver|args|"--etcd-servers" "https://${m3}:2379" "LABCANARYtoken" `],
};

const host = new FakeShellHost(["wc"]);
after(() => host.remove());
const fakeOc = (script: string) => host.fake("oc", `echo "$HOME $KUBECONFIG $1 $2" >>"$HERE/asked"\n${script}`);
const answers = Object.entries(printed).map(([name, lines]) => {
  host.file(`answer-${name}`, `${lines.join("\n")}\n`);
  const match = {
    groups: "*'--raw /apis'",
    default: "*'endpoints -n default'*",
    webconsole: "*=webconsole-config*",
    oauthclients: "*oauthclients*",
    "kube-system": "*'endpoints -n kube-system'*",
    leases: "*leases*",
    catalog: "*catalog*",
  };
  return `${match[name as keyof typeof match]}) cat "$HERE/answer-${name}" ;;`;
});

describe("the search of the cluster's objects", () => {
  it("reports the query that has more matches than it lists", async () => {
    host.file("many", Array.from({ length: 51 }, (_, n) => `Endpoints|default|e${n}|addresses|${m3}\n`).join(""));
    fakeOc(`case "$*" in *'endpoints -n default'*) cat "$HERE/many" ;; esac`);
    const { named, unknown } = parseClusterLeftovers((await host.run(clusterLeftoversScript(patterns))).stdout, [m3]);
    assert.equal(named.length, 50);
    assert.match(unknown.join(), /endpoints -n default: only the first 50 matches are listed/);
  });

  for (const shell of shells) {
    it(`${shell}: finds each object and key, ignores similar host names, and returns no value but etcd URLs`, async () => {
      fakeOc(`case "$*" in ${answers.join("\n")} esac`);
      const { code, stdout, stderr } = await host.run(clusterLeftoversScript(patterns), shell);
      assert.deepEqual([code, stderr], [0, ""]);
      const { named, unknown } = parseClusterLeftovers(stdout, [m3, m1]);
      assert.deepEqual(
        named.map(
          (mention) =>
            `${mention.leaving.slice(0, 8)} ${mention.kind} ${mention.namespace}/${mention.name} ${mention.key}`,
        ),
        [
          "master-1 ConfigMap kube-system/calico-config note",
          "master-3 ConfigMap kube-system/calico-config etcd_endpoints",
          "master-3 ConfigMap kube-system/openshift-master-controllers leader",
          "master-3 ConfigMap openshift-web-console/webconsole-config webconsole-config.yaml",
          "master-3 DaemonSet kube-service-catalog/apiserver args",
          "master-3 DeploymentConfig default/registry-console OPENSHIFT_OAUTH_PROVIDER_URL",
          "master-3 Endpoints default/kubernetes addresses",
          "master-3 Endpoints kube-system/short leader",
          "master-3 Lease kube-system/kube-controller-manager holderIdentity",
          "master-3 OAuthClient /openshift-web-console redirectURIs",
        ],
      );
      assert.deepEqual(unknown, []);
      assert.doesNotMatch(decodeProbeOutput(stdout), /LABCANARY|192\.168\.55\.\d+(?![\d:])/);
    });
    it(`${shell} accepts the script's syntax`, () =>
      assert.equal(syntaxErrorsOf(clusterLeftoversScript(patterns), shell), ""));
  }
  it("only runs `oc get`, with a timeout and an unwritable HOME", () => {
    const calls = host.read("asked").trim().split("\n");
    assert.ok(calls.length >= 4);
    for (const line of calls)
      assert.match(line, /^\/proc\/self \/etc\/origin\/master\/admin\.kubeconfig --request-timeout=15s get$/);
  });
  it("ignores a kind or a namespace that does not exist", async () => {
    fakeOc(`case "$*" in *leases*) echo 'error: the server doesn'"'"'t have a resource type "leases"' >&2; exit 1 ;;
      *catalog*) echo 'Error from server (NotFound): namespaces "kube-service-catalog" not found' >&2; exit 1 ;;
      *) echo "No resources found." >&2 ;; esac`);
    const { stdout } = await host.run(clusterLeftoversScript(patterns));
    assert.deepEqual(parseClusterLeftovers(stdout, [m3, m1]), { named: [], unknown: [] });
  });
  it("reports the last line of the error if the API does not respond", async () => {
    fakeOc('printf "x\\nUnable to connect to the server: \\033[31mEOF\\n" >&2; exit 1');
    const { unknown } = parseClusterLeftovers((await host.run(clusterLeftoversScript(patterns))).stdout, [m3, m1]);
    assert.equal(unknown.length, 12);
    assert.equal(unknown.at(-3), "endpoints -n default: Unable to connect to the server: \\x1b[31mEOF");
  });
});

describe("the lists of etcd members", () => {
  const [a, b] = [`https://${m1}:2379`, "https://[fd00::1]:2379"];
  const catalog = (args: string): string =>
    `DaemonSet|kube-service-catalog|apiserver|args|"apiserver" ${args} "LABCANARY" `;
  const calico = (value: string, key = "etcd_endpoints"): string =>
    `ConfigMap|kube-system|calico-config|${key}|"${value}"`;
  const cases: readonly (readonly [title: string, line: string, expected: readonly string[] | "unknown" | "none"])[] = [
    ["a flag and its value", catalog(`"--etcd-servers" "${a},${b}"`), [a, b]],
    ["a flag with =", catalog(`"--etcd-servers=${a}"`), [a]],
    ["a repeated flag", catalog(`"--etcd-servers" "${a}" "--etcd-servers=${b}"`), [a, b]],
    ["quotes and bars in another argument", catalog(String.raw`"x\"|y" "--etcd-servers" "${a}"`), [a]],
    ["Calico's endpoints", calico(`${a}, ${b}`), [a, b]],
    ["another key of Calico", calico("https://LABCANARY", "typha"), "none"],
    ["a container without the flag", catalog('"-v"'), "none"],
    ["a password", calico(`${a},https://root:LABCANARY@${m3}:2379`), "unknown"],
    ["a query", calico(`${a}/?token=LABCANARY`), "unknown"],
    ["a variable", catalog('"--etcd-servers" "$(ETCD)"'), "unknown"],
    ["a shell command", catalog(`"exec apiserver --etcd-servers ${a}"`), "unknown"],
  ];
  for (const [title, line, expected] of cases)
    it(`${title}, if no host leaves`, async () => {
      host.file("list", `${line}\n`);
      fakeOc(`case "$*" in *${line.includes("calico") ? "calico" : "catalog"}*) cat "$HERE/list" ;; esac`);
      const { stdout } = await host.run(clusterLeftoversScript([]));
      const { etcdLists, unknown } = parseClusterLeftovers(stdout, []);
      const [kind, namespace, name, key] = line.split("|");
      assert.deepEqual(
        etcdLists,
        typeof expected === "string" ? undefined : [{ kind, namespace, name, key, urls: expected }],
      );
      assert.equal(unknown.length, expected === "unknown" ? 1 : 0);
      assert.doesNotMatch(decodeProbeOutput(stdout), /LABCANARY/);
    });
});

describe("parsing malformed output", () => {
  const read = (text: string) => parseClusterLeftovers(probeOutput({ cluster: text }), [m3]);
  it("skips malformed lines", () =>
    assert.deepEqual(
      read(
        "named 0 <no value>|kube-system|a\x07b|k\nnamed 7 Lease|a|b|c\nnamed 0 Lease|A B|b|c\nnamed 0 Lease|a|b\nend\n",
      ),
      { named: [{ leaving: m3, kind: "object", namespace: "kube-system", name: "a\\x07b", key: "k" }], unknown: [] },
    ));
  it("returns at most 200 objects", () =>
    assert.equal(read(`${"named 0 Lease|a|b|c\n".repeat(500)}end\n`).named.length, 200));
  it("reports output that was cut off", () =>
    assert.deepEqual(read("").unknown, ["the master's response was cut off"]));
});
