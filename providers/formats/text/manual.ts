/** Points to a page of the manual, by its path on this machine. */
import { programRoot } from "./own-command.ts";

export interface ManualPlace {
  /** From the root of the package. */
  readonly page: string;
  /** A heading of that page. */
  readonly section?: string;
}

/** The last line of a refusal or a help. The path comes last and whole, so that it can be copied. */
export const manualLine = ({ page, section }: ManualPlace): string =>
  `More ${section === undefined ? "" : `under "${section}" `}in ${programRoot}/${page}`;
