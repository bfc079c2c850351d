/** Works with a host's paths as text, without following links. */
import { posix } from "node:path";

/** Returns an absolute path without `.`, `..`, or repeated and trailing slashes. A relative path starts at `folder`. */
export const resolveHostPath = (path: string, folder = "/"): string => posix.resolve("/", folder, path);

export const parentFolder = (path: string): string => path.replace(/\/[^/]*$/, "") || "/";

export const isWithin = (folder: string, path: string): boolean => path === folder || path.startsWith(`${folder}/`);
