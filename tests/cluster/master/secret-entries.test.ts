/** Lists encryption keys and users with real shells. */
import assert from "node:assert/strict";
import { after, it } from "node:test";
import { parse } from "yaml";
import { framesOf } from "../../../providers/cluster/host/sections.ts";
import { parseProfile, profileProbe } from "../../../providers/cluster/master/profile.ts";
import { maskKeys, parseMaskedKeys } from "../../../providers/cluster/master/secret-entries.ts";
import { FakeShellHost, shells } from "../../support/fake-host.ts";

const host = new FakeShellHost(["sha256sum"]);
after(() => host.remove());

const config = `kind: EncryptionConfig
resources:
- resources: [secrets]
  providers:
  - aescbc:
      keys:
      - name: key2
        secret: HIDDEN+2/a==
      - { secret: 'HIDDEN1', name: "key1" } # was HIDDEN0
  - identity: {}
`;
const keysIn = (text: string) => parseMaskedKeys(maskKeys(text));

for (const shell of shells) {
  const entriesIn = async (kind: "keyFiles" | "userFiles", text: string) => {
    const path = host.file("it's secret", text);
    const query = { certificates: [], secrets: [], images: [], [kind]: [path] };
    const { stdout } = await host.run(profileProbe(query), shell);
    assert.doesNotMatch(framesOf(stdout).join(), /HIDDEN/);
    return parseProfile(stdout, query).entries?.[path];
  };

  it(`${shell}: finds the same keys however the file is written, and sends no secret`, async () => {
    const folded = config.replace("secret: H", "secret: |\n          H");
    for (const text of [`\uFEFF---\n${config}`.replaceAll("\n", " \r\n"), JSON.stringify(parse(config)), folded])
      for (const keys of [await entriesIn("keyFiles", text), keysIn(text)]) assert.deepEqual(keys, keysIn(config));
    assert.equal(await entriesIn("keyFiles", config.replace("secret: H", "secret H")), undefined);
  });

  it(`${shell}: lists users, and tells their passwords apart`, async () => {
    const before = await entriesIn("userFiles", "ann:HIDDEN1\nbob:HIDDEN2\n");
    const later = await entriesIn("userFiles", "\uFEFFann:HIDDEN1\r\n\r\n#eve:HIDDEN\r\nHIDDEN\r\nbob:HIDDEN3");
    assert.deepEqual(
      later?.map(({ name, value }, at) => `${name} ${value === before?.[at]?.value}`),
      ["ann true", "bob false"],
    );
  });
}

it("tells keys apart by secret, name, provider and resource", () => {
  assert.deepEqual(
    keysIn(config)?.map(({ name }) => name),
    ["key2", "key1", ""],
  );
  for (const word of ["HIDDEN", "key2", "aescbc", "secrets"])
    assert.notEqual(keysIn(config.replace(word, "other"))?.[0]?.value, keysIn(config)?.[0]?.value);
});

it("leaves out the keys that the API server never tries", () => {
  for (const added of ["      - { name: key1, secret: x }\n", "  - aescbc: { keys: [{ name: key3, secret: x }] }\n"])
    assert.deepEqual(keysIn(config.replace("  - identity", `${added}$&`)), keysIn(config));
});
