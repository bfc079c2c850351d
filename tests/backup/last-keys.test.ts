import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { describeLostKeys, keyFilesIn, type BackupWithKeys } from "../../providers/backup/last-keys.ts";
import { sha256Hex } from "../../providers/formats/text/sha256.ts";
import { setOfDay } from "./stored-files.ts";

const etcdCa = "/etc/etcd/ca/ca.key";
const entry = (path: string, content = "key") => ({
  path: path.slice(1),
  type: "file",
  size: content.length,
  sha256: sha256Hex(content),
});
const keysIn = (...entries: object[]) => keyFilesIn({ entries, encryptionFiles: ["/srv/aes"] });

describe("the keys in an archive", () => {
  test("are those of the CAs, and the encryption configuration", () => {
    const keys = [
      etcdCa,
      "/etc/origin/logging/ca.key",
      "/etc/origin/service-catalog/ca.key",
      ...["ca.key", "front-proxy-ca.key", "service-signer.key", "encryption-config.yaml"].map(
        (name) => `/etc/origin/master/${name}`,
      ),
      "/srv/aes",
    ];
    const others = ["/etc/etcd/peer.key", "/etc/etcd/ca/ca.crt", `${etcdCa}.old`];
    const found = keysIn(...[...keys, ...others].map((path) => entry(path)));
    assert.deepEqual(
      found.map(({ path }) => path),
      keys,
    );
  });

  test("include a hard link, but neither an empty file nor one without a hash", () => {
    const link = { path: etcdCa.slice(1), type: "link", size: 0, target: "srv/first" };
    assert.deepEqual(keysIn(entry("/srv/first"), link), keysIn(entry(etcdCa)));
    for (const other of [link, entry(etcdCa, ""), { ...entry(etcdCa), type: "symlink" }])
      assert.deepEqual(keysIn(other), []);
    assert.deepEqual(keyFilesIn(undefined), []);
  });

  test("are the same if their role and content are", () => {
    const entries = [entry(etcdCa), entry(`/etc/origin/master${etcdCa}`), entry(etcdCa, "new"), entry("/srv/aes")];
    const ids = entries.map((each) => keysIn(each)[0]?.id);
    assert.deepEqual(
      ids.map((id) => ids.indexOf(id)),
      [0, 0, 2, 3],
    );
  });
});

describe("a key is reported as lost", () => {
  const archive = (host: string, day: number, ...paths: string[]): BackupWithKeys => ({
    kind: "master",
    host,
    set: setOfDay(day),
    archive: `/b/${host}-${day}`,
    keys: keysIn(...paths.map((path) => entry(path, `key ${day}`))),
  });
  const cases: Record<string, [newestFirst: BackupWithKeys[], RegExp]> = {
    "with all archives that have it": [
      [archive("m0", 3, "/srv/aes"), archive("m0", 2, etcdCa), archive("m0", 1, etcdCa)],
      /^The CA's key \S+ has vanished from m0.* --host m0 --from \/b\/m0-2 --skip-links --list`.*: \/b\/m0-2, \/b\/m0-1\.$/,
    ],
    "if it is the encryption configuration": [
      [archive("m0", 2), archive("m0", 1, "/srv/aes")],
      /^The encryption configuration \/srv\/aes has/,
    ],
    "unless it was replaced": [[archive("m0", 2, "/srv/aes", etcdCa), archive("m0", 1, etcdCa)], /^$/],
    "unless another host had it on the same night": [
      [archive("m0", 2), archive("m0", 1, etcdCa), archive("m1", 1, etcdCa)],
      /^$/,
    ],
  };
  for (const [title, [archives, message]] of Object.entries(cases))
    test(title, () => assert.match(describeLostKeys(archives).join("\n"), message));
});
