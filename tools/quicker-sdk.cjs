// Preloaded into the processes that the engine starts, so that Pulumi's SDK does not load what this program never uses.
const Module = require("node:module");
const { dirname } = require("node:path");

// A checkout says `typescript: false`, which the language host that is built from Go's modules is too old to hear.
if (process.cwd() === dirname(module.path)) delete process.env.PULUMI_NODEJS_TYPESCRIPT;

// TypeScript and npm, half of the SDK's start, serve three functions that serialize closures: here they are loaded when
// one is first called. With an SDK that asks for them otherwise, nothing is put off.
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
