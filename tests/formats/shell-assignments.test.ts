import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { test } from "node:test";
import { dropItems, effectiveAssignment } from "../../providers/formats/shell-assignments.ts";
import { sh } from "../../providers/formats/text/quote.ts";
import { fc } from "../support/fast-check.ts";
import { samples } from "../support/samples.ts";

const value = (text: string): string | undefined => effectiveAssignment(text, "KEY")?.value;
const refuses = (text: string, message: RegExp): void =>
  assert.throws(() => effectiveAssignment(text, "KEY"), { name: "Refusal", message });

const READ: [text: string, value: string | undefined, line?: number][] = [
  ["", undefined],
  ["KEY=a,b\n", "a,b", 1],
  ["KEY=a,b", "a,b", 1],
  ["#KEY=old\n  export KEY='a,b'  # KEY=other\n", "a,b", 2],
  ['\tKEY="a,b"\r\nNEXT=1\r\n', "a,b", 1],
  ["KEY=a\r\nKEY=b\r\n", "b", 2],
  [`KEY="a,"'b,'c\n`, "a,b,c", 1],
  [`KEY="it's"\n`, "it's", 1],
  ["KEY=a#b\n", "a#b", 1],
  ["KEY=\n", "", 1],
  ['KEY=""\n', "", 1],
  ["KEY='$x `y` \\z'\n", "$x `y` \\z", 1],
  ["KEY=a\nexport KEY\n", "a", 1],
  ["KEYS=a\nMY_KEY=b\nKEY_2=c\n", undefined],
  ["OTHER='x KEY=y'\n", undefined],
  ["KEY=$X\nKEY=a\n", "a", 2],
  ["if true; then\n  OTHER=1\nfi\nKEY=a\n", "a", 4],
  ["f() {\n  OTHER=1\n}\nKEY=a\n", "a", 4],
  ["case $x in\n a) OTHER=1 ;;\nesac\nKEY=a\n", "a", 4],
  ["OTHER=$(hostname)\nKEY=a\n", "a", 2],
  ['OTHER="two\nlines"\nKEY=a\n', "a", 3],
  ["OTHER=two\\\nlines\nKEY=a # it's\n", "a", 3],
  ["OTHER=two \\\n# don't\nKEY=a\n", "a", 3],
];

for (const [text, expected, line] of READ) {
  test(`reads ${JSON.stringify(text)}`, () => {
    assert.equal(value(text), expected);
    assert.equal(effectiveAssignment(text, "KEY")?.line, line);
  });
}

const REFUSED: [text: string, message: RegExp][] = [
  ["KEY=$A\n", /line 1: .*KEY.*expansion/],
  ['\nKEY="a,$B"\n', /line 2: .*KEY.*expansion/],
  [`KEY="it's $x, isn't it"\n`, /line 1: .*expansion/],
  ["KEY=`cat x`\n", /expansion/],
  ["KEY=$(cat x)\n", /expansion/],
  ["KEY=a,\\\nb\n", /line 1: .*backslash, so it continues/],
  ["KEY=a\\ b\n", /backslash/],
  ['KEY="a\n', /line 1: .*KEY.*unclosed quote/],
  ['KEY="a,\nb"\n', /line 1: .*KEY.*unclosed quote/],
  ["KEY='a\n", /unclosed quote/],
  ["KEY=a\nKEY+=,b\n", /line 2: .*`KEY\+=` appends/],
  ["KEY=a; B=c\n", /more than one/],
  ["true && KEY=a\n", /more than one/],
  ["KEY=a B=c\n", /more than one/],
  ["KEY=a command\n", /more than one/],
  ["export OTHER KEY=a\n", /line 1: .*KEY.*more than one/],
  ["KEY=(a b)\n", /more than one/],
  ["KEY=a\nunset KEY\n", /line 2: .*more than one/],
  ["KEY=a\nreadonly KEY=b\n", /line 2/],
  ["KEY=a\neval 'KEY=b'\n", /line 2/],
  ["if test -e x\nthen\n  KEY=a\nfi\n", /line 3: .*conditional/],
  ["for x in a b; do\nKEY=a\ndone\n", /line 2: .*loop/],
  ["f() {\nKEY=a\n}\n", /line 2: .*function/],
  ["case x in\n y)\nKEY=a\n;;\nesac\n", /line 3/],
  ["(\nKEY=a\n)\n", /line 2/],
  ["cat <<EOF\nKEY=a\nEOF\n", /line 2: .*here-document/],
  ['OTHER="x\nKEY=a"\n', /line 2: .*earlier line/],
  ["OTHER=x\\\nKEY=a\n", /line 2: .*earlier line/],
  ['OTHER="never closed\nKEY=a\n', /line 2: .*earlier line/],
  // This `#` does not start a comment, because it continues the word from the previous line.
  ["OTHER=two\\\n# don't\nKEY=a # it's\n", /line 3: .*earlier line/],
];

for (const [text, message] of REFUSED) test(`refuses ${JSON.stringify(text)}`, () => refuses(text, message));

const DROPS: [text: string, leaving: string[], after: string][] = [
  ["KEY=a,b,c", ["b"], "KEY=a,c"],
  ["KEY=a,b,c\r\n", ["c"], "KEY=a,b\r\n"],
  ["KEY=a,b,c # b\n", ["a"], "KEY=b,c # b\n"],
  ["KEY=a,b,c\n", ["b", "c"], "KEY=a\n"],
  ["KEY=b,a,b\n", ["b"], "KEY=a\n"],
  ['KEY="a, b, c"\n', ["c"], 'KEY="a, b"\n'],
  [`KEY="a","b",'c'\n`, ["b"], `KEY="a",'c'\n`],
  [`KEY="a",'c'\n`, ["c"], `KEY="a"\n`],
  ['KEY="a"\n', ["a"], 'KEY=""\n'],
  ["KEY=a,\n", ["a"], "KEY=\n"],
  ["KEY=b\nKEY=a,b\n", ["b"], "KEY=b\nKEY=a\n"],
  ["KEY=a,b😀,c\n", ["b😀"], "KEY=a,c\n"],
];

for (const [text, leaving, after] of DROPS) {
  test(`drops ${leaving.join()} from ${JSON.stringify(text)}`, () => {
    const assignment = effectiveAssignment(text, "KEY");
    assert.ok(assignment);
    assert.equal(dropItems(text, assignment, (item) => leaving.includes(item)).text, after);
  });
}

test("[slow] agrees with the shell about every file it does not refuse", () => {
  const lines = [
    ...READ.flatMap(([text]) => text.split(/\r?\n/)),
    ...REFUSED.flatMap(([text]) => text.split("\n")),
    ...["fi", "}", ")", '"', "'", "# don't", "KEY=x", 'KEY="y,z" # c', "export KEY='q'", "true", "if true; then", "{"],
  ].filter((line) => !/cat|hostname/.test(line));
  const files = fc
    .sample(fc.array(fc.constantFrom(...lines), { maxLength: 7 }), { numRuns: samples(40_000), seed: 20261218 })
    .map((some) => some.join("\n"));
  const read = new Map<string, string>();
  for (const text of files) {
    const seen = valueOrRefused(() => value(text) ?? "unset");
    if (seen !== undefined && text.includes("KEY")) read.set(text, `[${seen}]`);
  }
  let agreed = 0;
  for (const [text, seen] of evaluateInShell([...read.keys()])) {
    agreed++;
    assert.equal(seen, read.get(text), text);
  }
  assert.ok(agreed > samples(3000), `only ${agreed} files compared`);
});

/**
 * Returns the value (in brackets) that sh gives KEY after each file, leaving out files for which sh reports an error.
 * One sh process reads all files, each in a subshell.
 */
function evaluateInShell(files: readonly string[]): Map<string, string> {
  const script = files
    .map((text) => sh`(eval ${text}; printf '[%s]' "\${KEY-unset}") </dev/null 2>&1; printf '\\0%s\\0' $?`)
    .join("\n");
  const { stdout } = spawnSync("sh", { input: script, encoding: "utf8", env: {}, maxBuffer: 2 ** 28 });
  const answers = stdout.split("\0");
  assert.equal(answers.length, 2 * files.length + 1);
  return new Map(
    files.flatMap((text, n) => {
      const [output = "", code] = answers.slice(2 * n, 2 * n + 2);
      return code === "0" && output.startsWith("[") ? [[text, output]] : [];
    }),
  );
}

const item = fc.stringMatching(/^[a-z0-9:/=.[\]-]{1,12}$/);

test("dropping items equals filtering the list, for any quoting, and changes nothing else", () => {
  const piece = fc.constantFrom("", "'", '"');
  const cut = fc.array(fc.tuple(fc.nat(60), piece), { maxLength: 4 });
  const noise = fc.constantFrom("", "#KEY=x\n", "OTHER='a b'\r\n", "\n", "KEY=earlier\n");
  fc.assert(
    fc.property(
      fc.array(item, { minLength: 1, maxLength: 6 }),
      cut,
      noise,
      noise,
      fc.func(fc.boolean()),
      (items, cuts, before, after, leaves) => {
        const head = `${before}export KEY=`;
        const tail = ` # end\n${after.replace("KEY=e", "KEX=e")}`;
        const text = head + quoteInPieces(items.join(","), cuts) + tail;
        const assignment = effectiveAssignment(text, "KEY");
        assert.ok(assignment);
        const result = dropItems(text, assignment, leaves);
        assert.ok(result.text.startsWith(head) && result.text.endsWith(tail));
        const again = effectiveAssignment(result.text, "KEY");
        assert.ok(again);
        assert.equal(again.value, items.filter((each) => !leaves(each)).join(","));
        assert.equal(dropItems(result.text, again, leaves).text, result.text);
        if (result.dropped.length === 0) assert.equal(result.text, text);
      },
    ),
    { numRuns: samples(3000) },
  );
});

function quoteInPieces(joined: string, cuts: readonly (readonly [number, string])[]): string {
  const sorted = [...cuts].sort(([a], [b]) => a - b);
  const starts = [0, ...sorted.map(([at]) => at), joined.length];
  const quotes = ["", ...sorted.map(([, quote]) => quote)];
  return quotes.map((quote, index) => quote + joined.slice(starts[index], starts[index + 1]) + quote).join("");
}

function valueOrRefused(read: () => string): string | undefined {
  try {
    return read();
  } catch {
    return undefined;
  }
}
