import { existsSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { tryOrUndefined } from "../providers/formats/text/explained-error.ts";

/** Returns a path in a private temporary folder, to which Pulumi's providers write, and what deletes that folder. */
export function sharedFile(name: string): { readonly path: string; readonly remove: () => void } {
  const folder = mkdtempSync(join(tmpdir(), "openshift-masters-"));
  const remove = (): void => {
    // A provider outlives a killed Pulumi, and may create the file again. That must not change the exit status.
    for (let tries = 0; tries < 1000 && existsSync(folder); tries++)
      tryOrUndefined(() => rmSync(folder, { recursive: true }));
  };
  return { path: join(folder, name), remove };
}
