/**
 * A client that uses only a leaving master is refused, with the command that fixes it. The tests run the real search
 * scripts on files in the format that openshift-ansible writes.
 */
import assert from "node:assert/strict";
import { after, describe, it } from "node:test";
import {
  type HostLeftovers,
  hostLeftoversScript,
  parseHostLeftovers,
} from "../../providers/cluster/leftovers/host-files.ts";
import { apiCertificatePath } from "../../providers/cluster/master/certificates.ts";
import { withLeaving } from "../../providers/engine/model/change-edits.ts";
import { withObservedNames } from "../../providers/engine/model/host-names.ts";
import { leavingPatterns } from "../../providers/engine/model/search-patterns.ts";
import type { World } from "../../providers/engine/model/world.ts";
import { checkSettings } from "../../providers/formats/check-settings.ts";
import { asEtcdMembers } from "../../providers/formats/roles.ts";
import { FakeShellHost } from "../support/fake-host.ts";
import { preflightTexts as judge } from "../support/preflight.ts";
import {
  master,
  masterAddress,
  mastersOf,
  removalPlanOf,
  unreachable,
  withFile,
  withMaster,
} from "../support/world.ts";

const host = new FakeShellHost(["wc", "find"]);
after(() => host.remove());

const [admin, node, loopback] = [
  "/etc/origin/master/admin.kubeconfig",
  "/etc/origin/node/node.kubeconfig",
  "/etc/origin/master/openshift-master.kubeconfig",
];
const noLeftovers: HostLeftovers = { named: [], unread: [], cut: "" };
const staying = [1, 2, 3].map(master);
const clusterNameOf = (server: string): string => `${server.replaceAll(".", "-")}:8443`;

/** Returns a kubeconfig for these servers. The current context uses the first one. */
const kubeconfig = (...servers: string[]): string => `apiVersion: v1
clusters:
${servers.map((server) => `- cluster:\n    certificate-authority-data: LS0t\n    server: https://${server}:8443\n  name: ${clusterNameOf(server)}\n`).join("")}contexts:
${servers.map((server) => `- context:\n    cluster: ${clusterNameOf(server)}\n    user: admin\n  name: ${server}\n`).join("")}current-context: ${servers[0] ?? ""}
`;

let roots = 0;
/** Returns Preflight's result for retiring the first master, when the hosts in `on` have these files. */
async function resultFor(
  files: Readonly<Record<string, string>>,
  on: readonly string[] = staying,
  changed: (world: World) => World = (world) => world,
  acknowledge: readonly string[] = [],
  { world, change } = removalPlanOf(4, [0], acknowledge),
) {
  const known = withObservedNames(world, change);
  const root = `root-${(roots += 1)}`;
  for (const [path, text] of Object.entries(files)) host.file(`${root}${path}`, text);
  const patterns = leavingPatterns(world, known);
  const { stdout } = await host.run(
    hostLeftoversScript(
      patterns.map(({ words }) => words),
      host.at(root),
    ),
  );
  const found = parseHostLeftovers(
    stdout,
    patterns.map(({ name }) => name),
  );
  const hosts = Object.fromEntries(
    [...staying, "node-0.example.com"].map((name) => [name, on.includes(name) ? found : noLeftovers]),
  );
  const seen = changed({ ...world, leftovers: { hosts, cluster: { named: [], unknown: [] } } });
  return judge(seen, known, mastersOf(4));
}

const m0 = master(0);
const all = staying.join(", ");

describe("`oc` on the remaining masters", () => {
  const copied = { [admin]: kubeconfig(m0) };
  const wanted =
    "`oc` on a remaining master connects to a master being retired. This change retires master-0.example.com. This program runs `oc` on the remaining masters, so it would lose access to the cluster in the middle of the run. " +
    `Update ${admin} (line 5) on ${all}: On each host that has this file, run \`KUBECONFIG=${admin} oc config set-cluster ${clusterNameOf(m0)} --server=https://lb-0.example.com:8443\`.`;
  it("is refused, with the command that fixes it, if it points to the leaving master", async () =>
    assert.deepEqual((await resultFor(copied)).refusals, [wanted]));
  it("gets only that refusal if the leaving master is dead and the cluster cannot be queried", async () => {
    const dead = (world: World): World => ({ ...unreachable(world, m0), cluster: { unreachable: "no route to host" } });
    const { refusals, transient } = await resultFor(copied, staying, dead, [`host-gone:${m0}`]);
    assert.deepEqual([refusals, transient], [[wanted], []]);
  });
  it("only gets a note if the leaving master is a second, unused cluster in its kubeconfig", async () => {
    const { refusals, notes } = await resultFor({
      [admin]: kubeconfig("lb-0.example.com", m0),
      [node]: kubeconfig("lb-0.example.com", m0),
    });
    assert.deepEqual(refusals, []);
    assert.equal(
      notes.filter((note) => /No action is needed\. .* current context does not use\.$/.test(note)).length,
      2,
    );
  });
  it("is refused if its kubeconfig mentions the leaving master and cannot be parsed", async () =>
    assert.match(
      (await resultFor({ [admin]: `server: https://${m0}:8443\n` })).refusals.join("\n"),
      /^`oc` on a remaining master .* run `KUBECONFIG=\/etc\/origin\/master\/admin\.kubeconfig oc config view --minify` to find the cluster's name/,
    ));
  it("an admin kubeconfig on a host that is not a master is not refused", async () =>
    assert.deepEqual((await resultFor(copied, ["node-0.example.com"])).refusals, []));
  it("a controllers' kubeconfig that points to the leaving master is refused", async () =>
    assert.match(
      (await resultFor({ [loopback]: kubeconfig(m0) })).refusals.join("\n"),
      /^The control plane of a remaining master connects to .*restart one master at a time with `master-restart api` and `master-restart controllers`/,
    ));
});

describe("the advice for a remaining kubelet", () => {
  const kubeletFiles = { [node]: kubeconfig(m0) };
  const server = async (changed: (world: World) => World, on: readonly string[] = ["node-0.example.com"]) =>
    (await resultFor(kubeletFiles, on, changed)).refusals.map(
      (message) => /--server=('[^']+'|[^`]+)`/.exec(message)?.[1],
    );
  const withCertNames = (world: World, names: (n: number) => string[]): World =>
    [1, 2, 3].reduce(
      (current, n) =>
        withMaster(current, master(n), {
          certificates: [{ path: apiCertificatePath, ends: undefined, names: names(n) }],
        }),
      world,
    );

  it("has a name from the masters' certificates, and the systemd unit to restart", async () =>
    assert.match(
      (await resultFor(kubeletFiles, ["node-0.example.com"])).refusals.join("\n"),
      /^The kubelet of a remaining host connects to a master being retired\. .* \(line 5\) on node-0.* --server=https:\/\/lb-0\.example\.com:8443`\. After the edit, run `systemctl restart origin-node`/,
    ));
  it("has the atomic-openshift-node unit on OCP", async () => {
    const service = { unit: "atomic-openshift-node", active: true, enabled: true, stale: false };
    const ocp = (world: World): World =>
      Object.keys(world.hosts).reduce((current, name) => withMaster(current, name, { nodeService: service }), world);
    assert.match(
      (await resultFor(kubeletFiles, staying, ocp)).refusals.join("\n"),
      /`systemctl restart atomic-openshift-node`/,
    );
  });

  const withMasterUrl = (url: string) => (world: World) =>
    staying.reduce(
      (current, name) =>
        withFile(current, name, "masterConfig", (text) =>
          text.replace("oauthConfig:\n", `oauthConfig:\n  masterURL: ${url}\n`),
        ),
      world,
    );
  const placeholderUrl = "'https://<DNS name>:8443'";
  const table: [string, (world: World) => World, string][] = [
    [
      "the name and port of the masters' own configuration",
      (world) =>
        withMasterUrl("https://api.example.com:443")(
          withCertNames(world, () => ["api.example.com", "lb-0.example.com"]),
        ),
      "https://api.example.com:443",
    ],
    [
      "no URL is guessed if the certificates share only the leaving master's name",
      (world) => withMasterUrl(`https://${m0}:8443`)(withCertNames(world, () => [m0])),
      placeholderUrl,
    ],
    [
      "no URL is guessed if one certificate lacks the name",
      (world) => withCertNames(world, (n) => (n === 2 ? [] : ["lb-0.example.com"])),
      placeholderUrl,
    ],
    [
      "a load balancer's address that is in the certificates",
      (world) => withCertNames(world, () => ["192.168.55.5"]),
      "https://192.168.55.5:8443",
    ],
    [
      "a wildcard certificate",
      (world) => withCertNames(world, () => ["*.example.com"]),
      "https://lb-0.example.com:8443",
    ],
    [
      "no URL is guessed if a named certificate is served for the name",
      (world) =>
        staying.reduce(
          (current, name) =>
            withFile(
              current,
              name,
              "masterConfig",
              (text) =>
                `${text}servingInfo:\n  namedCertificates:\n  - names: [lb-0.example.com]\n    certFile: a.crt\n`,
            ),
          world,
        ),
      placeholderUrl,
    ],
  ];
  for (const [name, changed, url] of table) it(name, async () => assert.deepEqual(await server(changed), [url]));

  it("explains how to find a name if none could be verified", async () =>
    assert.match(
      (await resultFor(kubeletFiles, ["node-0.example.com"], (world) => withCertNames(world, () => []))).refusals.join(
        "\n",
      ),
      /`\. Replace <DNS name> with a DNS name that .* \(on master-1\.example\.com, `openssl x509 -noout -text -in \/etc\/origin\/master\/master\.server\.crt \| grep -A1 "Alternative Name"` lists the valid names\)\. After the edit, run `systemctl/,
    ));
  it("points a master's kubelet to its own API, whose certificate has that master's name", async () =>
    assert.deepEqual(
      await server((world) => withCertNames(world, (n) => [m0, master(n)]), staying),
      staying.map((name) => `https://${name}:8443`),
    ));
});

it("clients may keep using a master that only leaves etcd, and references to its etcd are reported", async () => {
  const { world, change } = removalPlanOf(4, []);
  const settings = checkSettings({
    ...change.settings,
    masters: { ...change.settings.masters, [m0]: { address: masterAddress(0), etcd: false } },
  });
  const files = {
    [admin]: kubeconfig(m0),
    "/etc/hosts": `${masterAddress(0)} ${m0}\n`,
    "/etc/calico/calicoctl.cfg": `etcdEndpoints: https://${m0}:2379\n`,
  };
  const leaves = asEtcdMembers({ [m0]: masterAddress(0) });
  const { refusals, left } = await resultFor(files, staying, undefined, [], {
    world,
    change: withLeaving({ ...change, settings }, leaves),
  });
  assert.deepEqual(refusals, []);
  assert.deepEqual(left, [
    `Fix the reference to ${m0} in /etc/calico/calicoctl.cfg (line 1) on ${all}. A preview with \`--diff\` shows how.`,
  ]);
});
