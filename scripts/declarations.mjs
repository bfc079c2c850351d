// Reduces the compiler's .d.ts files to the declarations that the package's exports use. The others import types that
// users do not have, such as those of ssh2. To keep the engine's types out, tag the members that use them `@internal`.
// This is plain JavaScript, because npm may build the package with Node 20.
import { readdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import ts from "typescript";

/**
 * @param {string} folder the compiler's output, which is rewritten in place
 * @param {string[]} entries the paths of the public .d.ts files
 */
export function trimDeclarations(folder, entries) {
  const isOwn = ({ fileName }) => fileName.startsWith(`${folder}/`);
  const load = () => ts.createProgram(entries, { strict: true, module: ts.ModuleKind.NodeNext, types: ["node"] });
  expandSchemaTypes(load(), isOwn);
  const used = usedNodes(load(), entries, isOwn);
  for (const name of readdirSync(folder, { recursive: true })) if (name.endsWith(".d.ts")) rmSync(join(folder, name));
  for (const file of new Set([...used].map((node) => node.getSourceFile())))
    writeFileSync(file.fileName, usedText(file, used));
}

/** Spells out each type that is inferred from a schema, because zod's declarations need `esModuleInterop`. */
function expandSchemaTypes(program, isOwn) {
  const checker = program.getTypeChecker();
  const { NoTruncation, InTypeAlias, MultilineObjectLiterals } = ts.NodeBuilderFlags;
  const printer = ts.createPrinter();
  for (const file of program.getSourceFiles().filter(isOwn)) {
    let { text } = file;
    for (const { type } of file.statements.filter(ts.isTypeAliasDeclaration).toReversed()) {
      if (!/\bz\./.test(type.getText())) continue;
      const flags = NoTruncation | InTypeAlias | MultilineObjectLiterals;
      const expanded = checker.typeToTypeNode(checker.getTypeFromTypeNode(type), file, flags);
      const printed = printer.printNode(ts.EmitHint.Unspecified, expanded, file);
      text = text.slice(0, type.getStart()) + printed + text.slice(type.end);
    }
    writeFileSync(file.fileName, text);
  }
}

/** Returns the top-level statements, and the names in import and export lists, that the entries depend on. */
function usedNodes(program, entries, isOwn) {
  const checker = program.getTypeChecker();
  const used = new Set();
  const use = (node) => {
    if (used.has(node)) return;
    used.add(node);
    visit(node);
  };
  const useSymbol = (symbol) => {
    for (const declaration of symbol?.declarations ?? []) {
      const node = ts.findAncestor(declaration, (one) => isListedName(one) || one.parent?.parent === undefined);
      if (isOwn(node.getSourceFile()) && !ts.isSourceFile(node)) use(node);
    }
    if (symbol?.flags & ts.SymbolFlags.Alias) useSymbol(checker.getImmediateAliasedSymbol(symbol));
  };
  const visit = (node) => {
    if (ts.isIdentifier(node)) useSymbol(checker.getSymbolAtLocation(node));
    ts.forEachChild(node, visit);
  };
  for (const entry of entries)
    checker.getExportsOfModule(checker.getSymbolAtLocation(program.getSourceFile(entry))).forEach(useSymbol);
  // `export *` has no name that leads to it. The program lists each file after those that it imports.
  for (const file of program.getSourceFiles().filter(isOwn))
    for (const statement of file.statements.filter((one) => ts.isExportDeclaration(one) && !one.exportClause)) {
      const target = checker.getSymbolAtLocation(statement.moduleSpecifier).valueDeclaration;
      if ([...used].some((node) => node.getSourceFile() === target)) used.add(statement);
    }
  return used;
}

const isListedName = (node) => ts.isImportSpecifier(node) || ts.isExportSpecifier(node);

function usedText(file, used) {
  const statements = file.statements.map((statement) => {
    if (used.has(statement)) return statement.getFullText();
    const list = statement.importClause?.namedBindings ?? statement.exportClause;
    const names = list?.elements?.filter((name) => used.has(name)).map((name) => name.getText()) ?? [];
    return names.length === 0 ? "" : `\n${statement.getText().replace(list.getText(), `{ ${names.join(", ")} }`)}`;
  });
  // The compiler rewrites the extensions of imports only in JavaScript. `export {}` keeps unexported names private.
  return `${statements.join("").trimStart()}\nexport {};\n`.replace(/((?:from |import\()"\.[^"]*)\.ts"/g, '$1.js"');
}
