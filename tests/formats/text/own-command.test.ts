import assert from "node:assert/strict";
import { test } from "node:test";
import { pulumiCli, setOwnCli } from "../../../providers/formats/text/own-command.ts";

test("a message shows pulumi's command as the user started the program", (t) => {
  t.after(() => setOwnCli(false));
  assert.equal(pulumiCli("up"), "pulumi up");
  setOwnCli(true);
  assert.equal(pulumiCli("up"), "npm run pulumi -- up");
});
