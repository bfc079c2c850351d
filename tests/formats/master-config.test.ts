import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { parse } from "yaml";
import {
  addClientUrl,
  clientUrls,
  dropMasterFromConfig,
  dropNoProxy,
  masterCountOf,
} from "../../providers/formats/master-config.ts";
import { fc } from "../support/fast-check.ts";
import { samples } from "../support/samples.ts";

const fixture = (name: string): string => readFileSync(new URL(`../fixtures/${name}`, import.meta.url), "utf8");
const stock = fixture("master-config.yaml");
const host = { name: "master-3.example.com", addresses: ["192.168.55.21"] };

test("removes the URL and sets the count in the default file, and changes nothing else", () => {
  const { text, dropped } = dropMasterFromConfig(stock, host, 3);
  assert.equal(
    text,
    stock.replace("  - https://master-3.example.com:2379\n", "").replace("masterCount: 4", "masterCount: 3"),
  );
  assert.deepEqual(dropped, ["https://master-3.example.com:2379"]);
  assert.deepEqual(dropMasterFromConfig(text, host, 3), { text, dropped: [] });
  assert.deepEqual([clientUrls(text).length, masterCountOf(text)], [3, 3]);
});

test("preserves CRLF line endings", () => {
  const crlf = stock.replaceAll("\n", "\r\n");
  assert.equal(
    dropMasterFromConfig(crlf, host, 3).text,
    dropMasterFromConfig(stock, host, 3).text.replaceAll("\n", "\r\n"),
  );
});

const urls = (list: string): string => `etcdClientInfo:\n  urls:${list}\nlast: 1 # end\n`;
const CASES: [what: string, before: string, after: string][] = [
  [
    "comments on other lines are kept",
    "\n  # all\n  - https://a:1 # a\n  # gone\n  - https://192.168.55.21:2379 # c\n  # b\n  - https://b:1\n  # tail",
    "\n  # all\n  - https://a:1 # a\n  # gone\n  # b\n  - https://b:1\n  # tail",
  ],
  [
    "the first item, deeper, quoted",
    "\n    -   \"https://192.168.55.21:2379\"\n    -   'https://a:1'",
    "\n    -   'https://a:1'",
  ],
  [
    "two URLs of one host",
    "\n  - https://192.168.55.21:2379\n  - https://a:1\n  - https://MASTER-3.example.com:2379",
    "\n  - https://a:1",
  ],
  [
    "192.168.55.210 is kept",
    "\n  - https://192.168.55.210:2379\n  - https://a:1",
    "\n  - https://192.168.55.210:2379\n  - https://a:1",
  ],
  ["flow style, first item", " [https://192.168.55.21:2379, https://a:1]", " [https://a:1]"],
  [
    "flow style, middle item",
    " [ https://a:1, 'https://192.168.55.21:2379', https://b:1 ] # x",
    " [ https://a:1, https://b:1 ] # x",
  ],
  ["flow style, last item", " [https://a:1, https://192.168.55.21:2379]", " [https://a:1]"],
  [
    "multi-line flow style",
    " [\n    https://a:1, # a\n    https://192.168.55.21:2379, # c\n    https://b:1\n  ]",
    " [\n    https://a:1, # a\n    https://b:1\n  ]",
  ],
  [
    "multi-line flow style, last item",
    " [\n    https://a:1,\n    https://192.168.55.21:2379\n  ]",
    " [\n    https://a:1\n  ]",
  ],
  [
    "an anchored list",
    " &etcd\n  - https://a:1\n  - https://192.168.55.21:2379\nsame: *etcd",
    " &etcd\n  - https://a:1\nsame: *etcd",
  ],
  ["no list", "", ""],
];
for (const [what, before, after] of CASES) {
  test(what, () => assert.equal(dropMasterFromConfig(urls(before), host, 3).text, urls(after)));
}

test("ignores duplicates of keys that it does not edit", () => {
  const twice = (text: string) => `admissionConfig: {}\n${urls(text)}admissionConfig:\n  pluginConfig: {}\n`;
  assert.equal(
    dropMasterFromConfig(twice("\n  - https://a:1\n  - https://192.168.55.21:2379"), host, 3).text,
    twice("\n  - https://a:1"),
  );
});

test("removes a URL with the host's short name, unless another host has the same short name", () => {
  assert.equal(
    dropMasterFromConfig(urls("\n  - https://master-0:2379\n  - https://master-3:2379"), host, 3).text,
    urls("\n  - https://master-0:2379"),
  );
  const alike = urls("\n  - https://master-3.other.example.com:2379\n  - https://master-3:2379");
  assert.equal(dropMasterFromConfig(alike, host, 3).text, alike);
  // Here the other host is listed by its short name, and this host by its address.
  const both = urls("\n  - https://master-3:2379\n  - https://192.168.55.21:2379");
  assert.equal(
    dropMasterFromConfig(both, host, 3, ["master-0.example.com", "master-3.other.example.com"]).text,
    urls("\n  - https://master-3:2379"),
  );
});

test("does not edit no_proxy if it refers to NO_PROXY, or the reverse", () => {
  for (const follows of ["no_proxy=$NO_PROXY", 'export no_proxy="${NO_PROXY}" # as above'])
    assert.equal(
      dropNoProxy(`NO_PROXY=.svc,master-0.example.com,master-3.example.com\n${follows}\n`, host).text,
      `NO_PROXY=.svc,master-0.example.com\n${follows}\n`,
    );
});

test("edits a file that is written as JSON", () => {
  const json =
    '{"etcdClientInfo": {"urls": ["https://a:1","https://192.168.55.21:2379"]}, "kubernetesMasterConfig": {"masterCount": 4}}';
  assert.equal(
    dropMasterFromConfig(json, host, 3).text,
    '{"etcdClientInfo": {"urls": ["https://a:1"]}, "kubernetesMasterConfig": {"masterCount": 3}}',
  );
});

test("removes the last item of a file without a final newline", () => {
  assert.equal(
    dropMasterFromConfig("etcdClientInfo:\n  urls:\n  - https://a:1\n  - https://192.168.55.21:1", host, 3).text,
    "etcdClientInfo:\n  urls:\n  - https://a:1\n",
  );
});

test("keeps the anchor and comment of masterCount, and does not add the key if it is absent", () => {
  assert.equal(
    dropMasterFromConfig("kubernetesMasterConfig:\n  masterCount: &n 4 # four\n", host, 3).text,
    "kubernetesMasterConfig:\n  masterCount: &n 3 # four\n",
  );
  assert.equal(
    dropMasterFromConfig('kubernetesMasterConfig:\n  masterCount: "4" # four\n', host, 3).text,
    'kubernetesMasterConfig:\n  masterCount: "3" # four\n',
  );
  assert.deepEqual(dropMasterFromConfig("kubernetesMasterConfig: {}\n", host, 3).dropped, []);
  assert.equal(masterCountOf("a: 1\n"), undefined);
  assert.equal(masterCountOf("kubernetesMasterConfig:\n"), undefined);
});

const REFUSED: [what: string, yaml: string, message: RegExp][] = [
  ["an empty file", "", /not a YAML mapping/],
  ["a list", "- a\n", /not a YAML mapping/],
  ["two documents", "a: 1\n---\nb: 1\n", /line 2: The file contains more than one YAML document/],
  ["a syntax error", 'a: 1\nb: "x\n', /line [23]: The file is not valid YAML/],
  [
    "a duplicate of the key to edit",
    `${urls("\n  - https://a:1")}etcdClientInfo: {}\n`,
    /The key etcdClientInfo is set more than once/,
  ],
  ["the list twice", urls("\n  - https://a:1\n  urls: []"), /line 2 and line 4: The key urls is set more than once/],
  [
    "no URL left",
    urls("\n  - https://192.168.55.21:2379"),
    /line 3: Removing \S+ would leave etcdClientInfo.urls empty/,
  ],
  [
    "no URL left in a flow-style list",
    urls(" [https://master-3.example.com:1, https://192.168.55.21:2379]"),
    /line 2: Removing \S+ would leave/,
  ],
  ["an alias in the list", `u: &u https://a:1\n${urls("\n  - *u\n  - https://192.168.55.21:2379")}`, /line 4: .*alias/],
  ["an alias for the list", `u: &u [https://a:1]\n${urls(" *u")}`, /line 3: urls is a YAML alias/],
  [
    "a merge key",
    "b: &b {urls: [https://a:1]}\netcdClientInfo:\n  <<: *b\n",
    /line 3: .* YAML merge key \(<<\), but no `urls` key of its own/,
  ],
  [
    "a merge key of YAML 1.1",
    "%YAML 1.1\n---\nb: &b {urls: [https://a:1]}\netcdClientInfo:\n  <<: *b\n",
    /line 5: .* `urls` may come from the merge key/,
  ],
  ["an anchored URL", urls("\n  - https://a:1\n  - &x https://192.168.55.21:2379"), /line 4: .*anchor/],
  ["a number in the list", urls("\n  - 1"), /line 3: .*not a plain URL/],
  ["a string instead of the list", urls(" https://a:1"), /line 2: .*not a list/],
  ["comments around the comma", urls(" [https://a:1, # x\n    https://192.168.55.21:2379]"), /line 3: .*comments/],
  ["a count in words", "kubernetesMasterConfig:\n  masterCount: four\n", /line 2: .*whole number/],
  ["a count by alias", "n: &n 4\nkubernetesMasterConfig:\n  masterCount: *n\n", /line 3: masterCount is a YAML alias/],
];
for (const [what, yaml, message] of REFUSED) {
  test(`refuses ${what}`, () => assert.throws(() => dropMasterFromConfig(yaml, host, 3), { name: "Refusal", message }));
}

test("for any layout, removes only the URL, keeps the other lines, and is idempotent", () => {
  const url = fc.nat(25).map((n) => `https://192.168.55.${n}:2379`);
  const layout = fc.constantFrom("block", "indented", "flow", "commented");
  fc.assert(
    fc.property(
      fc.array(url, { maxLength: 6 }),
      layout,
      fc.constantFrom("\n", "\r\n"),
      fc.integer({ min: 1, max: 9 }),
      (list, form, eol, count) => {
        const file = (all: readonly string[]): string =>
          stock.replace(/ urls:\n(?: {2}- .*\n)+/, ` urls:${laidOut(all, form)}\n`).replaceAll("\n", eol);
        const all = ["https://a:1", ...list];
        const { text } = dropMasterFromConfig(file(all), host, count);
        assert.equal(
          text,
          file(all.filter((each) => each !== "https://192.168.55.21:2379")).replace(
            "masterCount: 4",
            `masterCount: ${count}`,
          ),
        );
        assert.deepEqual(clientUrls(text), (parse(text) as { etcdClientInfo: { urls: string[] } }).etcdClientInfo.urls);
        assert.deepEqual(dropMasterFromConfig(text, host, count), { text, dropped: [] });
      },
    ),
    { numRuns: samples(500) },
  );
});

function laidOut(all: readonly string[], form: string): string {
  if (form === "flow") return ` [${all.join(", ")}]`;
  const [head, tail] = form === "indented" ? ['\n      - "', '"'] : ["\n  - ", form === "commented" ? " # c" : ""];
  return all.map((url) => head + url + tail).join("");
}

test("removes only exact matches of the host from NO_PROXY", () => {
  const env = fixture("master.env");
  const { text, dropped } = dropNoProxy(env, host);
  assert.equal(text, env.replace("192.168.55.21,", "").replace(",master-3.example.com", ""));
  assert.deepEqual(dropped, ["192.168.55.21", "master-3.example.com"]);
  assert.deepEqual(dropNoProxy(text, host), { text, dropped: [] });
});

test("edits no_proxy as well, which may become empty", () => {
  const { text, dropped } = dropNoProxy(
    "export no_proxy='192.168.55.21'\nNO_PROXY=.example.com,192.168.55.21/32",
    host,
  );
  assert.equal(text, "export no_proxy=''\nNO_PROXY=.example.com,192.168.55.21/32");
  assert.deepEqual(dropped, ["192.168.55.21"]);
});

for (const [before, after] of [
  [
    "  urls:\n  - https://a:2379 # first\nkind: x\n",
    "  urls:\n  - https://a:2379 # first\n  - https://b:2379\nkind: x\n",
  ],
  ["  urls:\r\n    - 'https://a:2379'", "  urls:\r\n    - 'https://a:2379'\r\n    - 'https://b:2379'"],
  ['  urls: ["https://a:2379"]\n', '  urls: ["https://a:2379", "https://b:2379"]\n'],
] as const)
  test(`adds a URL in the style of the last item: ${JSON.stringify(before)}`, () => {
    assert.equal(addClientUrl(`etcdClientInfo:\n${before}`, "https://b:2379"), `etcdClientInfo:\n${after}`);
  });
