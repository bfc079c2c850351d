/** Gives each test a temporary home directory, which is also its working directory. */
import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, realpathSync, rmSync, writeFileSync } from "node:fs";
import { homedir, tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { afterEach, beforeEach } from "node:test";

let made: string | undefined;

/** Uses an empty ssh configuration, an empty ansible.cfg and no agent, so that the real ones have no effect. */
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

/** The files are readable only by their owner. */
export function putFilesIn(folder: string, files: Readonly<Record<string, string | Buffer>>): void {
  for (const [name, content] of Object.entries(files)) {
    mkdirSync(dirname(join(folder, name)), { recursive: true });
    writeFileSync(join(folder, name), content, { mode: 0o600 });
  }
}
