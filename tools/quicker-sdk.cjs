// Preloaded into the processes that the engine starts, so that Pulumi's SDK does not load what this program never uses.
const Module = require("node:module");
const { dirname } = require("node:path");

// A checkout sets `typescript: false`, but the language host that we build from source is too old to support that.
if (process.cwd() === dirname(module.path)) delete process.env.PULUMI_NODEJS_TYPESCRIPT;

// Loading TypeScript and npm takes half of the SDK's startup time, but only three closure serialization functions need
// them. They are loaded on first use instead. That saves more than a second of each preview.
const functionsOf = new Map([
  ["./closure/serializeClosure", ["serializeFunction", "serializeFunctionAsync"]],
  ["./closure/codePaths", ["computeCodePaths"]],
]);
const { require: load } = Module.prototype;

/** Maps each loaded copy of the SDK's runtime to the imports that it has not made yet. */
const awaitedImports = new Map();

function warnUnlessDeferred(runtime) {
  if (awaitedImports.get(runtime).size > 0)
    console.error("Warning: openshift-masters does not support this version of @pulumi/pulumi. Runs may start slowly.");
}

Module.prototype.require = function (request) {
  if (!this.filename?.endsWith("/@pulumi/pulumi/runtime/index.js")) return load.call(this, request);
  if (!awaitedImports.has(this)) {
    awaitedImports.set(this, new Set(functionsOf.keys()));
    process.nextTick(warnUnlessDeferred, this);
  }
  const real = () => load.call(this, request);
  if (!awaitedImports.get(this).delete(request)) return real();
  // Any other export is loaded at once, so that a newer SDK loses none.
  const get = (_target, name) =>
    functionsOf.get(request).includes(name) ? (...args) => real()[name](...args) : real()[name];
  return new Proxy({}, { get });
};
