/** A throw-away home for each test, which is its working folder too. */
import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, realpathSync, rmSync, writeFileSync } from "node:fs";
import { homedir, tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { afterEach, beforeEach } from "node:test";

let made: string | undefined;

/** It has an empty ssh configuration, an empty ansible.cfg and no agent, so that this machine's own do not count. */
export function useEmptyHome(): void {
  const [home, folder] = [homedir(), process.cwd()];
  beforeEach(() => {
    made = mkdtempSync(join(realpathSync(tmpdir()), "home-"));
    process.env["HOME"] = made;
    delete process.env["SSH_AUTH_SOCK"];
    process.chdir(made);
    putInHome({ ".ssh/config": "", ".ansible.cfg": "" });
  });
  afterEach(() => {
    process.env["HOME"] = home;
    process.chdir(folder);
    rmSync(made ?? "", { recursive: true });
  });
}

export const putInHome = (files: Readonly<Record<string, string | Buffer>>): void =>
  putFilesIn(made ?? assert.fail("there is no throw-away home"), files);

/** Only their owner may read them. */
export function putFilesIn(folder: string, files: Readonly<Record<string, string | Buffer>>): void {
  for (const [name, content] of Object.entries(files)) {
    mkdirSync(dirname(join(folder, name)), { recursive: true });
    writeFileSync(join(folder, name), content, { mode: 0o600 });
  }
}
