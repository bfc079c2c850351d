/** Reads from the environment which machines the user has released. */
import { isListedForRelease, releaseVariable } from "./refusals.ts";

export const isReleased = (host: string): boolean => isListedForRelease(host, process.env[releaseVariable]);
