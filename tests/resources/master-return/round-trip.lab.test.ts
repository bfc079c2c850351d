/** Tests that the real scripts, run as root, archive, destroy and restore the credentials in a file tree. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { existsSync, mkdirSync, readdirSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { afterEach, beforeEach, test } from "node:test";
import { contentOfBackup } from "../../../providers/backup/apply-archive.ts";
import { collectCredentials } from "../../../providers/backup/collect-credentials.ts";
import { hashFile, manifestPath } from "../../../providers/backup/store/local-archive.ts";
import { openTar } from "../../../providers/backup/store/open-archive.ts";
import { readEntries } from "../../../providers/backup/store/tar-entries.ts";
import { probeDestroyableFiles } from "../../../providers/cluster/credentials/collect.ts";
import { destroyFilesScript } from "../../../providers/cluster/credentials/destroy-script.ts";
import { destroyableCredentials } from "../../../providers/cluster/credentials/table.ts";
import type { StepContext } from "../../../providers/engine/lifecycle/session.ts";
import type { ArchiveEntry } from "../../../providers/formats/archive-entries.ts";
import { ifKnown } from "../../../providers/formats/facts.ts";
import { machineOf } from "../../../providers/formats/machines.ts";
import { restoreCredentials } from "../../../providers/resources/master-return/apply-credentials.ts";
import { shells } from "../../support/fake-host.ts";
import { changeWithout, master } from "../../support/world.ts";
import {
  CredentialTree,
  kubeconfigText,
  localMounts,
  otherAuthority,
  ownAuthority,
  privateKeyText,
  stockKubeconfig,
} from "../retirement-report/credential-tree.ts";

const [name, machine, change] = [master(3), "a".repeat(32), changeWithout(4, [3])];
const accounts = (uid: number): string =>
  `ops:x:${uid}:1000::/home/ops:/bin/bash\ndev:x:1001:1001::/home/dev:/bin/bash\nfar:x:1002:1002::/nfs/far:/bin/sh\n`;
const [ops, dev, cloudKey] = ["/home/ops/.kube/config", "/home/dev/.kube/config", "AWS_SECRET_ACCESS_KEY=LABCANARY\n"];
const htpasswd = "/var/auth/users";

let tree: CredentialTree;
const inTree = (script: string): string => execFileSync("sh", ["-c", script], { cwd: tree.root, encoding: "utf8" });
const listFiles = (): string =>
  inTree("find etc home var nfs -type f -printf '%m %U:%G ' -exec sha256sum {} ';' | sort -k 4");

beforeEach(() => {
  tree = new CredentialTree({
    "/proc/mounts": `${localMounts}nas:/homes /nfs nfs4 rw 0 0\n`,
    "/etc/machine-id": machine,
    "/etc/passwd": accounts(1000),
    "/etc/origin/master/master-config.yaml":
      "oauthConfig: { identityProviders: [provider: { file: /auth/users, bindPassword: LABCANARY }] }\n",
    "/etc/origin/master/master.env": cloudKey,
    "/etc/origin/master/named_certificates/shop_key": privateKeyText,
    "/etc/origin/broker/client_key": privateKeyText,
    "/etc/cni/net.d/calico-tls/etcd-key": privateKeyText,
    "/etc/cni/net.d/calico-kubeconfig": kubeconfigText(["172.30.0.1"]),
    "/etc/calico/certs/client": privateKeyText,
    "/etc/etcd/etcd.conf": "ETCD_KEY_FILE=/var/auth/etcd\n",
    "/var/auth/etcd": privateKeyText,
    [htpasswd]: "me:LABCANARY\n",
    "/etc/origin/node/pods/disabled/apiserver.yaml": `spec:
  containers: [{ name: api, volumeMounts: [{ name: auth, mountPath: /auth }] }]
  volumes: [{ name: auth, hostPath: { path: /var/auth } }]`,
    "/etc/origin/broker/notes": "not a key",
    "/etc/origin/master-cert-config-backup-1.tgz": "x".repeat(5 * 2 ** 20),
    "/etc/sysconfig/origin-node": cloudKey,
    "/var/roothome/.kube/config": stockKubeconfig,
    "/var/roothome/.docker/config.json": "{}",
    "/nfs/far/.kube/config": stockKubeconfig,
    [ops]: stockKubeconfig,
    [dev]: kubeconfigText(["a", ownAuthority], ["b", otherAuthority]),
  });
  inTree("ln -s var/roothome root; chown -R 1000:1000 home/ops; chmod 700 home/ops/.kube/config");
});
afterEach(() => tree.remove());

/** Archives and destroys the credentials. Returns the archived paths, and functions for the two phases of a return. */
async function retire(shell = "dash") {
  const host = tree.remote(shell);
  const said: string[] = [];
  const session = { settings: change.settings, archive: tree.at("archive"), set: "20260101-120000-abcdef" };
  const log = (line: string) => said.push(line);
  const context = { change, log, session: { ...session, host: () => host } } as unknown as StepContext;
  const step = {
    do: "backup",
    what: "master",
    host: name,
    title: "",
    mounted: ["/var/auth"],
    withCredentials: true,
  } as const;
  const paths = (await contentOfBackup(context, step, tree.root)).paths.filter((path) => existsSync(tree.path(path)));
  const archive = tree.at("archive", name, "1.tar");
  mkdirSync(tree.at("archive", name), { recursive: true });
  execFileSync("tar", ["-cf", archive, "-C", tree.root, ...paths.map((path) => path.slice(1))]);
  const entries: ArchiveEntry[] = [];
  await readEntries(await openTar(archive), { each: (entry) => entries.push(entry) });
  const about = { host: name, machineId: machine, takenAt: "2025-01-01T00:00:00.000Z", paths, entries };
  writeFileSync(manifestPath(archive), JSON.stringify({ ...about, sha256: await hashFile(archive) }));
  const table = destroyableCredentials(name, "/backup", "master", { files: [htpasswd, "/var/auth/etcd"], folders: [] });
  const files = await probeDestroyableFiles(host, table, tree.root);
  await tree.run(destroyFilesScript(machineOf(machine), files, tree.root), shell);
  const returning = {
    address: "10.0.0.1",
    roles: ["master"],
    left: "1",
    wasOut: true,
    machine: machineOf(machine),
  } as const;
  const collectFacts = async () => ifKnown(await collectCredentials(context.session, name, returning, tree.root));
  const restore = (missing: readonly string[] = []) =>
    restoreCredentials(context, { host: name, archive, paths: missing }, tree.root);
  return { paths, collectFacts, restore, said };
}

for (const shell of shells)
  test(`everything that was destroyed comes back with its owner and mode (${shell})`, async () => {
    const before = listFiles();
    const { paths, collectFacts, restore } = await retire(shell);
    assert.deepEqual(paths.slice(5), [
      "/var/roothome/.kube/config",
      ops,
      "/var/roothome/.docker/config.json",
      "/etc/calico/certs/client",
    ]);
    assert.equal(inTree("grep -rl LABCANARY . | sort"), `.${dev}\n./nfs/far/.kube/config\n`);
    const missing = await collectFacts();
    assert.equal(missing?.masterEnv?.text, cloudKey);
    await restore(missing.paths);
    assert.equal(listFiles(), before);
    assert.deepEqual([await collectFacts(), readdirSync(tree.path("/home/ops/.kube"))], [undefined, ["config"]]);
  });

test("an interrupted restore still finds a file that only master-config.yaml marks as a credential", async () => {
  const { collectFacts, restore } = await retire();
  await restore((await collectFacts())?.paths.filter((path) => path !== htpasswd));
  assert.deepEqual((await collectFacts())?.paths, [htpasswd]);
});

test("a file that was deleted and is not a credential stays deleted, and a deleted .kube is created again", async () => {
  const { collectFacts, restore } = await retire();
  inTree("rm -r etc/origin/broker/notes home/ops/.kube");
  await restore((await collectFacts())?.paths);
  assert.equal(inTree("ls etc/origin/broker; stat -c '%a %u:%g' home/ops/.kube"), "client_key\n700 1000:1000\n");
});

const changes: Readonly<Record<string, () => void>> = {
  "the user is gone": () => tree.put({ "/etc/passwd": "" }),
  "the user has another uid": () => tree.put({ "/etc/passwd": accounts(1005) }),
  "the home folder is gone": () => rmSync(tree.path("/home/ops"), { recursive: true }),
  "the home folder is on NFS": () => tree.put({ "/proc/mounts": `${localMounts}nas:/ /home nfs rw 0 0\n` }),
  ".kube is a link": () => {
    rmSync(tree.path("/home/ops/.kube"), { recursive: true });
    symlinkSync("../../etc", tree.path("/home/ops/.kube"));
  },
  "the kubeconfig is a link": () => symlinkSync("../../../etc/config", tree.path(ops)),
};
for (const [what, make] of Object.entries(changes))
  test(`the return continues without a kubeconfig if ${what}`, async () => {
    const { collectFacts, restore, said } = await retire();
    const planned = (await collectFacts())?.paths ?? assert.fail();
    make();
    assert.deepEqual(
      (await collectFacts())?.paths,
      planned.filter((path) => path !== ops),
    );
    await restore(planned);
    assert.match(said.join(), /not restored, .*: \/home\/ops\/\.kube\/config$/);
    assert.deepEqual([existsSync(tree.path(ops)), existsSync(tree.path("/etc/config"))], [false, false]);
    assert.equal(await collectFacts(), undefined);
  });
