/** Runs the real rclone against stand-ins for the kinds of bucket that only a cloud has. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { buffer } from "node:stream/consumers";
import { test, type TestContext } from "node:test";
import { backupProblemsOf, checkBackupSets } from "../../../providers/backup/collect-status.ts";
import { listSnapshotSets } from "../../../providers/backup/collect-snapshot-sets.ts";
import { rcloneFor } from "../../../providers/remote/machine/rclone.ts";
import { writeProject } from "../../commands/cli.ts";
import { setOfDay } from "../stored-files.ts";
import { OffSiteProject } from "./project.ts";

// rclone 1.60 fails with any value here.
process.env["AWS_CA_BUNDLE"] = "";

type Handler = (request: IncomingMessage, url: URL, body: Buffer, response: ServerResponse) => unknown;

/** @param configOf returns rclone's configuration for the server's URL */
async function serve(t: TestContext, handle: Handler, configOf: (url: string) => string): Promise<void> {
  const server = createServer((request, response) => {
    void buffer(request).then((body) => handle(request, new URL(request.url ?? "", "http://x"), body, response));
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.after(() => server.close());
  const config = configOf(`http://127.0.0.1:${(server.address() as AddressInfo).port}`);
  process.env["RCLONE_CONFIG"] = join(writeProject({ "rclone.conf": config }), "rclone.conf");
}

/** S3 with the bucket `kms`. Under its default encryption, an ETag looks like an MD5 hash, but is none. An upload in parts has one part. */
function serveS3(t: TestContext, multipartKeys: string[] = []): Promise<void> {
  const objects = new Map<string, Buffer>();
  const [etag, time] = [`"${"0".repeat(32)}"`, new Date()];
  const list = ({ searchParams }: URL): string => {
    const [prefix, isFlat] = [searchParams.get("prefix") ?? "", !searchParams.get("delimiter")];
    const entries = [...objects].flatMap(([key, { length }]) => {
      if (!key.startsWith(prefix)) return [];
      const folder = key.slice(0, key.indexOf("/", prefix.length) + 1);
      return isFlat || folder === ""
        ? `<Contents><Key>${key}</Key><Size>${length}</Size><LastModified>${time.toISOString()}</LastModified></Contents>`
        : `<CommonPrefixes><Prefix>${folder}</Prefix></CommonPrefixes>`;
    });
    return `<ListBucketResult><IsTruncated>false</IsTruncated>${[...new Set(entries)].join("")}</ListBucketResult>`;
  };
  const handle: Handler = ({ method }, url, body, response) => {
    const [, bucket, key = ""] = /^\/([^/]*)\/?(.*)/.exec(url.pathname) ?? [];
    if (bucket !== "kms") return response.writeHead(404).end("<Error><Code>NoSuchBucket</Code></Error>");
    if (key === "") return response.end(list(url));
    if (method === "POST" && url.searchParams.has("uploads")) multipartKeys.push(key);
    if (method === "POST")
      return response.end(`<Result><UploadId>1</UploadId><ETag>"${"0".repeat(32)}-1"</ETag></Result>`);
    if (method === "PUT") objects.set(key, body);
    const content = method === "PUT" ? Buffer.alloc(0) : objects.get(key);
    if (content === undefined) return response.writeHead(404).end();
    const headers = { etag, "content-length": content.length, "last-modified": time.toUTCString() };
    return response.writeHead(200, headers).end(content);
  };
  // As for AWS, rclone then checks the ETag of an upload in parts, but it keeps the bucket out of the host name.
  return serve(t, handle, (url) => `[s3]\ntype = s3\nprovider = Minio\nendpoint = ${url}\n`);
}

test("S3 with KMS encryption takes a set into a folder that does not exist yet", async (t) => {
  await serveS3(t);
  const project = new OffSiteProject({ remote: "s3:kms/new" });
  await project.night(1);
  assert.deepEqual(await project.offSite(), [setOfDay(1)]);
});

test("S3 with KMS encryption takes a snapshot that is uploaded in parts", async (t) => {
  const multipartKeys: string[] = [];
  await serveS3(t, multipartKeys);
  process.env["RCLONE_S3_UPLOAD_CUTOFF"] = "0";
  t.after(() => delete process.env["RCLONE_S3_UPLOAD_CUTOFF"]);
  const project = new OffSiteProject({ remote: "s3:kms/large" });
  await project.night(1);
  assert.deepEqual(await project.offSite(), [setOfDay(1)]);
  assert.match(multipartKeys.join(), /etcd-snapshot/);
});

test("a missing bucket fails an upload and a check, and a recovery reports it and lists the local sets", async (t) => {
  await serveS3(t);
  const project = new OffSiteProject({ remote: "s3:typo/folder" });
  const missing = /The bucket of s3:typo does not exist/;
  await assert.rejects(project.night(1), missing);
  const checked = await checkBackupSets(project.context, { now: Date.now(), maxAgeSeconds: Infinity, quick: true });
  assert.match(backupProblemsOf(checked).join(), missing);
  const { sets, offSiteUnknown = "" } = await listSnapshotSets(project.context, []);
  assert.match(offSiteUnknown, missing);
  assert.equal(sets[0]?.name, setOfDay(1));
});

test("Google Cloud Storage with uniform access gets no ACL, which it would reject", async (t) => {
  const handle: Handler = ({ method }, { searchParams }, _body, response) => {
    if (method === "GET") return response.writeHead(404).end("{}");
    return response.writeHead(searchParams.has("predefinedAcl") ? 400 : 200).end('{"name":"marker","size":"1"}');
  };
  await serve(t, handle, (url) => `[gcs]\ntype = google cloud storage\nanonymous = true\nendpoint = ${url}\n`);
  const rclone = await rcloneFor();
  await assert.doesNotReject(
    rclone(["rcat", "--ignore-checksum", "gcs:uniform/marker"], { what: "write", stdin: "x" }),
  );
});
