/**
 * Checks that a real haproxy accepts every variant of haproxy.cfg, before and after the edits. `haproxy -c` only
 * validates and starts nothing. The binary is taken from OPENSHIFT_MASTERS_TEST_HAPROXY, or else from the PATH.
 */
import assert from "node:assert/strict";
import { execFileSync, spawnSync } from "node:child_process";
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { type HaproxyVariant, forms, formText } from "./forms.ts";
import { dropServers, setDisabled } from "./one-file.ts";

const haproxy =
  process.env["OPENSHIFT_MASTERS_TEST_HAPROXY"] ??
  ["haproxy", "/usr/sbin/haproxy"].find((name) => spawnSync(name, ["-v"]).status === 0);
const version = haproxy === undefined ? "" : spawnSync(haproxy, ["-v"], { encoding: "utf8" }).stdout;
const [, major = "0", minor = "0"] = /version (\d+)\.(\d+)/.exec(version) ?? [];
const skip = haproxy === undefined ? "there is no haproxy here (apt-get install haproxy)" : false;
/** Versions before 2.6 reject some of the variants even without an edit. */
const isOld = Number(major) * 100 + Number(minor) < 206;

const source = join(import.meta.dirname, "../../fixtures/haproxy/forms");
const formsCopy = mkdtempSync(join(tmpdir(), "haproxy-forms-"));
after(() => rmSync(formsCopy, { recursive: true }));
before(() => {
  if (skip === false) createTestCertificate();
});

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
function checkForm(form: HaproxyVariant, text: string): CheckAnswer {
  const key = `${form.file}\n${text}`;
  const answer = answers.get(key) ?? runHaproxyCheck(form, text);
  answers.set(key, answer);
  return answer;
}

function runHaproxyCheck({ file, started = [file] }: HaproxyVariant, text: string): CheckAnswer {
  const copy = join(formsCopy, `copy-${answers.size}`);
  mkdirSync(copy);
  for (const each of started) cpSync(join(source, each), join(copy, each), { recursive: true });
  for (const each of [...started, file])
    if (statSync(join(copy, each)).isFile())
      writeFileSync(join(copy, each), forThisMachine(each === file ? text : readFileSync(join(copy, each), "utf8")));
  const files = started.flatMap((each) => ["-f", join(copy, each)]);
  const { status, stdout, stderr } = spawnSync(haproxy ?? "", ["-c", ...files], { encoding: "utf8" });
  return { status, output: stdout + stderr };
}

function assertAccepted(form: HaproxyVariant, text: string): void {
  const { status, output } = checkForm(form, text);
  assert.equal(status, 0, `${output}\n${text}`);
}

const isRejectedUnedited = (form: HaproxyVariant): boolean => form.only15 === true && !isOld;

/** Defines a test for a form. It is skipped if an old haproxy rejects the unedited file. */
function testVariant(form: HaproxyVariant, name: string, check: (text: string) => void): void {
  test(name, (t) => {
    const text = formText(form.file);
    if (isOld && checkForm(form, text).status !== 0)
      t.skip(`haproxy ${major}.${minor} does not take the file as it is`);
    else check(text);
  });
}

describe("a real haproxy accepts", { skip }, () => {
  for (const form of forms) {
    const { file, who, drop, disabling } = form;
    testVariant(form, `${file} as it is, and out of service ${who.name}`, (text) => {
      if (isRejectedUnedited(form)) assert.match(checkForm(form, text).output, /Missing LF on last line/);
      else assertAccepted(form, text);
      if (!disabling && !isRejectedUnedited(form)) assertAccepted(form, setDisabled(text, who, true).text);
    });
    if ("words" in drop) continue;
    testVariant(form, `${file} without ${who.name}`, (text) => {
      const dropped = dropServers(text, who).text;
      // If the removed line is the last one, which lacks its newline, the file becomes valid again.
      if (isRejectedUnedited(form) && !dropped.endsWith("\n")) assert.notEqual(checkForm(form, dropped).status, 0);
      else assertAccepted(form, dropped);
    });
  }

  for (const form of forms.filter(({ without }) => without)) {
    testVariant(form, `${form.file} no more, had the refused line been taken out`, (text) => {
      const lines = text.split(/(?<=\n)/);
      const left = lines.filter((_, at) => !form.without?.includes(at + 1)).join("");
      const { status, output } = checkForm(form, left);
      assert.equal(status, 1, left);
      assert.match(output, /unable to find|master-3/);
    });
  }
});
