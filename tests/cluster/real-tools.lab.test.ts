/** Runs the scripts for masters and nodes with the real ss, ps, pgrep, curl, getent and logger, over IPv4 and IPv6. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { resolveThere } from "../../commands/init/ansible-machine.ts";
import { endBackOff } from "../../providers/actions/static-pods/apply-new-pod.ts";
import { parseServerAddresses, storageServersProbe } from "../../providers/cluster/api/storage.ts";
import { enterEtcdCommand } from "../../providers/cluster/etcd/command.ts";
import { renameEtcdDataScript } from "../../providers/cluster/etcd/shell.ts";
import { parseReadiness } from "../../providers/cluster/host/facts.ts";
import { fitnessProbe, parseFitnessFacts } from "../../providers/cluster/host/fitness.ts";
import { hostPatterns } from "../../providers/cluster/host/patterns.ts";
import { apiSocketShell, listenerPidCommand } from "../../providers/cluster/host/probe.ts";
import { parseFramedOutput } from "../../providers/cluster/host/sections.ts";
import { hostLeftoversScript, parseHostLeftovers } from "../../providers/cluster/leftovers/host-files.ts";
import { clusterDnsName } from "../../providers/cluster/master/first-start.ts";
import { masterProbe } from "../../providers/cluster/master/probe.ts";
import { restartRequestedAt } from "../../providers/cluster/master/restart-annotation.ts";
import { masterPaths } from "../../providers/cluster/paths.ts";
import { awaitStopScript } from "../../providers/cluster/recovery/host-scripts.ts";
import { openPortsProbe, parseOpenPorts } from "../../providers/cluster/recovery/survey-scripts.ts";
import { ifKnown } from "../../providers/formats/facts.ts";
import { sh } from "../../providers/formats/text/quote.ts";
import type { RemoteHost } from "../../providers/remote/host/host.ts";
import { inspectLockScript, lockPath } from "../../providers/remote/lock/script.ts";
import { parseLockFacts } from "../../providers/remote/lock/status.ts";
import { localRunner } from "../../providers/remote/machine/local-host.ts";
import { maxJournalLineBytes } from "../../providers/remote/record/entries.ts";
import { journalScript } from "../../providers/remote/record/journal-script.ts";
import { resolveScript } from "../../providers/resources/master-return/new-machine/apply-first-start.ts";
import { waitUntil } from "../remote/until.ts";
import { PrivateHost, fixtureTool } from "../support/private-host.ts";
import { decodeProbeOutput } from "../support/world.ts";

/** For scripts that use many other programs. */
const withAllTools = (script: string): string => `PATH=$PATH:/usr/sbin:/usr/bin\n${script}`;
const nowInSeconds = (): number => Math.floor(Date.now() / 1000);

function asRemoteHost(host: PrivateHost): RemoteHost {
  const run: RemoteHost["run"] = (script, options) => localRunner.run(host.command(script), options);
  return { name: "m0", ask: run, run } as RemoteHost;
}

describe("with the real tools", { concurrency: true }, () => {
  for (const [bound, listens, other] of [
    ["0.0.0.0:8443", "0.0.0.0:8443", undefined],
    ["[::]:8443", "[::]:8443", undefined],
    ["192.0.2.5:8443", "192.0.2.5:8443", "192.0.2.6:8443"],
    ["192.0.2.5:8443", "0.0.0.0:8443", undefined],
    // Go's programs listen on such an address with `bindNetwork: tcp`.
    ["192.0.2.5:8443", "[::ffff:192.0.2.5]:8443", "[fd00::6]:8443"],
    ["[FD00::5]:8443", "[fd00::5]:8443", "[fd00::6]:8443"],
  ] as const)
    it(`a master's API for ${bound} on ${listens} is found, with its process and start time`, async (t) => {
      const host = await PrivateHost.start(t);
      await host.write(masterPaths.masterConfig, `servingInfo:\n  bindAddress: "${bound}"\n`);
      const findPid = (): Promise<string> => host.output(apiSocketShell + listenerPidCommand("8443"));
      if (other !== undefined) await host.startApi("here", other);
      assert.equal(await findPid(), "");

      const before = nowInSeconds();
      const pid = await host.startApi("here", listens, "192.0.2.6:8444", "0.0.0.0:18443");
      assert.equal(await findPid(), `${pid}\n`);
      host.fake("systemctl", ":");
      const probed = nowInSeconds();
      const script = masterProbe({ address: "192.0.2.5", backupFolder: "/run/backup" });
      const sections = parseFramedOutput(await host.output(withAllTools(script)));
      const rows = sections.lines("started").map((line) => line.split(" ").map(Number));
      assert.deepEqual(
        rows.map((row) => row.slice(0, 2)),
        [8443, 8444].map((port) => [port, pid]),
      );
      // The script reads the clock before the ages, so its own duration makes a start look earlier.
      const earliest = before - (nowInSeconds() - probed) - 1;
      for (const [, , since = 0] of rows) assert.ok(since >= earliest && since <= probed + 1, `${since} ${before}`);
      assert.equal(parseReadiness(sections.text("ready")).ready, true);
    });

  it("only a run's own edit shows that the API or flanneld has not loaded its file", async (t) => {
    const host = await PrivateHost.start(t);
    const files = [masterPaths.masterConfig, masterPaths.flanneld];
    await host.startApi("here", "0.0.0.0:8443");
    host.fake("systemctl", "echo 'ActiveEnterTimestamp=Mon 2020-01-06 10:00:00 UTC'");
    host.fake("ps", "echo 3600");
    for (const path of files) await host.write(path, "edited: true\n");
    const probe = async (): Promise<string[]> => {
      const script = masterProbe({ address: "192.0.2.5", backupFolder: "/run/backup" });
      const sections = parseFramedOutput(await host.output(withAllTools(script)));
      return [sections.text("config-at-start"), sections.text("stale:flanneld")];
    };
    assert.deepEqual(await probe(), ["", ""]);
    for (const run of ["270101-aaaaaa", "270101-bbbbbb"])
      for (const path of files) await host.write(`${path}.before-${run}`, `run: ${run}\n`);
    assert.match((await probe()).join(), /^\d{10}\nrun: 270101-aaaaaa\n,stale\n$/);
  });

  for (const address of ["192.0.2.5", "[fd00::5]"])
    it(`etcd on ${address} is reached, entered and awaited, and keeps its data until it stops`, async (t) => {
      const host = await PrivateHost.start(t, ["nsenter"]);
      await host.write("/run/etcd/member/db", "data");
      await host.startApi("here", `${address}:12379`);
      const pid = await host.startApi("here", `${address}:2379`);
      const endpoints = [`${address}:2379`, `${address}:2380`];
      const isCutOff = async (endpoint: string): Promise<boolean | undefined> => {
        const query = { paths: [], pods: false, mounts: false, files: [], peers: [`https://${endpoint}`] };
        return parseFitnessFacts(await host.output(withAllTools(fitnessProbe(query))), query).isCutOff;
      };
      assert.deepEqual(await Promise.all(endpoints.map(isCutOff)), [undefined, true]);
      assert.deepEqual(parseOpenPorts(await host.output(openPortsProbe(endpoints)), endpoints).open, [endpoints[0]]);
      // Only etcd's process has the original PATH.
      assert.equal(
        await host.output(`PATH=$PATH:/elsewhere; ${enterEtcdCommand} sh -c 'echo "$PATH"'`),
        `${host.at("bin")}\n`,
      );

      const rename = renameEtcdDataScript(["/run/etcd/member"], ".removed", "/run/etcd.yaml");
      assert.deepEqual(await host.run(rename), {
        code: 1,
        stdout: "",
        stderr: "etcd may still be running: port 2379 is still open\n",
      });
      const stopOnWait = `sleep() { ! kill ${pid} 2>/dev/null || echo waited; command sleep "$1"; }\n`;
      assert.match(await host.output(stopOnWait + awaitStopScript([8443, 2379])), /^(?:waited\n)+$/);
      assert.equal(await host.output(`${rename}\ncat /run/etcd/member.removed/db`), "data");
    });

  for (const [what, name, isListening, isReplaced] of [
    ["is replaced if only etcdctl runs", "etcdctl", false, true],
    ["stays if etcd is starting", "etcd", false, false],
    ["stays if a program with another name has etcd's port", "etcd-3.2", true, false],
  ] as const)
    it(`etcd's pod ${what}`, async (t) => {
      const host = await PrivateHost.start(t);
      const manifest = `root${masterPaths.pods}/etcd.yaml`;
      host.file(manifest, "kind: Pod\nmetadata:\n  name: master-etcd\n");
      await host.background(sh`${host.fake(name, "echo listening; sleep 600; :")}`);
      if (isListening) await host.startApi("here", "192.0.2.5:2379");
      assert.equal(await endBackOff(asRemoteHost(host), "run", "etcd.yaml", host.at("root")), undefined);
      assert.equal(restartRequestedAt(host.read(manifest)) > 0, isReplaced);
    });

  it("names are resolved to their IPv4 and IPv6 addresses", async (t) => {
    const host = await PrivateHost.start(t, ["wc", "find", "mktemp"]);
    assert.equal(await host.output(resolveScript(1)), "unresolved\n");
    const both = ["192.0.2.11", "192.0.2.12", "fd00::12"];
    const lines = [...both.map((ip) => `${ip} api.example.com`), "fd00::7 six.example.com", "192.0.2.7 four"];
    await host.write("/etc/hosts", `${lines.join("\n")}\n192.0.2.1 ${clusterDnsName}\n`);
    assert.equal(await host.output(resolveScript(1)), "resolved\n");
    assert.deepEqual(
      await Promise.all(["four", "six.example.com", "gone"].map((name) => resolveThere(asRemoteHost(host), name))),
      ["192.0.2.7", "fd00::7", undefined],
    );

    const servers = ["api.example.com", "gone.example.com"].map((name) => ({ protocol: "NFS", host: name }));
    const storage = await host.output(storageServersProbe([{ servers, glusterEndpoints: [] }]) ?? "");
    assert.deepEqual(
      [...(ifKnown(parseServerAddresses(storage))?.resolved ?? [])].map(([name, ips]) => [name, [...ips].sort()]),
      [["api.example.com", both]],
    );

    const secret = "LABCANARYsweep";
    for (const [name, server] of Object.entries({
      node: "https://api.example.com:8443",
      bootstrap: "'https://gone.example.com'",
      "by-address": "https://192.0.2.5:8443",
    }))
      host.file(
        `root/etc/origin/node/${name}.kubeconfig`,
        `clusters:\n- cluster:\n    server: ${server}\nuser: ${secret}\n`,
      );
    host.file(`root${masterPaths.masterConfig}`, "masterPublicURL: https://six.example.com\n");
    const leftovers = await host.output(hostLeftoversScript([hostPatterns("m3", "192.0.2.13")], host.at("root")));
    assert.deepEqual(parseHostLeftovers(leftovers, ["m3"]).api, [
      { name: "api.example.com", addresses: both },
      { name: "six.example.com", addresses: ["fd00::7"] },
    ]);
    assert.doesNotMatch(decodeProbeOutput(leftovers), new RegExp(secret));
  });

  for (const [address, peer] of [
    ["192.0.2.11", /^192\.0\.2\.11:9000$/],
    ["[fd00::11]", /^\[?fd00::11\]?:9000$/],
  ] as const)
    it(`the lock holder's connection to ${address} is found, with its timer`, async (t) => {
      const host = await PrivateHost.start(t, ["flock", "find", "ln"]);
      await host.startApi("elsewhere", `${address}:9000`);
      await host.write(lockPath, "someone\n");
      // Under this name, socat is an ancestor of the holder that has a connection, as sshd is.
      await host.output(sh`ln -s ${fixtureTool("socat")} /run/sshd`);
      const holder = host.fake("holder", sh`exec 9>>${lockPath}; flock 9; echo listening >&2; exec sleep 600`);
      await host.background(sh`/run/sshd ${`TCP:${address}:9000,keepalive`} ${`EXEC:${holder}`}`);
      // find has the file open too, and has exited when the script looks at it, so there is an error message.
      const facts = parseLockFacts((await host.run(inspectLockScript)).stdout);
      assert.ok(facts.state === "held");
      assert.equal(facts.connection?.state, "ESTAB");
      assert.match(facts.connection.peer, peer);
      assert.match(facts.connection.timer, /^keepalive,\w+,0$/);
    });

  it("each audit line reaches syslog as one message with our tag", async (t) => {
    const host = await PrivateHost.start(t, ["logger", "mount", "touch", "socat"]);
    await host.output(`mkdir /run/dev && touch /run/dev/null && mount --bind /dev/null /run/dev/null &&
      mount --rbind /run/dev /dev; socat -u UNIX-RECV:/dev/log "CREATE:$HERE/syslog" >/dev/null 2>&1 &
      until [ -S /dev/log ]; do kill -0 $! || exit; sleep 0.05; done`);
    const lines = [`{"run":"a","what":"it's $HOME \\n 100%"}`, `{"run":"${"b".repeat(maxJournalLineBytes - 10)}"}`];
    await host.output(journalScript(lines, "failed"));
    await waitUntil(() => host.read("syslog").includes('b"}'));
    assert.deepEqual(host.read("syslog").split(/<\d+>\w{3} [ \d]\d [\d:]{8} openshift-masters: /), ["", ...lines]);
  });
});
