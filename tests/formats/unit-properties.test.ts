/** The output of `systemctl show` comes from a host, so no INI syntax in it may take effect. */
import assert from "node:assert/strict";
import { it } from "node:test";
import { parseUnitProperties } from "../../providers/formats/unit-properties.ts";

const parsed = (output: string) => Object.fromEntries(parseUnitProperties(output));

it("parses properties with either line ending", () => {
  assert.deepEqual(parsed("LoadState=loaded\r\nMainPID=77\nBoundBy=\n"), {
    LoadState: "loaded",
    MainPID: "77",
    BoundBy: "",
  });
});

it("keeps values exactly as printed", () => {
  const escaped = [String.raw`a\x2db.service`, String.raw`a\\b\;`, '"active"', "'{}'", "'", "\x1b[0m"];
  for (const value of [...escaped, "true", "false", "null", "active;x", "a #b", " active ", "a=b"])
    assert.deepEqual(parsed(`Id=${value}\n`), { Id: value });
});

it("ignores sections, arrays and other lines", () => {
  const output = "a=null\n[a.b]\nId=x\nId[]=y\n Id=z\n;Id=z\nId\n__proto__=z\nFailed to get properties: a=b\n";
  assert.deepEqual(parsed(output), { a: "null", Id: "x" });
});
