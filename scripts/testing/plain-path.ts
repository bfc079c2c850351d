/** The PATH for `npm test`. It has only basic utilities, so a test that needs more fails on every machine. */
import { existsSync, mkdtempSync, rmSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { delimiter, join } from "node:path";

/** Shells, and programs of coreutils and the other packages that every Linux system has. */
const utilities =
  `awk base64 basename bash cat chmod chown cmp cp cut date dd df diff dirname du echo env expr false find grep
  gzip head hostname id kill ln ls mkdir mkfifo mktemp mv nice od printf ps readlink rm rmdir sed seq setsid sh sha256sum shred
  sleep sort stat sync tail tar tee test timeout touch tr true uname uniq wc xargs yes`.split(/\s+/);

const findOnPath = (name: string): string | undefined =>
  (process.env["PATH"] ?? "")
    .split(delimiter)
    .map((folder) => join(folder, name))
    .find(existsSync);

/** Creates a folder of links to the utilities and to Node. It is deleted when this process exits. */
export function createPlainPath(): string {
  const folder = mkdtempSync(join(tmpdir(), "plain-path-"));
  process.once("exit", () => rmSync(folder, { recursive: true, force: true }));
  const programs = {
    ...Object.fromEntries(utilities.map((name) => [name, findOnPath(name)])),
    // Scripts for hosts are tested with dash where it is installed.
    dash: findOnPath("dash") ?? findOnPath("sh"),
    node: process.execPath,
  };
  for (const [name, path] of Object.entries(programs)) if (path !== undefined) symlinkSync(path, join(folder, name));
  return folder;
}
