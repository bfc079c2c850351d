/** Checks that the links, scripts, configuration keys, risks and error codes in the manual match the code. */
import assert from "node:assert/strict";
import { existsSync, globSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { test } from "node:test";
import { z } from "zod";
import { helpByName } from "../commands/help-texts.ts";
import { findMisplacedSettings } from "../providers/formats/misplaced-settings.ts";
import { loginFields, settingsSchema } from "../providers/formats/settings.ts";
import type { ManualLocation } from "../providers/formats/text/own-command.ts";
import { manualLocationByCode } from "../providers/formats/text/refusal-codes.ts";
import { commandReferencePath } from "../scripts/manual/command-reference.ts";
import { generatedManualFiles } from "../scripts/manual/generated-files.ts";
import { faultSummary, readFaultRecord } from "./grid/fault-record.ts";

const documentsRoot = join(import.meta.dirname, "..");
const read = (path: string): string => readFileSync(join(documentsRoot, path), "utf8");
/** The pages for administrators. */
const manualPages = ["README.md", ...globSync("docs/**/*.md", { cwd: documentsRoot }).sort()];
const pages = [
  ...manualPages,
  "SECURITY.md",
  "CONTRIBUTING.md",
  "CHANGELOG.md",
  "examples/README.md",
  "lab/README.md",
  "simulator/README.md",
];

/** Removes the code blocks from a page. */
const proseOf = (page: string): string => page.replace(/^(`{3,})[^]*?^\1$/gm, "");

/** Returns the anchors that GitHub generates for the page's headings. */
function anchorsOnPage(page: string): Set<string> {
  const anchors = new Set<string>();
  for (const [, title = ""] of proseOf(page).matchAll(/^#{1,6} (.+)$/gm)) {
    const anchor = title
      .toLowerCase()
      .replace(/[^\p{L}\p{N}\s_-]/gu, "")
      .replaceAll(" ", "-");
    let unique = anchor;
    for (let n = 1; anchors.has(unique); n += 1) unique = `${anchor}-${n}`;
    anchors.add(unique);
  }
  return anchors;
}

/** Checks that the link `path#anchor` resolves from this page. Without a path, it refers to the page itself. */
function linkResolves(link: string, page: string): boolean {
  const [path = "", anchor] = link.split("#");
  const target = path === "" ? page : join(dirname(page), path);
  return existsSync(join(documentsRoot, target)) && (anchor === undefined || anchorsOnPage(read(target)).has(anchor));
}

/** Returns the first cell of each table row. */
const firstCells = (text: string): string[] => [...text.matchAll(/^\| (.*?[^\\]) +\|/gm)].map(([, cell = ""]) => cell);
const codeIn = (text: string): string[] => [...text.matchAll(/`([^`]+)`/g)].map(([, code = ""]) => code);

/** Returns the text from a second-level heading to the next one. */
function sectionOf(page: string, title: string): string {
  const [, text] = page.split(new RegExp(`^## ${title}$`, "m"));
  return text?.split(/^## /m)[0] ?? assert.fail(`there is no section "${title}"`);
}

test("anchors are generated as on GitHub", () => {
  const page = "# etcd's CA\n```sh\n# no heading\n```\n## The first `up`, 5→3\n## etcd's CA\n";
  assert.deepEqual([...anchorsOnPage(page)], ["etcds-ca", "the-first-up-53", "etcds-ca-1"]);
});

test("the generated files are current; `npm run docs` updates them", () => {
  for (const [path, text] of Object.entries(generatedManualFiles())) assert.equal(read(path), text, path);
});

test("the guide of each main task has prerequisites, numbered steps, expected output, a check and an undo", () => {
  const tasks = [
    ...["retire-a-master", "retire-a-dead-master", "retire-nodes", "remove-an-etcd-member", "restore-a-master"],
    ...[
      "replace-a-master",
      "back-up-and-test-backups",
      "recover-from-an-interrupted-run",
      "restore-a-cluster",
      "recover-etcd",
    ],
  ];
  for (const task of tasks)
    for (const part of [/Prerequisites/, /^(?:#+ )?1\. /m, /^ *```(?:see|text)?\n *\S/m, /Verify/, /Undo/])
      assert.match(read(`docs/how-to/${task}.md`), part, `${task} lacks ${part.source}`);
});

test("the package's lab test runs every command in the manual", () => {
  // The code blocks of these three guides are run by other tests. The command reference has only synopses and examples.
  const texts = manualPages
    .filter((page) => ![commandReferencePath, "docs/how-to/rebuild-the-control-plane.md"].includes(page))
    .map((page) =>
      ["docs/how-to/restore-a-cluster.md", "docs/how-to/work-in-a-team.md"].includes(page)
        ? read(page).replace(/^```(?:yaml|sh on=)[^]*?^```$/gm, "")
        : read(page),
    );
  const commands = new Set(texts.flatMap((text) => text.match(/npx openshift-masters [a-z][^`#\n]*[^`#\s]/g) ?? []));
  assert.ok(commands.size > 20, "commands are not found");
  const story = read("tests/lab/package.test.ts") + read("tests/lab/migration.ts");
  assert.deepEqual(
    [...commands].filter((command) => !story.includes(`"${command}"`) && !story.includes(`\`${command}\``)),
    [],
  );
});

test("every YAML example with a setting begins with `config:`, and has its settings directly under that key", () => {
  const examples = pages
    .flatMap((page) =>
      [...read(page).matchAll(/^ *```ya?ml\n([^]*?)^ *```/gm)].map(([, text = ""]) => ({ page, text })),
    )
    .filter(({ text }) => text.includes("openshift-masters:"));
  assert.ok(examples.length > 10, "examples are not found");
  for (const { page, text } of examples) {
    assert.match(text, /^(?: *#.*\n)* *config:\n/, page);
    assert.deepEqual(findMisplacedSettings(page, text), []);
  }
});

test("the playbook that can restart docker everywhere is named only with its warning and a check of the hosts", () => {
  const guide = "docs/how-to/replace-a-master.md";
  const sources = globSync("{commands,components,providers}/**/*.ts", { cwd: documentsRoot });
  const mentions = [...manualPages, ...sources].filter((path) => /prerequisites(?:\.yml|\s+playbook)/.test(read(path)));
  assert.deepEqual(mentions, [guide]);
  assert.match(
    read(guide),
    /Never run `prerequisites\.yml`[^]*-i <copy> --list-hosts[^]*-i <copy> playbooks\/prerequisites\.yml/,
  );
});

test("the manual has one way to type a command", () => {
  const scripts = manualPages.flatMap((page) => read(page).match(/npm run (?:-s )?[a-z][\w:]*/g) ?? []);
  assert.deepEqual(
    scripts.filter((script) => !/ (?:demo|docs|test:all|test:lab|bench(?::\w+)?)$/.test(script)),
    // One sentence explains what to type instead in a checkout.
    ["npm run pulumi"],
  );
});

test("every page that a refusal or a help text links to exists, and ships with the package", () => {
  const { files } = JSON.parse(read("package.json")) as { files: string[] };
  const helps = Object.values(helpByName).map(({ manual }) => manual);
  const places: ManualLocation[] = [...Object.values(manualLocationByCode), ...helps];
  assert.ok(places.length > 200, "places are not found");
  for (const place of places) {
    assert.ok([...files, "README.md"].includes(place.split(/[/#]/)[0] ?? ""), place);
    assert.ok(linkResolves(place, "README.md"), place);
  }
});

test("every link within the repository resolves", () => {
  const links = pages.flatMap((page) =>
    [...proseOf(read(page)).matchAll(/\]\(([^)\s]+)\)/g)].map(([, link = ""]) => ({ page, link })),
  );
  assert.ok(links.length > 100, "links are not found");
  const dead = links.filter(({ page, link }) => !/^\w+:/.test(link) && !linkResolves(link, page));
  assert.deepEqual(dead, []);
});

test("README links to every page", () => {
  const readme = read("README.md");
  assert.deepEqual(
    pages.slice(1).filter((page) => page !== "examples/README.md" && !readme.includes(`](${page})`)),
    [],
  );
});

test("every repository file that a page mentions exists", () => {
  const named = pages.flatMap((page) =>
    codeIn(proseOf(read(page)))
      .filter((code) =>
        /^(?:bench|commands|components|docs|examples|lab|providers|scripts|tests|tools)\/[\w./{},-]+$/.test(code),
      )
      .map((path) => ({ page, path })),
  );
  assert.ok(named.length > 20, "paths are not found");
  assert.deepEqual(
    named.filter(({ path }) => globSync(path, { cwd: documentsRoot }).length === 0),
    [],
  );
});

test("every page that the program mentions exists", () => {
  const sources = globSync(["{bench,commands,components,lab,providers,scripts,tools}/**/*.ts", "Pulumi.prod.yaml"], {
    cwd: documentsRoot,
  });
  const named = sources.flatMap((source) =>
    [...read(source).matchAll(/\b(?:docs\/[\w/-]+|README|SECURITY|CONTRIBUTING)\.md(?:#[\w-]+)?/g)].map(([link]) => ({
      source,
      link,
    })),
  );
  assert.ok(named.length > 5, "pages are not found");
  assert.deepEqual(
    named.filter(({ link }) => !linkResolves(link, "README.md")),
    [],
  );
});

test("every `npm run` command refers to an existing script", () => {
  const { scripts } = JSON.parse(read("package.json")) as { scripts: Record<string, string> };
  const unknown = pages.flatMap((page) =>
    [...read(page).matchAll(/\bnpm run (?:-s )?([a-z][\w:]*)/g)].flatMap(([, script = ""]) =>
      script in scripts ? [] : [{ page, script }],
    ),
  );
  assert.deepEqual(unknown, []);
});

interface JsonSchema {
  readonly properties?: Readonly<Record<string, JsonSchema>>;
  readonly additionalProperties?: JsonSchema | boolean;
  readonly anyOf?: readonly JsonSchema[];
  readonly items?: JsonSchema;
  readonly pattern?: string;
}
const settings = z.toJSONSchema(settingsSchema, { io: "input" }) as JsonSchema;

/** Returns the paths of all values in the schema, such as `ssh.user` and `masters.<name>.address`. */
function keysOf({ properties, additionalProperties, anyOf }: JsonSchema, path: readonly string[] = []): string[] {
  if (anyOf !== undefined) return anyOf.flatMap((schema) => keysOf(schema, path));
  if (properties !== undefined)
    return Object.entries(properties).flatMap(([key, value]) => keysOf(value, [...path, key]));
  if (typeof additionalProperties === "object") return keysOf(additionalProperties, [...path, "<name>"]);
  return [path.join(".")];
}

/** The per-host login keys are documented once for all kinds of hosts. */
const ofAnyHost = (key: string): string =>
  key.replace(/^(?:\w+\.)+<name>\.(\w+).*$/, (whole, name: string) => (name in loginFields ? `<host>.${name}` : whole));

test("the configuration page has every key, and no other", () => {
  const messages = firstCells(sectionOf(read("docs/reference/configuration.md"), "All keys")).flatMap(codeIn);
  assert.deepEqual(
    messages.map((key) => key.replace("<variable>", "<name>")).toSorted(),
    [...new Set(keysOf(settings).map(ofAnyHost))].toSorted(),
  );
});

test("the risks page lists every accepted risk name, and no other", () => {
  const pattern = settings.properties?.["acknowledge"]?.items?.pattern ?? assert.fail("acknowledge has no pattern");
  const accepted = pattern.replace(/\[[^\]]*\]/g, "").match(/[a-z]+(?:-[a-z]+)*/g) ?? [];
  assert.ok(accepted.length > 5, pattern);
  const messages = firstCells(read("docs/reference/risks.md")).flatMap(codeIn);
  assert.deepEqual(messages.map((name) => name.replace(/:<\w+>/, "")).toSorted(), accepted.toSorted());
});

test("the errors page lists every error code once, in the section to which the error links", () => {
  const page = read("docs/reference/errors.md");
  const listed = [...page.matchAll(/^## (.+)$/gm)].flatMap(([, title = ""]) =>
    firstCells(sectionOf(page, title))
      .flatMap(codeIn)
      .map((code) => `${code} ${title.toLowerCase().replaceAll(" ", "-")}`),
  );
  const expected = Object.entries(manualLocationByCode).map(
    ([code, place]) => `${code} ${/errors\.md#(.*)/.exec(place)?.[1] ?? "other-errors"}`,
  );
  assert.deepEqual(listed.toSorted(), expected.toSorted());
});

test("the documented figures match the last run of the fault grid", () => {
  const figures = read("docs/concepts/figures.md").replaceAll(/\s+/g, " ");
  for (const figure of faultSummary(readFaultRecord()))
    assert.ok(figures.includes(figure), `docs/concepts/figures.md lacks: ${figure}`);
});
