/** Checks that the real Ansible selects the same default inventory as the test cases expect. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { join } from "node:path";
import { it } from "node:test";
import { ansibleAge } from "../../resources/ansible-inventory/ansible.ts";
import {
  cfgFolder,
  cfgSurroundings,
  defaultInventoryCases,
  useCfgFolder,
  writeCaseFiles,
} from "../../resources/ansible-inventory/default-cases.ts";
import { utf8Locale } from "../../support/machine-tool.ts";

useCfgFolder();

/** Python 2's `ConfigParser` cannot read an indented option or comment. */
const { isOnPython2 } = ansibleAge();
const isReadable = (text: string): boolean => !isOnPython2 || !/^ +\S/m.test(text);

for (const example of defaultInventoryCases)
  // Ansible's own default is under /etc, where tests must not write.
  if (example.path !== "system/hosts" && Object.values(example.files ?? {}).every(isReadable))
    it(`${example.what}: Ansible agrees`, () => {
      writeCaseFiles(example);
      const { environment, folder, home } = cfgSurroundings(example.environment);
      const dumped = execFileSync("ansible-config", ["dump"], {
        cwd: folder,
        encoding: "utf8",
        env: { PATH: process.env["PATH"], LC_ALL: utf8Locale, HOME: home, ...environment },
        stdio: ["ignore", "pipe", "ignore"],
      });
      assert.match(dumped, new RegExp(`^DEFAULT_HOST_LIST\\(.*\\) = \\[u?'${join(cfgFolder, example.path)}'\\]$`, "m"));
    });
