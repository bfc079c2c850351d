import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { chooseEtcd, parseEtcdBinaries, type EtcdBinary } from "../../../providers/cluster/etcd/binaries.ts";

const parseLines = (...lines: string[]): EtcdBinary[] => parseEtcdBinaries(lines.join("\n"));
const etcdAndCtl = (version: string, folder = "/usr/bin"): string[] => [
  `etcd ${version} ${folder}/etcd`,
  `etcdctl ${version} ${folder}/etcdctl`,
];
const allPrograms = (version: string, folder: string): string[] => [
  ...etcdAndCtl(version, folder),
  `etcdutl ${version} ${folder}/etcdutl`,
];
const chooseFrom = (cluster: string, ...lines: string[]) => chooseEtcd(parseLines(...lines), cluster, "this machine");

describe("parsing the list of binaries", () => {
  test("accepts only well-formed lines", () => {
    const [etcd, ...more] = parseLines(
      "etcd 3.4.23 /opt/a b/etcd",
      "vim 1.0.0 /usr/bin/vim",
      "etcd 3.4.1 etcd",
      "etcdctl",
      "",
    );
    assert.deepEqual(etcd, { program: "etcd", version: "3.4.23", path: "/opt/a b/etcd" });
    assert.deepEqual(more, []);
  });
  test("leaves the version empty if it is invalid", () => {
    for (const version of ["-", "3.4", "3.x.1", "3.4.1.2", "99999.1.1"])
      assert.equal(parseLines(`etcd ${version} /e`)[0]?.version, "", version);
    assert.equal(parseLines("etcd 3.6.0-rc.1+x /e")[0]?.version, "3.6.0-rc.1+x");
  });
  test("skips a path with control characters", () => assert.deepEqual(parseLines("etcd 3.4.1 /a\u001b[31m/etcd"), []));
});

describe("selecting an etcd version", () => {
  const acceptedCases: [string, string, string[], { version: string; etcd: string; restorer: string }][] = [
    [
      "the same release",
      "3.4.23",
      etcdAndCtl("3.4.23"),
      { version: "3.4.23", etcd: "/usr/bin/etcd", restorer: "/usr/bin/etcdctl" },
    ],
    [
      "an older patch version",
      "3.4.23",
      etcdAndCtl("3.4.1"),
      { version: "3.4.1", etcd: "/usr/bin/etcd", restorer: "/usr/bin/etcdctl" },
    ],
    [
      "a later minor version",
      "3.2.32",
      etcdAndCtl("3.4.23"),
      { version: "3.4.23", etcd: "/usr/bin/etcd", restorer: "/usr/bin/etcdctl" },
    ],
    [
      "the closest of several versions, in any folder",
      "3.4.0",
      [...etcdAndCtl("3.3.9", "/a"), ...allPrograms("3.10.0", "/b"), ...allPrograms("3.5.2", "/c")],
      { version: "3.5.2", etcd: "/c/etcd", restorer: "/c/etcdutl" },
    ],
    [
      "etcdutl from 3.6 on",
      "3.4.0",
      allPrograms("3.6.5", "/b"),
      { version: "3.6.5", etcd: "/b/etcd", restorer: "/b/etcdutl" },
    ],
    [
      "the etcdctl in the same folder as etcd is preferred",
      "3.4.0",
      ["etcdctl 3.4.9 /usr/bin/etcdctl", ...etcdAndCtl("3.4.23", "/opt/etcd")],
      { version: "3.4.23", etcd: "/opt/etcd/etcd", restorer: "/opt/etcd/etcdctl" },
    ],
    [
      "a later version with its tools, if the closer version has none",
      "3.4.0",
      ["etcd 3.4.23 /a/etcd", ...allPrograms("3.5.0", "/b")],
      { version: "3.5.0", etcd: "/b/etcd", restorer: "/b/etcdutl" },
    ],
  ];
  for (const [what, cluster, lines, wanted] of acceptedCases)
    test(what, () => {
      const { etcdctl, ...rest } = chooseFrom(cluster, ...lines) as { etcdctl: string };
      assert.deepEqual(rest, wanted);
      assert.equal(etcdctl, wanted.etcd.replace(/etcd$/, "etcdctl"));
    });

  const refusedCases: [string, string, string[], string][] = [
    [
      "none",
      "3.4.23",
      [],
      "etcd was not found on this machine. Install etcd 3.4 or a later 3.x version on this machine",
    ],
    [
      "an etcd that reports no version",
      "3.4.23",
      ["etcd - /e"],
      "etcd was not found on this machine. Install etcd 3.4 or a later 3.x version on this machine",
    ],
    [
      "an older etcd",
      "3.4.23",
      etcdAndCtl("3.3.1"),
      "etcd 3.3.1 on this machine is older than the cluster's etcd 3.4.23. Install etcd 3.4 or a later 3.x version on this machine",
    ],
    [
      "versions are compared as numbers: 3.9 is older than 3.10",
      "3.10.0",
      etcdAndCtl("3.9.9"),
      "etcd 3.9.9 on this machine is older than the cluster's etcd 3.10.0. Install etcd 3.10 or a later 3.x version on this machine",
    ],
    [
      "a different major version",
      "3.4.23",
      etcdAndCtl("4.4.0"),
      "etcd 4.4.0 on this machine is a different major version than the cluster's etcd 3.4.23. Install etcd 3.4 or a later 3.x version on this machine",
    ],
    [
      "no etcdctl",
      "3.4.23",
      ["etcd 3.4.23 /e", "etcdctl 3.5.0 /c"],
      "this machine has etcd 3.4.23, but no matching etcdctl. Install etcdctl 3.4.23 on this machine",
    ],
    [
      "3.6 without etcdutl",
      "3.4.23",
      etcdAndCtl("3.6.0"),
      "this machine has etcd 3.6.0, but no matching etcdctl and etcdutl. Install etcdctl and etcdutl 3.6.0 on this machine",
    ],
  ];
  for (const [what, cluster, lines, reason] of refusedCases)
    test(what, () => assert.deepEqual(chooseFrom(cluster, ...lines), { why: reason }));

  test("refuses an invalid cluster version", () =>
    assert.throws(() => chooseFrom("3", ...etcdAndCtl("3.4.23")), {
      name: "Refusal",
      message: /Expected a version such as 3\.4\.23, but got "3"/,
    }));
});
