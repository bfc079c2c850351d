import { dirname, join, relative, sep } from "node:path";
import eslint from "@eslint/js";
import { defineConfig, globalIgnores } from "eslint/config";
import tseslint from "typescript-eslint";

/** In providers/, a file that touches hosts, files, clocks or Pulumi says so by its name or folder. All others are pure. */
const effectful = [
  "providers/**/{apply,collect}{,-*}.ts",
  "providers/{remote,backup/store,engine/lifecycle}/**",
  "providers/resources/*/resource.ts",
  "providers/resources/chain.ts",
];
/** The files that implement Pulumi's provider interface. */
const engineSide = ["providers/{dynamic,runtime,engine-providers}.ts", "providers/engine/lifecycle/provider.ts"];
const pureInRemote = [
  "providers/remote/ssh/known-hosts.ts",
  "providers/remote/fault-injection/faults.ts",
  "providers/remote/lock/{owner,script,status}.ts",
  "providers/remote/record/{entries,journal-script,operations,read,show}.ts",
];

/** What is pure may not touch: it is data and text, and those need no world. node:crypto is there for its hashes. */
const effects = [
  {
    regex:
      "/(remote|store|lifecycle)/|/(apply|collect)(-[^/]*)?\\.ts$|/(resource|chain|dynamic|runtime|engine-providers)\\.ts$",
    message: "this file is pure: effects live in apply*.ts, collect*.ts, lifecycle/, store/ and remote/",
  },
  { group: ["@pulumi/*", "ssh2"], message: "this file is pure: it knows neither the engine nor SSH" },
  {
    group: ["node:*", "fs", "fs/*", "child_process", "net", "os", "process", "timers", "path", "!node:crypto"],
    message: "this file is pure: no file, process, network or environment",
  },
  { group: ["node:crypto"], importNamePattern: "^random|^generate|^get", message: "this file is pure: no chance" },
];
/** Beside effects, and under the same roof: only each other, and what lies outside. */
const neighbours = {
  regex: "^\\./(?!(owner|entries|operations|read)\\.ts$)|^\\.\\./(?!\\.\\./)",
  message: "this file is pure: effects live beside it",
};
const effectGlobals = ["process", "globalThis", "fetch", "performance", "console", "crypto"];
const timers = ["setTimeout", "setInterval", "setImmediate", "queueMicrotask"];
const impureSyntax = [
  ["NewExpression[callee.name='Date'][arguments.length=0]", "no clock"],
  ["CallExpression[callee.name='Date']", "no clock"],
  ["MemberExpression[object.name='Date'][property.name='now']", "no clock"],
  ["MemberExpression[object.name='Math'][property.name='random']", "no chance"],
  ["ImportExpression", "no loading at run time"],
].map(([selector, reason]) => ({ selector, message: `this file is pure: ${reason}` }));

/** The folders of providers/, from the bottom up. A file may only import from its own layer and from lower ones. */
const layers = ["formats", "remote", "cluster", "engine", "backup", "actions", "checks", "resources"];

function layerViolation(from, to) {
  const [[layer, folder, file], [toLayer, toFolder]] = [from, to].map((path) =>
    relative(join(import.meta.dirname, "providers"), path).split(sep),
  );
  // The files directly in providers/ are entry points, which no layer may import.
  if (!layers.slice(0, layers.indexOf(layer) + 1).includes(toLayer)) return `${layer}/ must not import from ${toLayer}`;
  const isOtherResource = toLayer === "resources" && file !== undefined && toFolder !== folder;
  return isOtherResource ? "a resource must not import from another resource, or from the chain" : undefined;
}

/** Holds the layers for every kind of import, including `import type`. */
const layerRule = {
  create: (context) => ({
    "ImportDeclaration, ExportAllDeclaration, ExportNamedDeclaration, ImportExpression, TSImportType"({ source }) {
      if (typeof source?.value !== "string" || !source.value.startsWith(".")) return;
      const message = layerViolation(context.filename, join(dirname(context.filename), source.value));
      if (message !== undefined) context.report({ node: source, message });
    },
  }),
};

const ssh = { group: ["ssh2"], message: "only providers/remote/ssh/ speaks SSH" };
const engine = {
  group: ["@pulumi/pulumi"],
  message: "only dynamic.ts, engine-providers.ts, providers/engine/lifecycle/ and the components speak to the engine",
};
const aboveTheModel = {
  regex: "^(\\.\\./)+(commands|tests)/",
  message: "commands/ imports the simulator, and the package ships it: what only tests need belongs in tests/harness/",
};
const nodeTests = { from: "package", package: "node:test", name: ["test", "it", "describe", "suite"] };

export default defineConfig(
  globalIgnores(["node_modules/", "dist/", ".lab/", ".demo*/", "backups/"]),
  eslint.configs.recommended,
  {
    files: ["**/*.ts", "**/*.mts"],
    extends: [tseslint.configs.strictTypeChecked],
    languageOptions: { parserOptions: { projectService: true, tsconfigRootDir: import.meta.dirname } },
    rules: {
      "@typescript-eslint/restrict-template-expressions": ["error", { allowNumber: true, allowBoolean: true }],
      "@typescript-eslint/no-confusing-void-expression": ["error", { ignoreArrowShorthand: true }],
      "@typescript-eslint/no-unnecessary-condition": ["error", { allowConstantLoopConditions: true }],
      "@typescript-eslint/switch-exhaustiveness-check": "error",
      "no-control-regex": "off",
      "id-denylist": ["error", "o", "one", "so"],
    },
  },
  {
    files: ["providers/**", "components/**", "index.ts", "lab/**", "commands/**", "scripts/**", "tools/**"],
    rules: { "no-restricted-imports": ["error", { patterns: [ssh] }] },
  },
  {
    files: ["simulator/**"],
    rules: { "no-restricted-imports": ["error", { patterns: [ssh, aboveTheModel] }] },
  },
  {
    files: ["providers/*/**"],
    plugins: { local: { rules: { layers: layerRule } } },
    rules: { "local/layers": "error" },
  },
  {
    files: effectful,
    ignores: engineSide,
    rules: { "no-restricted-imports": ["error", { patterns: [ssh, engine] }] },
  },
  {
    files: ["providers/remote/ssh/**"],
    rules: { "no-restricted-imports": ["error", { patterns: [engine] }] },
  },
  {
    files: ["providers/**", "components/pool-command.ts"],
    ignores: [...effectful, ...engineSide, ...pureInRemote.map((path) => `!${path}`)],
    rules: {
      "no-restricted-imports": ["error", { patterns: effects }],
      "no-restricted-globals": ["error", ...effectGlobals, ...timers],
      "no-restricted-syntax": ["error", ...impureSyntax],
    },
  },
  {
    // A resource connects its plan to its effects, and has none of its own.
    files: ["providers/resources/*/resource.ts", "providers/resources/chain.ts"],
    rules: {
      "no-restricted-globals": ["error", ...effectGlobals, ...timers],
      "no-restricted-syntax": ["error", ...impureSyntax],
    },
  },
  {
    files: pureInRemote,
    rules: { "no-restricted-imports": ["error", { patterns: [...effects, neighbours] }] },
  },
  {
    files: ["providers/**", "components/**", "commands/**"],
    rules: { "no-underscore-dangle": "error" },
  },
  {
    // the only file that may use private parts of a library
    files: ["providers/remote/library-internals.ts"],
    rules: { "no-underscore-dangle": "off", "no-restricted-imports": "off" },
  },
  {
    // what is serialized into the state knows no types, and no import that Pulumi would have to follow
    files: ["providers/dynamic.ts"],
    rules: Object.fromEntries(
      ["explicit-any", "require-imports", "unsafe-member-access", "unsafe-return", "unsafe-call"]
        .map((rule) => [`@typescript-eslint/no-${rule}`, "off"])
        .concat([["@typescript-eslint/require-await", "off"]]),
    ),
  },
  {
    files: ["tests/**"],
    rules: { "@typescript-eslint/no-floating-promises": ["error", { allowForKnownSafeCalls: [nodeTests] }] },
  },
  {
    // These import the installed package, so tests/installation.lab.test.ts checks their types.
    files: ["examples/**/*.ts"],
    extends: [tseslint.configs.disableTypeChecked],
  },
  { files: ["**/*.cjs"], languageOptions: { sourceType: "commonjs" } },
  {
    files: ["**/*.js", "**/*.mjs", "**/*.cjs"],
    languageOptions: { globals: { process: "readonly", console: "readonly", Buffer: "readonly", URL: "readonly" } },
  },
);
