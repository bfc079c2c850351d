import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { Step } from "../../../providers/engine/model/step.ts";
import { editsOfStep, renderSteps, stepLabel } from "../../../providers/engine/pages/steps.ts";
import { type FileReplacement, isReachable } from "../../../providers/formats/facts.ts";
import { maskLine } from "../../../providers/formats/text/mask.ts";
import { planMembership } from "../../../providers/resources/etcd-membership/plan.ts";
import { planMasterConfig } from "../../../providers/actions/plan-master-config.ts";
import { cpuMilliseconds } from "../../support/cpu-time.ts";
import { fileFactsOf, master, memberIdOf, removalPlanOf, withFile } from "../../support/world.ts";

const edit = (before: string, after: string, path = "/etc/origin/master/master-config.yaml"): FileReplacement => ({
  before: fileFactsOf(path, before),
  after,
});
const canary = "CANARYcanary1";

describe("in free text, a secret's value is masked, but its name is shown", () => {
  const yaml = [
    `bindPassword: ${canary}`,
    `"bindPassword": "${canary}"`,
    `- password: '${canary} x'`,
    `clientSecret: ${canary} # why`,
    `- authentication: ${canary}`,
    `encryption: ${canary}`,
    `{ bindPassword: ${canary}, login: true }`,
    `apiKey: ${canary}`,
  ];
  const haproxy = [
    `stats auth admin:${canary}`,
    `    stats  auth\tadmin:${canary}`,
    `user ops insecure-password ${canary}`,
    `user ops password $5$${canary}`,
  ];
  const ini = [
    `openshift_master_ldap_bind_password=${canary}`,
    `ansible_become_pass='${canary} x'`,
    `master-0.example.com ansible_user=root ansible_password=${canary} openshift_node_group_name=x`,
    `master-0.example.com ansible_ssh_pass="${canary}"`,
    `openshift_master_identity_providers=[{'name': 'ldap', 'bindPassword': '${canary}', 'kind': 'x'}]`,
    `oreg_auth_password=${canary}`,
    `openshift_additional_registry_credentials=[{'host':'r','user':'u','password':'${canary}'}]`,
  ];
  const shell = [
    `export TOKEN=${canary}`,
    `AWS_SECRET_ACCESS_KEY="${canary}"`,
    `HTTP_PROXY=http://user:${canary}@proxy.example.com:3128`,
    `HTTP_PROXY=http://user@corp:a@${canary}@proxy.example.com:3128`,
  ];
  for (const line of [...yaml, ...haproxy, ...ini, ...shell])
    it(line, () => {
      const key = /[\w-]*(?:pass|auth|secret|token|credential|encryption|apikey|proxy)[\w-]*/i.exec(line)?.[0];
      for (const prefix of ["", "+", "-", " ", "+      "]) {
        const masked = maskLine(prefix + line);
        assert.doesNotMatch(masked, new RegExp(canary));
        assert.ok(masked.startsWith(prefix) && masked.includes("[masked]") && masked.includes(key ?? "?"), masked);
      }
    });

  for (const line of [
    "-----BEGIN RSA PRIVATE KEY-----",
    "-----BEGIN CERTIFICATE-----",
    "MIIEpAIBAAKCAQEAx0aUaO3Vt6mZ6KkzqJcXqk5Yd3oZ0f9Q2m1bVbJmS9yYw7ab",
    `    ${"QUJD".repeat(19)}==`,
  ])
    for (const prefix of ["+", "-", " "])
      it(`${prefix}${line}`, () => assert.equal(maskLine(prefix + line), `${prefix}[masked]`));
  it("masks a base64 value after a name", () =>
    assert.doesNotMatch(maskLine(`+    certificate-authority-data: ${"QUJD".repeat(20)}`), /QUJDQUJD/));
  describe("the exact output", () => {
    const blob = "QUJD".repeat(20);
    const cases: [line: string, shown: string][] = [
      [`    stats auth admin:${canary}`, "    stats auth [masked]"],
      [`+  user ops insecure-password ${canary}`, "+  user ops insecure-password [masked]"],
      [`-      bindPassword: ${canary}`, "-      bindPassword: [masked]"],
      [
        `+a.example.com ansible_user=root ansible_password=${canary} openshift_x=y`,
        "+a.example.com ansible_user=root ansible_password=[masked] openshift_x=y",
      ],
      [`{'host':'r','password':'${canary}','kind':'x'}`, "{'host':'r','password':[masked],'kind':'x'}"],
      [`{"password": "a\\"${canary}", "b": 1}`, `{"password": [masked], "b": 1}`],
      [`password="${canary} unclosed x=${canary}`, "password=[masked]"],
      [`password='${canary} unclosed x=${canary}`, "password=[masked]"],
      [
        ` HTTP_PROXY=http://user:${canary}@proxy.example.com:3128`,
        " HTTP_PROXY=http://[masked]@proxy.example.com:3128",
      ],
      [
        `- https://a:${canary}@b.example.com/x https://c:${canary}@d`,
        "- https://[masked]@b.example.com/x https://[masked]@d",
      ],
      [`+    certificate-authority-data: ${blob}`, "+    certificate-authority-data: [masked]"],
      [`+  x: "${blob}", y: ${blob}`, `+  x: "[masked]", y: [masked]`],
      ["+  urls: https://master-0.example.com:2379", "+  urls: https://master-0.example.com:2379"],
      ["-  - https://[fd00::8]:2379", "-  - https://[fd00::8]:2379"],
    ];
    for (const [line, shown] of cases) it(line, () => assert.equal(maskLine(line), shown));
  });

  for (const [what, line] of [
    ["words", "a.b-".repeat(100_000)],
    ["secret words", "pass-".repeat(100_000)],
    ["blanks", `password ${" ".repeat(100_000)}`],
    ["addresses", "://:a".repeat(100_000)],
    ["quotes", `password="${'\\"'.repeat(100_000)}`],
  ] as const)
    it(`masks a hostile line of ${what} quickly`, () => {
      const taken = cpuMilliseconds(2000, () => maskLine(line.slice(0, 4000)));
      assert.ok(taken < 2000, `${taken} ms of the processor's time`);
    });
});

describe("text that is not a secret is shown", () => {
  for (const line of [
    "-    server      master3 192.168.55.21:8443 check",
    "-  - https://master-3.example.com:2379",
    "+  masterCount: 3",
    "+NO_PROXY=.cluster.local,.svc,localhost,master-0.example.com,172.30.0.1",
    "-master-3.example.com openshift_node_group_name='node-config-master'",
    "-ETCD_INITIAL_CLUSTER=master-0.example.com=https://192.168.55.8:2380,master-3.example.com=https://192.168.55.21:2380",
    "+FLANNEL_ETCD_ENDPOINTS=https://master-0.example.com:2379",
    " ",
    "",
  ])
    it(JSON.stringify(line), () => assert.equal(maskLine(line), line));
});

describe("render", () => {
  const { world, change } = removalPlanOf(4, [3]);

  it("numbers the steps, with their commands and diffs", () => {
    const steps = planMembership(world, change).slice(0, 3);
    const text = renderSteps(steps);
    assert.deepEqual(text.split("\n").slice(0, 5), [
      `  1. ${master(0)}: ${steps[0]?.title ?? ""}`,
      `       $ etcdctl member remove ${memberIdOf(3)}`,
      `  2. ${master(3)}: ${steps[1]?.title ?? ""}`,
      "       $ mkdir -p /etc/origin/node/pods/disabled",
      "       $ mv /etc/origin/node/pods/etcd.yaml /etc/origin/node/pods/disabled/etcd.yaml",
    ]);
    assert.match(
      text,
      /^ {2}3\. master-0\.example\.com: \/etc\/etcd\/etcd\.conf: remove master-3\.example\.com from ETCD_INITIAL_CLUSTER/m,
    );
    assert.match(text, /^ {7}--- \/etc\/etcd\/etcd\.conf$/m);
    assert.match(text, /^ {7}-ETCD_INITIAL_CLUSTER=.*,master-3\.example\.com=https:\/\/192\.168\.55\.21:2380$/m);
    assert.match(text, /^ {7}\+ETCD_INITIAL_CLUSTER=.*,master-2\.example\.com=https:\/\/192\.168\.55\.13:2380$/m);
  });

  it("lists a step that is the same on several hosts once, with its positions", () => {
    const on = (host: string, title: string, ...commands: string[]): Step => ({
      do: "record-end",
      ids: [],
      host,
      title,
      commands,
    });
    const steps = [
      on("a", "save to /backup/a/", "tar"),
      on("a", "restart", "restart a"),
      on("b", "save to /backup/b/", "tar"),
      on("b", "restart", "restart b"),
    ];
    assert.deepEqual(renderSteps(steps).split(/\n */), [
      "  1, 3. a, b: save to /backup/<host>/",
      "$ tar",
      "2. a: restart",
      "$ restart a",
      "4. b: restart",
      "$ restart b",
    ]);
  });

  it("renders nothing if there are no steps", () => assert.equal(renderSteps([]), ""));

  it("sends no control character from a host to the terminal", () => {
    const evil: Step = {
      do: "edit",
      host: "h\x1b[1m",
      title: "t\x07",
      commands: ["c\x1b]0;x\x07"],
      edit: edit("a\n", "\x9b2J\n"),
    };
    assert.doesNotMatch(renderSteps([evil]), /[\0-\x09\x0b-\x1f\x7f-\x9f]/);
  });

  it("the plan of the lab's master-config shows no password", () => {
    const near = withFile(world, master(0), "masterConfig", (text) =>
      text.replace("  masterIP:", `  bindPassword: ${canary}\n  masterIP:`),
    );
    const text = renderSteps(planMasterConfig(near, change));
    assert.match(text, /masterCount: 3/);
    assert.doesNotMatch(text, new RegExp(canary));
  });

  it("editsOfStep and stepLabel", () => {
    const steps = planMembership(world, change);
    assert.equal(steps.flatMap(editsOfStep).length, 3);
    const first = steps[0] ?? assert.fail();
    assert.equal(stepLabel(first), `${master(0)}: ${first.title}`);
  });
  it("a balance step without edits has none", () => {
    const on = world.balancers["lb-0.example.com"];
    assert.ok(isReachable(on));
    const step: Step = { do: "balance", host: "lb", title: "t", on, edits: [], drain: [], peers: [], gone: [], up: [] };
    assert.deepEqual(editsOfStep(step), []);
    assert.equal(renderSteps([step]), "  1. lb: t");
  });
});
