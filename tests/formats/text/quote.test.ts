import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { test } from "node:test";
import { escapeControls, lastLines, quote, sh } from "../../../providers/formats/text/quote.ts";
import { fc } from "../../support/fast-check.ts";
import { samples } from "../../support/samples.ts";

test("plain words are left unquoted, and other words are quoted", () => {
  const table: [string, string][] = [
    ["/etc/haproxy/haproxy.cfg", "/etc/haproxy/haproxy.cfg"],
    ["https://192.168.55.8:2379", "https://192.168.55.8:2379"],
    ["", "''"],
    ["a b", "'a b'"],
    ["it's", `'it'\\''s'`],
    ["A=b", "'A=b'"],
    ["~/x", "'~/x'"],
    ["$(reboot)", "'$(reboot)'"],
    ["a\nb", "'a\nb'"],
  ];
  for (const [word, quoted] of table) assert.equal(quote(word), quoted);
});

test("refuses characters that no shell word can contain", () => {
  assert.throws(() => quote("a\0b"), { name: "Refusal", message: /NUL/ });
  assert.throws(() => quote("\ud800"), { name: "Refusal", message: /UTF-8/ });
});

test("sh quotes every value, and turns an array into several words", () => {
  assert.equal(sh`mv -- ${"/a b"} ${"/c"}`, "mv -- '/a b' /c");
  assert.equal(sh`rm ${["x", "y z", ""]} # ${3}`, "rm x 'y z' '' # 3");
  assert.equal(sh`true`, "true");
  assert.equal(sh`echo ${[]}`, "echo ");
  assert.throws(() => sh`echo ${"\0"}`, { name: "Refusal" });
});

test("a real sh receives every argument unchanged", () => {
  const word = fc
    .oneof(fc.string({ unit: "binary" }), fc.string({ unit: "grapheme" }))
    .filter((w) => !/\0|\p{Surrogate}/u.test(w));
  const lists = fc.sample(fc.array(word, { minLength: 1, maxLength: 5 }), { numRuns: samples(300), seed: 20261228 });
  const script = lists.map((words) => sh`printf '%s\\0' ${words}`).join("\n");
  const out = execFileSync("/bin/sh", ["-c", script], { encoding: "utf8" });
  assert.deepEqual(out.split("\0").slice(0, -1), lists.flat());
});

test("escapes control characters, so that a terminal does not interpret them", () => {
  assert.equal(escapeControls("\x1b[2Jx\x07\x9b1m\x7f"), "\\x1b[2Jx\\x07\\x9b1m\\x7f");
  assert.equal(escapeControls("a\u202eb\u2066"), "a\\u202eb\\u2066");
  assert.equal(escapeControls("a\tb\nc\rd"), "a\\x09b\\x0ac\\x0dd");
  assert.equal(escapeControls("a\tb\nc\rd", true), "a\tb\nc\\x0dd");
  assert.equal(escapeControls("Grüße, 日本 ok"), "Grüße, 日本 ok");
  assert.equal(
    escapeControls("# <{%if managed%}>"),
    "# <{ %if managed%}>",
    "the engine ends at a colour tag that it does not know",
  );
});

test("lastLines returns the last lines of a text", () => {
  assert.deepEqual(lastLines("a\nb\r\nc\n\n", 2), ["b", "c"]);
  assert.deepEqual(lastLines("a", 5), ["a"]);
  assert.deepEqual(lastLines(" \n", 5), []);
  assert.equal(lastLines("x".repeat(1000), 1)[0]?.length, 401);
});
