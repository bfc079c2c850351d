import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { type HaproxyVariant, forms, type ExpectedRefusal, formText } from "./forms.ts";
import { dropServers, expectedAfterRestore, hasHost, restoreServers, serversOf, setDisabled } from "./one-file.ts";

const isRefused = (drop: HaproxyVariant["drop"]): drop is ExpectedRefusal => "words" in drop;

function withoutLines(text: string, numbers: readonly number[]): string {
  return text
    .split(/(?<=\n)/)
    .filter((_, at) => !numbers.includes(at + 1))
    .join("");
}

function assertRefused(action: () => unknown, { line, words }: ExpectedRefusal): void {
  assert.throws(action, (error: Error) => {
    assert.equal(error.name, "Refusal");
    assert.match(error.message, new RegExp(` haproxy\\.cfg line ${line} \\(`));
    assert.match(error.message, words);
    return true;
  });
}

function assertDropped(config: string, { who }: HaproxyVariant, lines: readonly number[]): void {
  const { text, dropped } = dropServers(config, who);
  assert.deepEqual(
    dropped.map(({ line }) => line),
    lines,
  );
  assert.equal(text, withoutLines(config, lines));
  assert.equal(hasHost(config, who), lines.length > 0);
  assert.equal(hasHost(text, who), false);
  assert.deepEqual(dropServers(text, who), { text, dropped: [] });
  assert.deepEqual(restoreServers(text, config, who), { text: expectedAfterRestore(text, config), restored: dropped });
}

/** Asserts that disabling and enabling the host's servers changes nothing else, including other servers' states. */
function assertDisableAndEnable(config: string, { who }: HaproxyVariant): void {
  const out = setDisabled(config, who, true);
  const changed = out.changed.map(({ line }) => line);
  assert.equal(withoutLines(out.text, changed), withoutLines(config, changed));
  const before = serversOf(config);
  for (const [at, server] of serversOf(out.text).entries())
    assert.equal(server.disabled, changed.includes(server.line) || before[at]?.disabled, `line ${server.line}`);
  assert.deepEqual(setDisabled(out.text, who, true), { text: out.text, changed: [] });
  assert.equal(setDisabled(out.text, who, false).text, config);
}

describe("variants of haproxy.cfg", () => {
  for (const form of forms) {
    const config = formText(form.file);
    const what = `${form.file} without ${form.who.name}`;
    it(`${what}: ${isRefused(form.drop) ? "refused" : `lines ${form.drop.join(", ") || "none"}`}`, () => {
      const { drop } = form;
      if (isRefused(drop)) assertRefused(() => dropServers(config, form.who), drop);
      else assertDropped(config, form, drop);
    });

    it(`${what}: can be disabled and enabled again`, () => {
      const { disabling } = form;
      if (disabling) assertRefused(() => setDisabled(config, form.who, true), disabling);
      else assertDisableAndEnable(config, form);
    });
  }

  it("each fixture has at least three server addresses, apart from the listed exceptions", () => {
    // A smaller pool cannot show that the neighboring lines are kept. A template's servers come from DNS.
    const smallPools = ["refused-template.cfg", "template-of-all.cfg", "split/haproxy.cfg"];
    for (const { file } of forms.filter((form) => !smallPools.includes(form.file)))
      assert.ok(new Set(serversOf(formText(file)).map(({ address }) => address)).size >= 3, file);
  });
});
