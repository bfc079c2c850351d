/**
 * Checks that a real haproxy accepts every variant of haproxy.cfg, before and after the edits. `haproxy -c` only
 * validates and starts nothing. A haproxy from `--programs`, such as RHEL 7's, also checks each variant that it accepts
 * before the edits.
 */
import assert from "node:assert/strict";
import { execFileSync, spawnSync } from "node:child_process";
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { machineHaproxy, suppliedHaproxy } from "../../support/real-haproxy.ts";
import { type HaproxyVariant, forms, formText } from "./forms.ts";
import { dropServers, setDisabled } from "./one-file.ts";

const source = join(import.meta.dirname, "../../fixtures/haproxy/forms");
const formsCopy = mkdtempSync(join(tmpdir(), "haproxy-forms-"));
after(() => rmSync(formsCopy, { recursive: true }));
before(createTestCertificate);

/** Creates the certificate files that the fixtures refer to, because `haproxy -c` reads them. */
function createTestCertificate(): void {
  const [key, certificate] = [join(formsCopy, "api.key"), join(formsCopy, "ca.crt")];
  const subject = [
    "-subj",
    "/CN=api.example.com",
    "-days",
    "2",
    "-nodes",
    "-newkey",
    "ec",
    "-pkeyopt",
    "ec_paramgen_curve:P-256",
  ];
  execFileSync("openssl", ["req", "-x509", ...subject, "-keyout", key, "-out", certificate], { stdio: "ignore" });
  writeFileSync(join(formsCopy, "api.pem"), Buffer.concat([readFileSync(certificate), readFileSync(key)]));
}

/**
 * Adapts a file without changing its meaning. It replaces what this machine lacks (certificates, the user haproxy) and
 * what haproxy 2.6 no longer accepts (an address in a section header).
 */
function forThisMachine(text: string): string {
  return text
    .replaceAll("/etc/haproxy/", `${formsCopy}/`)
    .replace(/^(\s*(?:user|group)\s+)haproxy$/gm, "$1root")
    .replace(/^((?:listen|frontend)\s+\S+)\s+(\S*:\d+)$/gm, "$1\n    bind $2");
}

interface CheckAnswer {
  readonly status: number | null;
  readonly output: string;
}
const answers = new Map<string, CheckAnswer>();

/** Runs `haproxy -c` with `text` in place of the form's file. Results are cached, since several forms share a file. */
function checkForm(haproxy: string, form: HaproxyVariant, text: string): CheckAnswer {
  const key = `${haproxy}\n${form.file}\n${text}`;
  const answer = answers.get(key) ?? runHaproxyCheck(haproxy, form, text);
  answers.set(key, answer);
  return answer;
}

function runHaproxyCheck(haproxy: string, { file, started = [file] }: HaproxyVariant, text: string): CheckAnswer {
  const copy = join(formsCopy, `copy-${answers.size}`);
  mkdirSync(copy);
  for (const each of started) cpSync(join(source, each), join(copy, each), { recursive: true });
  for (const each of [...started, file])
    if (statSync(join(copy, each)).isFile())
      writeFileSync(join(copy, each), forThisMachine(each === file ? text : readFileSync(join(copy, each), "utf8")));
  const files = started.flatMap((each) => ["-f", join(copy, each)]);
  const { status, stdout, stderr } = spawnSync(haproxy, ["-c", ...files], { encoding: "utf8" });
  return { status, output: stdout + stderr };
}

function assertAccepted(haproxy: string, form: HaproxyVariant, text: string): void {
  const { status, output } = checkForm(haproxy, form, text);
  assert.equal(status, 0, `${haproxy}: ${output}\n${text}`);
}

const isRejectedUnedited = (haproxy: string, form: HaproxyVariant): boolean =>
  form.only15 === true && checkForm(haproxy, form, formText(form.file)).status !== 0;

/** Lists the programs that check a form. An old haproxy lacks the keywords of many forms. */
const programsFor = (form: HaproxyVariant): string[] =>
  suppliedHaproxy !== undefined && checkForm(suppliedHaproxy, form, formText(form.file)).status === 0
    ? [machineHaproxy, suppliedHaproxy]
    : [machineHaproxy];

function testVariant(form: HaproxyVariant, name: string, check: (haproxy: string, text: string) => void): void {
  test(name, () => {
    for (const haproxy of programsFor(form)) check(haproxy, formText(form.file));
  });
}

describe("a real haproxy accepts", () => {
  // Otherwise a supplied haproxy that rejects everything would check nothing.
  test("RHEL 7's file, in every version", () => {
    const form = forms.find(({ file }) => file === "rhel7.cfg");
    assert.ok(form);
    assertAccepted(suppliedHaproxy ?? machineHaproxy, form, formText(form.file));
  });

  for (const form of forms) {
    const { file, who, drop, disabling } = form;
    testVariant(form, `${file} as it is, and out of service ${who.name}`, (haproxy, text) => {
      if (isRejectedUnedited(haproxy, form)) {
        assert.match(checkForm(haproxy, form, text).output, /Missing LF on last line/);
        return;
      }
      assertAccepted(haproxy, form, text);
      if (!disabling) assertAccepted(haproxy, form, setDisabled(text, who, true).text);
    });
    if ("words" in drop) continue;
    testVariant(form, `${file} without ${who.name}`, (haproxy, text) => {
      const dropped = dropServers(text, who).text;
      // If the removed line is the last one, which lacks its newline, the file becomes valid again.
      if (isRejectedUnedited(haproxy, form) && !dropped.endsWith("\n"))
        assert.notEqual(checkForm(haproxy, form, dropped).status, 0);
      else assertAccepted(haproxy, form, dropped);
    });
  }

  for (const form of forms.filter(({ without }) => without)) {
    testVariant(form, `${form.file} no more, had the refused line been taken out`, (haproxy, text) => {
      const lines = text.split(/(?<=\n)/);
      const left = lines.filter((_, at) => !form.without?.includes(at + 1)).join("");
      const { status, output } = checkForm(haproxy, form, left);
      assert.equal(status, 1, left);
      assert.match(output, /unable to find|master-3/);
    });
  }
});
