/**
 * Converts between a file's bytes and its text. Every file is read as UTF-8. A byte that is invalid there, as in a Latin-1
 * comment, becomes a lone surrogate (0xFC becomes U+DCFC), so no byte is lost. This is Python's `surrogateescape`.
 */

/** Matches a multi-byte character as RFC 3629 defines it, or else one invalid byte. */
const nonAsciiBytes =
  /(?:[\xc2-\xdf]|\xe0[\xa0-\xbf]|\xed[\x80-\x9f]|(?:[\xe1-\xec\xee\xef]|\xf0[\x90-\xbf]|[\xf1-\xf3][\x80-\xbf]|\xf4[\x80-\x8f])[\x80-\xbf])[\x80-\xbf]|[\x80-\xff]/g;

export const decodeText = (bytes: Uint8Array): string =>
  Buffer.from(bytes)
    .toString("latin1")
    .replace(nonAsciiBytes, (match) =>
      match.length > 1 ? Buffer.from(match, "latin1").toString() : String.fromCharCode(0xdc00 + match.charCodeAt(0)),
    );

/** The inverse of `decodeText`. `latin1` writes each character's low byte, which is what a surrogate stands for. */
export const encodeText = (text: string): Buffer =>
  Buffer.from(
    text.replace(/[^\0-\x7f\udc80-\udcff]/gu, (character) => Buffer.from(character).toString("latin1")),
    "latin1",
  );

/** Writes each invalid byte as `\xNN`. Use it for text that goes anywhere but back into a file. */
export const showInvalidBytes = (text: string): string =>
  text.replace(/[\udc80-\udcff]/gu, (byte) => `\\x${(byte.charCodeAt(0) - 0xdc00).toString(16)}`);
