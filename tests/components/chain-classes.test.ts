/** Each resource of the chain has a class in `components/` that types the outputs which its provider gives. */
import assert from "node:assert/strict";
import { readFileSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";
import ts from "typescript";
import type { ResourceKind } from "../../providers/engine/lifecycle/resource-definition.ts";
import { resourceChain } from "../../providers/resources/chain.ts";

const folder = join(import.meta.dirname, "../../components");

/** Class → the properties that it declares, of those that extend `ChainResource`. */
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

it("there is no class besides", () =>
  assert.deepEqual([...classes.keys()].toSorted(), resourceChain.map(({ type }) => type).toSorted()));

describe("outputs", () => {
  for (const { type, list, outputs = [], ...kind } of resourceChain as readonly ResourceKind[])
    it(type, () =>
      // of the chain's first the list of masters is read too
      assert.deepEqual(classes.get(type), "checkChange" in kind ? [...outputs, list] : outputs),
    );
});
