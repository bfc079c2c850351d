/** Tests the listing of credentials at the paths that master-config.yaml and etcd.conf refer to. */
import assert from "node:assert/strict";
import { symlinkSync } from "node:fs";
import { afterEach, beforeEach, it } from "node:test";
import { findCredentialPaths } from "../../../providers/cluster/credentials/configured.ts";
import type { RetiredRole } from "../../../providers/cluster/credentials/table.ts";
import { masterPaths } from "../../../providers/cluster/paths.ts";
import { fileFromBytes, ifReachable } from "../../../providers/formats/facts.ts";
import { CredentialTree } from "../../resources/retirement-report/credential-tree.ts";
import { master, removalPlanOf } from "../../support/world.ts";

const stock = ifReachable(removalPlanOf(4, [3]).world.hosts[master(3)]) ?? assert.fail();

let tree: CredentialTree;
beforeEach(() => (tree = new CredentialTree()));
afterEach(() => tree.remove());

const put = (...paths: string[]): void => tree.put(Object.fromEntries(paths.map((path) => [path, "LABCANARY"])));

async function handlingWith(file: "masterConfig" | "etcdConf", text: string, as: RetiredRole = "master") {
  const files = { ...stock.files, [file]: fileFromBytes(masterPaths[file], Buffer.from(text)) };
  const { found } = await tree.list({ as, paths: findCredentialPaths({ ...stock, files }, undefined) });
  return Object.fromEntries(found.map(({ path, handling }) => [path, handling]));
}

it("a standard installation adds no path", () => assert.equal(findCredentialPaths(stock, undefined), undefined));

it("a configured key is destroyed, unless that could hit another file or could not be undone", async () => {
  const keys = ["../the shop's", "/srv/tls/key", "/srv/linked/key", "/home/ops/key", "/srv/*.shop"];
  put("/etc/origin/the shop's", "/srv/tls/key", "/srv/tls/key.old", "/srv/tls/other");
  put("/srv/real/key", "/home/ops/key", "/srv/*.shop");
  symlinkSync("real", tree.path("/srv/linked"));
  const config = `\ufeffservingInfo:\r\n  namedCertificates:\r\n${keys.map((key) => `  - keyFile: "${key}"\r\n`).join("")}`;
  assert.deepEqual(await handlingWith("masterConfig", config), {
    "/etc/origin/the shop's": "destroy",
    "/srv/tls/key": "destroy",
    "/srv/tls/key.old": "review",
    "/srv/linked/key": "review",
    "/home/ops/key": "review",
    "/srv/*.shop": "review",
  });
});

for (const role of ["master", "etcd"] as const)
  it(`lists etcd's folders and their copies, but nothing else on those disks (${role})`, async () => {
    const folders = ["/var/lib/etcd", "/data/member", "/data/member.removed-1", "/fast/wal", "/fast/wal.removed-1"];
    put(...[...folders, "/data/members", "/fast/wallet"].map((folder) => `${folder}/file`));
    assert.deepEqual(
      await handlingWith("etcdConf", 'ETCD_DATA_DIR="/data/"\nETCD_WAL_DIR=/fast/wal\n', role),
      Object.fromEntries(folders.map((folder) => [folder, "wipe"])),
    );
  });

it("lists the keys that etcd.conf refers to, but not its certificates", async () => {
  put("/srv/peer-key", "/srv/peer-cert");
  const conf = "ETCD_PEER_KEY_FILE=/srv/peer-key\nETCD_PEER_CERT_FILE=/srv/peer-cert\n";
  assert.deepEqual(await handlingWith("etcdConf", conf, "etcd"), { "/srv/peer-key": "destroy" });
});

it("lists etcd.conf for review if it does not show where the data is", async () => {
  put(masterPaths.etcdConf);
  assert.deepEqual(await handlingWith("etcdConf", "ETCD_DATA_DIR=$(disk)\n"), { [masterPaths.etcdConf]: "review" });
});
