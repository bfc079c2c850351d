import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { parseYamlMapping } from "../../providers/formats/config-yaml.ts";
import { livenessEndpoints } from "../../providers/formats/etcd/manifest.ts";
import { readVariableFile } from "../../providers/formats/inventory/yaml/read.ts";
import { maskedDiff } from "../../providers/formats/masked-file.ts";
import { clientUrls, dropMasterFromConfig, parseMasterSettings } from "../../providers/formats/master-config.ts";
import { parseYamlValue } from "../../providers/formats/parse-yaml.ts";
import { cpuMilliseconds } from "../support/cpu-time.ts";
import { fileFactsOf } from "../support/world.ts";
import { largeYamlInventory } from "./inventory/large.ts";
import { editInventory } from "./inventory/one-file.ts";

const host = { name: "master-1.example.com", addresses: [] };
const edit = (text: string): string => editInventory(text, "yaml", [host]).text;
const masterLine = "    master-1.example.com:\n";
/** The variables start at line 3. */
const withVariables = (variables: string): string => `all:\n  vars:\n${variables}\n  hosts:\n    m0:\n${masterLine}`;

describe("YAML that libyaml reads, although the standard forbids it", () => {
  // The values are those that PyYAML gives with libyaml.
  const forms: [written: string, value: unknown][] = [
    ["[{\n      'name': 'staff'\n    }]", [{ name: "staff" }]],
    ["[\n    a,\n    b\n    ]", ["a", "b"]],
    ["{\nhosts: a,\n  b: [c\nd]\n}", { hosts: "a", b: ["c d"] }],
    ["[a, # comment\n  b]", ["a", "b"]],
    ['"a\n    b: c"', "a b: c"],
    ["'a\n\n# b\n  hosts:'", "a\n# b hosts:"],
    ['"a"# comment', "a"],
  ];
  for (const [written, value] of forms)
    it(`is read, and kept by an edit: ${JSON.stringify(written)}`, () => {
      const variables = `    x: ${written}\n    ansible_user: root`;
      const expected = { top: { x: value, ansible_user: "root" } };
      for (const read of [parseYamlValue, parseMasterSettings, (text: string) => parseYamlMapping("f", text)])
        assert.deepEqual(read(`top:\n${variables}\n`), expected);
      assert.equal(readVariableFile(variables).variables.get("ansible_user")?.text, "root");
      for (const text of [withVariables(variables), withVariables(variables).replaceAll("\n", "\r\n")])
        assert.equal(edit(text), text.replace(/ {4}master-1.*\r?\n/, ""));
      const config = `top:\n${variables}\netcdClientInfo:\n  urls:\n  - https://m0:2379\n`;
      assert.equal(dropMasterFromConfig(`${config}  - https://${host.name}:2379\n`, host, 1).text, config);
    });

  it("does not show the rest of a quoted secret as a key in a diff", () => {
    const text = `all:\n  hosts:\n    m0:\n${masterLine}      password: "a\n    CANARY: b"\n`;
    const diff = maskedDiff({ before: fileFactsOf("hosts.yml", text), after: edit(text) }, "yaml");
    assert.match(diff, /master-1/);
    assert.doesNotMatch(diff, /CANARY/);
  });

  it("is refused with the line to indent while the file has another error, which is reported next", () => {
    const text = withVariables("    x: [{\n      a: b\n    }]\n    y: @");
    assert.throws(() => edit(text), /line 5 is not valid YAML.*indent all its later lines further than its key/s);
    assert.throws(() => edit(text.replace("}]", " }]")), /line 6 is not valid YAML/);
    assert.doesNotMatch(edit(text.replace("@", "z")), /master-1/);
  });

  it("is refused if a bracket or quote is never closed", () => {
    assert.throws(() => edit(withVariables("    x: [a,")), /line 4 is not valid YAML.*check that it is closed/s);
    assert.throws(() => edit(withVariables('    x: "a')), /is not valid YAML.*check that it is closed/s);
  });
});

describe("YAML aliases", () => {
  const nested = (first: string, wrap: (aliases: string) => string, depth = 9): string =>
    Array.from({ length: depth + 1 }, (_, n) => {
      const value = n === 0 ? first : wrap(`*a${n - 1}, `.repeat(9));
      return `    a${n}: &a${n} ${value}`;
    }).join("\n");
  const list = (aliases: string): string => `[${aliases}]`;
  const merge = (aliases: string): string => `{ <<: [${aliases}] }`;
  const endless: [name: string, variables: string, problem: string][] = [
    ["nested lists", nested("[x]", list), "expand to too many values"],
    ["nested merge keys", nested("{ x: 1 }", merge), "expand to too many values"],
    ["nested merge keys of an empty mapping", nested("{}", merge), "expand to too many values"],
    ["a list that contains itself", "    a: &a [*a]", "inside its own value"],
    ["a mapping that merges itself", "    a: &a { <<: *a }", "inside its own value"],
  ];
  for (const [name, variables, problem] of endless)
    it(`are refused with a line by every reader: ${name}`, () => {
      const text = withVariables(variables);
      for (const read of [edit, readVariableFile, clientUrls, livenessEndpoints, () => parseYamlMapping("f", text)])
        assert.throws(() => read(text), new RegExp(`line \\d.*${problem}`, "s"));
      assert.equal(parseMasterSettings(text), undefined);
      assert.throws(() => parseYamlValue(text, { logLevel: "silent", merge: true }), /Unresolved alias|Merge sources/);
    });

  it("are accepted once there are fewer of them", () => {
    assert.doesNotMatch(edit(withVariables(nested("[x]", list, 3))), /master-1/);
  });

  it("name the nearest anchor above them", () => {
    assert.deepEqual(parseYamlValue("[&a 1, *a, &b [*a], &a 2, *a, *b]"), [1, 1, [1], 2, 2, [1]]);
  });

  it("may share one value among all nodes of a stack", () => {
    const { nodes } = parseYamlMapping("f", `login: &a { user: root }\nnodes: [${"{ <<: *a }, ".repeat(500)}]`);
    assert.deepEqual(nodes, Array<unknown>(500).fill({ user: "root" }));
  });

  it("take no longer than variables that are written out", () => {
    const [written, aliased] = [largeYamlInventory(1000), largeYamlInventory(1000, "aliases")];
    const limit = 2 * cpuMilliseconds(Number.MAX_VALUE, () => edit(written));
    assert.ok(cpuMilliseconds(limit, () => edit(aliased)) < limit);
  });
});
