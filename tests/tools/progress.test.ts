/** Tests the progress output that is shown during builds and waits. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { progressOn, type Screen } from "../../tools/progress.ts";

/** A fake screen whose `until` resolves as soon as the output matches a pattern. */
function screen(more: Partial<Screen>): Screen & { all: () => string; until: (pattern: RegExp) => Promise<void> } {
  let all = "";
  let check = (): void => undefined;
  return {
    ...more,
    write: (text) => {
      all += text;
      check();
    },
    all: () => all,
    until: (pattern) =>
      new Promise((resolve) => {
        check = () => pattern.test(all) && resolve();
        check();
      }),
  };
}

/** Returns the lines that remain visible on a terminal after this output. */
const visibleLines = (written: string): string[] =>
  written.split("\n").map((line) => (line.split("\r").at(-1) ?? "").replace("\x1b[K", ""));

suite("on a terminal", () => {
  test("a temporary status line shows the running step, its duration and the next step", async () => {
    const out = screen({ isTTY: true, columns: 200 });
    const { step } = progressOn(out, 0.01);
    const result = await step(
      "building a",
      async () => {
        await out.until(/building a \((?!0\.0 s)[\d.]+ s\); next: building b/);
        return 7;
      },
      () => "building b",
    );
    assert.equal(result, 7);
    const [first, last, ...rest] = visibleLines(out.all());
    assert.match(first ?? "", /^\[ *\d+ s\] building a: done in [\d.]+ s$/);
    assert.deepEqual([last, rest], ["", []]);
  });

  test("messages printed during a step appear intact above the status line", async () => {
    const out = screen({ isTTY: true, columns: 200 });
    const { log, step } = progressOn(out);
    await step("building a", () => {
      log("a word");
      assert.match(visibleLines(out.all())[0] ?? "", /^\[ *\d+ s\] a word$/);
      assert.match(visibleLines(out.all())[1] ?? "", /^\[ *\d+ s\] building a \([\d.]+ s\)$/);
    });
  });

  test("the status line is never wider than the terminal, because a wrapped line cannot be redrawn", async () => {
    const out = screen({ isTTY: true, columns: 30 });
    await progressOn(out).step("building ".repeat(20), () => {
      assert.equal(visibleLines(out.all())[0]?.length, 29);
    });
  });

  test("[slow] steps that do not fit on one line are shown in rotation", async () => {
    const out = screen({ isTTY: true, columns: 50 });
    const { step } = progressOn(out, 0.01);
    // Each step appears on its own, with its duration.
    const alone = /\] a{30} \([\d.]+ s\)\x1b[^]*\] b{30} \([\d.]+ s\)\x1b/;
    await step("a".repeat(30), () => step("b".repeat(30), () => out.until(alone)));
  });

  test("concurrent steps share the status line", async () => {
    const out = screen({ isTTY: true, columns: 200 });
    const { step } = progressOn(out);
    await step(
      "a",
      () =>
        step(
          "b",
          () => assert.match(out.all(), /a \([\d.]+ s\), b \([\d.]+ s\)/),
          () => "d",
        ),
      () => "c",
    );
    assert.match(out.all(), /; next: c, d/);
  });
});

test("without a terminal, prints complete lines at the start, periodically and at the end", async () => {
  const out = screen({});
  const { step } = progressOn(out, 0.01);
  const work = async () => {
    await out.until(/(building a \(.*\n.*){2}/);
    throw new Error("no");
  };
  await assert.rejects(
    step("building a", work, () => "building b"),
    /no/,
  );
  const lines = out.all().trimEnd().split("\n");
  assert.match(lines[0] ?? "", /^\[ *\d+ s\] building a …$/);
  assert.match(lines[1] ?? "", /^\[ *\d+ s\] building a \([\d.]+ s\); next: building b$/);
  assert.match(lines.at(-1) ?? "", /^\[ *\d+ s\] building a: failed after [\d.]+ s$/);
  assert.doesNotMatch(out.all(), /[\r\x1b]/);
});
