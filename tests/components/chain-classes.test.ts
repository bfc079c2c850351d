/** Each resource of the chain has a class in `components/` that declares the types of its provider's outputs. */
import assert from "node:assert/strict";
import { readFileSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";
import ts from "typescript";
import type { ResourceKind } from "../../providers/engine/lifecycle/resource-definition.ts";
import { resourceChain } from "../../providers/resources/chain.ts";

const folder = join(import.meta.dirname, "../../components");

/** Maps each class that extends `ChainResource` to the properties that it declares. */
const classes = new Map(
  readdirSync(folder).flatMap((file) => {
    const { statements } = ts.createSourceFile(file, readFileSync(join(folder, file), "utf8"), ts.ScriptTarget.Latest);
    return statements.flatMap((statement): [string, string[]][] => {
      if (!ts.isClassDeclaration(statement)) return [];
      const bases = (statement.heritageClauses ?? []).flatMap(({ types }) => types.map(({ expression }) => expression));
      if (!bases.some((base) => ts.isIdentifier(base) && base.text === "ChainResource")) return [];
      const properties = statement.members.flatMap((member) =>
        ts.isPropertyDeclaration(member) && ts.isIdentifier(member.name) ? [member.name.text] : [],
      );
      return [[statement.name?.text ?? "", properties]];
    });
  }),
);

it("there is exactly one class for each resource type", () =>
  assert.deepEqual([...classes.keys()].toSorted(), resourceChain.map(({ type }) => type).toSorted()));

describe("a class declares the outputs of its resource", () => {
  for (const { type, list, outputs = [], ...kind } of resourceChain as readonly ResourceKind[])
    it(type, () =>
      // Preflight's class also exposes the list of masters.
      assert.deepEqual(classes.get(type), "checkChange" in kind ? [...outputs, list] : outputs),
    );
});
