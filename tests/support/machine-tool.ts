import { join } from "node:path";
import { oldToolsVariable } from "../../scripts/testing/old-tools.ts";

/** Returns this machine's own version of a program, for a fixture that the old one cannot build. */
export const machineTool = (name: string): string => join(process.env[oldToolsVariable] ?? "", name);
