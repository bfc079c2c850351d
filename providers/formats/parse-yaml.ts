/** Parses every YAML file of a user, in linear time, and as leniently as libyaml (Ansible) and go-yaml (OpenShift). */
import {
  type Alias,
  Composer,
  type Document,
  type DocumentOptions,
  Lexer,
  type ParseOptions,
  Parser,
  type SchemaOptions,
  type YAMLError,
  YAMLParseError,
  isAlias,
  visit,
} from "yaml";

type YamlOptions = ParseOptions & DocumentOptions & SchemaOptions;

/** Returns at least one document. Each has its syntax errors in `errors`. Duplicate keys are allowed by default. */
export function parseYamlDocuments(text: string, options: YamlOptions = {}): [Document.Parsed, ...Document.Parsed[]] {
  // The package's check for duplicate keys takes quadratic time, and its warnings quote the file.
  const compose = (parser: Parser, strict: boolean): Document.Parsed[] => [
    ...new Composer({ uniqueKeys: false, logLevel: "error", ...options, strict }).compose(parser.parse(text), true),
  ];
  const isValid = ({ errors }: Document): boolean => errors.length === 0;
  const standard = compose(new Parser(options.lineCounter?.addNewLine), true);
  // The lenient reading counts only if it has no error. The standard one is better at locating an unclosed bracket.
  const lenient = standard.every(isValid) ? standard : compose(lenientParser(), false);
  const documents = lenient.every(isValid) ? lenient : standard;
  if (text.includes("*")) for (const document of documents) bindAliases(document);
  return documents as [Document.Parsed];
}

/** Returns the first document. Unless `logLevel` is `silent`, a second one is among its errors. */
export function parseYamlDocument(text: string, options: YamlOptions = {}): Document.Parsed {
  const [first, second] = parseYamlDocuments(text, options);
  if (second && options.logLevel !== "silent")
    first.errors.push(new YAMLParseError([second.range[0], second.range[1]], "MULTIPLE_DOCS", ""));
  return first;
}

/** @throws SyntaxError, which is safe to show, unless `logLevel` is `silent`; an Error for a bad alias or merge key */
export function parseYamlValue(text: string, options: YamlOptions = {}): unknown {
  const document = parseYamlDocument(text, options);
  const [error] = document.errors;
  if (error && options.logLevel !== "silent")
    throw new SyntaxError(`line ${text.slice(0, error.pos[0]).split("\n").length}: ${yamlErrorKind(error)}`);
  return document.toJS();
}

/** Ignores indentation inside brackets and quotes. The package has no option for that, so this uses private members. */
function lenientParser(): Parser {
  const lexer = new Lexer();
  for (const method of ["parseFlowCollection", "parseQuotedScalar"] as const) {
    const original = lexer[method] as () => Generator;
    lexer[method] = function* (): Generator {
      const indent: unknown = lexer["indentNext"];
      lexer["indentNext"] = 0;
      const next: unknown = yield* original.call(lexer);
      lexer["indentNext"] = indent;
      return next;
    };
  }
  return Object.assign(new Parser(), { lexer });
}

class AliasError extends YAMLParseError {}

/** Resolves all aliases in one walk, where the package walks once for each. It also limits what they expand to. */
function bindAliases(document: Document.Parsed): void {
  const maxLength = Math.min(16 * 2 ** 20, 1000 * document.range[2]);
  const anchors = new Map<string, ReturnType<Alias["resolve"]>>();
  // For each node, the number of characters that the aliases in it stand for.
  const added = new Map<unknown, number>();
  const isOverLimit = (): boolean => (added.get(document) ?? 0) > maxLength;
  visit(document, {
    Node(_key, node, parents) {
      if (!isAlias(node) && node.anchor !== undefined) anchors.set(node.anchor, node);
      if (!isAlias(node)) return;
      const target = anchors.get(node.source);
      node.resolve = () => undefined;
      if (!target?.range || !node.range || isOverLimit()) return;
      const isCycle = parents.includes(target);
      const length = isCycle ? Infinity : target.range[1] - target.range[0] + (added.get(target) ?? 0);
      for (const parent of parents) added.set(parent, (added.get(parent) ?? 0) + length);
      const problem = isCycle ? "an alias inside its own value" : "aliases that expand to too many values";
      if (isOverLimit()) document.errors.push(new AliasError([node.range[0], node.range[1]], "BAD_ALIAS", problem));
      else Object.assign(node, { resolve: () => target, toJSON: target.toJSON.bind(target) });
    },
  });
}

/** Describes a syntax error without the parser's message, which may quote the file. */
export const yamlErrorKind = (error: YAMLError): string =>
  error instanceof AliasError ? error.message : error.code.toLowerCase().replaceAll("_", " ");

export function yamlErrorFix(error: YAMLError): string {
  if (error instanceof AliasError)
    return "Use fewer or smaller aliases (`*name`), and none inside the value that it names.";
  return ["BAD_INDENT", "MISSING_CHAR"].includes(error.code)
    ? "Correct the syntax of that line. If a value in brackets or quotes spans lines there, check that it is closed, and indent all its later lines further than its key."
    : "Correct the syntax of that line.";
}
