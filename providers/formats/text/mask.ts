/** Masks likely secrets in free text, such as a program's output. For a file's lines, use `../masked-file.ts`. */

const secretWord =
  "(?:pass(?:word|phrase|wd)?|secret|token|auth(?:entication|orization)?|encryption|credential|private|api_?key|bindpw)";

const secretAssignment = new RegExp(
  String.raw`(?<![\w.-])(["']?[\w.-]*${secretWord}[\w.-]*["']?(?:\s*[:=]\s*|\s+))("(?:\\.|[^"\\])*(?:"|$)|'[^']*(?:'|$)|\S.*?(?=\s+[\w.-]+=|$))`,
  "gi",
);

/** Masks likely secrets (`bindPassword: x`, passwords in URLs, long base64). It errs toward masking too much. */
export function maskLine(line: string): string {
  if (/-----BEGIN|^[+\- ]?\s*[A-Za-z0-9+/=]{60,}$/.test(line)) return `${line.slice(0, 1)}[masked]`;
  return line
    .replace(/:\/\/\S+/g, (url) => url.replace(/^:\/\/.*@/, "://[masked]@"))
    .replace(/[A-Za-z0-9+/=]{60,}/g, "[masked]")
    .replace(secretAssignment, "$1[masked]");
}

/** The query or the user part of a URL can be a credential. If an `@` follows a `?`, any part may be a password. */
export function withoutCredentials(url: string): string {
  const [upToHost = "", scheme = ""] = /^(?!file:)([^/]*\/\/).*@/s.exec(url) ?? [];
  return scheme + (upToHost.includes("?") ? "[masked]" : url.slice(upToHost.length).replace(/\?.*/s, ""));
}
