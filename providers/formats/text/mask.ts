/** Detects and masks likely secrets in a line of text. */

const secretWord =
  "(?:pass(?:word|phrase|wd)?|secret|token|auth(?:entication|orization)?|encryption|credential|private|api_?key|bindpw)";
export const isSecretKey = (key: string): boolean => new RegExp(secretWord, "i").test(key);

const secretAssignment = new RegExp(
  String.raw`(?<![\w.-])(["']?[\w.-]*${secretWord}[\w.-]*["']?(?:\s*[:=]\s*|\s+))("(?:\\.|[^"\\])*(?:"|$)|'[^']*(?:'|$)|\S.*?(?=\s+[\w.-]+=|$))`,
  "gi",
);

/** Masks likely secrets (`bindPassword: x`, passwords in URLs, long base64). It errs toward masking too much. */
export function maskLine(line: string): string {
  if (/-----BEGIN|^[+\- ]?\s*[A-Za-z0-9+/=]{60,}$/.test(line)) return `${line.slice(0, 1)}[masked]`;
  return line
    .replace(/(:\/\/[^\s/:@]*:)[^\s@]+@/g, "$1[masked]@")
    .replace(/[A-Za-z0-9+/=]{60,}/g, "[masked]")
    .replace(secretAssignment, "$1[masked]");
}
