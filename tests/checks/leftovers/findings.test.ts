/** Tests how each leftover is assigned to a resource or to the administrator, and how Preflight reports it. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { leftoverFindings, needsManualFix } from "../../../providers/checks/leftovers/findings.ts";
import { describeFindings, unsearchedPlaces } from "../../../providers/checks/leftovers/format.ts";
import { findMatchingLines } from "../../../providers/cluster/host/patterns.ts";
import type { ObjectMention } from "../../../providers/cluster/leftovers/cluster.ts";
import type { Leftover } from "../../../providers/cluster/leftovers/finding.ts";
import type { FileMention, HostLeftovers, Leftovers } from "../../../providers/cluster/leftovers/host-files.ts";
import { adviceFor, knownGlobs } from "../../../providers/cluster/leftovers/known-files.ts";
import { withLeaving } from "../../../providers/engine/model/change-edits.ts";
import { leavingHosts, stayingMasters } from "../../../providers/engine/model/change-hosts.ts";
import { leavingPatterns } from "../../../providers/engine/model/search-patterns.ts";
import type { Change, World } from "../../../providers/engine/model/world.ts";
import { isReachable } from "../../../providers/formats/facts.ts";
import { asMasters } from "../../../providers/formats/roles.ts";
import { resourceChain } from "../../../providers/resources/chain.ts";
import { planReport } from "../../../providers/resources/retirement-report/plan.ts";
import { preflightTexts as judge } from "../../support/preflight.ts";
import {
  master,
  mastersOf,
  removalPlanOf,
  replaceOrThrow,
  unreachable,
  withBalancer,
  withFile,
  withHaproxyConfig,
} from "../../support/world.ts";

const [m0, m1, m2, m3] = [master(0), master(1), master(2), master(3)];
const [lb0, node0] = ["lb-0.example.com", "node-0.example.com"];
const none: HostLeftovers = { named: [], unread: [], cut: "" };

/** Adds the leftovers that grep would find in the files of this world, plus those in `more` and `objects`. */
function withLeftovers(
  world: World,
  change: Change,
  more: Record<string, FileMention[]> = {},
  objects: ObjectMention[] = [],
): World {
  const files = {
    ...Object.fromEntries(
      stayingMasters(change).map((name) => {
        const facts = world.hosts[name];
        return [name, isReachable(facts) ? Object.values(facts.files) : []];
      }),
    ),
    ...Object.fromEntries(
      Object.entries(world.balancers).map(([name, facts]) => [name, isReachable(facts) ? facts.config.files : []]),
    ),
    ...Object.fromEntries(
      Object.entries(world.nodes).map(([name, facts]) => [
        name,
        isReachable(facts) && facts.flanneldFile ? [facts.flanneldFile] : [],
      ]),
    ),
  };
  const hosts: Leftovers["hosts"] = Object.fromEntries(
    Object.entries(files).map(([name, items]) => [
      name,
      {
        ...none,
        named: [
          ...leavingPatterns(world, change).flatMap(({ name: leaving, words }) =>
            items.flatMap(({ path, text }): FileMention[] => {
              const lines = findMatchingLines(text, words.whole);
              return lines.length === 0 ? [] : [{ leaving, path, lines }];
            }),
          ),
          ...(more[name] ?? []),
        ],
      },
    ]),
  );
  return { ...world, leftovers: { hosts, cluster: { named: objects, unknown: [] } } };
}

const object = (kind: string, namespace: string, name: string, key: string): ObjectMention => ({
  leaving: m3,
  kind,
  namespace,
  name,
  key,
});
const summarize = ({ on, what, lines, outcome }: Leftover): string =>
  `${on.split(".")[0] ?? ""} ${what}${lines.length === 0 ? "" : `:${lines.join()}`} → ${needsManualFix(outcome) ? "left" : outcome.fixedBy}`;
const adviceOf = (found: readonly Leftover[], what: string): string => {
  const finding = found.find((finding) => finding.what === what && needsManualFix(finding.outcome));
  return finding !== undefined && needsManualFix(finding.outcome)
    ? finding.outcome.left
    : assert.fail(`nothing is left in ${what}`);
};

describe("a DNS name of the API that resolves to several masters", () => {
  const { world, change } = removalPlanOf(4, [3]);
  const resultFor = (...addresses: readonly string[]) => {
    const api = [{ name: "api.example.com", addresses }];
    const hosts = { [m0]: { ...none, api }, [node0]: { ...none, api } };
    return judge({ ...world, leftovers: { hosts, cluster: { named: [], unknown: [] } } }, change, mastersOf(4));
  };
  it("is reported as a manual step if it includes the leaving master", () => {
    const { refusals, left = [] } = resultFor("192.168.55.8", "192.168.55.12", "192.168.55.21");
    assert.deepEqual(refusals, []);
    assert.deepEqual(left, [
      "Fix the reference to master-3.example.com in DNS name api.example.com (used by master-0.example.com, node-0.example.com). A preview with `--diff` shows how.",
    ]);
  });
  it("is refused if it resolves only to the leaving master, because every kubelet would lose the API", () =>
    assert.match(
      resultFor("192.168.55.21").refusals.join(),
      /The kubelet of a remaining host connects to a master being retired\. .* DNS name api\.example\.com \(used by master-0\S+, node-0\S+\): .* resolves only to 192\.168\.55\.21 \(master-3\.example\.com\)\./,
    ));
  it("is not reported if it does not include the leaving master", () =>
    assert.deepEqual(resultFor("192.168.55.8").left, []));
});

describe("a retired master that remains a load balancer", () => {
  const { world, change: plain } = removalPlanOf(4, [3]);
  const change: Change = {
    ...plain,
    hosts: { ...plain.hosts, [m3]: { ...plain.hosts[m3], sharedRoles: ["balancer"] } },
  };
  const path = "/etc/origin/node/node.kubeconfig";
  const findingsOf = (facts: Partial<HostLeftovers>): Leftover[] =>
    leftoverFindings(
      { ...world, leftovers: { hosts: { [node0]: { ...none, ...facts } }, cluster: { named: [], unknown: [] } } },
      change,
      resourceChain,
    ).filter(({ on }) => on === node0);

  for (const host of [m3, "api.example.com"])
    it(`a kubelet may use ${host} at haproxy's port, but not at the API's`, () => {
      const clientsAt = (port: number) =>
        findingsOf({
          kubeconfigs: [{ path, cluster: "c", server: `https://${host}:${port}`, lines: [4] }],
          named: host === m3 ? [{ leaving: m3, path, lines: [4] }] : [],
          api: [{ name: host, addresses: ["192.168.55.21"] }],
        }).map(({ asks }) => asks);
      assert.deepEqual([clientsAt(9443), clientsAt(8443)], [[], ["kubelet"]]);
    });

  it("it stays a keepalived peer, but another line in that file is reported", () => {
    const keepalived = { addresses: ["192.168.55.100"], peers: ["192.168.55.21"], active: true, enabled: true };
    const hosts = { ...world.hosts, [m0]: { ...(world.hosts[m0] ?? assert.fail()), keepalived } };
    const isReported = (lines: number[]): boolean => {
      const mention = { leaving: m3, path: "/etc/keepalived/keepalived.conf", lines };
      const searched = withLeftovers({ ...world, hosts }, change, { [m0]: [mention] });
      return leftoverFindings(searched, change, resourceChain).some(({ what }) => what === mention.path);
    };
    assert.deepEqual([isReported([5]), isReported([5, 20])], [false, true]);
  });

  it("other references get the advice that they may still be valid", () =>
    assert.match(
      adviceOf(findingsOf({ named: [{ leaving: m3, path: "/etc/hosts", lines: [7] }] }), "/etc/hosts"),
      /^The retired host keeps running as a load balancer\. If the line is for that load balancer .*, keep the line/,
    ));
});

describe("a healthy cluster that loses master-3", () => {
  const { world, change } = removalPlanOf(4, [3]);
  const objects = [
    object("Endpoints", "default", "kubernetes", "addresses"),
    object("ConfigMap", "kube-system", "openshift-master-controllers", "leader"),
    object("Lease", "kube-system", "kube-controller-manager", "holderIdentity"),
  ];
  it("every reference is removed by one of the resources", () => {
    const found = leftoverFindings(withLeftovers(world, change, {}, objects), change, resourceChain);
    assert.deepEqual(found.filter(({ outcome }) => needsManualFix(outcome)).map(summarize), []);
    const messages = found.map(summarize);
    for (const line of [
      "lb-0 /etc/haproxy/haproxy.cfg:26 → LoadBalancerPool",
      "master-0 /etc/etcd/etcd.conf:10 → EtcdMembership",
      "master-1 /etc/origin/master/master-config.yaml:10 → MasterConfig",
      "master-2 /etc/origin/master/master.env:3 → MasterConfig",
      "node-0 /etc/sysconfig/flanneld:2 → FlannelNetwork",
      "the cluster Endpoints default/kubernetes (addresses) → ServiceEndpoints",
      "the cluster Lease kube-system/kube-controller-manager (holderIdentity) → Controllers",
      "the cluster ConfigMap kube-system/openshift-master-controllers (leader) → Controllers",
      `the cluster Node ${m3} → NodeRemoval`,
    ])
      assert.ok(messages.includes(line), `${line}\nis not among\n${messages.join("\n")}`);
  });
  it("a remaining kubelet that uses the leaving master is refused, with file, line and fix", () => {
    const kubelet = [{ leaving: m3, path: "/etc/origin/node/node.kubeconfig", lines: [5] }];
    const more = { [master(0)]: kubelet, "node-0.example.com": kubelet };
    const { refusals } = judge(withLeftovers(world, change, more, objects), change, mastersOf(4));
    assert.equal(refusals.length, 1, refusals.join("\n"));
    assert.match(
      refusals[0] ?? "",
      /^The kubelet of a remaining host connects to a master being retired\. .* \/etc\/origin\/node\/node\.kubeconfig \(line 5\) on master-0.*, node-0.*: .*oc config set-cluster/,
    );
  });
  it("Preflight lists the responsible resources in a single note", () => {
    const { notes, refusals } = judge(withLeftovers(world, change, {}, objects), change, mastersOf(4));
    assert.deepEqual(refusals, []);
    const lines = notes.filter((note) => /references to/.test(note));
    assert.equal(lines.length, 1, lines.join("\n"));
    assert.match(
      lines[0] ?? "",
      /^This change removes the references to master-3\.example\.com from these places: \/etc\/etcd\/etcd\.conf on 3 hosts \(step EtcdMembership\); .*; Node master-3\S+ \(step NodeRemoval\)/,
    );
  });
  it("nothing is reported if no search was run, or if no host leaves", () => {
    assert.deepEqual(leftoverFindings(world, change, resourceChain), []);
    const adopted = removalPlanOf(4, []);
    const quiet = judge(withLeftovers(adopted.world, adopted.change), adopted.change, mastersOf(4));
    assert.deepEqual(
      quiet.notes.filter((note) => /references to/.test(note)),
      [],
    );
  });
  it("a retired host that is no longer contacted is not searched for", () => {
    const wanted = withLeaving(change, { ...leavingHosts(change), ...asMasters({ "old.example.com": "10.0.0.9" }) });
    assert.deepEqual(
      leavingPatterns(world, wanted).map(({ name }) => name),
      [m3],
    );
  });
});

describe("a reference that no edit removes is left to the administrator", () => {
  const { world, change } = removalPlanOf(4, [3]);
  it("only the unedited line is left in a file that a resource edits", () => {
    const state = withFile(world, m1, "masterConfig", (text) => `${text}masterPublicURL: https://${m3}:8443\n`);
    const found = leftoverFindings(withLeftovers(state, change), change, resourceChain).filter(
      ({ on, what }) => on === m1 && what.endsWith("config.yaml"),
    );
    assert.deepEqual(found.map(summarize), [
      "master-1 /etc/origin/master/master-config.yaml:10 → MasterConfig",
      "master-1 /etc/origin/master/master-config.yaml:19 → left",
    ]);
    assert.match(
      adviceOf(found, "/etc/origin/master/master-config.yaml"),
      /^Edit the line .* https:\/\/lb-0\.example\.com:8443\. After the edit, restart .* `master-restart api`.* only etcdClientInfo\.urls, .* are updated automatically/,
    );
  });
  it("a line is left if the edit removes only one of its references", () => {
    // The edit of NO_PROXY does not recognize the address inside a URL.
    const state = withFile(world, m1, "masterEnv", (text) =>
      replaceOrThrow(text, `${m3},`, `${m3},http://192.168.55.21:1,`),
    );
    const found = leftoverFindings(withLeftovers(state, change), change, resourceChain).filter(
      ({ on, what }) => on === m1 && what.endsWith("master.env"),
    );
    assert.deepEqual(found.map(summarize), ["master-1 /etc/origin/master/master.env:3 → left"]);
  });
  it("a second occurrence of the address is left if only the server line is removed", () => {
    const found = leftoverFindings(
      withLeftovers(
        withHaproxyConfig(world, lb0, (text) =>
          replaceOrThrow(text, "    stats uri /", "    stats uri /\n    http-request deny if { src 192.168.55.21 }"),
        ),
        change,
      ),
      change,
      resourceChain,
    ).filter(({ on }) => on === lb0);
    assert.deepEqual(found.map(summarize), [
      "lb-0 /etc/haproxy/haproxy.cfg:27 → LoadBalancerPool",
      "lb-0 /etc/haproxy/haproxy.cfg:14 → left",
    ]);
  });
  it("a file in haproxy's directory is left if haproxy does not read it", () => {
    const found = leftoverFindings(
      withLeftovers(world, change, { [lb0]: [{ leaving: m3, path: "/etc/haproxy/old.cfg", lines: [3] }] }),
      change,
      resourceChain,
    );
    assert.match(
      adviceOf(found, "/etc/haproxy/old.cfg"),
      /^Manually edit the line .* only removes `server` lines from files that the running haproxy uses/,
    );
  });
  it("references are left if their resource cannot compute its plan", () => {
    const state = withLeftovers(world, change);
    const found = leftoverFindings({ ...state, hosts: unreachable(world, m1).hosts }, change, resourceChain);
    assert.ok(!found.some(({ outcome }) => !needsManualFix(outcome) && outcome.fixedBy === "MasterConfig"));
    assert.match(
      adviceOf(found, "/etc/origin/master/master.env"),
      /^Edit the line .* only .* NO_PROXY are updated automatically/,
    );
  });
  it("cluster objects are left if only an administrator can fix them", () => {
    const found = leftoverFindings(
      withLeftovers(world, change, {}, [
        object("DaemonSet", "kube-service-catalog", "apiserver", "args"),
        object("ConfigMap", "kube-system", "calico-config", "etcd_endpoints"),
        object("Endpoints", "kube-system", "etcd", "addresses"),
      ]),
      change,
      resourceChain,
    );
    assert.match(
      adviceOf(found, "DaemonSet kube-service-catalog/apiserver (args)"),
      /^Run `oc edit daemonset apiserver -n kube-service-catalog` and .*--etcd-servers/,
    );
    assert.match(
      adviceOf(found, "ConfigMap kube-system/calico-config (etcd_endpoints)"),
      /^Run `oc edit configmap calico-config -n kube-system` and .* etcd_endpoints/,
    );
    assert.match(
      adviceOf(found, "Endpoints kube-system/etcd (addresses)"),
      /`oc edit endpoints etcd -n kube-system` and remove the retired host's address\.$/,
    );
  });
  it("login and etcd monitoring settings are left, with the commands to fix them", () => {
    const found = leftoverFindings(
      withLeftovers(world, change, {}, [
        object("ConfigMap", "openshift-web-console", "webconsole-config", "webconsole-config.yaml"),
        object("ConfigMap", "openshift-console", "console-config", "console-config.yaml"),
        object("ConfigMap", "openshift-monitoring", "cluster-monitoring-config", "config.yaml"),
        object("OAuthClient", "", "openshift-web-console", "redirectURIs"),
        object("DeploymentConfig", "default", "registry-console", "OPENSHIFT_OAUTH_PROVIDER_URL"),
      ]),
      change,
      resourceChain,
    );
    const table: [string, RegExp][] = [
      [
        "ConfigMap openshift-web-console/webconsole-config (webconsole-config.yaml)",
        /^Run `oc edit configmap webconsole-config -n openshift-web-console` and .*masterPublicURL.*`oc delete pods --all -n openshift-web-console`.*nobody can log in/,
      ],
      [
        "ConfigMap openshift-console/console-config (console-config.yaml)",
        /^Run `oc edit configmap console-config -n openshift-console` and .*`oc delete pods --all -n openshift-console`/,
      ],
      [
        "ConfigMap openshift-monitoring/cluster-monitoring-config (config.yaml)",
        /^Run `oc edit configmap cluster-monitoring-config -n openshift-monitoring` and .*etcd\.targets\.ips/,
      ],
      [
        "OAuthClient openshift-web-console (redirectURIs)",
        /^Run `oc edit oauthclient openshift-web-console` and .*redirectURIs/,
      ],
      [
        "DeploymentConfig default/registry-console (OPENSHIFT_OAUTH_PROVIDER_URL)",
        /^Run `oc set env deploymentconfig\/registry-console -n default 'OPENSHIFT_OAUTH_PROVIDER_URL=<URL>'`, where <URL> is /,
      ],
    ];
    for (const [what, advice] of table) assert.match(adviceOf(found, what), advice);
  });
  it("references that remain after all resources have run are left", () => {
    const three = removalPlanOf(3, []).world;
    const state = withLeftovers(
      { ...three, hosts: { ...three.hosts, [m3]: removalPlanOf(4, [3]).world.hosts[m3] ?? assert.fail() } },
      change,
      {},
      [
        object("Endpoints", "default", "kubernetes", "addresses"),
        object("Lease", "kube-system", "kube-controller-manager", "holderIdentity"),
      ],
    );
    const off = { ...state, hosts: { ...state.hosts, [m3]: { unreachable: "off" } } };
    const acknowledged = { ...change, settings: { ...change.settings, acknowledge: [`host-gone:${m3}`] } };
    const found = leftoverFindings(off, acknowledged, resourceChain);
    assert.deepEqual(found.map(summarize), [
      "the cluster Endpoints default/kubernetes (addresses) → left",
      "the cluster Lease kube-system/kube-controller-manager (holderIdentity) → left",
    ]);
  });
});

describe("the advice for each file", () => {
  const api = { url: "https://lb:8443", placeholderHelp: "" };
  const advice = (path: string) => adviceFor({ path, leaving: m3, api, unit: "origin-node" });
  const table: [string, RegExp][] = [
    ["/etc/hosts", /^Delete the line/],
    [
      "/root/.kube/config",
      /`KUBECONFIG=\/root\/\.kube\/config oc config set-cluster '<cluster name>' --server=https:\/\/lb:8443`\.$/,
    ],
    ["/etc/origin/master/admin.kubeconfig", /KUBECONFIG=\/etc\/origin\/master\/admin\.kubeconfig .*:8443`\.$/],
    [
      "/etc/origin/master/openshift-master.kubeconfig",
      /restart one master at a time with `master-restart api` and `master-restart controllers`/,
    ],
    ["/etc/origin/node/node.kubeconfig", /restart origin-node`/],
    ["/etc/origin/node/bootstrap.kubeconfig", /restart origin-node`/],
    ["/etc/origin/node/pods/etcd.yaml", /^Edit the line .* restarts the pod as soon as you save the file/],
    ["/etc/origin/node/node-config.yaml", /-n openshift-node/],
    ["/etc/origin/node/node-dnsmasq.conf", /restart dnsmasq/],
    ["/etc/dnsmasq.d/origin-dns.conf", /restart dnsmasq/],
    ["/etc/resolv.conf", /name servers/],
    ["/etc/keepalived/keepalived.conf", /unicast_peer/],
    ["/etc/ansible/hosts", /only edits the inventory that is set in `openshift-masters:inventory`/],
    ["/etc/cni/net.d/10-calico.conflist", /calico-config/],
    ["/etc/calico/calicoctl.cfg", /etcdEndpoints/],
    ["/etc/haproxy/conf.d/a", /haproxy -c/],
    ["/etc/systemd/system/haproxy.service.d/lab.conf", /daemon-reload/],
    ["/etc/sysconfig/docker", /NO_PROXY/],
    ["/etc/sysconfig/atomic-openshift-node", /next starts/],
    ["/etc/cron.d/x", /job/],
  ];
  for (const [path, wanted] of table) it(path, () => assert.match(advice(path), wanted));
  it("every searched path has specific advice", () => {
    const fallback = "Edit the line so that it no longer refers to the retired host.";
    assert.equal(advice("/srv/unknown"), fallback);
    for (const glob of knownGlobs) assert.notEqual(advice(glob.replaceAll("*", "x")), fallback, glob);
  });
});

describe("formatting the findings", () => {
  const left = (on: string, what: string, ...lines: number[]): Leftover => ({
    leaving: m3,
    on,
    what,
    lines,
    outcome: { left: "fix it" },
  });
  const words = (items: Leftover[]) =>
    describeFindings(items, (outcome) => (needsManualFix(outcome) ? outcome.left : ""));
  it("the same file and line on several hosts become one sentence", () =>
    assert.deepEqual(
      words([
        left(m0, "/etc/hosts", 7),
        left(m1, "/etc/hosts", 7),
        left(m2, "/etc/hosts", 8),
        left("the cluster", "Node x"),
      ]),
      [`/etc/hosts (line 7) on ${m0}, ${m1}: fix it`, `/etc/hosts (line 8) on ${m2}: fix it`, "Node x: fix it"],
    ));
  it("long lists of hosts, lines and files are shortened to a count", () => {
    const many = Array.from({ length: 200 }, (_, n) => left(`h${n}`, "/etc/hosts", 1, 2, 3, 4, 5, 6, 7));
    assert.deepEqual(words(many), [
      "/etc/hosts (line 1, 2, 3, 4, 5 and 2 more) on h0, h1, h2, h3, h4, h5 and 194 more: fix it",
    ]);
    const places = Array.from({ length: 30 }, (_, n) => left(m0, `/etc/cron.d/${n}`, 1));
    assert.deepEqual([words(places).length, words(places).at(-1)], [21, "10 more places"]);
  });
  it("hosts that could not be searched and incomplete searches are reported", () => {
    const { world, change } = removalPlanOf(4, [3]);
    const state: World = {
      ...world,
      leftovers: {
        hosts: {
          [m0]: { ...none, cut: "timed out after 15 s" },
          [lb0]: { ...none, unread: ["/etc/x is larger than 4 MiB"] },
          [node0]: { unreachable: "no route" },
        },
        cluster: { named: [], unknown: ["leases -n kube-system: EOF"] },
      },
    };
    const expected = [
      `some files on ${m0}. Cause: timed out after 15 s`,
      `some files on ${lb0}. Cause: /etc/x is larger than 4 MiB`,
      `${node0}. Cause: no route`,
      "some API objects, such as Endpoints and ConfigMaps. This query failed: leases -n kube-system: EOF",
    ];
    assert.deepEqual(unsearchedPlaces(state), expected);
    assert.ok(
      judge(state, change, mastersOf(4)).notes.includes(
        "The search for references to the hosts being retired was incomplete. Search the following places manually. " +
          expected.map((place) => `Could not search ${place}.`).join(" "),
      ),
    );
    assert.deepEqual(unsearchedPlaces({ ...state, leftovers: { hosts: {}, cluster: { unreachable: "no master" } } }), [
      "the API objects, such as Endpoints and ConfigMaps. Cause: no master",
    ]);
  });
});

describe("the plan of the report", () => {
  const { world, change } = removalPlanOf(5, [2, 3]);
  it("has one step for each leaving host, with the references to that host", () => {
    const more = { [m0]: [{ leaving: m3, path: "/etc/hosts", lines: [7] }] };
    const steps = planReport(withBalancer(withLeftovers(world, change, more), lb0, {}), change, resourceChain);
    assert.deepEqual(
      steps.map(({ do: what, host }) => `${what} ${host}`),
      [`report ${m2}`, `report ${m3}`],
    );
    for (const step of steps) {
      assert.ok(
        step.do === "report" && step.findings.length > 0 && step.findings.every(({ leaving }) => leaving === step.host),
      );
      assert.match(step.title, /the credentials on the host \(read-only\)$/);
      assert.equal("gone" in step && step.gone, undefined);
    }
  });
  it("does not check a host that is gone", () => {
    const [step] = planReport(unreachable(world, m2), change, resourceChain);
    assert.match(step?.title ?? "", /the credentials that are probably still on this unreachable host/);
    assert.ok(step?.do === "report" && step.gone?.includes("Timed out"));
  });
  it("is empty if no host leaves", () =>
    assert.deepEqual(planReport(world, removalPlanOf(5, []).change, resourceChain), []));
});
