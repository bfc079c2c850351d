/** Downloads releases from a local test server, both successfully and with various network failures. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { createHash } from "node:crypto";
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  readdirSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { type RequestListener, createServer } from "node:http";
import { type AddressInfo, connect } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, beforeEach, test } from "node:test";
import { reserveClosedPort } from "../../lab/ports.ts";
import { runTogether } from "../../tools/command.ts";
import { type NetworkLimits, downloadRelease } from "../../tools/download.ts";
import { ENGINE_VERSION, downloadEngine } from "../../tools/engine-sources.ts";

const folder = mkdtempSync(join(tmpdir(), "download-test-"));
const environmentBefore = { ...process.env };
const cache = join(folder, "cache", "openshift-masters");
const target = join(cache, "kubernetes-1");
const proxyVariables = ["http_proxy", "https_proxy", "no_proxy"].flatMap((name) => [name, name.toUpperCase()]);
let archive = Buffer.alloc(0);
let answer: RequestListener = () => undefined;
const server = createServer((request, response) => answer(request, response));

before(async () => {
  process.env["XDG_CACHE_HOME"] = join(folder, "cache");
  const bin = join(folder, "kubernetes", "server", "bin");
  mkdirSync(bin, { recursive: true });
  for (const name of ["kubelet", "kubectl", "kube-proxy"])
    writeFileSync(join(bin, name), `#!/bin/sh\necho ${name}\n`, { mode: 0o755 });
  const made = spawnSync("tar", ["-czf", "-", "-C", folder, "kubernetes"]);
  archive = made.stdout;
  assert.equal(made.status, 0);
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
});
beforeEach(() => {
  rmSync(target, { recursive: true, force: true });
  for (const name of proxyVariables) Reflect.deleteProperty(process.env, name);
});
after(() => {
  for (const name of ["XDG_CACHE_HOME", ...proxyVariables]) Reflect.deleteProperty(process.env, name);
  Object.assign(process.env, environmentBefore);
  server.closeAllConnections();
  server.close();
  rmSync(folder, { recursive: true });
});

const files = ["kubernetes/server/bin/kubelet", "kubernetes/server/bin/kubectl"];
const release = () => ({
  url: `http://127.0.0.1:${(server.address() as AddressInfo).port}/server.tar.gz`,
  checksum: { sha512: createHash("sha512").update(archive).digest("hex") },
  files,
});
/** These limits are so high that even a busy machine does not reach them. */
const highLimits: NetworkLimits = { answer: 300, window: 300, bytes: 1 };

const leavesNothing = async (limits: NetworkLimits, message: RegExp, change = {}) => {
  await assert.rejects(downloadRelease({ ...release(), ...change }, target, limits), { name: "Failed", message });
  assert.equal(existsSync(target), false);
  assert.deepEqual(readdirSync(join(cache, "src")), []);
};

test("extracts only the requested files, complete and executable", async () => {
  answer = (_, response) => response.end(archive);
  await downloadRelease(release(), target, highLimits);
  assert.deepEqual(readdirSync(target).sort(), ["kubectl", "kubelet"]);
  assert.equal(readFileSync(join(target, "kubelet"), "utf8"), "#!/bin/sh\necho kubelet\n");
  assert.equal(statSync(join(target, "kubelet")).mode & 0o777, 0o755);
  assert.deepEqual(readdirSync(join(cache, "src")), []);
});

test("downloads only once, even for two concurrent calls", async () => {
  let asked = 0;
  answer = (_, response) => {
    asked += 1;
    response.end(archive);
  };
  await Promise.all([downloadRelease(release(), target, highLimits), downloadRelease(release(), target, highLimits)]);
  assert.equal(asked, 1);
});

test("follows a redirect", async () => {
  answer = ({ url }, response) =>
    url === "/elsewhere" ? response.end(archive) : response.writeHead(302, { location: "/elsewhere" }).end();
  await downloadRelease(release(), target, highLimits);
  assert.deepEqual(readdirSync(target).sort(), ["kubectl", "kubelet"]);
});

test("does not unpack an archive with the wrong hash", async () => {
  answer = (_, response) => response.end(Buffer.concat([archive, Buffer.from("x")]));
  await leavesNothing(
    highLimits,
    /has the wrong checksum\. Its SHA-512 is [0-9a-f]{128}, but the published value is [0-9a-f]{128}\.$/,
  );
});

test("refuses an archive that lacks a requested file", async () => {
  answer = (_, response) => response.end(archive);
  await leavesNothing(highLimits, /^unpacking http.* failed with exit code 2/, {
    files: [...files, "kubernetes/none"],
  });
});

test("fails on a truncated response", async () => {
  answer = (_, response) => {
    response.writeHead(200, { "content-length": archive.length });
    response.write(archive.subarray(0, archive.length / 2), () => response.destroy());
  };
  await leavesNothing(highLimits, /Could not download \S+: /);
});

test("fails on an HTTP error", async () => {
  answer = (_, response) => response.writeHead(503).end("not now");
  await leavesNothing(highLimits, /Could not download \S+: HTTP 503$/);
});

test("fails if the server is unreachable", async () => {
  const { port, free } = await reserveClosedPort();
  await leavesNothing(highLimits, /Could not download \S+: .*ECONNREFUSED/, { url: `http://127.0.0.1:${port}/` });
  free();
});

test("aborts if the response does not start in time", async () => {
  answer = () => undefined;
  await leavesNothing({ ...highLimits, answer: 0.2 }, /^127\.0\.0\.1:\d+ did not respond within 0\.2 s\.$/);
});

test("aborts if the response is too slow", async () => {
  answer = (_, response) => {
    const drop = setInterval(() => response.write("x"), 20);
    response.on("close", () => clearInterval(drop));
  };
  await leavesNothing(
    { answer: 300, window: 0.3, bytes: 2 ** 20 },
    /is too slow\. It sent only \d+ bytes in 0\.3 s\.$/,
  );
});

test("stops when a parallel task fails", async () => {
  let asked = (): void => undefined;
  const begun = new Promise<void>((resolve) => (asked = resolve));
  answer = () => asked();
  const fails = async () => {
    await begun;
    throw new Error("the packages");
  };
  await assert.rejects(
    runTogether(() => downloadRelease(release(), target, highLimits), fails),
    /the packages/,
  );
  assert.deepEqual(readdirSync(join(cache, "src")), []);
});

test("downloads Pulumi through a proxy, and only if it has the pinned checksum", async (t) => {
  mkdirSync(join(folder, "pulumi"));
  for (const name of ["pulumi", "pulumi-language-nodejs"])
    writeFileSync(join(folder, "pulumi", name), "", { mode: 0o755 });
  const release = spawnSync("tar", ["-czf", "-", "-C", folder, "pulumi"]).stdout;
  const name = `pulumi-v${ENGINE_VERSION}-${process.platform}-${process.arch}.tar.gz`;
  const sha256 = createHash("sha256").update(release).digest("hex");
  // The release's own list was altered together with the archive.
  answer = ({ url = "" }, response) => response.end(url.endsWith("checksums.txt") ? `${sha256}  ${name}\n` : release);
  const { port } = server.address() as AddressInfo;
  const tunnels: string[] = [];
  const proxy = createServer().on("connect", ({ url = "" }, client) => {
    tunnels.push(url);
    const target = connect(port, "127.0.0.1", () => client.write("HTTP/1.1 200 OK\r\n\r\n"));
    for (const socket of [client, target]) socket.on("error", () => undefined);
    client.pipe(target).pipe(client);
  });
  await new Promise<void>((resolve) => proxy.listen(0, "127.0.0.1", resolve));
  t.after(() => proxy.close());
  process.env["HTTP_PROXY"] = `http://127.0.0.1:${(proxy.address() as AddressInfo).port}`;
  const download = (hashes?: Record<string, string>) => downloadEngine(`http://127.0.0.1:${port}`, highLimits, hashes);

  await assert.rejects(download(), /has the wrong checksum\. Its SHA-256 is/);
  await assert.rejects(download({}), { name: "Failed", message: `No checksum is known for ${name}.` });
  assert.deepEqual(readdirSync(await download({ [name]: sha256 })).sort(), [
    "pulumi",
    "pulumi-language-nodejs",
    "pulumi-resource-pulumi-nodejs",
  ]);
  assert.deepEqual(tunnels, Array<string>(2).fill(`127.0.0.1:${port}`));
});
