/** Tests what the final report stores, and how it is rendered. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { CredentialFacts, FoundCredential } from "../../../providers/cluster/credentials/facts.ts";
import { credentialTable } from "../../../providers/cluster/credentials/table.ts";
import type { Leftover } from "../../../providers/cluster/leftovers/finding.ts";
import {
  type RetiredHost,
  renderReport,
  retirementRecord,
} from "../../../providers/resources/retirement-report/record.ts";

const name = "master-3.example.com";
const table = credentialTable(name, "/backup/");
const of = (path: string) =>
  table.find(({ files = [], folders = [] }) => files.includes(path) || folders.includes(path)) ?? assert.fail(path);
const found = (path: string, more: Partial<FoundCredential> = {}, entry = path): FoundCredential => ({
  path,
  of: of(entry),
  handling: of(entry).neededForUndo ? "wipe" : "destroy",
  ...more,
});
const admin = { subject: "CN=system:admin,O=system:masters", notAfter: "2028-11-22T10:00:00.000Z" };
const seen: CredentialFacts = {
  found: [
    found("/etc/origin/master/admin.kubeconfig", admin),
    found("/root/.kube/config", { ...admin, notAfter: "2027-01-01T00:00:00.000Z" }, "/etc/origin/master/admin.key"),
    found("/etc/origin/node/certificates/it's.pem", {}, "/etc/origin/node/certificates/*.pem"),
    found("/etc/etcd/generated_certs", { files: 12 }),
    found(`/backup/${name}`, { files: 3 }),
    found("/var/lib/etcd", { files: 9 }),
  ],
  openssl: true,
  whole: true,
};
const finding = (what: string, outcome: Leftover["outcome"]): Leftover => ({
  leaving: name,
  on: "master-0",
  what,
  lines: [7],
  outcome,
});
const retiredHost = (more: Partial<RetiredHost> = {}): RetiredHost => ({
  name,
  reportedAt: "2026-11-25T00:00:00.000Z",
  findings: [],
  notSwept: [],
  credentialFacts: seen,
  backupDirectory: "/backup/",
  ...more,
});
const messageFrom = (more: Partial<RetiredHost> = {}): string =>
  renderReport(name, retirementRecord(retiredHost(more))).join("\n");

describe("the report on a reachable host", () => {
  it("stores names only, and no content", () =>
    assert.deepEqual(retirementRecord(retiredHost()), {
      at: "2026-11-25T00:00:00.000Z",
      stillNamed: [],
      notMended: [],
      notSwept: [],
      reachable: true,
      credentials: [
        {
          path: "/etc/origin/master/admin.kubeconfig",
          what: "cluster administrator credentials (full access)",
          rotation: "OpenShift's CA",
          handling: "destroy",
          ...admin,
        },
        {
          path: "/root/.kube/config",
          what: "cluster administrator credentials (full access)",
          rotation: "OpenShift's CA",
          handling: "destroy",
          ...admin,
          notAfter: "2027-01-01T00:00:00.000Z",
        },
        {
          path: "/etc/origin/node/certificates/it's.pem",
          what: "node credentials (can register the Node again, and read what its pods can read)",
          rotation: "OpenShift's CA",
          handling: "destroy",
        },
        {
          path: "/etc/etcd/generated_certs",
          what: "etcd client and member keys (can read and write every Secret)",
          rotation: "etcd's CA",
          handling: "destroy",
          files: 12,
        },
        {
          path: `/backup/${name}`,
          what: "backups (contain the host's credentials and all etcd data)",
          rotation: "All of it",
          handling: "wipe",
          files: 3,
        },
        {
          path: "/var/lib/etcd",
          what: "old etcd data (contains every Secret)",
          rotation: "All of it",
          handling: "wipe",
          files: 9,
        },
      ],
      destroy: [
        String.raw`shred -u -- /etc/origin/master/admin.kubeconfig /root/.kube/config '/etc/origin/node/certificates/it'\''s.pem'`,
        "find /etc/etcd/generated_certs -xdev -type f -exec shred -u -- {} +",
        `find /backup/${name} -xdev -type f -exec shred -u -- {} +`,
        "find /var/lib/etcd -xdev -type f -exec shred -u -- {} +",
      ],
    }));
  it("groups credentials by kind, with the latest expiry, the commands, and one line for each rotation", () =>
    assert.equal(
      messageFrom(),
      `${name} is retired. A search of the other hosts' configuration files and of the cluster's objects found no reference to it.
Retiring the host did not invalidate its credentials. These credentials are still on the host:
  cluster administrator credentials (full access), valid until 2028-11-22 (CN=system:admin,O=system:masters): /etc/origin/master/admin.kubeconfig, /root/.kube/config
  node credentials (can register the Node again, and read what its pods can read): /etc/origin/node/certificates/it's.pem
  etcd client and member keys (can read and write every Secret): /etc/etcd/generated_certs (12 files)
  backups (contain the host's credentials and all etcd data): /backup/${name} (3 files)
  old etcd data (contains every Secret): /var/lib/etcd (9 files)
These credentials still work. To destroy them, run these commands as root on ${name}. Destroy backups and etcd data last, and only when you no longer need to restore the host:
  $ shred -u -- /etc/origin/master/admin.kubeconfig /root/.kube/config '/etc/origin/node/certificates/it'\\''s.pem'
  $ find /etc/etcd/generated_certs -xdev -type f -exec shred -u -- {} +
  $ find /backup/${name} -xdev -type f -exec shred -u -- {} +
  $ find /var/lib/etcd -xdev -type f -exec shred -u -- {} +
Also rotate these credentials if someone may have copied them, or if you give away the disk without wiping it (see docs/rotate-credentials.md):
  OpenShift's CA: Run \`ansible-playbook playbooks/openshift-master/redeploy-openshift-ca.yml\`, then \`ansible-playbook -e openshift_redeploy_openshift_ca=true playbooks/redeploy-certificates.yml\`. The cluster trusts the old CA until the second playbook has run.
  etcd's CA: Run \`ansible-playbook playbooks/openshift-etcd/redeploy-ca.yml\`, then \`ansible-playbook playbooks/openshift-etcd/redeploy-certificates.yml\`.
  All credentials and Secrets: If a backup, etcd's data or an unidentified private key was exposed, rotate every kind of credential. Also rotate every Secret of the applications in the cluster.`,
    ));
  it("highlights references that a resource missed, and lists the other references and the unsearched places", () => {
    const findings = [
      finding("/etc/hosts", { left: "delete the line" }),
      finding("/etc/haproxy/haproxy.cfg", { fixedBy: "LoadBalancerPool" }),
    ];
    assert.match(
      messageFrom({ findings, notSwept: ["node-0 (no route)"] }),
      /^master-3\.example\.com is retired\. These places still refer to it:\n {2}NOT REMOVED: \/etc\/haproxy\/haproxy\.cfg \(line 7\) on master-0: The LoadBalancerPool step of this run should have removed this reference\. Run `openshift-masters report` to see what to do\.\n {2}\/etc\/hosts \(line 7\) on master-0: delete the line\nThese places could not be searched, so check them manually:\n {2}node-0 \(no route\)\n/,
    );
  });
  it("mentions an incomplete response or a missing openssl", () =>
    assert.match(
      messageFrom({ credentialFacts: { ...seen, whole: false, openssl: false } }),
      /has limitations: the search did not finish, .*; the host has no openssl, .*\n.* still on the host:/,
    ));
  it("lists nothing to destroy or rotate if the host has no credentials", () =>
    assert.equal(
      messageFrom({ credentialFacts: { found: [], openssl: true, whole: true } }),
      `${name} is retired. A search of the other hosts' configuration files and of the cluster's objects found no reference to it.\nA search of the host found no remaining credentials of a known kind.`,
    ));
  it("reports that credentials were destroyed, and lists the rest", () => {
    const { destroyed, ...record } = retirementRecord(retiredHost({ destroyed: true }));
    assert.equal(destroyed, true);
    assert.deepEqual(record, retirementRecord(retiredHost()));
    assert.match(
      messageFrom({ destroyed: true }),
      /^The host's credentials were destroyed, with some exceptions\. .* does not destroy backups, .* files without a backup, .* still on the host:\n {2}cluster/m,
    );
  });
  it("puts at most 40 files on one command line", () => {
    const many = Array.from({ length: 90 }, (_, n) =>
      found(`/etc/origin/master/${n}.key`, {}, "/etc/origin/master/*.key"),
    );
    const { destroy } = retirementRecord(retiredHost({ credentialFacts: { ...seen, found: many } }));
    assert.deepEqual(
      destroy.map((command) => command.split(" ").length - 3),
      [40, 40, 10],
    );
  });
  it("gives a reason, but no command, for an item to review", () => {
    const item = found(`/backup/${name}`, { handling: "review", reason: "it is on NFS" });
    const record = retirementRecord(retiredHost({ credentialFacts: { ...seen, found: [item] } }));
    assert.deepEqual([record.credentials[0]?.reason, record.destroy], ["it is on NFS", []]);
    assert.match(
      renderReport(name, record).join("\n"),
      /all etcd data\): \/backup\/master-3\.example\.com\. Decide manually whether to destroy it, because it is on NFS\./,
    );
  });
});

describe("the report on a host that is gone", () => {
  const gone = retirementRecord(retiredHost({ credentialFacts: { unreachable: "Timed out" } }));
  it("assumes that the host has every credential in the table", () => {
    assert.equal(gone.reachable, false);
    const all = table.flatMap(({ files = [], folders = [] }) => [...files, ...folders]);
    assert.deepEqual(
      gone.credentials.map(({ path }) => path),
      all,
    );
  });
  it("has commands that check the file system, backups last, and none for items that need a review", () => {
    for (const command of gone.destroy)
      assert.match(command, /^find \/.* -xdev -type f \\\( -fstype xfs .* -exec shred/);
    assert.match(gone.destroy.at(-1) ?? "", /^find \/backup\/master-3\.example\.com \/var\/lib\/etcd -xdev/);
    for (const { path, handling } of gone.credentials)
      assert.equal(gone.destroy.join(" ").split(" ").includes(path), handling !== "review", path);
  });
  it("states that assumption, and lists every rotation", () => {
    const text = renderReport(name, gone).join("\n");
    assert.match(
      text,
      /^Could not inspect the host: Timed out\nThe following credentials are probably still on the host's disks\. Anyone who gets the disks can use them/m,
    );
    assert.match(
      text,
      /To destroy them, run these commands as root on master-3\S+ when you have access to the host again\./,
    );
    assert.equal(
      text.match(
        /^ {2}(OpenShift's CA|The masters' certificates|etcd's CA|The service accounts' key|The bootstrap token|Passwords and other logins|All credentials and Secrets): /gm,
      )?.length,
      7,
    );
  });
});

it("the report lists what depends on the host", () => {
  const textOf = (dependents?: string[]): string =>
    renderReport(name, retirementRecord(retiredHost({ dependents }))).join("\n");
  assert.match(
    textOf(["it serves pv-1"]),
    /Before you power off or wipe the host, check that nothing still needs it:\n {2}it serves pv-1/,
  );
  assert.doesNotMatch(textOf(), /before you power off/i);
});
