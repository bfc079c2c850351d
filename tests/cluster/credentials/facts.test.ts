/** Tests which credentials the listing finds in a tree of files, and what may be done with each. */
import assert from "node:assert/strict";
import { existsSync, linkSync, mkdirSync, rmSync, symlinkSync } from "node:fs";
import { afterEach, beforeEach, describe, it } from "node:test";
import { shredCommands, wipeCommands } from "../../../providers/cluster/credentials/destroy-script.ts";
import type { CredentialFacts } from "../../../providers/cluster/credentials/facts.ts";
import {
  CredentialTree,
  kubeconfigText,
  localMounts,
  otherAuthority,
  ownAuthority,
  privateKeyText,
  stockKubeconfig,
} from "../../resources/retirement-report/credential-tree.ts";
import { findTool, shells } from "../../support/fake-host.ts";

const passwd = `root:x:0:0:root:/root:/bin/bash
operator:x:11:0:operator:/root:/sbin/nologin
nobody:x:99:99:Nobody:/:/sbin/nologin
rtkit:x:172:172:RealtimeKit:/proc:/sbin/nologin
ops:x:1000:1000::/home/ops:/bin/bash
dev:x:1001:1001::/srv/józef's home/:/bin/bash
`;
const [ops, dev] = ["/home/ops/.kube/config", "/srv/józef's home/.kube/config"];

let tree: CredentialTree;
beforeEach(() => (tree = new CredentialTree({ "/etc/passwd": passwd })));
afterEach(() => tree.remove());

const verdicts = ({ found }: CredentialFacts): Record<string, string> =>
  Object.fromEntries(found.map(({ path, handling, reason }) => [path, reason ?? handling]));
const withValue = (paths: readonly string[], value: string) => Object.fromEntries(paths.map((path) => [path, value]));
const inMaster = (names: string): string[] => names.split(" ").map((name) => `/etc/origin/master/${name}`);

describe("the credential table", () => {
  for (const shell of shells)
    it(`covers the files left by openshift-ansible, editors and earlier runs (${shell})`, async () => {
      const files = [
        ...inMaster("bootstrap.kubeconfig encryption-config.yaml master-config.yaml.1.2019-01-01@10:00:00~"),
        ...inMaster("htpasswd~ .master-config.yaml.swp master-config.yaml.before-120000-abcdef"),
        ...["/etc/etcd/etcd-ca-certificate-backup-1.tgz", "/etc/origin/master-cert-config-backup-1.tgz"],
      ];
      const folders = ["/etc/origin/logging", "/etc/etcd/ca.before-120000-abcdef", ...inMaster("named_certificates")];
      const kubeconfigs = ["/root/.kube/config", ops, `${ops}.bak`, dev];
      tree.put({
        ...withValue(files, "LABCANARY"),
        ...withValue(
          [...folders, "/var/lib/etcd"].map((folder) => `${folder}/its_key`),
          privateKeyText,
        ),
        ...withValue(kubeconfigs, stockKubeconfig),
        "/home/ops/.ssh/id_rsa": privateKeyText,
      });
      const facts = await tree.list({ shell });
      assert.deepEqual(verdicts(facts), {
        ...withValue([...files, ...folders, ...kubeconfigs], "destroy"),
        "/home/ops/.ssh/id_rsa": "it may give access to hosts outside this cluster",
        "/var/lib/etcd": "wipe",
      });
      assert.equal(facts.whole, true);
    });

  it("includes an environment file only if it contains a secret", async () => {
    tree.put({
      "/etc/origin/master/master.env": "AWS_SECRET_ACCESS_KEY=\r\nHTTP_PROXY=http://proxy:3128\nNO_PROXY=a:1,b\n",
      "/etc/sysconfig/origin-node": "#HTTP_PROXY=http://USER:PASSWORD@IPADDR:PORT\nHTTP_PROXY=http://me@proxy:80\n",
      "/etc/origin/master/master.env.before-1": "AWS_SECRET_ACCESS_KEY=LABCANARY\n",
      "/etc/sysconfig/atomic-openshift-node": 'export https_proxy="http://me:LABCANARY@proxy:3128"\n',
      "/etc/sysconfig/docker": "HTTP_PROXY='me:LABCANARY@proxy:3128'\n",
    });
    assert.deepEqual(verdicts(await tree.list()), {
      "/etc/origin/master/master.env.before-1": "destroy",
      "/etc/sysconfig/atomic-openshift-node": "destroy",
      "/etc/sysconfig/docker": "the container runtime still needs the other settings in the file",
    });
  });

  for (const as of ["master", "node"] as const)
    it(`[slow] includes Calico's files, and Ansible's files that have a password (${as})`, async () => {
      const calico = {
        ...withValue(["/etc/cni/net.d/calico-tls/etcd-key", "/etc/calico/certs/client"], privateKeyText),
        "/etc/cni/net.d/calico-kubeconfig": kubeconfigText(["172.30.0.1"]),
        "/etc/cni/net.d/10-calico.conf": '{ "policy": { "k8s_auth_token": "LABCANARY" } }',
      };
      const ansible = {
        "/root/facts.json": JSON.stringify({ session_auth_secrets: ["LABCANARY"] }, null, 2),
        "/etc/ansible/facts.d/openshift.fact": '{"a": "#", "master": {"session_auth_secrets": ["LABCANARY"]}}',
        "/etc/ansible/facts.d/openshift.fact~": '{"common": {"http_proxy": "http://me:LABCANARY@proxy:3128"}}',
        "/etc/ansible/hosts": "[OSEv3:vars]\r\nopenshift_master_identity_providers=[{'bindPassword': 'LABCANARY'}]\r\n",
        "/etc/ansible/hosts.before-120000-abcdef": "openshift_master_htpasswd_users={'me': 'LABCANARY'}\n",
        "/etc/ansible/group_vars/OSEv3.yml": "\ufeffopenshift_master_htpasswd_users:\r\n  me: LABCANARY\r\n",
        "/root/inventory": "oreg_auth_password\t= !LABCANARY",
      };
      tree.put({
        ...calico,
        ...ansible,
        "/root/openshift-ansible/roles/a/defaults/main.yml": "openshift_management_password: sample\n",
        "/etc/cni/net.d/10-calico.conflist": '{ "etcd_key_file": "/etc/cni/net.d/calico-tls/etcd-key" }',
        "/etc/ansible/hosts.example": "#oreg_auth_password='my-pass'\noreg_auth_password=\"{{ vaulted }}\"\n",
        "/etc/ansible/group_vars/all.yml": "oreg_auth_password: !vault |\nbindPassword: ''\nhtpasswd_users: {}\n",
      });
      assert.deepEqual(verdicts(await tree.list({ as })), {
        ...withValue(Object.keys(calico), "destroy"),
        ...withValue(Object.keys(ansible), "it is not backed up, and you may still need its other settings"),
      });
    });

  it("[slow] includes only the relevant entries for a node and for an etcd host", async () => {
    const [node, etcd] = ["/etc/origin/node/odd_key", "/etc/etcd/odd_key"];
    tree.put({ [ops]: stockKubeconfig, ...withValue([node, etcd], privateKeyText) });
    assert.deepEqual(verdicts(await tree.list({ as: "node" })), withValue([ops, node], "destroy"));
    assert.deepEqual(verdicts(await tree.list({ as: "etcd" })), withValue([etcd], "destroy"));
  });
});

describe("a user's kubeconfig", () => {
  const own = ["internal.example.com", ownAuthority] as const;
  const data = Buffer.from(ownAuthority).toString("base64");
  const json = (more: object[]) =>
    JSON.stringify({ clusters: [{ cluster: { server: "https://a", "certificate-authority-data": data } }, ...more] });
  const unsure = "it has an entry that may be for another cluster";
  const cases: readonly (readonly [string, string, string])[] = [
    ["with CRLF", stockKubeconfig.replaceAll("\n", "\r\n"), "destroy"],
    ["in JSON", json([]), "destroy"],
    ["after oc login at the master's own URL", kubeconfigText(["public.example.com"]), "destroy"],
    ["after oc login at the public URL", kubeconfigText(own, ["console.example.com"]), "destroy"],
    ["after oc login elsewhere", kubeconfigText(own, ["elsewhere.example.org"]), unsure],
    ["in JSON, after oc login elsewhere", json([{ cluster: { server: "https://b" } }]), unsure],
    ["with another CA for its own URL", kubeconfigText(["public.example.com", otherAuthority]), unsure],
    ["with two clusters", kubeconfigText(own, ["b", otherAuthority]), "it also has entries for another cluster"],
    [
      "of another cluster",
      kubeconfigText(["b", otherAuthority]),
      "its entries are for another cluster, or for a CA that this cluster no longer uses",
    ],
    ["that is damaged", "token: x", "its cluster entries could not be read"],
  ];
  it("is destroyed only if all its entries are for this cluster", async () => {
    const pathOf = (n: number): string => `/home/user-${n}/.kube/config`;
    tree.put({
      "/etc/passwd": cases.map((_case, n) => `user-${n}:x:${1000 + n}:100::/home/user-${n}:/bin/bash\n`).join(""),
      "/etc/origin/master/admin.kubeconfig": stockKubeconfig,
      "/etc/origin/master/master-config.yaml": "masterPublicURL: https://console.example.com:8443\n",
      ...Object.fromEntries(cases.map(([, text], n) => [pathOf(n), text])),
    });
    const found = verdicts(await tree.list());
    assert.deepEqual(
      cases.map(([what], n) => [what, found[pathOf(n)]]),
      cases.map(([what, , verdict]) => [what, verdict]),
    );
  });

  it("is not offered for shredding if it is a link, or is reached through one", async () => {
    tree.put({ "/opt/a/config": stockKubeconfig, "/opt/b": stockKubeconfig, [`${ops}.old`]: "", [`${dev}.x`]: "" });
    linkSync(tree.path("/opt/b"), tree.path(ops));
    symlinkSync("/opt/b", tree.path(dev));
    mkdirSync(tree.path("/root"));
    symlinkSync("../opt/a", tree.path("/root/.kube"));
    const facts = await tree.list();
    assert.deepEqual(verdicts(facts), {
      ...withValue(["/root/.kube/config", dev], "its path goes through a symbolic link"),
      [ops]: "it has another hard link, which may be another user's file",
    });
    assert.deepEqual(shredCommands(facts.found), []);
  });

  it("[slow] is found through Atomic Host's /home link", async () => {
    tree.put({ [`/var${ops}`]: stockKubeconfig });
    symlinkSync("var/home", tree.path("/home"));
    assert.deepEqual(verdicts(await tree.list()), { [`/var${ops}`]: "destroy" });
  });

  it("[slow] gets a shred command that does nothing if the file has become a link", async () => {
    tree.put({ [ops]: stockKubeconfig, [dev]: stockKubeconfig, "/opt/a/config": "kept" });
    const found = (await tree.list()).found.map((item) => ({ ...item, path: tree.path(item.path) }));
    rmSync(tree.path("/home/ops/.kube"), { recursive: true });
    symlinkSync(tree.path("/opt/a"), tree.path("/home/ops/.kube"));
    await tree.run(shredCommands(found).join("\n"));
    assert.deepEqual([tree.read("root/opt/a/config"), existsSync(tree.path(dev))], ["kept", false]);
  });
});

describe("network mounts", () => {
  for (const shell of shells)
    it(`are reported, never touched, and get no command (${shell})`, async () => {
      const mounts = {
        "/home": "autofs",
        "/srv/józef's\\040home": "nfs4",
        "/backup": "nfs",
        "/etc/origin/master/named_certificates": "fuse.glusterfs",
        "/etc/origin/logging/shared": "cifs",
        "/tmp/a/shared": "9p",
      };
      const lines = Object.entries(mounts).map(([at, type]) => `server:/x ${at} ${type} rw 0 0\n`);
      const shared = ["/etc/origin/master/named_certificates", "/etc/origin/logging/shared", "/backup/master-3"];
      tree.put({
        "/proc/mounts": `${localMounts}${lines.join("")}systemd-1 /tmp autofs rw 0 0\ntmpfs /tmp tmpfs rw 0 0\n`,
        ...withValue([ops, dev], stockKubeconfig),
        ...withValue(
          [...shared, "/tmp/a/shared", "/tmp/a", "/etc/origin/logging"].map((folder) => `${folder}/a.key`),
          privateKeyText,
        ),
      });
      for (const tool of ["find", "stat", "head", "readlink"])
        tree.fake(tool, `echo "$*" >>"$HERE/touched"; exec ${findTool(tool) ?? ""} "$@"`);
      const facts = await tree.list({ shell });
      assert.deepEqual(verdicts(facts), {
        ...withValue(
          [...shared, "/home/ops", "/srv/józef's home"],
          "this path is on a network or shared file system and was not searched. Check whether the path holds such a credential",
        ),
        "/etc/origin/logging": "destroy",
        "/tmp/a/a.key": "the purpose of this key is unknown",
      });
      assert.doesNotMatch(tree.read("touched"), /home|backup|shared|named_cert|^\.\/(?:tmp|etc\/origin) /m);
      assert.deepEqual(
        [...shredCommands(facts.found), ...wipeCommands(facts.found)],
        ["find /etc/origin/logging -xdev -type f -exec shred -u -- {} +"],
      );
    });

  it("cannot be excluded without a mount table, so nothing is listed", async () => {
    tree.put({ "/proc/mounts": "", [ops]: stockKubeconfig });
    assert.deepEqual(await tree.list(), {
      found: [],
      openssl: false,
      whole: false,
      error: "could not read the mount table (/proc/mounts)",
    });
  });
});

describe("the content search", () => {
  it("finds keys and this cluster's kubeconfigs, but not those of packages, pods and other clusters", async () => {
    const unrelated = [
      ...["/etc/ssh/ssh_host_rsa_key", "/etc/pki/tls/private/localhost.key", "/root/app/node_modules/a/test.pem"],
      "/etc/origin/openshift.local.volumes/pods/a/tls.key",
    ];
    tree.put({
      ...withValue([...unrelated, "/etc/origin/broker/client_key", "/home/gone/shop.pem"], privateKeyText),
      ...withValue(["/etc/origin/copy", "/tmp/ansible-1/admin"], stockKubeconfig),
      "/etc/origin/both": kubeconfigText(["a", ownAuthority], ["b", otherAuthority]),
      "/etc/origin/node/pods/disabled/etcd.yaml": privateKeyText,
      "/tmp/other": kubeconfigText(["b", otherAuthority]),
      "/tmp/logged-out": stockKubeconfig.replace(/token.*/, "{}"),
    });
    assert.deepEqual(verdicts(await tree.list()), {
      ...withValue(["/etc/origin/broker/client_key", "/etc/origin/copy"], "destroy"),
      "/etc/origin/both": "it also has entries for another cluster",
      "/etc/origin/node/pods/disabled/etcd.yaml": "the static pod manifests are needed to restore the master",
      "/home/gone/shop.pem": "the purpose of this key is unknown",
      "/tmp/ansible-1/admin": "it is in a folder that is not backed up",
    });
  });

  it("[slow] stops after 100 results", async () => {
    for (let n = 0; n < 101; n += 1) tree.put({ [`/tmp/${n}`]: privateKeyText });
    const { found, whole, error = "" } = await tree.list();
    assert.deepEqual([found.length, whole], [100, false]);
    assert.match(error, /^it reached its limit of 100 results in \/tmp: destroy or move/);
    for (const { path } of found) rmSync(tree.path(path));
    assert.equal((await tree.list()).whole, true);
  });

  it("[slow] names the folder that has too many files, and finishes once they are gone", async () => {
    tree.put({ "/home/ops/mail/0": "" });
    for (let n = 1; n <= 20_000; n += 1) linkSync(tree.path("/home/ops/mail/0"), tree.path(`/home/ops/mail/${n}`));
    assert.match((await tree.list()).error ?? "", /^\/home\/ops has more than 20000 files: delete[^;]*$/);
    rmSync(tree.path("/home/ops/mail"), { recursive: true });
    assert.equal((await tree.list()).whole, true);
  });

  it("is reported as incomplete after a timeout", async () => {
    tree.put({ "/tmp/a": privateKeyText });
    tree.fake("find", "exit 124");
    assert.match((await tree.list()).error ?? "", /^it reached its limit of 90 s in \/etc\/origin: /);
  });

  for (const shell of shells)
    it(`[slow] lists a name with control characters for review, escaped (${shell})`, async () => {
      tree.put({ "/tmp/a\nfile 0 /etc/shadow": privateKeyText, [`${ops}\nend`]: stockKubeconfig });
      tree.put({ "/home/ops/\x1b[2J\r": "", "/etc/origin/logging/a\tb": privateKeyText });
      const facts = await tree.list({ shell });
      assert.deepEqual(
        verdicts(facts),
        withValue(
          ["/tmp/a\\x0afile 0 ", `${ops}\\x0aend`, "/home/ops/\\x1b[2J\\x0d", "/etc/origin/logging/a\\x09b"],
          "its name has control characters, so its content was not checked. Rename it to have it checked",
        ),
      );
      assert.deepEqual([facts.whole, shredCommands(facts.found)], [true, []]);
    });
});
