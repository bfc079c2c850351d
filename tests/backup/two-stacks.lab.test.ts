/** Uses the real rclone, with a folder as the remote. */
import { join } from "node:path";
import { test } from "node:test";
import { writeProject } from "../commands/cli.ts";
import { isFullRun, onlyWithAll } from "../support/samples.ts";
import { OffSiteProject } from "./off-site/project.ts";
import { assertStacksKeepApart } from "./two-stacks.ts";

process.env["RCLONE_CONFIG"] = join(writeProject({ "rclone.conf": "[disk]\ntype = local\n" }), "rclone.conf");
const encrypt = `${new OffSiteProject({}).key}.pub`;

for (const [title, hasEqualNames, hasCopiedId, options] of [
  ["equal host names share a folder, and each has a remote", true, false, {}],
  ["different host names share a folder, and each has a remote", false, false, onlyWithAll],
  ["a copied `remoteId` share a folder and a remote", true, true, {}],
] as const)
  test(`two stacks with ${title}`, options, () =>
    assertStacksKeepApart({ nights: isFullRun ? 30 : 5, hasEqualNames, remote: { encrypt, hasCopiedId } }),
  );
