import assert from "node:assert/strict";
import { test } from "node:test";
import { ownCliVariable, pulumiCli } from "../../../providers/formats/text/own-command.ts";

test("a message shows pulumi's command as the user started the program", (t) => {
  t.after(() => Reflect.deleteProperty(process.env, ownCliVariable));
  assert.equal(pulumiCli("up"), "pulumi up");
  process.env[ownCliVariable] = "1";
  assert.equal(pulumiCli("up"), "npm run pulumi -- up");
});
