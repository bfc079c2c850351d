/** The processes that pulumi starts learn from their environment how the user types pulumi's commands. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { test } from "node:test";
import { ownCliVariable, programRoot } from "../../providers/formats/text/own-command.ts";

for (const entry of ["providers/engine-providers.ts", "components/control-plane.ts"])
  test(`[slow] ${entry} shows commands as they are typed through our command line`, () => {
    const script = `require("./${entry}"); require("./providers/formats/text/own-command.ts").pulumiCli("up")`;
    const env = { ...process.env, [ownCliVariable]: "1" };
    const shown = execFileSync(process.execPath, ["-p", script], { cwd: programRoot, env, encoding: "utf8" });
    assert.equal(shown, "npm run pulumi -- up\n");
  });
