import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { test } from "node:test";
import { backupCommandOptions } from "../../commands/backup.ts";
import { saveHostCommand } from "../../providers/backup/plan.ts";

test("the command in a refusal carries the address and the SSH settings of the deleted entry through a shell", () => {
  const login = { port: 2222, privateKeyPath: "~/admin's key", bastion: { host: "jump", user: "admin" } };
  const removal = { address: "fd00::5", roles: ["master"] } as const;
  const [, words = ""] = saveHostCommand("m0", { hosts: { m0: { operations: { removal }, logIn: login } } }).split(
    " -- ",
  );
  const args = execFileSync("bash", ["-c", `printf '%s\\n' ${words}`], { encoding: "utf8" })
    .trim()
    .split("\n");
  assert.deepEqual(backupCommandOptions(args).host, { name: "m0", address: "fd00::5", login });
});

for (const args of [
  "--host m0",
  "--host ../m0=m0",
  "--login {}",
  "--host m0=m0 --login {",
  '--host m0=m0 --login {"usr":"a"}',
])
  test(`backup ${args} is refused`, () =>
    assert.throws(() => backupCommandOptions(args.split(" ")), { code: "usage" }));
