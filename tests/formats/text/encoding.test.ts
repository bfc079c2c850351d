import assert from "node:assert/strict";
import { isUtf8 } from "node:buffer";
import { it } from "node:test";
import { jsonText } from "../../../commands/command-line.ts";
import { escapeForPulumi, hideProperties } from "../../../providers/engine/lifecycle/provider.ts";
import { HaproxyConfig } from "../../../providers/formats/haproxy/config.ts";
import { publicServerLines } from "../../../providers/formats/haproxy/recorded-lines.ts";
import { decodeText, encodeText } from "../../../providers/formats/text/encoding.ts";
import { escapeControls, quote } from "../../../providers/formats/text/quote.ts";
import { sha256Hex } from "../../../providers/formats/text/sha256.ts";
import { fc } from "../../support/fast-check.ts";

/** The bytes at which UTF-8's rules change. */
const edgeBytes = Buffer.from("000a7f808f909fa0bfc0c1c2dfe0e1ecedeeeff0f1f3f4f5ff", "hex");
const piece = fc.oneof(
  fc.uint8Array({ maxLength: 4 }),
  fc.array(fc.constantFrom(...edgeBytes), { maxLength: 4 }).map((bytes) => Buffer.from(bytes)),
  fc.string({ unit: "binary", maxLength: 2 }).map((text) => Buffer.from(text)),
);

it("keeps every byte and the hash, and reads valid UTF-8 as UTF-8", () => {
  const keepsBytes = fc.property(fc.array(piece, { maxLength: 4 }), (pieces) => {
    const bytes = Buffer.concat(pieces);
    const text = decodeText(bytes);
    assert.deepEqual([encodeText(text), sha256Hex(text)], [bytes, sha256Hex(bytes)]);
    assert.equal(text === bytes.toString(), isUtf8(bytes));
  });
  fc.assert(keepsBytes, { numRuns: 2000 });
});

it("decodes as Python's surrogateescape does", () => {
  for (const [hex, text] of Object.entries({
    fc20c385: "\udcfc Å",
    efbbbf41: "\ufeffA",
    e282c3bc: "\udce2\udc82ü",
    c080: "\udcc0\udc80",
    edb3bc: "\udced\udcb3\udcbc",
    f4908080: "\udcf4\udc90\udc80\udc80",
    f09f9280fc: "\u{1f480}\udcfc",
  })) {
    assert.equal(decodeText(Buffer.from(hex, "hex")), text);
    assert.equal(encodeText(text).toString("hex"), hex);
  }
});

it("keeps an invalid byte out of pages, JSON, the state and scripts", () => {
  const [text, shown] = ["Z\udcfcrich \u{1f480}", "Z\\xfcrich \u{1f480}"];
  assert.equal(escapeControls(text), shown);
  assert.deepEqual(JSON.parse(jsonText([text])), [shown]);
  assert.deepEqual(escapeForPulumi({ [text]: [text] }), { [shown]: [shown] });
  assert.deepEqual(hideProperties({ notes: [text] }, ["notes"]), { __notes: [shown] });
  assert.throws(() => quote(text), { message: /not valid UTF-8.*Z\\xfcrich/s });
});

it("stores only the hash of a server line with an invalid byte, which could not be restored exactly", () => {
  const line = "  server m1 192.168.55.12:8443 cookie Z\udcfcrich";
  const config = new HaproxyConfig([{ path: "haproxy.cfg", text: `backend api\n${line}\n` }]);
  const stored = publicServerLines(config, [{ name: "m1", addresses: ["192.168.55.12"] }]);
  assert.equal(stored["haproxy.cfg backend api"]?.split("\n")[1], `~${sha256Hex(line).slice(0, 4)}`);
});
