/** Checks the source tree for import cycles, duplicate exported names, and files that are missing or misplaced. */
import assert from "node:assert/strict";
import { globSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { test } from "node:test";
import ts from "typescript";
import { manualLocationByCode } from "../providers/formats/text/refusal-codes.ts";

const root = join(import.meta.dirname, "..");
const folders = ["providers", "components", "commands", "scripts", "tools", "lab", "simulator", "bench", "tests"];

/** Maps each file to the files that it imports. */
type Graph = ReadonlyMap<string, readonly string[]>;

interface Import {
  readonly from: string;
  readonly to: string;
  /** True for `import type`, which does not exist at run time. */
  readonly typesOnly: boolean;
}

interface Declared {
  readonly name: string;
  readonly file: string;
  readonly exported: boolean;
}

const sourceFiles = globSync(["*.{ts,mjs}", `{${folders.join(",")}}/**/*.{ts,mjs}`], { cwd: root }).filter(
  (file) => !file.startsWith("tests/fixtures/"),
);
const sources = new Map(
  sourceFiles.map((file) => [
    file,
    ts.createSourceFile(file, readFileSync(join(root, file), "utf8"), ts.ScriptTarget.Latest),
  ]),
);
const imports = [...sources].flatMap(([file, source]) => importsOf(file, source));

function importsOf(file: string, { statements }: ts.SourceFile): Import[] {
  return statements.flatMap((statement) => {
    if (!ts.isImportDeclaration(statement) && !ts.isExportDeclaration(statement)) return [];
    const { moduleSpecifier: module } = statement;
    if (module === undefined || !ts.isStringLiteral(module) || !module.text.startsWith(".")) return [];
    const typesOnly = ts.isImportDeclaration(statement)
      ? statement.importClause?.phaseModifier === ts.SyntaxKind.TypeKeyword
      : statement.isTypeOnly;
    return [{ from: file, to: join(dirname(file), module.text), typesOnly }];
  });
}

function graphOf(links: readonly (readonly [string, string])[]): Graph {
  const graph = new Map<string, string[]>();
  for (const [from, to] of links) if (from !== to) graph.set(from, [...(graph.get(from) ?? []), to]);
  return graph;
}

/** Returns the first cycle, which starts and ends with the same file, or an empty list if there is none. */
function findCycle(graph: Graph): string[] {
  const done = new Set<string>();
  const walk = (node: string, path: readonly string[]): string[] => {
    if (path.includes(node)) return [...path.slice(path.indexOf(node)), node];
    if (done.has(node)) return [];
    for (const next of graph.get(node) ?? []) {
      const circle = walk(next, [...path, node]);
      if (circle.length > 0) return circle;
    }
    done.add(node);
    return [];
  };
  for (const node of graph.keys()) {
    const circle = walk(node, []);
    if (circle.length > 0) return circle;
  }
  return [];
}

/** Returns a file's top-level declarations. */
function declaredIn(file: string, { statements }: ts.SourceFile): Declared[] {
  return statements.flatMap((statement) => {
    const exported =
      ts.canHaveModifiers(statement) &&
      ts.getModifiers(statement)?.some(({ kind }) => kind === ts.SyntaxKind.ExportKeyword) === true;
    return namesOf(statement).map((name) => ({ name, file, exported }));
  });
}

function namesOf(statement: ts.Statement): string[] {
  if (ts.isVariableStatement(statement))
    return statement.declarationList.declarations.flatMap(({ name }) => boundBy(name));
  const isNamed =
    ts.isFunctionDeclaration(statement) ||
    ts.isClassDeclaration(statement) ||
    ts.isInterfaceDeclaration(statement) ||
    ts.isTypeAliasDeclaration(statement);
  return isNamed && statement.name !== undefined ? [statement.name.text] : [];
}

const boundBy = (name: ts.BindingName): string[] =>
  ts.isIdentifier(name)
    ? [name.text]
    : name.elements.flatMap((element) => (ts.isBindingElement(element) ? boundBy(element.name) : []));

/** Returns the exported names that are declared in several files, each with those files. */
function findDuplicateNames(declared: readonly Declared[]): string[] {
  const filesOf = new Map<string, Set<string>>();
  for (const { name, file } of declared) filesOf.set(name, (filesOf.get(name) ?? new Set()).add(file));
  const exported = new Set(declared.filter((entry) => entry.exported).map(({ name }) => name));
  return [...filesOf].flatMap(([name, where]) =>
    where.size > 1 && exported.has(name) ? [`${name}: ${[...where].join(", ")}`] : [],
  );
}

test("the check detects an import cycle", () => {
  const links = ["ab", "bc", "cd", "db"].map(([from = "", to = ""]) => [from, to] as const);
  assert.deepEqual(findCycle(graphOf(links)), ["b", "c", "d", "b"]);
  assert.deepEqual(findCycle(graphOf(links.slice(0, 3))), []);
});

test("there is no import cycle", () => {
  assert.ok(imports.length > sourceFiles.length, "imports are not found");
  assert.deepEqual(findCycle(graphOf(imports.map(({ from, to }) => [from, to]))), []);
});

test("the check detects a name that is declared in two files", () => {
  const texts = {
    "a.ts": "export const [one, { two }] = x; const three = 1;",
    "b.ts": "function two() {}",
    "c.ts": "const three = 1;",
  };
  const declared = Object.entries(texts).flatMap(([file, text]) =>
    declaredIn(file, ts.createSourceFile(file, text, ts.ScriptTarget.Latest)),
  );
  assert.deepEqual(findDuplicateNames(declared), ["two: a.ts, b.ts"]);
});

test("an exported name is declared in one file", () => {
  assert.deepEqual(findDuplicateNames([...sources].flatMap(([file, source]) => declaredIn(file, source))), []);
});

test("every source file that a comment mentions exists", () => {
  const named = [...sources].flatMap(([file, { text }]) =>
    (text.match(/^\s*(?:\/\*\*|\*|\/\/) .*/gm) ?? [])
      .flatMap((comment) => comment.match(/\w[\w./-]*\w\.(?:ts|mjs)\b/g) ?? [])
      .map((name) => ({ file, name })),
  );
  assert.ok(named.length > 10, "names are not found");
  assert.deepEqual(
    named.filter(({ name }) => !sourceFiles.some((path) => `/${path}`.endsWith(`/${name}`))),
    [],
  );
});

test("only engine/ledger/ names the flags with which an operation is stored", () => {
  const users = new Set(imports.flatMap(({ from, to }) => (to.startsWith("providers/engine/ledger/") ? from : [])));
  const found: string[] = [];
  for (const [file, source] of sources) {
    const visit = (node: ts.Node): void => {
      const isFlag = ts.isIdentifier(node) && /^(?:direction|inherited|followUp|listsOnly)$/.test(node.text);
      if (isFlag) found.push(`${file}: ${node.text}`);
      ts.forEachChild(node, visit);
    };
    if (users.has(file) && !/^(?:tests|providers\/engine\/ledger)\//.test(file)) visit(source);
  }
  assert.ok(users.size > 10, "imports are not found");
  assert.deepEqual(found, []);
});

test("each section of the error reference has a file or folder of the same name in providers/checks", () => {
  const anchors = Object.values(manualLocationByCode).flatMap(
    (place) => /errors\.md#(?:the-)?(.+)/.exec(place)?.[1] ?? [],
  );
  const names = [...new Set(anchors)].filter((name) => name !== "other-errors");
  assert.ok(names.length > 5, "sections are not found");
  assert.deepEqual(
    names.filter((name) => globSync(`providers/checks/${name}{.ts,/*.ts}`, { cwd: root }).length === 0),
    [],
  );
});

test("the layers above cluster/ use its names for OpenShift's paths, manifests and ports", () => {
  const spelledOut =
    /\/etc\/(?:origin\/|etcd)|\/var\/lib\/etcd|^(?:apiserver|controller|etcd)\.yaml$|^(?:2379|2380|844[34])$/;
  const found: string[] = [];
  for (const [file, source] of sources) {
    const visit = (node: ts.Node): void => {
      const isLiteral = ts.isLiteralExpression(node) || ts.isTemplateLiteralToken(node);
      if (isLiteral && spelledOut.test(node.text)) found.push(`${file}: ${node.text}`);
      ts.forEachChild(node, visit);
    };
    if (/^providers\/(?:engine|backup|actions|checks|resources)\//.test(file)) visit(source);
  }
  assert.deepEqual(found, []);
});

test("no message spells out a pulumi command, which most users type differently; `pulumiCli` knows how", () => {
  const found: string[] = [];
  for (const [file, source] of sources) {
    const visit = (node: ts.Node): void => {
      const isLiteral = ts.isLiteralExpression(node) || ts.isTemplateLiteralToken(node);
      if (isLiteral && /\bpulumi (?:up|preview|refresh|cancel|destroy|stack|config|login|plugin)\b/.test(node.text))
        found.push(`${file}: ${node.text}`);
      ts.forEachChild(node, visit);
    };
    if (/^(?:providers|commands|components)\//.test(file)) visit(source);
  }
  assert.deepEqual(found, []);
});
