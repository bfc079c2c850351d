/** Compares how this program and a real bash read a comment in etcd.conf that lacks its `#`. */
import assert from "node:assert/strict";
import { after, it } from "node:test";
import { effectiveAssignment, findUnmarkedComments } from "../../providers/formats/shell-assignments.ts";
import { FakeShellHost } from "../support/fake-host.ts";
import { preflightTexts } from "../support/preflight.ts";
import { FakeMasters } from "../support/restore-etcd.ts";
import { master, mastersOf, removalPlanOf, withFile } from "../support/world.ts";

const host = new FakeShellHost();
after(() => host.remove());
async function valueInBash(text: string): Promise<string> {
  host.file("etcd.conf", text);
  return (await host.run('. "$HERE/etcd.conf"; printf %s "$KEY"', "bash")).stdout;
}

for (const note of [
  "changed by Anna in May",
  "TODO: check KEY after the move",
  "KEY was longer before",
  "was KEY=a,b,c",
  'Keep "KEY" short; ask Anna & Ben',
  "=== KEY ===",
  "[cluster]\r",
])
  it(`a harmless comment without # is skipped: ${note.trim()}`, async () => {
    const text = `${note}\nKEY=a,b\n${note}\n`;
    assert.deepEqual([effectiveAssignment(text, "KEY")?.value, await valueInBash(text)], ["a,b", "a,b"]);
    assert.deepEqual(
      findUnmarkedComments(text),
      [1, 3].map((line) => ({ line, isHarmless: true })),
    );
  });

for (const lines of [
  "unset KEY",
  "\\unset KEY",
  "read KEY first",
  "note; KEY=c",
  "note ${KEY:=c}",
  "KEY = c",
  "KEY=c for now",
  "KEY (old)",
  "don't touch KEY",
  "do not touch KEY",
  'forget() { unset "$1"; }\nforget KEY',
  "set -e\ncheck KEY",
])
  it(`a line that may affect the setting is refused: ${JSON.stringify(lines)}`, () =>
    assert.throws(() => effectiveAssignment(`KEY=a,b\n${lines}\n`, "KEY"), { code: "assignment-not-plain" }));

for (const note of ["changed (Anna)", "don't touch", "do not edit", "ask Anna <anna@example.com>"])
  it(`a line that stops the shell is not reported as harmless: ${note}`, async () => {
    const text = `A=a\n${note}\nKEY=a\n`;
    assert.deepEqual([findUnmarkedComments(text), await valueInBash(text)], [[{ line: 2, isHarmless: false }], ""]);
  });

it("shell code and multi-line values are not mistaken for comments", () =>
  assert.deepEqual(findUnmarkedComments('# a\n\nexport A="b\nc d"\nif true\nthen\n  B=1\nfi\nC=d,\\\ne\n'), []));

it("the preview shows the hosts, file and line, but never the text", () => {
  const { world, change } = removalPlanOf(4, [3]);
  const noted = [0, 1, 3].reduce(
    (current, n) => withFile(current, master(n), "etcdConf", (text) => `${text}\nLABCANARY see ETCD_INITIAL_CLUSTER\n`),
    world,
  );
  const { refusals, notes } = preflightTexts(noted, change, mastersOf(4));
  assert.deepEqual(refusals, []);
  assert.match(
    notes.join("\n"),
    /^master-0\S+, master-1\S+: Line \d+ of \/etc\/etcd\/etcd\.conf is neither .* etcd still starts, but/m,
  );
  assert.doesNotMatch(notes.join("\n"), /LABCANARY/);
});

it("examples/restore-etcd.sh does not execute a comment that lacks its #", (context) => {
  const masters = new FakeMasters(["a"]);
  context.after(() => masters.remove());
  masters.fake("restart", 'touch "$HERE/restarted"');
  const notes = 'restart after a change\nNote: don\'t (ever)\n[cluster]\nexport ETCD_NAME="x y" # z\nETCD_WAL_DIR=\r\n';
  masters.file("a/etc/etcd/etcd.conf", masters.read("a/etc/etcd/etcd.conf") + notes);
  assert.match(masters.restore({ answer: "no" }).output, /member x y, data in \S+\/data\n/);
  assert.deepEqual(masters.list(".", /restarted/), []);
});
