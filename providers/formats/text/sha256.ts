import { createHash } from "node:crypto";
import { encodeText } from "./encoding.ts";

/** A text is hashed as the bytes that `encodeText` writes. */
export const sha256Hex = (content: string | Uint8Array): string =>
  createHash("sha256")
    .update(typeof content === "string" ? encodeText(content) : content)
    .digest("hex");
