import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { findOwnEndpoint, livenessEndpoints } from "../../../providers/formats/etcd/manifest.ts";
import { Refusal } from "../../../providers/formats/text/refusal.ts";

const host = { name: "master-1.example.com", addresses: ["192.168.55.12"] };
const url = "https://192.168.55.12:2379";

/** Builds the manifest as openshift-ansible writes it. */
const manifest = (command: readonly string[]): string => `apiVersion: v1
kind: Pod
metadata: { name: master-etcd, namespace: kube-system }
spec:
  hostNetwork: true
  containers:
  - name: etcd
    command: ["/bin/sh", "-c"]
    args:
    - |
      set -o allexport
      source /etc/etcd/etcd.conf
      exec etcd --endpoints https://not.this:2379
    livenessProbe:
      exec:
        command:
${command.map((word) => `        - ${JSON.stringify(word)}\n`).join("")}
`;
/** A YAML alias bomb, in which each line expands to ten times the previous line. */
const aliasBomb = ["a: &a [x]", ..."b c d e f g h i".split(" ")].reduce((text, key, n, all) => {
  const before = (all[n - 1] ?? "a").slice(0, 1);
  return `${text}\n${key}: &${key} [${Array.from({ length: 10 }, () => `*${before}`).join(", ")}]`;
});
const stock = (endpoints: string) =>
  manifest(["etcdctl", "--cert-file", "/etc/etcd/peer.crt", "--endpoints", endpoints, "cluster-health"]);

describe("finds the endpoints of the liveness probe", () => {
  const cases: [string, string, string[]][] = [
    ["the option and its value as two arguments", stock(url), [url]],
    ["the option and its value as one argument", manifest(["etcdctl", `--endpoints=${url}`, "cluster-health"]), [url]],
    [
      "the option inside a shell command",
      manifest(["sh", "-c", `ETCDCTL_API=3 etcdctl --endpoints "${url}" endpoint health`]),
      [url],
    ],
    ["several", stock(`${url},https://b:2379`), [url, "https://b:2379"]],
    ["none", manifest(["true"]), []],
    ["the option without its value", manifest(["etcdctl", "--endpoints"]), []],
    ["no probe", "spec: { containers: [{ name: etcd }] }", []],
    ["no containers", "kind: Pod\n", []],
    ["an empty file", "", []],
    ["a command that is not a list", "spec: {containers: [{livenessProbe: {exec: {command: {a: --endpoints}}}}]}", []],
    ["a number as an argument", "spec: {containers: [{livenessProbe: {exec: {command: [7, --endpoints, 7]}}}]}", []],
  ];
  for (const [what, yaml, endpoints] of cases) test(what, () => assert.deepEqual(livenessEndpoints(yaml), endpoints));
});

describe("finds the host's own endpoint", () => {
  const cases: [string, string, string | undefined][] = [
    ["its address", url, url],
    ["its name", "https://master-1.example.com:2379", "https://master-1.example.com:2379"],
    ["its address among others", `https://192.168.55.13:2379,${url}`, url],
    ["127.0.0.1 is ignored", "https://127.0.0.1:2379", undefined],
    ["localhost is ignored", "https://localhost:2379", undefined],
    ["[::1] is ignored", "https://[::1]:2379", undefined],
    ["another port is kept", "https://192.168.55.12:4001", "https://192.168.55.12:4001"],
  ];
  for (const [what, named, value] of cases) test(what, () => assert.equal(findOwnEndpoint(stock(named), host), value));

  test("matches an IPv6 address in any notation", () => {
    const ipv6 = { name: "m", addresses: ["fd00::1"] };
    assert.equal(findOwnEndpoint(stock("https://[FD00:0::1]:2379"), ipv6), "https://[FD00:0::1]:2379");
  });

  for (const other of [
    "https://192.168.55.120:2379",
    "https://192.168.55.13:2379",
    "https://master-1.example.com.evil:2379",
    "https://192.168.55.12@evil:2379",
    "https://192.168.55.12:2379;reboot",
    "$(reboot)",
    "192.168.55.12:2379",
  ])
    test(`refuses the endpoint ${other}`, () =>
      assert.throws(() => findOwnEndpoint(stock(other), host), {
        name: "Refusal",
        message:
          /^The liveness probe of etcd .* connects to .*, but master-1\.example\.com has the address 192\.168\.55\.12\. .* set its `--endpoints` option/,
      }));
  test("refuses invalid YAML", () => assert.throws(() => findOwnEndpoint("a: [\n", host), Refusal));
  test("refuses aliases that expand a few lines to a billion nodes", () =>
    assert.throws(() => findOwnEndpoint(aliasBomb, host), Refusal));
});
