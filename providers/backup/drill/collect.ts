/** Whether this machine can do the drill that `backup.drill` asks for. */
import type { Settings } from "../../formats/settings.ts";
import { messageOf } from "../../formats/text/refusal.ts";
import { programsInFolder } from "./apply-programs.ts";
import { inSandbox } from "./apply-sandbox.ts";

/** Why this machine cannot do a drill; undefined when it can. */
export async function flawOfDrill({ backup: { programs } }: Settings): Promise<string | undefined> {
  try {
    const files = programs === undefined ? {} : (await programsInFolder(programs)).files;
    await inSandbox({ bytes: 2 ** 20, addresses: [], programs: files }, () => Promise.resolve());
    return undefined;
  } catch (error) {
    return `backup.drill: ${messageOf(error)}`;
  }
}
