// Preloaded into the processes that the engine starts, so that Pulumi's SDK does not load what this program never uses.
const Module = require("node:module");
const { dirname } = require("node:path");

// A checkout sets `typescript: false`, but the language host that we build from source is too old to support that.
if (process.cwd() === dirname(module.path)) delete process.env.PULUMI_NODEJS_TYPESCRIPT;

// Loading TypeScript and npm takes half of the SDK's startup time, but only three closure serialization functions need
// them. They are loaded on first use instead. If a future SDK imports them differently, this has no effect.
const functionsOf = new Map([
  ["./closure/serializeClosure", ["serializeFunction", "serializeFunctionAsync"]],
  ["./closure/codePaths", ["computeCodePaths"]],
]);
const { require: load } = Module.prototype;

Module.prototype.require = function (request) {
  const names = this.filename?.endsWith("/@pulumi/pulumi/runtime/index.js") ? functionsOf.get(request) : undefined;
  if (names === undefined) return load.call(this, request);
  return Object.fromEntries(names.map((name) => [name, (...words) => load.call(this, request)[name](...words)]));
};
