/** Checks that the links, scripts, configuration keys, risks and error codes in the manual match the code. */
import assert from "node:assert/strict";
import { existsSync, globSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { test } from "node:test";
import { z } from "zod";
import { helpByName } from "../commands/help-texts.ts";
import { configText } from "../commands/init/files.ts";
import { readStackConfig } from "../commands/stack-file.ts";
import { settingsFromConfig } from "../commands/stack-settings.ts";
import { findMisplacedSettings } from "../providers/formats/misplaced-settings.ts";
import { type Settings, loginFields, settingsSchema } from "../providers/formats/settings.ts";
import type { ManualLocation } from "../providers/formats/text/refusal-codes.ts";
import { manualLocationByCode } from "../providers/formats/text/refusal-codes.ts";
import { commandReferencePath } from "../scripts/manual/command-reference.ts";
import { generatedManualFiles } from "../scripts/manual/generated-files.ts";
import { faultSummary, readFaultRecord } from "./grid/fault-record.ts";

const documentsRoot = join(import.meta.dirname, "..");
const read = (path: string): string => readFileSync(join(documentsRoot, path), "utf8");
/** The pages for administrators. */
const manualPages = ["README.md", ...globSync("docs/**/*.md", { cwd: documentsRoot }).sort()];
const shippedPages = [...manualPages, "SECURITY.md", "CHANGELOG.md"];
const pages = [...shippedPages, "CONTRIBUTING.md", "lab/README.md", "simulator/README.md"];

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

test("the package's lab test runs every command in the manual", () => {
  // Other tests run the tutorial, the pipeline, the restore of files and the rebuild. The command reference has only synopses.
  const runElsewhere = /^```(?:yaml|sh on=)[^]*?^```$|^## Every master is lost$[^]*?^## /gm;
  const texts = manualPages
    .filter((page) => ![commandReferencePath, "docs/tutorial.md"].includes(page))
    .map((page) => read(page).replace(runElsewhere, ""));
  const commands = new Set(
    texts.flatMap((text) => text.match(/npx (?:--no -- )?openshift-masters [a-z][^`#\n]*[^`#\s]/g) ?? []),
  );
  assert.ok(commands.size > 20, "commands are not found");
  const story = read("tests/lab/package.test.ts") + read("tests/lab/migration.ts");
  assert.deepEqual(
    [...commands].filter((command) => !story.includes(`"${command}"`) && !story.includes(`\`${command}\``)),
    [],
  );
});

/** Returns the code blocks of the given language in all pages, without the indentation of a list item. */
const snippetsIn = (language: string): { page: string; text: string }[] =>
  pages.flatMap((page) =>
    [...read(page).matchAll(new RegExp(`^( *)\`{3}${language}\n([^]*?)^ *\`{3}`, "gm"))].map(
      ([, indent = "", text = ""]) => ({ page, text: text.replaceAll(new RegExp(`^${indent}`, "gm"), "") }),
    ),
  );

/** The file that `init` writes for the manual's cluster. */
const exampleConfig = configText({
  inventory: { path: "/etc/ansible/hosts" },
  ssh: { user: "root", become: false, privateKeyPath: "~/.ssh/id_ed25519" },
  comments: {},
  notes: [],
  hosts: [8, 12, 13, 21].map((last, n) => ({
    kind: "masters",
    name: `master-${n}.example.com`,
    address: `192.168.55.${last}`,
  })),
});

/** Loads a stack configuration as the commands do. */
function loadConfig(page: string, text: string): Settings {
  assert.deepEqual(findMisplacedSettings(page, text), []);
  return settingsFromConfig(readStackConfig(page, undefined, text), {});
}

test("every YAML snippet takes effect when its lines are pasted under `config:`", () => {
  // The story `team` runs the CI pipeline.
  const snippets = snippetsIn("ya?ml").filter(({ text }) => !text.startsWith("default:"));
  assert.ok(snippets.length > 5, "snippets are not found");
  for (const { page, text } of snippets) {
    const [, lines = ""] = /^(?:#.*\n)*config:\n([^]*)/.exec(text) ?? assert.fail(`${page}: no \`config:\` line`);
    const keys = lines.match(/^ {2}openshift-masters:\w+:/gm) ?? [];
    const otherLines = exampleConfig.replace(new RegExp(`^(?:${keys.join("|")}).*\n(?: {4}.*\n)*`, "gm"), "");
    assert.notDeepEqual(loadConfig(page, otherLines + lines), loadConfig(page, exampleConfig), page);
  }
});

test("every diff applies to the file that `init` writes, and leaves a valid configuration", () => {
  const diffs = snippetsIn("diff").filter(({ page }) => page !== "docs/tutorial.md");
  assert.ok(diffs.length > 2, "diffs are not found");
  for (const { page, text } of diffs) {
    const before = text.replace(/^\+.*\n|^./gm, "");
    const after = text.replace(/^-.*\n|^./gm, "");
    assert.notDeepEqual(loadConfig(page, exampleConfig.replace(before, after)), loadConfig(page, exampleConfig), page);
  }
});

test("the playbook that can restart docker everywhere is named only with its warning and a check of the hosts", () => {
  const guide = "docs/add-or-bring-back.md";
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

const { files: packageFiles } = JSON.parse(read("package.json")) as { files: string[] };
const isInPackage = (path: string): boolean => [...packageFiles, "README.md"].includes(path.split(/[/#]/)[0] ?? "");

test("every page that a refusal or a help text links to exists, and ships with the package", () => {
  const helps = Object.values(helpByName).map(({ manual }) => manual);
  const places: ManualLocation[] = [...Object.values(manualLocationByCode), ...helps];
  assert.ok(places.length > 200, "places are not found");
  for (const place of places) assert.ok(isInPackage(place) && linkResolves(place, "README.md"), place);
});

test("every link resolves, and those of the package's pages do so within the package", () => {
  const links = pages.flatMap((page) =>
    [...proseOf(read(page)).matchAll(/\]\((?!\w+:)([^)\s]+)\)/g)].map(([, link = ""]) => ({ page, link })),
  );
  assert.ok(links.length > 100, "links are not found");
  assert.deepEqual(
    links.filter(({ page, link }) => !linkResolves(link, page)),
    [],
  );
  assert.deepEqual(
    links.filter(({ page, link }) => isInPackage(page) && link[0] !== "#" && !isInPackage(join(dirname(page), link))),
    [],
  );
});

test("the README links to every page of the package", () => {
  assert.deepEqual(
    shippedPages.filter((page) => page !== "README.md" && !read("README.md").includes(`](${page})`)),
    [],
  );
});

test("the manual has at most 20 pages and 20,000 words, without the command reference", () => {
  const written = manualPages.filter((page) => page !== commandReferencePath);
  const words = written.flatMap((page) => read(page).match(/\S+/g) ?? []);
  assert.ok(written.length <= 20, `${written.length} pages`);
  assert.ok(words.length <= 20_000, `${words.length} words`);
});

test("the outage page begins with one screen", () => {
  const [start = ""] = read("docs/outage.md").split(/^## /m);
  assert.match(start.trimEnd(), /^(?:.{0,120}\n){0,23}.{0,120}$/);
});

test("no cron line, pipeline or monitoring command lets npx install a package", () => {
  const unattended = /^.*npx openshift-masters.*(?:--quiet|--max-age|(?:up|preview) --stack).*$/gm;
  const guides = manualPages.filter((page) => page !== commandReferencePath);
  assert.deepEqual(
    guides.flatMap((page) => read(page).match(unattended) ?? []),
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
  const sources = globSync(
    ["{bench,commands,components,examples,lab,providers,scripts,tools}/**/*.{ts,mjs,sh}", "Pulumi.prod.yaml"],
    {
      cwd: documentsRoot,
    },
  );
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
  key.replace(/^(?:(?:\w+\.)+<name>|inventory)\.(\w+).*$/, (whole, name: string) =>
    name in loginFields ? `<host>.${name}` : whole,
  );

test("the configuration page has every key, and no other", () => {
  const messages = firstCells(sectionOf(read("docs/reference/configuration.md"), "All keys")).flatMap(codeIn);
  assert.deepEqual(
    messages.map((key) => key.replace("<variable>", "<name>")).toSorted(),
    [...new Set(keysOf(settings).map(ofAnyHost))].toSorted(),
  );
});

test("the configuration page lists every accepted risk name, and no other", () => {
  const pattern = settings.properties?.["acknowledge"]?.items?.pattern ?? assert.fail("acknowledge has no pattern");
  const accepted = pattern.replace(/\[[^\]]*\]/g, "").match(/[a-z]+(?:-[a-z]+)*/g) ?? [];
  assert.ok(accepted.length > 5, pattern);
  const messages = firstCells(sectionOf(read("docs/reference/configuration.md"), "Risks")).flatMap(codeIn);
  assert.deepEqual(messages.map((name) => name.replace(/:<\w+>/, "")).toSorted(), accepted.toSorted());
});

test("the errors page lists every error code once, in the section to which the error links", () => {
  const page = read("docs/reference/errors.md");
  const listed = [...page.matchAll(/^## (.+)$/gm)].flatMap(([, title = ""]) =>
    codeIn(sectionOf(page, title).split(/^Codes: /m)[1] ?? "").map(
      (code) => `${code} ${title.toLowerCase().replaceAll(" ", "-")}`,
    ),
  );
  const expected = Object.entries(manualLocationByCode).map(
    ([code, place]) => `${code} ${/errors\.md#(.*)/.exec(place)?.[1] ?? "other-errors"}`,
  );
  assert.deepEqual(listed.toSorted(), expected.toSorted());
});

test("the documented figures match the last run of the fault grid", () => {
  const figures = read("docs/figures.md").replaceAll(/\s+/g, " ");
  for (const figure of faultSummary(readFaultRecord()))
    assert.ok(figures.includes(figure), `docs/figures.md lacks: ${figure}`);
});
