import assert from "node:assert/strict";
import { createHash, randomBytes } from "node:crypto";
import {
  chmodSync,
  chownSync,
  existsSync,
  lstatSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  readdirSync,
  realpathSync,
  statSync,
  symlinkSync,
  utimesSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { after, before, beforeEach, describe, test } from "node:test";
import { encodeText } from "../../../providers/formats/text/encoding.ts";
import { sh } from "../../../providers/formats/text/quote.ts";
import { RemoteError } from "../../../providers/remote/host/errors.ts";
import { readFile, replaceFile } from "../../../providers/remote/host/files.ts";
import type { ReplaceFileOptions } from "../../../providers/remote/host/replace-script.ts";
import type { RemoteHost } from "../../../providers/remote/host/host.ts";
import { ConnectionPool } from "../../../providers/remote/ssh/connections.ts";
import { type Sshd, startSshd } from "../sshd.ts";
import { shortDeadline, waitForFile, waitUntil } from "../until.ts";

let sshd: Sshd;
let connections: ConnectionPool;
let host: RemoteHost;
/** A separate folder for each test, with special characters in its name. */
let folder: string;
before(async () => {
  sshd = await startSshd();
  connections = new ConnectionPool(sshd.settings());
  host = connections.host({ name: "lb-0.example.com", address: "127.0.0.1" });
});
after(async () => {
  await connections.close();
  await sshd.stop();
});
beforeEach(() => {
  folder = mkdtempSync(join(realpathSync(sshd.folder), "it's a $folder "));
});

const hash = (bytes: Buffer | string) => createHash("sha256").update(bytes).digest("hex");
const isRoot = process.getuid?.() === 0;

describe("readFile", () => {
  test("returns the bytes, text, hash and resolved path", async () => {
    const bytes = Buffer.from("# Grüße\r\nno newline at the end\0\x01");
    writeFileSync(join(folder, "real"), bytes);
    symlinkSync("real", join(folder, "-link"));
    const file = await readFile(host, join(folder, "-link"));
    assert.ok(file);
    assert.deepEqual([file.path, file.text, file.sha256], [join(folder, "real"), bytes.toString(), hash(bytes)]);
  });

  test("reads an empty file, and returns undefined for a missing file, a dangling link or a path below a file", async () => {
    writeFileSync(join(folder, "empty"), "");
    symlinkSync("nowhere", join(folder, "dangling"));
    assert.equal((await readFile(host, join(folder, "empty")))?.text, "");
    for (const name of ["missing", "dangling", "empty/below"])
      assert.equal(await readFile(host, join(folder, name)), undefined, name);
  });

  test("preserves every byte, regardless of the encoding", async () => {
    for (const bytes of [
      Buffer.from(Array.from({ length: 256 }, (_, i) => i)),
      Buffer.from("\ufeffb\u00fcm"),
      randomBytes(100_000),
    ]) {
      writeFileSync(join(folder, "f"), bytes);
      const file = await readFile(host, join(folder, "f"));
      assert.ok(file);
      assert.ok(encodeText(file.text).equals(bytes));
    }
  });

  test("fails for a folder and for a file that is too large", async () => {
    await assert.rejects(readFile(host, folder), /the path is a directory, not a regular file/);
    writeFileSync(join(folder, "big"), Buffer.alloc(1001));
    await assert.rejects(
      readFile(host, join(folder, "big"), { limit: 1000 }),
      /the file has 1001 bytes, but the limit is 1000/,
    );
    assert.equal((await readFile(host, join(folder, "big"), { limit: 1001 }))?.text.length, 1001);
  });

  test(
    "does not mistake an inaccessible file for a missing one",
    { skip: !isRoot && "only root can drop its rights" },
    async () => {
      // This host runs the script under test as the user `nobody`.
      const asNobody: RemoteHost = {
        ...host,
        name: host.name,
        address: host.address,
        run: notUsed,
        stream: notUsed,
        hold: notUsed,
        ask: (script, options) =>
          host.ask(sh`setpriv --reuid=65534 --regid=65534 --clear-groups /bin/sh -c ${script}`, options),
      };
      mkdirSync(join(folder, "closed"), { mode: 0o700 });
      await assert.rejects(readFile(asNobody, join(folder, "closed", "f")), /Permission denied/);
    },
  );
});

describe("replaceFile", () => {
  const old = "server master-3\nold\n";
  const content = Buffer.from("new\n\0\xff", "latin1");
  const at = (name: string) => join(folder, name);
  const replacement = (over: Partial<ReplaceFileOptions> = {}): ReplaceFileOptions => ({
    path: at("haproxy.cfg"),
    expected: hash(old),
    content,
    backupPath: at("kept/before/haproxy.cfg"),
    deadline: 60,
    ...over,
  });
  /** Captures a file's content and metadata, except its access time. */
  const fileState = (name: string) => {
    const { ino, mode, uid, gid, mtimeMs } = statSync(at(name));
    return { ino, mode, uid, gid, mtimeMs, content: readFileSync(at(name), "latin1") };
  };
  const refused = async (promise: Promise<void>, message: RegExp) => {
    const before = fileState("haproxy.cfg");
    await assert.rejects(promise, (error) => {
      assert.ok(error instanceof RemoteError, String(error));
      assert.match(error.message, message);
      assert.equal(error.outcome, "not-done");
      return true;
    });
    assert.deepEqual(fileState("haproxy.cfg"), before);
    assert.deepEqual(temporaries(), []);
  };
  const temporaries = () => readdirSync(folder).filter((name) => name.startsWith("."));
  beforeEach(() => writeFileSync(at("haproxy.cfg"), old, { mode: 0o640 }));

  test("writes the new content with the old owner and mode, and keeps a private backup of the old file", async () => {
    chmodSync(at("haproxy.cfg"), 0o4751);
    if (isRoot) chownSync(at("haproxy.cfg"), 1234, 4321);
    chmodSync(at("haproxy.cfg"), 0o751);
    utimesSync(at("haproxy.cfg"), 1, 1);
    const before = fileState("haproxy.cfg");
    await replaceFile(host, replacement());
    const now = fileState("haproxy.cfg");
    assert.equal(now.content, content.toString("latin1"));
    assert.deepEqual([now.mode, now.uid, now.gid], [before.mode, before.uid, before.gid]);
    assert.notEqual(now.ino, before.ino, "by rename");
    assert.ok(Date.now() - now.mtimeMs < 60_000, "tools that look at times see the change");
    assert.equal(readFileSync(at("kept/before/haproxy.cfg"), "utf8"), old);
    assert.equal(statSync(at("kept/before/haproxy.cfg")).mode & 0o777, 0o600);
    assert.equal(statSync(at("kept")).mode & 0o777, 0o700);
    assert.deepEqual(temporaries(), []);
  });

  test("does not replace a symbolic link with a file", async () => {
    symlinkSync("haproxy.cfg", at("link"));
    await replaceFile(host, replacement({ path: at("link") }));
    assert.ok(lstatSync(at("link")).isSymbolicLink());
    assert.ok(readFileSync(at("haproxy.cfg")).equals(content));
  });

  test("handles empty and large contents", async () => {
    const large = randomBytes(3_000_000);
    await replaceFile(host, replacement({ content: large }));
    assert.ok(readFileSync(at("haproxy.cfg")).equals(large));
    await replaceFile(host, replacement({ content: Buffer.alloc(0), expected: hash(large) }));
    assert.equal(statSync(at("haproxy.cfg")).size, 0);
  });

  test("does not overwrite an existing backup with the same name", async () => {
    await replaceFile(host, replacement());
    await replaceFile(host, replacement({ content: Buffer.from("newer"), expected: hash(content) }));
    assert.equal(readFileSync(at("kept/before/haproxy.cfg.~1~"), "utf8"), old);
    assert.ok(readFileSync(at("kept/before/haproxy.cfg")).equals(content));
  });

  test("refuses a file that changed since it was read", async () => {
    await refused(
      replaceFile(host, replacement({ expected: hash("something else") })),
      /changed since this run read it\. The file was not replaced/,
    );
  });

  test("refuses a file that changed during validation", async () => {
    const { mode } = statSync(at("haproxy.cfg"));
    const before = replaceFile(host, replacement({ validate: () => sh`echo other > ${at("haproxy.cfg")}` }));
    await assert.rejects(before, /changed since this run read it/);
    assert.equal(readFileSync(at("haproxy.cfg"), "utf8"), "other\n");
    assert.equal(statSync(at("haproxy.cfg")).mode, mode);
    assert.deepEqual(temporaries(), []);
  });

  test("validates the new file, and changes nothing if validation fails", async () => {
    const see = (temporary: string) => sh`cmp ${temporary} ${at("wanted")} && [ "$(stat -c %a ${temporary})" = 640 ]`;
    writeFileSync(at("wanted"), content);
    await replaceFile(host, replacement({ validate: see }));
    writeFileSync(at("haproxy.cfg"), old);
    const no = () => "echo '[ALERT] parsing: unknown keyword' >&2; exit 1";
    await refused(
      replaceFile(host, replacement({ validate: no })),
      /the new content failed validation.*\n {2}\| \[ALERT\] parsing/,
    );
  });

  test("masks likely secrets in the lines that a validator quotes", async () => {
    const no = () => "echo \"parsing [x.cfg:3] : unknown 'stats auth admin:hunter2'\" >&2; exit 1";
    await refused(replaceFile(host, replacement({ validate: no })), /x\.cfg:3\] : unknown '\[masked\]/);
    await refused(replaceFile(host, replacement({ validate: no })), /^(?![^]*hunter2)/);
  });
  test("changes nothing if the validator modifies the file, hangs or cannot be run", async () => {
    await refused(
      replaceFile(host, replacement({ validate: (t) => sh`echo x >> ${t}` })),
      /the new content did not arrive completely/,
    );
    await refused(
      replaceFile(host, replacement({ validate: () => "no-such-program" })),
      /no-such-program: .*not found/,
    );
    const before = fileState("haproxy.cfg");
    const deadline = await shortDeadline(host);
    await assert.rejects(
      replaceFile(host, replacement({ validate: () => "sleep 120", deadline })),
      /timed out \(limit: [\d.]+ s\)/,
    );
    await waitUntil(() => temporaries().length === 0);
    assert.deepEqual(fileState("haproxy.cfg"), before);
    assert.deepEqual(temporaries(), []);
  });

  test("never installs content that arrived only partly", async () => {
    const cut = (bytes: Buffer): RemoteHost => ({
      ...host,
      name: host.name,
      address: host.address,
      stream: notUsed,
      hold: notUsed,
      ask: (script, options) => host.ask(script, options),
      run: (script, options) => host.run(script, options.stdin === undefined ? options : { ...options, stdin: bytes }),
    });
    for (const length of [0, 1, content.length - 1])
      await refused(
        replaceFile(cut(content.subarray(0, length)), replacement()),
        /the new content did not arrive completely/,
      );
  });

  test("leaves the file unchanged and no temporary file if the connection is lost", async () => {
    const before = fileState("haproxy.cfg");
    const [validating, goOn] = [at("validating"), at("go on")];
    const validate = () => sh`: >${validating}; until [ -e ${goOn} ]; do sleep 0.05; done; exit 1`;
    const replacing = assert.rejects(
      replaceFile(host, replacement({ validate })),
      (error) => error instanceof RemoteError && error.outcome === "unknown",
    );
    await waitForFile(validating);
    assert.notDeepEqual(temporaries(), []);
    sshd.cutConnections();
    await replacing;
    writeFileSync(goOn, "");
    await waitUntil(() => temporaries().length === 0);
    assert.deepEqual(fileState("haproxy.cfg"), before);
    assert.deepEqual(temporaries(), []);
  });

  test("refuses if the old file cannot be backed up", async () => {
    writeFileSync(at("in the way"), "");
    await refused(
      replaceFile(host, replacement({ backupPath: at("in the way/haproxy.cfg") })),
      /could not save a backup copy of the old file/,
    );
    mkdirSync(at("folder"));
    await refused(
      replaceFile(host, replacement({ backupPath: at("folder") })),
      /could not save a backup copy of the old file/,
    );
  });

  test("fails if the file no longer exists", async () => {
    await assert.rejects(replaceFile(host, replacement({ path: at("gone/haproxy.cfg") })), RemoteError);
    await assert.rejects(replaceFile(host, replacement({ path: at("gone.cfg") })), /changed since this run read it/);
    assert.equal(existsSync(at("gone.cfg")), false);
  });
});

function notUsed(): never {
  throw new Error("not used here");
}
