/** Works with a host's paths as text, without following links. */

/** Returns an absolute path without `.`, `..`, or repeated and trailing slashes. A relative path starts at `folder`. */
export function resolveHostPath(path: string, folder = "/"): string {
  const parts: string[] = [];
  for (const part of (path.startsWith("/") ? path : `${folder}/${path}`).split("/"))
    if (part === "..") parts.pop();
    else if (part !== "" && part !== ".") parts.push(part);
  return `/${parts.join("/")}`;
}

export const parentFolder = (path: string): string => path.replace(/\/[^/]*$/, "") || "/";

export const isWithin = (folder: string, path: string): boolean => path === folder || path.startsWith(`${folder}/`);
