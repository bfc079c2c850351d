/** Tests Preflight's load balancer checks: API access, reload warnings, and servers that cannot be taken out of service. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { BalancerFacts } from "../../providers/cluster/haproxy/facts.ts";
import type { Change, World } from "../../providers/engine/model/world.ts";
import { HaproxyConfig } from "../../providers/formats/haproxy/config.ts";
import { type ResultWithMessages, preflightTexts as judge } from "../support/preflight.ts";
import {
  masterAddress,
  mastersOf,
  removalPlanOf,
  replaceOrThrow,
  withBalancer,
  withHaproxyConfig,
} from "../support/world.ts";

const [lb0, lb1] = ["lb-0.example.com", "lb-1.example.com"];
const four = mastersOf(4);
const { world, change } = removalPlanOf(4, [3]);
const entry = change.settings.loadBalancers[lb0];
assert.ok(entry?.kind === "haproxy");
const lb0Settings = entry;
const resultFor = (state: World, wanted: Change = change): ResultWithMessages => judge(state, wanted, four);
const lb = (patch: Partial<BalancerFacts>, name = lb0): World => withBalancer(world, name, patch);
const declared = (more: object): Change => ({
  ...change,
  settings: {
    ...change.settings,
    loadBalancers: { ...change.settings.loadBalancers, [lb0]: { ...lb0Settings, ...more } },
  },
});

describe("the API through a load balancer", () => {
  const summary = `The API does not respond through the load balancer ${lb0}.`;
  const remedy = `Repair the load balancer. If it serves the API at another address, set \`openshift-masters:loadBalancers.${lb0}.api\` to that host:port.`;
  it("gets a temporary refusal with advice if it does not respond", () => {
    const { refusals, transient } = resultFor(
      lb({ through: { ready: false, asked: "/healthz/ready", seen: "HTTP 503" } }),
    );
    assert.deepEqual(
      [refusals, transient],
      [[], [`${summary} The check of /healthz/ready at 192.168.55.5:8443 failed: HTTP 503. ${remedy}`]],
    );
  });
  it("gets a temporary refusal if nothing listens on the port", () => {
    const { refusals, transient } = resultFor(
      lb({ listening: false, through: { ready: false, asked: "/healthz/ready", seen: "HTTP no answer" } }),
    );
    assert.deepEqual(
      [refusals, transient],
      [
        [],
        [`${summary} This program looked for the API at 192.168.55.5:8443, but nothing is listening there. ${remedy}`],
      ],
    );
  });
  it("does not count as working if it responds but haproxy does not own the port", () =>
    assert.match(
      resultFor(lb({ listening: false })).transient.join(),
      /at 192\.168\.55\.5:8443, but nothing is listening there/,
    ));
  it("is reported with haproxy's bind address if that differs from the probed address", () => {
    const elsewhere = withHaproxyConfig(lb({ listening: false }), lb0, (text) =>
      replaceOrThrow(text, "bind *:8443", "bind 10.0.0.9:443"),
    );
    assert.match(
      resultFor(elsewhere).transient.join(),
      /nothing is listening there\. haproxy binds 10\.0\.0\.9:443 in \/etc\/haproxy\/haproxy\.cfg line \d+\. Repair the load balancer/,
    );
  });
  it("is probed at the address in the `api` setting", () =>
    assert.match(
      resultFor(
        lb({ through: { ready: false, asked: "/readyz", seen: "HTTP 500" } }),
        declared({ api: "api.example.com:443" }),
      ).transient.join(),
      /does not respond through .* The check of \/readyz at api\.example\.com:443 failed: HTTP 500\. haproxy binds \*:8443 in/,
    ));
});

describe("a systemd unit that does not run haproxy is refused", () => {
  for (const program of ["/usr/bin/docker", "/usr/bin/podman", "/usr/sbin/haproxy-systemd-wrapper", "/opt/nohaproxy"])
    it(program, () =>
      assert.deepEqual(resultFor(lb({ program })).refusals, [
        `The service haproxy on the load balancer ${lb0} does not run haproxy directly. The systemd unit runs ${program}. This program can only manage a haproxy that the unit runs directly. ` +
          `If another unit runs haproxy directly, set \`service\` to that unit in \`openshift-masters:loadBalancers.${lb0}\`. ` +
          "If haproxy runs in a container, use `kind: command` in that entry. You then provide the commands that add and remove a master. See docs/load-balancers.md#another-load-balancer.",
      ]),
    );
  for (const program of ["haproxy", "/usr/sbin/haproxy", "/opt/rh/rh-haproxy18/root/usr/sbin/haproxy"])
    it(`${program} is accepted as haproxy`, () => assert.deepEqual(resultFor(lb({ program })).refusals, []));
  it("control characters in the program's name are escaped", () =>
    assert.match(resultFor(lb({ program: "/tmp/\x1b[2J" })).refusals.join(), /runs \/tmp\/\\x1b\[2J\. This program/));
});

describe("warnings about reloads", () => {
  const notes = (state: World, name = lb0): string[] => resultFor(state).notes.filter((note) => note.includes(name));
  it("there is no note if the workers keep the sockets", () =>
    assert.deepEqual([notes(world), notes(world, lb1)], [[], []]));
  it("there is a note without workers and without `expose-fd listeners`", () =>
    assert.deepEqual(notes(lb({ isMasterWorker: false })), [
      `Reloading haproxy on ${lb0} may drop connections. To prevent that, add \`expose-fd listeners\` to its \`stats socket\` line. haproxy 2.6.12-1+deb12u1 may need this option because it does not run in master-worker mode (-W or -Ws).`,
    ]));
  it("there is no note with `expose-fd listeners`, unless that line is commented out", () => {
    assert.deepEqual(notes(lb({ isMasterWorker: false }, lb1), lb1), []);
    const commented = withHaproxyConfig(lb({ isMasterWorker: false }), lb0, (text) =>
      replaceOrThrow(text, "    stats socket", "    # stats socket /x expose-fd listeners\n    stats socket"),
    );
    assert.equal(notes(commented).length, 1);
  });
  it("there is no note if the configuration has `master-worker`", () => {
    const changedWorld = withHaproxyConfig(lb({ isMasterWorker: false }), lb0, (text) =>
      replaceOrThrow(text, "    daemon\n", "    master-worker\n"),
    );
    assert.deepEqual(notes(changedWorld), []);
  });
  for (const version of ["1.5.18", "1.5-dev22-1a34d57", "1.7.14"])
    it(`haproxy ${version} drops connections on reload, with or without workers`, () => {
      for (const isMasterWorker of [true, false])
        assert.deepEqual(notes(lb({ version, isMasterWorker })), [
          `haproxy ${version} on ${lb0} drops connections when it reloads, so some requests may fail.`,
        ]);
    });
  for (const version of ["2.6.0", "2.6.12", "2.10.1", "3.0.1"])
    it(`haproxy ${version} with workers reloads without dropping connections`, () =>
      assert.deepEqual(notes(lb({ version })), []));
  for (const version of ["1.8.4", "1.10.1", "2.5.9"])
    it(`haproxy ${version} with workers gets a note unless it has \`expose-fd listeners\``, () => {
      assert.deepEqual(notes(lb({ version }, lb1), lb1), []);
      assert.match(notes(lb({ version })).join(), /add `expose-fd listeners` .* because it is older than 2\.6\./);
    });
  it("without statistics, a note says that only the API is checked", () =>
    assert.deepEqual(notes(lb({ stats: undefined })), [
      `No haproxy stats socket responds on ${lb0}, so the run cannot see whether each server is UP. The run only verifies that the API responds through this load balancer.`,
    ]));
});

describe("each remaining master must be removable from its pools for a restart", () => {
  const conditional = (text: string): string =>
    text.replace(/( {4}server {6}master1 .*\n)/, ".if defined(X)\n$1.endif\n");
  const refusal = (name: string) =>
    new RegExp(
      `^${name.replaceAll(".", "\\.")}: The haproxy server line of master-1\\.example\\.com is in a conditional block\\. Location: /etc/haproxy/haproxy\\.cfg line \\d+ \\(backend atomic-openshift-api\\)\\. .* Move the server line out of the conditional block\\.$`,
    );
  it("a line between .if and .endif is refused if disabling it needs a reload", () => {
    const { refusals } = resultFor(withHaproxyConfig(world, lb0, conditional));
    assert.equal(refusals.length, 1);
    assert.match(refusals[0] ?? "", refusal(lb0));
  });
  it("such a line is accepted if the stats socket has admin level", () =>
    assert.deepEqual(resultFor(withHaproxyConfig(world, lb1, conditional)).refusals, []));
  it("such a line is refused despite an admin socket if haproxy runs several processes", () => {
    const { refusals } = resultFor(
      withHaproxyConfig(world, lb1, (text) =>
        replaceOrThrow(conditional(text), "    daemon\n", "    daemon\n    nbproc 2\n"),
      ),
    );
    assert.match(refusals.join("\n"), refusal(lb1));
  });
  it("such a line is accepted if no host leaves, because nothing restarts", () =>
    assert.deepEqual(
      judge(withHaproxyConfig(world, lb0, conditional), removalPlanOf(4, []).change, four).refusals,
      [],
    ));
  it("the only server of a pool is refused once, whether it would be drained or disabled", () => {
    const alone = `backend other\n    server a ${masterAddress(1)}:8443 check\n`;
    for (const balancer of [lb0, lb1]) {
      const { refusals } = resultFor(withHaproxyConfig(world, balancer, (text) => text + alone));
      assert.equal(refusals.length, 1, refusals.join("\n"));
      assert.match(refusals[0] ?? "", /^master-1\S+ would be the only master in backend other on lb-\d/);
    }
  });
});

describe("haproxy's configuration check", () => {
  it("lists all configuration files when it fails", () => {
    const files = ["/etc/haproxy/a.cfg", "/etc/haproxy/b.cfg"];
    const state = withBalancer(world, lb0, ({ config }) => ({
      valid: false,
      checkOutput: "[ALERT] b.cfg:3",
      config: new HaproxyConfig(
        config.files.flatMap((only) => [
          { ...only, path: files[0] ?? "" },
          { ...only, path: files[1] ?? "", text: "" },
        ]),
      ),
    }));
    assert.deepEqual(resultFor(state).refusals, [
      `The current haproxy configuration on ${lb0} is invalid. haproxy rejects ${files.join(", ")}: [ALERT] b.cfg:3. Fix the haproxy configuration, then try again.`,
    ]);
  });
});

describe("a server that was taken out of service at run time", () => {
  const withStatus = (status: string, text = (whole: string) => whole): World =>
    withBalancer(withHaproxyConfig(world, lb1, text), lb1, ({ stats }) => ({
      stats: (stats ?? []).map((row) => (row.server === "master1" ? { ...row, status } : row)),
    }));
  const notesText = (state: World): string => resultFor(state).notes.join();
  for (const status of ["MAINT", "DRAIN"])
    it(`in state ${status} gets a note that a reload puts it back into service`, () => {
      assert.match(
        notesText(withStatus(status)),
        /On lb-1\.example\.com, the server master1 in backend atomic-openshift-api was disabled at runtime only, so the next reload of haproxy enables it again\. .* add `disabled` to its line in \/etc\/haproxy\/haproxy\.cfg/,
      );
      assert.deepEqual(resultFor(withStatus(status)).refusals, []);
    });
  it("gets no note if the file disables it too, or if it is in service", () => {
    assert.doesNotMatch(
      notesText(
        withStatus("MAINT", (text) =>
          replaceOrThrow(text, "192.168.55.12:8443 check", "192.168.55.12:8443 check disabled"),
        ),
      ),
      /at runtime/,
    );
    assert.doesNotMatch(notesText(world), /at runtime/);
  });
});
