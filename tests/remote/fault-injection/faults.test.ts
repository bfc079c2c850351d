import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, it, test } from "node:test";
import {
  findFault,
  faultKinds,
  parseFaults,
  commandWithFault,
  phasesOf,
} from "../../../providers/remote/fault-injection/faults.ts";

const at = { resource: "EtcdMembership", number: 2, does: "remove-member" };

test("a fault matches by step number or by action, and only in its own phase", () => {
  const [byNumber, byDeed, anywhere] = parseFaults(
    "EtcdMembership:2:before:kill-engine,EtcdMembership:remove-member:in:lose-answer,*:2:after:kill-engine",
  );
  assert.ok(byNumber && byDeed && anywhere);
  assert.equal(findFault([byNumber], at, "before"), byNumber);
  assert.equal(findFault([byNumber], at, "in"), undefined);
  assert.equal(findFault([byNumber], { ...at, number: 1 }, "before"), undefined);
  assert.equal(findFault([byDeed], at, "in"), byDeed);
  assert.equal(findFault([byDeed], { ...at, resource: "MasterConfig" }, "in"), undefined);
  assert.equal(findFault([anywhere], { ...at, resource: "MasterConfig" }, "after"), anywhere);
});

test("an empty variable means no faults, and a malformed entry is quoted in the error", () => {
  assert.deepEqual(parseFaults(""), []);
  for (const wrong of [
    "EtcdMembership:1:in",
    "EtcdMembership:1:during:kill-engine",
    "EtcdMembership:1:in:explode",
    ":1:in:kill-engine",
    "EtcdMembership::in:kill-engine",
    "EtcdMembership:1:in:kill-engine:more",
  ])
    assert.throws(() => parseFaults(wrong), {
      name: "Refusal",
      message: new RegExp(`has an invalid entry: "${wrong}"`),
    });
});

test("a fault in an impossible phase is refused, with the reason and the valid phases", () => {
  for (const kind of faultKinds)
    for (const phase of ["before", "in", "after"] as const) {
      const text = `EtcdMembership:1:${phase}:${kind}`;
      if (phasesOf(kind).includes(phase)) assert.deepEqual(parseFaults(text)[0]?.kind, kind);
      else
        assert.throws(() => parseFaults(text), {
          name: "Refusal",
          message: new RegExp(
            `cannot occur: "${text}"\\. In the phase \`${phase}\`, .+\\. Use ${kind} with the phase \`in\`\\.$`,
          ),
        });
    }
  assert.deepEqual(
    faultKinds.filter((kind) => phasesOf(kind).length === 1),
    ["lose-answer", "hang", "disk-full"],
  );
});

describe("a command with an injected fault, in each shell that hosts use", () => {
  const shells = ["/bin/sh", "/bin/bash"].filter((shell) => existsSync(shell));
  const run = (shell: string, kind: Parameters<typeof commandWithFault>[0], script: string, deadline = 60) => {
    const timed = commandWithFault(kind, { script, deadline });
    const timeout = kind === "hang" ? 500 : 120_000;
    const { status, stdout, stderr, signal } = spawnSync(shell, ["-c", timed.script], { encoding: "utf8", timeout });
    return { status, stdout, stderr, signal, deadline: timed.deadline };
  };
  for (const shell of shells) {
    it(`${shell}: fail exits with 1 before anything is done`, () => {
      const { status, stdout, stderr } = run(shell, "fail", "echo done");
      assert.deepEqual([status, stdout], [1, ""]);
      assert.match(stderr, /^fault: /);
    });
    it(`${shell}: hang does nothing and never exits, and gets a short deadline`, () => {
      const { status, stdout, signal, deadline } = run(shell, "hang", "echo done");
      assert.deepEqual([status, stdout, signal, deadline], [null, "", "SIGTERM", 3]);
      assert.equal(commandWithFault("hang", { script: "", deadline: 2 }).deadline, 2);
    });
    it(`${shell}: disk-full blocks every program's writes to files, but not to pipes`, () => {
      const folder = mkdtempSync(join(tmpdir(), "full-"));
      try {
        writeFileSync(join(folder, "old"), "old");
        const script = `cd ${folder}; echo a | cat; echo b >new; echo "wrote: $?"; cp old copy; echo "copied: $?"; mv old moved; echo "moved: $?"`;
        const { stdout, stderr, status } = run(shell, "disk-full", script);
        assert.equal(status, 0);
        assert.match(stdout, /^a\nwrote: [12]\ncopied: 1\nmoved: 0\n$/);
        assert.match(stderr, /File too large/);
        assert.deepEqual(
          ["new", "copy", "moved"].map((name) => readFileSync(join(folder, name), "utf8")),
          ["", "", "old"],
        );
      } finally {
        rmSync(folder, { recursive: true });
      }
    });
  }
});
