/**
 * Retires the master that holds both CAs, going from four masters to three, in two scenarios.
 * - The master is alive, and hands the CAs over directly. A dozen faults of every kind are injected: for example,
 * pulumi is killed just before the etcd removal and during the rolling restart, and the removal's response is lost
 * together with the leaving host. Afterwards, its etcd rejoins with a certificate that the new holder signed.
 * - The master is dead, and the CAs are taken from an encrypted archive. The new holder signs a member's certificate,
 * and the dead machine comes back.
 */
import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { readFileSync, readdirSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { before, describe, test } from "node:test";
import { generateX25519Identity, identityToRecipient } from "age-encryption";
import { containerName, podman } from "../../lab/hosts.ts";
import { resetLab } from "../../lab/lab.ts";
import { stackFiles } from "../../lab/stack.ts";
import { faultKinds, parseFaults } from "../../providers/remote/fault-injection/faults.ts";
import { controlPlaneProcesses, etcdOfApi } from "./control-plane.ts";
import {
  TestStack,
  labEtcdctl,
  assertSucceeded,
  cutLink,
  eventually,
  makeLeader,
  memberIdsOn,
  onlyWithAll,
  runScriptOn,
  testTranscript,
} from "./stack.ts";

const stayingAfterFirst = ["master-1", "master-2", "master-3"];
const [oldFirst, newFirst] = ["master-0", "master-1"];
const caLocations =
  "/etc/origin/master/ca.serial.txt /etc/etcd/ca /etc/etcd/generated_certs /etc/origin/logging /etc/origin/service-catalog";
/** Returns the names, owners, modes and hashes of the CAs' files on a host. */
const caFilesOn = async (host: string): Promise<string> =>
  (
    await runScriptOn(
      host,
      `find ${caLocations} -printf '%p %m %U:%G\\n' | sort; find ${caLocations} -type f -exec sha256sum {} + | sort -k2`,
    )
  ).output;

/**
 * Signs a member's certificate request on the new CA holder, as openshift-ansible does, and verifies the result against
 * the cluster's CA.
 */
async function sign(name: string, address: string): Promise<void> {
  const signed = await runScriptOn(
    newFirst,
    `set -e; cd /etc/etcd/generated_certs; mkdir -p new; cd new
    for kind in server peer; do
      openssl req -new -newkey rsa:2048 -nodes -keyout $kind.key -out $kind.csr -subj /CN=${name} 2>/dev/null
      printf 'basicConstraints=CA:FALSE\\nkeyUsage=digitalSignature,keyEncipherment\\nextendedKeyUsage=serverAuth,clientAuth\\nsubjectAltName=IP:${address},DNS:${name}\\n' >$kind.ext
      openssl ca -batch -notext -config /etc/etcd/ca/openssl.cnf -name etcd_ca -in $kind.csr -out $kind.crt -extfile $kind.ext 2>/dev/null
      openssl verify -CAfile /etc/etcd/ca.crt $kind.crt
    done`,
  );
  assert.equal(signed.output, "server.crt: OK\npeer.crt: OK\n");
}

/**
 * Captures the command lines and environments of all processes on this machine, including those of the lab's hosts,
 * while `work` runs.
 */
async function watchingProcesses<T>(work: () => Promise<T>): Promise<{ result: T; seen: string }> {
  const watcher = spawn("sh", ["-c", "while :; do ps axewwo args; sleep 0.3; done"], {
    stdio: ["ignore", "pipe", "ignore"],
  });
  let seen = "";
  watcher.stdout.setEncoding("latin1").on("data", (part: string) => (seen += part));
  try {
    return { result: await work(), seen };
  } finally {
    watcher.kill();
  }
}

/** The faults for each `up`: first those that the run recovers from, and last the one that stops it. */
const interruptions = {
  full: ["MasterBackup:backup:in:disk-full"],
  killed: [
    "NodeDrain:cordon:in:lose-answer",
    "StaticPods:disable-manifest:in:drop-link",
    "EtcdMembership:remove-member:before:kill-engine",
  ],
  unheard: ["EtcdMembership:remove-member:in:lose-answer"],
  hanging: ["EtcdMembership:edit:in:hang"],
  orphaned: ["EtcdMembership:edit:after:kill-provider"],
  failing: ["MasterConfig:edit:in:fail"],
  restarting: ["MasterConfig:edit:in:lose-answer"],
  ending: [
    "FlannelNetwork:restart-flannel:in:lose-answer",
    "NodeRemoval:stop-node-service:in:lose-answer",
    "NodeRemoval:delete-node:in:lose-answer",
  ],
} as const;

describe("a live first master, with a dozen interruptions by every kind of fault", () => {
  let stack: TestStack;
  let before0: string;
  let serial: string;
  let ids: string[];

  before(async () => {
    await resetLab({ masters: 4 });
    // With etcd 3.2, a leader's pod is stopped before its member is removed. Another test covers that.
    await makeLeader("master-1", "master-2", "master-3");
    stack = await TestStack.create("first-alive");
    assertSucceeded(await stack.up());
    before0 = await caFilesOn(oldFirst);
    serial = (await runScriptOn(oldFirst, "cat /etc/origin/master/ca.serial.txt")).output;
    ids = await memberIdsOn(newFirst);
    assert.match(before0, /\/etc\/etcd\/ca\/ca\.key/);
  });

  test("the preview shows the handover with its source, target and serial, and refuses nothing", async () => {
    stack.drop(oldFirst);
    const seen = await stack.preview();
    assertSucceeded(seen);
    assert.match(seen.output, /\[CertificateAuthority\].*master-1\.example\.com: .*etcd/);
    assert.match(seen.output, /\[CertificateAuthority\].*ca\.serial\.txt/);
    assert.equal((await runScriptOn(newFirst, "ls /etc/etcd/ca 2>&1")).code, 2);
  });

  test("the injected faults include every kind", () => {
    const kinds = new Set(
      Object.values(interruptions).flatMap((faults) => parseFaults(faults.join()).map(({ kind }) => kind)),
    );
    assert.deepEqual([...kinds].toSorted(), [...faultKinds].toSorted());
  });

  test("a full disk during the first backup stops the run before anything but backups, and leaves no partial archive", async () => {
    const all = [oldFirst, ...stayingAfterFirst];
    const backupsOn = async (host: string): Promise<string[]> =>
      (await runScriptOn(host, "ls -A /backup/*/")).output.split("\n");
    const before = (await Promise.all(all.map(backupsOn))).flat();
    const ran = await stack.meeting(interruptions.full, () => stack.up());
    assert.notEqual(ran.code, 0);
    const [, full = ""] =
      /(?:Creating|Preparing) .* on (master-\d)\.example\.com failed after [^]*(?:Check whether the disk is full|could not write to)/.exec(
        ran.output,
      ) ?? [];
    assert.ok(full !== "", ran.output.slice(-4000));
    const after = await backupsOn(full);
    for (const name of before.filter((old) => old.includes(full))) assert.ok(after.includes(name), `${name} is gone`);
    // The fault hits only the master's archive. etcd's backups run concurrently, and complete.
    const here = readdirSync(join(stackFiles.archive, `${full}.example.com`));
    for (const name of after.filter((found) => !before.includes(found)))
      assert.ok(name.startsWith("etcd-") && here.includes(name), `${name} is left`);
    const begun = [...ran.output.matchAll(/\[(\w+)\] \d+\/\d+ /g)].map(([, resource]) => resource);
    assert.deepEqual(new Set(begun), new Set(["MasterBackup", "EtcdSnapshot"]));
  });

  test("up hands both CAs over before anything else changes, and no key is exposed anywhere", async () => {
    const keys = (await runScriptOn(oldFirst, "cat /etc/etcd/ca/ca.key /etc/origin/master/ca.key")).output
      .split("\n")
      .filter((line) => /^[A-Za-z0-9+/=]{40,}$/.test(line));
    assert.ok(keys.length >= 2);
    const { result, seen } = await watchingProcesses(() => stack.killedBy(...interruptions.killed));
    assert.equal(
      (result.output.split("Diagnostics:")[0]?.match(/verified that the step took effect/g) ?? []).length,
      2,
    );
    assert.equal((await memberIdsOn(newFirst)).length, 4, "killed right before the removal");
    assert.match((await labEtcdctl(oldFirst, "endpoint health")).output, /is healthy/);
    assert.ok(result.output.indexOf("[CertificateAuthority] 1/") < result.output.indexOf("[LoadBalancerPool"));
    assert.match(result.output, /test[ -]restore|rehearsal/i);
    const state = execFileSync(
      "sh",
      ["-c", `find ${join(stackFiles.config, "..", "state-first-alive")} -type f -exec cat {} +`],
      {
        encoding: "latin1",
        maxBuffer: 2 ** 28,
      },
    );
    assert.ok(seen.length > 10_000 && state.length > 10_000);
    for (const [where, text] of Object.entries({
      seen,
      state,
      output: result.output,
      log: readFileSync(testTranscript, "utf8"),
    })) {
      for (const key of keys) assert.ok(!text.includes(key), `a line of a CA's key in ${where}`);
      assert.doesNotMatch(text, /LABCANARY/, where);
    }
  });

  test("if the removal's response is lost and the leaving host is cut off, the member is removed once and the rest is reported", async () => {
    let mend: (() => void) | undefined;
    const cut = (output: string) => {
      if (mend === undefined && /\[EtcdMembership\] \d+\/\d+ .*remove etcd member/.test(output))
        mend = cutLink(oldFirst);
    };
    try {
      const ran = await stack.meeting(interruptions.unheard, () => stack.watchedUp(cut));
      assert.ok(mend, "the host was cut off");
      assert.notEqual(ran.code, 0, ran.output.slice(-4000));
      assert.match(ran.output, /`etcdctl member remove` on master-\d\S+ gave no answer; reading the member list/);
      assert.match(ran.output, /etcd\.yaml[^]*master-0\.example\.com/);
      const left = await memberIdsOn(newFirst);
      assert.equal(left.length, 3);
      assert.ok(left.every((id) => ids.includes(id)));
    } finally {
      mend?.();
    }
    await eventually("the link is back", 60, async () => {
      const { code, output } = await runScriptOn(oldFirst, "true");
      return code === 0 ? undefined : output;
    });
  });

  test("a hanging command is stopped and read back but not repeated, and runs resume after a killed provider and a failure", async () => {
    const ended = async (faults: readonly string[], seen: RegExp) => {
      const ran = await stack.meeting(faults, () => stack.up());
      assert.notEqual(ran.code, 0, ran.output.slice(-4000));
      assert.match(ran.output, seen);
      assert.doesNotMatch(ran.output, /\[EtcdMembership\] \d+\/\d+ .*remove etcd member/);
    };
    await ended(
      interruptions.hanging,
      /A later check of the hosts found:\s+- The step has not taken effect[^]*Cause: Replacing \/etc\/etcd\/etcd\.conf on master-\d\.example\.com failed after [\d.]+ s: the command timed out \(limit: 3 s\)[^]*repeats the step only if it is still needed/,
    );
    await ended(interruptions.orphaned, /fault: kill-provider after EtcdMembership/);
    await ended(interruptions.failing, /Replacing \S+ on master-\d\.example\.com failed after [\d.]+ s: exit code 1/);
  });

  test("after a kill in the rolling restart, a plain up finishes despite three lost responses, and removes no member twice", async () => {
    const killed = await stack.meeting(interruptions.restarting, () =>
      stack.killedAt(/\[MasterConfig\] {6}master-2\.example\.com: restarting the API/),
    );
    assert.doesNotMatch(killed.output, /\[EtcdMembership\] \d+\/\d+ .*remove etcd member/);
    assertSucceeded(await stack.meeting(interruptions.ending, () => stack.up()));
    assert.match((await stack.up()).output, /19 unchanged/);
    const left = await memberIdsOn(newFirst);
    assert.equal(left.length, 3);
    assert.ok(left.every((id) => ids.includes(id)));
    for (const host of stayingAfterFirst)
      assert.match((await labEtcdctl(host, "endpoint health")).output, /is healthy/);
  });

  test("the end state is that of an undisturbed run, and no lock is left behind", async () => {
    const urls = stayingAfterFirst.map((host) => `https://${host}.example.com:2379`);
    for (const host of stayingAfterFirst) {
      const { output } = await runScriptOn(
        host,
        "cat /etc/etcd/etcd.conf /etc/origin/master/master-config.yaml /etc/origin/master/master.env /etc/sysconfig/flanneld",
      );
      assert.doesNotMatch(output, /master-0|192\.168\.55\.8[^0-9]/, host);
      assert.deepEqual(await etcdOfApi(host), urls, host);
      assert.equal((await runScriptOn(host, "flock -n /run/lock/openshift-masters.lock echo free")).output, "free\n");
    }
    for (const balancer of ["lb-0", "lb-1"]) {
      const { output } = await runScriptOn(
        balancer,
        "cat /etc/haproxy/haproxy.cfg; echo show stat | socat stdio /var/lib/haproxy/stats | grep ^atomic-openshift-api,master | cut -d, -f2,18",
      );
      assert.doesNotMatch(output, /master0|disabled/);
      assert.match(output, /master1,UP\nmaster2,UP\nmaster3,UP\n$/);
    }
    assert.doesNotMatch(readFileSync(stackFiles.inventory, "utf8"), /master-0/);
    assert.equal((await runScriptOn(newFirst, "oc get nodes -o name | wc -l")).output, "3\n");
    const retired = (
      await runScriptOn(
        oldFirst,
        `ls /etc/origin/node/pods; systemctl is-active origin-node; pidof ${controlPlaneProcesses}`,
      )
    ).output;
    assert.equal(retired, "disabled\ninactive\n");
  });

  test("the new holder has the same files, owners and modes, the other masters have the serial, and nothing is left over", async () => {
    assert.equal(await caFilesOn(newFirst), before0);
    for (const host of stayingAfterFirst)
      assert.equal((await runScriptOn(host, "cat /etc/origin/master/ca.serial.txt")).output, serial, host);
    for (const host of ["master-2", "master-3"])
      assert.equal((await runScriptOn(host, "ls -d /etc/etcd/ca 2>&1")).code, 2);
    for (const host of stayingAfterFirst) {
      const left = await runScriptOn(
        host,
        "find /etc /root /tmp /var/tmp -xdev -name '*openshift-masters*' -o -xdev -path '/etc/*hand*over*'",
      );
      assert.equal(left.output, "", host);
    }
    const outputs = await stack.outputs();
    assert.deepEqual(outputs["certificateAuthorities"], {
      openshift: "master-1.example.com",
      etcd: "master-1.example.com",
    });
  });

  test("the inventory lists the new holder first", () => {
    const inventory = readFileSync(stackFiles.inventory, "utf8");
    assert.match(inventory, /\[masters\]\nmaster-1\.example\.com\n/);
    assert.match(inventory, /\[etcd\]\nmaster-\[1:3\]\.example\.com\n/);
  });

  test("the retired machine can rejoin etcd with empty data and a certificate that the new holder signed", async () => {
    const [name, address] = ["master-0.example.com", "192.168.55.8"];
    await sign(name, address);
    await runScriptOn(
      newFirst,
      "cd /etc/etcd/generated_certs/new && tar -cf - server.crt server.key peer.crt peer.key | base64 -w0",
    ).then(async ({ output }) => {
      const put = await runScriptOn(
        oldFirst,
        `echo ${output.trim()} | base64 -d | tar -xf - -C /etc/etcd && mv /var/lib/etcd/member /var/lib/etcd.old && echo put`,
      );
      assert.equal(put.output, "put\n");
    });
    const added = await labEtcdctl(newFirst, `member add ${name} --peer-urls=https://${address}:2380`);
    assert.match(added.output, /ETCD_INITIAL_CLUSTER="([^"]+)"/);
    const cluster = /ETCD_INITIAL_CLUSTER="([^"]+)"/.exec(added.output)?.[1] ?? "";
    const start = await runScriptOn(
      oldFirst,
      `sed -i -e 's#^ETCD_INITIAL_CLUSTER=.*#ETCD_INITIAL_CLUSTER=${cluster}#' -e 's#^ETCD_INITIAL_CLUSTER_STATE=.*#ETCD_INITIAL_CLUSTER_STATE=existing#' /etc/etcd/etcd.conf
      systemd-run --unit=joined --property=EnvironmentFile=/etc/etcd/etcd.conf /usr/bin/etcd`,
    );
    assertSucceeded(start);
    await eventually("four healthy members", 60, async () => {
      const answers = await Promise.all(
        [oldFirst, ...stayingAfterFirst].map((host) => labEtcdctl(host, "endpoint health 2>&1")),
      );
      return answers.every(({ output }) => output.includes("is healthy"))
        ? undefined
        : answers.map(({ output }) => output).join("");
    });
    assert.equal((await labEtcdctl(newFirst, "member list")).output.trim().split("\n").length, 4);
  });

  test("the undeclared member is refused with the line to declare it, and nothing is left to do once it is removed manually", async () => {
    const id = (await memberIdsOn(newFirst)).find((id) => !ids.includes(id)) ?? "none";
    const refused = await stack.up();
    assert.notEqual(refused.code, 0);
    assert.match(
      refused.output.replace(/\s+/g, " "),
      new RegExp(
        `is a master of the cluster again\\. master-0\\.example\\.com \\(192\\.168\\.55\\.8\\) is not in the stack configuration, but it appears in: - etcd's member list \\(id ${id}\\) .*Add this entry .* master-0\\.example\\.com: \\{ address: 192\\.168\\.55\\.8 \\}`,
      ),
    );
    assert.equal((await memberIdsOn(newFirst)).length, 4);
    assert.match((await labEtcdctl(newFirst, `member remove ${id}`)).output, /removed from cluster/);
    await eventually("etcd of the retired machine has ended", 60, async () => {
      const { code } = await runScriptOn(oldFirst, "pidof etcd");
      return code === 0 ? "it runs" : undefined;
    });
    const ran = await stack.up();
    assertSucceeded(ran);
    assert.doesNotMatch(ran.output, /\[EtcdMembership\] \d+\/\d+ .*remove etcd member/);
    assert.equal((await memberIdsOn(newFirst)).length, 3);
  });
});

describe("a dead first master", onlyWithAll, () => {
  let stack: TestStack;
  let before0: string;

  before(async () => {
    await resetLab({ masters: 4 });
    stack = await TestStack.create("first-dead");
    const identity = await generateX25519Identity();
    const [key, open] = [join(stackFiles.config, "..", "backup.key"), join(stackFiles.config, "..", "backup.pub")];
    writeFileSync(key, `${identity}\n`, { mode: 0o600 });
    writeFileSync(open, `${await identityToRecipient(identity)}\n`);
    stack.edit((text) => text.replace("    keep: 7\n", `    keep: 2\n    encrypt: ${open}\n    identity: ${key}\n`));
    before0 = await caFilesOn(oldFirst);
    assertSucceeded(await stack.up());
    await podman("kill", containerName(oldFirst));
    stack.drop(oldFirst);
  });

  test("the local copies are encrypted, and still had a test restore", async () => {
    const { backups, snapshot } = (await stack.outputs()) as {
      backups: Record<string, { archive: string }>;
      snapshot: { archive: string; rehearsal: { rehearsed: boolean; keys: number } };
    };
    for (const { archive } of [...Object.values(backups), snapshot]) {
      assert.match(archive, /\.age$/);
      assert.match(readFileSync(archive, "latin1"), /^age-encryption/);
      assert.equal(statSync(archive).mode & 0o777, 0o600);
    }
    assert.equal(snapshot.rehearsal.rehearsed, true);
    assert.ok(snapshot.rehearsal.keys > 100);
    const plain = readdirSync(stackFiles.archive, { recursive: true, encoding: "utf8" }).filter((name) =>
      /\.(tar\.gz|tar|db)$/.test(name),
    );
    assert.deepEqual(plain, []);
  });

  test("is refused with the remedy if its loss is not acknowledged, and with what was searched for if no archive exists", async () => {
    const refused = await stack.preview();
    assert.notEqual(refused.code, 0);
    assert.match(refused.output, /host-gone:master-0\.example\.com/);
    stack.acknowledge("host-gone:master-0.example.com");
    execFileSync("mv", [join(stackFiles.archive, "master-0.example.com"), join(stackFiles.archive, "away")]);
    const without = await stack.preview();
    execFileSync("mv", [join(stackFiles.archive, "away"), join(stackFiles.archive, "master-0.example.com")]);
    assert.notEqual(without.code, 0);
    assert.match(without.output, /etcd's CA/);
    assert.match(without.output, /archive/);
  });

  test("the preview shows the archive with its age and hash, and up takes both CAs from it", async () => {
    const seen = await stack.preview();
    assertSucceeded(seen);
    const { backups } = (await stack.outputs()) as { backups: Record<string, { sha256: string }> };
    assert.ok(seen.output.includes((backups["master-0.example.com"]?.sha256 ?? "none").slice(0, 12)), "its hash");
    assert.doesNotMatch(seen.output, /master-0\.example\.com: (back up|stop the API server|stop the controllers)/);
    const ran = await stack.up();
    assertSucceeded(ran);
    assert.equal(await caFilesOn(newFirst), before0);
    await sign("master-9.example.com", "192.168.55.99");
    assert.deepEqual((await stack.outputs())["certificateAuthorities"], {
      openshift: "master-1.example.com",
      etcd: "master-1.example.com",
    });
    assert.match(readFileSync(stackFiles.inventory, "utf8"), /\[masters\]\nmaster-1\.example\.com\n/);
  });

  test("a further up has nothing to do, and at most two sets are kept", async () => {
    assert.match((await stack.up()).output, /19 unchanged/);
    stack.edit((text) => text.replace('stamp: "lab"', 'stamp: "lab-2"'));
    assertSucceeded(await stack.up());
    const kept = readdirSync(join(stackFiles.archive, "master-1.example.com")).filter((name) =>
      /^master-1.*\.age$/.test(name),
    );
    // The archive that was taken after the CA handover is also kept.
    assert.equal(kept.length, 3);
    const there = (await runScriptOn("master-1", "ls /backup/master-1.example.com | grep -c ^master-1")).output;
    assert.equal(there, "3\n");
  });

  test("if the dead host comes back, etcd rejects it, and up reports how to stop it without touching it", async () => {
    const ids = await memberIdsOn(newFirst);
    await podman("start", containerName(oldFirst));
    const nodes = async (): Promise<string> => (await runScriptOn(newFirst, "oc get nodes --no-headers")).output;
    await eventually("it has come back as a Node", 180, async () => {
      const output = await nodes();
      return output.includes("master-0.example.com") ? undefined : output;
    });
    assert.deepEqual(await memberIdsOn(newFirst), ids, "its member is gone for good");
    for (const host of stayingAfterFirst)
      assert.match((await labEtcdctl(host, "endpoint health")).output, /is healthy/);
    const ran = await stack.up();
    assertSucceeded(ran);
    assert.match(ran.output, /19 unchanged/);
    assert.match(
      ran.output.replace(/\s+/g, " "),
      /master-0\.example\.com \(192\.168\.55\.8\) was retired, but appears again in the Node list.*Take the machine out of service.*`systemctl disable --now` for origin-node/,
    );
    assert.equal((await runScriptOn(oldFirst, "systemctl is-active origin-node")).output, "active\n");
    // Follow the advice in the message.
    const folder = "/etc/origin/node/pods";
    assertSucceeded(
      await runScriptOn(oldFirst, `mkdir -p ${folder}/disabled && mv ${folder}/*.yaml ${folder}/disabled/`),
    );
    await eventually("its API, controllers and etcd have ended", 120, async () => {
      const { output } = await runScriptOn(oldFirst, "ss -Hltn 'sport = :8443 or sport = :8444 or sport = :2379'");
      return output === "" ? undefined : output;
    });
    assertSucceeded(await runScriptOn(oldFirst, "systemctl disable --now origin-node"));
    assert.match((await runScriptOn(newFirst, "oc delete node master-0.example.com")).output, /deleted/);
    await eventually("the kubernetes service has three addresses", 60, async () => {
      const { output } = await runScriptOn(
        newFirst,
        "oc get endpoints kubernetes -n default -o jsonpath='{.subsets[0].addresses[*].ip}'",
      );
      return output.split(" ").length === 3 ? undefined : output;
    });
    const quiet = await stack.up();
    assertSucceeded(quiet);
    assert.doesNotMatch(quiet.output, /was retired, but/);
  });
});
