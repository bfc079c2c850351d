/** What a test needs to know of the tools that it runs with. */
import { join } from "node:path";
import { oldToolsVariable } from "../../scripts/testing/old-tools.ts";

/** Returns this machine's own version of a program, for a fixture that the old one cannot build. */
export const machineTool = (name: string): string => join(process.env[oldToolsVariable] ?? "", name);

/** A UTF-8 locale that exists. With the old tools, C.UTF-8 does not. */
export const utf8Locale: string = oldToolsVariable in process.env ? "en_US.UTF-8" : "C.UTF-8";
