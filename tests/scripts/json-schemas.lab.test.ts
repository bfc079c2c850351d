/** The JSON Schemas of the manual are current, and describe what the tool prints and stores. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { gunzipSync } from "node:zlib";
import { LocalWorkspace } from "@pulumi/pulumi/automation/index.js";
import { z } from "zod";
import { writeDemoFiles } from "../../commands/demo/files.ts";
import { poolEnvironment } from "../../components/pool-command.ts";
import * as objects from "../../providers/backup/off-site/objects.ts";
import { programRoot } from "../../providers/formats/text/own-command.ts";
import { simulatedStack } from "../../providers/remote/machine/simulation.ts";
import type { FormatSchema } from "../../scripts/manual/schemas/fields.ts";
import { generatedSchemaFiles } from "../../scripts/manual/schemas/generate.ts";
import { schemaPathOf } from "../../scripts/manual/schemas/paths.ts";
import type { FormatName } from "../../scripts/manual/schemas/texts.ts";
import { installCluster } from "../../simulator/model/install.ts";
import { SimulatedProject } from "../../simulator/pulumi-project.ts";
import { pulumiProgram } from "../../tools/engine.ts";
import { signingKey } from "../backup/off-site/listing.ts";
import { runCli, stackText, writeProject } from "../commands/cli.ts";
import { fullyRecorded, readRecordings, recordedBackupOf } from "../states/recording.ts";
import { declareMastersBut } from "../support/simulated-project.ts";

const readShipped = (path: string): string => readFileSync(join(programRoot, path), "utf8");
const isObjectLike = (value: unknown): value is FormatSchema => typeof value === "object" && value !== null;

/** The schemas allow additional fields, so a validator would not notice a field that they lack. */
function unlistedFields(value: unknown, schemas: readonly FormatSchema[], root: FormatSchema): string[] {
  if (!isObjectLike(value)) return [];
  const all = schemas.flatMap((each) => [each, each.anyOf ?? [], root.$defs?.[each.$ref?.split("/")[2] ?? ""]].flat());
  return Object.entries(value).flatMap(([key, field]) => {
    const own = all
      .filter(isObjectLike)
      .map((each) => (Array.isArray(value) ? each.items : (each.properties?.[key] ?? each.additionalProperties)))
      .filter(isObjectLike);
    if (own.length === 0) return key;
    return own.some((each) => Object.keys(each).length === 0) ? [] : unlistedFields(field, own, root);
  });
}

/** @param unlisted the fields that the schema leaves out on purpose */
function assertMatchesSchema(name: FormatName, texts: readonly string[], unlisted: readonly string[] = []): void {
  const schema = JSON.parse(readShipped(schemaPathOf(name))) as FormatSchema;
  const validator = z.fromJSONSchema(schema);
  assert.ok(texts.length > 0, `there is no ${name}`);
  for (const text of texts) {
    const value: unknown = JSON.parse(text);
    assert.deepEqual(validator.safeParse(value).error?.issues, undefined, `${name}: ${text.slice(0, 2000)}`);
    const missing = unlistedFields(value, [schema], schema).filter((field) => !unlisted.includes(field));
    assert.deepEqual(missing, [], `${name} lacks ${missing.join(", ")}`);
  }
}

function printedJson(folder: string, ...args: string[]): string {
  const { stdout, stderr } = runCli([...args, "--json", "-C", folder]);
  return stdout || assert.fail(stderr);
}

test("the JSON Schemas are current; `npm run docs` updates them", async () => {
  const files = await generatedSchemaFiles();
  assert.deepEqual(globSync(schemaPathOf("*"), { cwd: programRoot }).sort(), Object.keys(files).sort());
  for (const [path, text] of Object.entries(files)) {
    assert.equal(readShipped(path), text, path);
    assert.doesNotMatch(text, /\.(?:md|ts)\b/, `${path} refers to a page or a source file`);
  }
});

test("the output of a simulated retirement matches the schemas", async () => {
  const project = new SimulatedProject(writeProject({}));
  const { folder } = project;
  writeDemoFiles(folder);
  project.reset(installCluster());
  Object.assign(process.env, (await pulumiProgram()).env, { PULUMI_CONFIG_PASSPHRASE: "" });
  const stack = await LocalWorkspace.createStack({ stackName: simulatedStack, workDir: folder });
  await stack.up();
  declareMastersBut(project, 3);
  assertMatchesSchema("plan", [printedJson(folder, "plan")]);
  await stack.up();

  const { program, env } = await pulumiProgram();
  const options = { cwd: folder, env: { ...env, ...process.env }, encoding: "utf8" } as const;
  // Unlike a real snapshot, the simulator's has `files`.
  assertMatchesSchema("stack-outputs", [execFileSync(program, ["stack", "output", "--json"], options)], ["files"]);
  const { resources } = (await stack.exportStack()).deployment as { resources: { outputs?: { backups?: object } }[] };
  const { backups } = resources.findLast(({ outputs }) => outputs?.backups)?.outputs ?? {};
  assertMatchesSchema("component-backups", [JSON.stringify(backups)]);
  for (const name of ["doctor", "report"] as const) assertMatchesSchema(name, [printedJson(folder, name)]);
  const record = printedJson(folder, "record");
  const { runs } = JSON.parse(record) as { runs: { run: string }[] };
  assertMatchesSchema("record", [record, printedJson(folder, "record", runs.at(-1)?.run ?? "")]);
  assertMatchesSchema("audit-line", readFileSync(join(folder, "backups/transcript.jsonl"), "utf8").trim().split("\n"));
});

test("the recorded backups and audit records, and what the commands print about them, match the schemas", () => {
  const transcripts = fullyRecorded.map((commit) => readRecordings(commit)["restore finished"]?.transcript ?? "");
  const folder = writeProject({ "Pulumi.prod.yaml": stackText(), "backups/transcript.jsonl": transcripts.join("") });
  const archive = join(folder, "backups");
  // Without a set, the drill boots nothing.
  assertMatchesSchema("drill", [printedJson(folder, "drill")]);
  for (const commit of fullyRecorded) execFileSync("tar", ["-xzf", recordedBackupOf(commit), "-C", archive]);
  const readAll = (pattern: string): Buffer[] => globSync(join(archive, pattern)).map((path) => readFileSync(path));

  const ownUse = `machineId run seconds paths absent notes packages tools serials
    endpoint via clusterId memberId version members v2`.split(/\s+/);
  assertMatchesSchema("backup-manifest", readAll("master-*/*.json").map(String), ownUse);
  assertMatchesSchema(
    "backup-project",
    readAll("master-*/*.json.gz").map((bytes) => gunzipSync(bytes).toString()),
  );
  assertMatchesSchema("backup-list", [printedJson(folder, "backup", "list")]);
  assertMatchesSchema("backup-check", [printedJson(folder, "backup", "check")]);
  assertMatchesSchema("audit-line", transcripts.join("").trim().split("\n"));
  const record = printedJson(folder, "record");
  const { runs } = JSON.parse(record) as { runs: { run: string }[] };
  assertMatchesSchema("record", [record, printedJson(folder, "record", runs[1]?.run ?? "")]);
  // The stack's SSH key does not exist, so this backup fails.
  assertMatchesSchema("backup", [printedJson(folder, "backup")]);
});

test("the names of off-site objects and the pool of a load balancer match the schemas", () => {
  const [set, hash, at] = ["20261124-213301-a1b2c3", "a".repeat(64), "2026-11-24T21:33:01.000Z"];
  const file = { kind: "master", host: "m0", set, archive: "", isInactive: true, isSigned: true } as const;
  const names = [
    objects.offSiteName(file, `m0-${set}.tar.gz`, hash),
    objects.verifiedMarker([], { ca: "none" }),
    objects.verifiedMarker([], { ca: "none", revision: "7", recovery: set }),
    objects.signatureMarker([], signingKey),
    ...objects.keyMarkers([{ ...file, keyIds: ["0123abcd", "4567abcd"] }]),
    objects.drillMarker({ at, result: "passed" }),
    objects.drillMarker({ at, result: "failed" }),
    objects.keptMarker(set),
    objects.clusterMarker("74852edd2e57f26a"),
    objects.ownerMarker(objects.shortHash(hash), { route: "0123abcd", masters: ["4567abcd"] }),
  ];
  assertMatchesSchema(
    "off-site-object",
    names.map((name) => JSON.stringify(name)),
  );
  const pool = poolEnvironment("f5", { "master-0.example.com": "192.168.55.8:8443" });
  assertMatchesSchema("load-balancer-pool", [pool["OPENSHIFT_MASTERS_POOL"] ?? ""]);
});
