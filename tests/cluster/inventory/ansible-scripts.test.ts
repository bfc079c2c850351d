/** Runs the scripts that call `ansible-inventory` with a stand-in for it, on hosts with different locales. */
import assert from "node:assert/strict";
import { type TestContext, describe, it } from "node:test";
import { ansibleCheckScript, parseAnsibleVerdict } from "../../../providers/cluster/inventory/ansible-check.ts";
import {
  ansibleVariablesScript,
  environmentAsInput,
  parseAnsibleVariables,
} from "../../../providers/cluster/inventory/variables/ansible.ts";
import { FakeShellHost, findTool } from "../../support/fake-host.ts";

const noRemovals = { names: new Set<string>(), back: false };
const checkScript = ansibleCheckScript([{ path: "hosts", before: Buffer.alloc(0), after: Buffer.alloc(0) }]);

/** The stand-in is a bash wrapper, which itself warns about a missing locale. */
function hostWithLocales(t: TestContext, locales: string): FakeShellHost {
  const host = new FakeShellHost(["mktemp", "mkdir"]);
  t.after(() => host.remove());
  host.fake("locale", `printf '%s\\n' ${locales}`);
  const list = JSON.stringify({ _meta: { hostvars: { m: { ansible_user: "ops" } } }, masters: { hosts: ["m"] } });
  host.file("wrapper", `echo "$LC_ALL" >"$HERE/locale"; echo '${list}'`);
  host.fake("ansible-inventory", `exec ${findTool("bash") ?? "bash"} "$HERE/wrapper"`);
  return host;
}

/** An installed locale cannot be hidden without root, so the script gets the name of one that no machine has. */
const withoutCUtf8 = (script: string): string => script.replaceAll("C.UTF-8", "xx_XX.UTF-8");

for (const shell of ["bash", "dash"])
  describe(`Ansible's locale, with ${shell} as sh`, () => {
    for (const [locales, expected] of [
      ["C C.utf8 POSIX en_US.utf8", "C.utf8"],
      ["C POSIX de_DE.utf8 en_US en_US.iso88591 en_US.utf8", "en_US.utf8"],
      ["C POSIX", "xx_XX.UTF-8"],
    ] as const)
      it(`is ${expected} on a host with ${locales}, and no warning fails the script`, async (t) => {
        const host = hostWithLocales(t, locales);
        const variables = await host.run(withoutCUtf8(ansibleVariablesScript("hosts", ".")), shell);
        assert.deepEqual([...parseAnsibleVariables(variables.stdout).keys()], ["m"]);
        assert.equal(host.read("locale").trim(), expected);
        const check = await host.run(withoutCUtf8(checkScript), shell);
        assert.deepEqual(parseAnsibleVerdict(check.stdout, noRemovals), { agrees: true });
      });
  });

it("the user's locale is not passed to the shell", () => {
  const locale = { LC_ALL: "xx_XX", LC_CTYPE: "UTF-8", LANG: "xx_XX", LANGUAGE: "xx" };
  assert.equal(environmentAsInput({ ...locale, LANG_SERVER: "a" }), environmentAsInput({ LANG_SERVER: "a" }));
  assert.match(environmentAsInput({ LANG_SERVER: "a" }), /LANG_SERVER=a/);
});

describe("an answer of Ansible that cannot be true", () => {
  const _meta = { hostvars: { m: {} } };
  for (const [what, list, reason] of [
    ["an empty object", {}, /not an inventory/],
    ["no variables", { masters: { hosts: ["m"] } }, /not an inventory/],
    ["a group in another format", { _meta, masters: ["m"] }, /not an inventory/],
    ["no hosts", { _meta, all: { children: ["ungrouped"] } }, /no hosts/],
    ["YAML keys as hosts", { _meta, masters: { hosts: ["m"] }, ungrouped: { hosts: ["all:", "m:"] } }, /as INI/],
  ] as const)
    it(`neither verifies an edit nor gives variables: ${what}`, async (t) => {
      const host = hostWithLocales(t, "C.utf8");
      host.fake("ansible-inventory", `echo '${JSON.stringify(list)}'`);
      const verdict = parseAnsibleVerdict((await host.run(checkScript)).stdout, noRemovals);
      assert.match("unanswered" in verdict ? verdict.unanswered : JSON.stringify(verdict), reason);
      assert.equal(parseAnsibleVariables((await host.run(ansibleVariablesScript("hosts", "."))).stdout).size, 0);
    });
});
