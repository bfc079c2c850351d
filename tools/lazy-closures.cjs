// Preloaded into the processes that the engine starts. Pulumi's SDK loads TypeScript and npm at once, half of its
// start, for three functions that serialize closures; this program calls none. Here they are loaded when first called.
// With an SDK that asks for them otherwise, nothing is put off.
const Module = require("node:module");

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
