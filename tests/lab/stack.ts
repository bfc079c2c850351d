/** Drives a stack in the lab with its own configuration, state and the real `pulumi`, and queries the hosts. */
import assert from "node:assert/strict";
import { type ChildProcess, execFileSync, spawn } from "node:child_process";
import { appendFileSync, mkdirSync, readFileSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { retirementsInState } from "../../commands/stack-state.ts";
import { type LabHosts, everyHost, isMasterName, labHosts, workFolder } from "../../lab/cluster.ts";
import { podProgramsFolder } from "../../lab/etcd-in-pod.ts";
import { containerName } from "../../lab/hosts.ts";
import { labEnvironment, labSshArgs } from "../../lab/lab.ts";
import { commandLog, savedOptions, stackConfig } from "../../lab/stack.ts";
import type { BackupRecord } from "../../providers/backup/apply-archive.ts";
import { faultKinds } from "../../providers/remote/fault-injection/faults.ts";
import { type CheckpointResource, resourcesIn } from "../simulation/stored-state.ts";
import { unwrappedErrors } from "../support/environment.ts";
import { reapEarlierProviders } from "./orphans.ts";

export interface PulumiRun {
  readonly code: number;
  /** The interleaved stdout and stderr. */
  readonly output: string;
  /** The duration in seconds. */
  readonly took: number;
}

export const assertSucceeded = (result: PulumiRun): void => assert.equal(result.code, 0, result.output.slice(-6000));

const root = join(workFolder, "..");

export class TestStack {
  readonly name: string;
  readonly hosts: LabHosts;
  readonly config: string;
  readonly #project: string;
  #env: Record<string, string>;

  private constructor(name: string, hosts: LabHosts, project: string, env: Record<string, string>) {
    this.#project = project;
    this.name = name;
    this.hosts = hosts;
    this.config = join(workFolder, `Pulumi.${name}.yaml`);
    this.#env = env;
  }

  /** Creates a stack with an empty state that declares all lab hosts. `project` is the checkout whose program runs. */
  static async create(name: string, masters = 4, project = root): Promise<TestStack> {
    const state = join(workFolder, `state-${name}`);
    rmSync(state, { recursive: true, force: true });
    mkdirSync(state, { recursive: true });
    const stack = new TestStack(name, labHosts(masters, savedOptions().shape), project, {
      ...(await labEnvironment()),
      ...unwrappedErrors,
      PULUMI_BACKEND_URL: `file://${state}?metadata=skip`,
    });
    // Watches never close by themselves, so every drain takes its full timeout.
    writeFileSync(stack.config, stackConfig(stack.hosts, savedOptions().shape).replaceAll("drain: 5", "drain: 2"));
    const made = await stack.pulumi("stack", "init", name);
    // `stack init` writes its own file next to Pulumi.yaml, but the tests use the file given by --config-file.
    rmSync(join(project, `Pulumi.${name}.yaml`), { force: true });
    if (made.code !== 0) throw new Error(`stack init failed: ${made.output}`);
    return stack;
  }

  /** Edits the text of the configuration. */
  edit(change: (text: string) => string): this {
    const before = readFileSync(this.config, "utf8");
    const after = change(before);
    if (after === before) throw new Error("the edit of the stack's configuration changed nothing");
    writeFileSync(this.config, after);
    return this;
  }

  /** Deletes the line of a master or an etcd host, as an administrator does. */
  drop(host: string): this {
    return this.edit((text) => text.replace(new RegExp(`^ {4,6}${host}\\.example\\.com: .*\\n`, "m"), ""));
  }

  /** Adds `etcd: false` to a master's line, or removes it. */
  withMember(master: string, has: boolean): this {
    const line = new RegExp(`^( {4}${master}\\.example\\.com: .*?)(?:, etcd: false)? ?}`, "m");
    return this.edit((text) => text.replace(line, has ? "$1}" : "$1, etcd: false}"));
  }

  /** Adds a top-level key of the configuration, or replaces its value. The value is YAML on one line. */
  set(key: string, value: string): this {
    const name = `  openshift-masters:${key}: `;
    return this.edit((text) =>
      text.replace(new RegExp(`^${name}.*\\n`, "m"), "").replace("config:\n", `$&${name}${value}\n`),
    );
  }

  acknowledge(...risks: readonly string[]): this {
    return this.set("acknowledge", JSON.stringify(risks));
  }

  preview(...more: readonly string[]): Promise<PulumiRun> {
    return this.#run("preview", "--diff", ...more);
  }
  up(...more: readonly string[]): Promise<PulumiRun> {
    return this.#run("up", "--yes", "--skip-preview", "--diff", ...more);
  }
  /** Runs `up` as an administrator does, with summaries instead of every detail. */
  upInBrief(...more: readonly string[]): Promise<PulumiRun> {
    return this.#run("up", "--yes", "--skip-preview", ...more);
  }
  previewInBrief(...more: readonly string[]): Promise<PulumiRun> {
    return this.#run("preview", ...more);
  }
  /** Runs `refresh` with the options that `npm run pulumi` adds. */
  refresh(): Promise<PulumiRun> {
    return this.#run("refresh", "--run-program", "--yes", "--skip-preview");
  }
  destroy(): Promise<PulumiRun> {
    return this.#run("destroy", "--yes", "--skip-preview");
  }
  /** Returns what `report --json` shows as `stored`, without querying any host. */
  async stored(): Promise<ReturnType<typeof retirementsInState>> {
    const { output } = await this.pulumi("stack", "export", "--stack", this.name);
    return retirementsInState(output.slice(output.indexOf("{")));
  }
  /** Returns the component's `backups`, which has more fields than the stack's output. */
  async backups(): Promise<Record<string, BackupRecord>> {
    const { output } = await this.pulumi("stack", "export", "--stack", this.name);
    const state = JSON.parse(output.slice(output.indexOf("{"))) as { deployment: { resources: CheckpointResource[] } };
    return resourcesIn(state.deployment.resources)["MasterBackup"]?.outputs["backups"] as Record<string, BackupRecord>;
  }
  async outputs(): Promise<Record<string, unknown>> {
    const { output } = await this.pulumi("stack", "output", "--json", "--stack", this.name);
    return JSON.parse(output.slice(output.indexOf("{"))) as Record<string, unknown>;
  }

  /** Lists the files of the backend: the checkpoint, its copies and the history. */
  stateFiles(): string[] {
    return readdirSync(join(workFolder, `state-${this.name}`), { recursive: true, withFileTypes: true })
      .filter((entry) => entry.isFile())
      .map((entry) => join(entry.parentPath, entry.name));
  }

  #words(verb: string, more: readonly string[]): string[] {
    return [verb, "--stack", this.name, "--config-file", this.config, "--non-interactive", ...more];
  }
  #run(verb: string, ...more: readonly string[]): Promise<PulumiRun> {
    return this.pulumi(...this.#words(verb, more));
  }

  /** Runs any pulumi command. */
  pulumi(...words: readonly string[]): Promise<PulumiRun> {
    return this.watched(undefined, ...words);
  }

  /** Runs any pulumi command, and calls the callback whenever there is new output. */
  watched(
    seen: ((output: string, child: ChildProcess) => void) | undefined,
    ...words: readonly string[]
  ): Promise<PulumiRun> {
    return this.#spawned("pulumi", words, seen);
  }

  /** Runs `npx openshift-masters` with one of our commands or one of pulumi's. */
  own(command: string, ...words: readonly string[]): Promise<PulumiRun> {
    const script = ["--disable-warning=ExperimentalWarning", join(this.#project, "commands", "cli.ts"), command];
    return this.#spawned(process.execPath, [...script, ...words, "--config-file", this.config]);
  }

  #spawned(
    program: string,
    words: readonly string[],
    seen?: (output: string, child: ChildProcess) => void,
  ): Promise<PulumiRun> {
    const started = Date.now();
    const child = spawn(program, words, {
      cwd: this.#project,
      env: { ...process.env, ...this.#env },
      stdio: ["ignore", "pipe", "pipe"],
      timeout: 900_000,
    });
    let output = "";
    const collect = (part: string) => {
      output += part;
      seen?.(output, child);
    };
    child.stdout.setEncoding("utf8").on("data", collect);
    child.stderr.setEncoding("utf8").on("data", collect);
    return new Promise((resolve) =>
      child.on("close", (code) => {
        const took = (Date.now() - started) / 1000;
        appendFileSync(
          commandLog,
          `\n===== ${new Date().toISOString()} ${program} ${words.join(" ")} → ${code ?? "killed"} after ${took.toFixed(1)} s\n${output}`,
        );
        resolve({ code: code ?? -1, output, took });
      }),
    );
  }

  /** Runs `preview` as an administrator does, and calls the callback whenever there is new output. */
  watchedPreview(seen: (output: string) => void): Promise<PulumiRun> {
    return this.watched(seen, ...this.#words("preview", []));
  }

  /** Runs `up`, and calls the callback whenever there is new output. */
  watchedUp(seen: (output: string, child: ChildProcess) => void): Promise<PulumiRun> {
    return this.watched(seen, ...this.#words("up", ["--yes", "--skip-preview", "--diff"]));
  }

  /**
   * Runs `up` with injected faults (see `providers/remote/fault-injection/faults.ts`). Each must trigger, and the last
   * must kill pulumi. Then runs `pulumi cancel`, as an administrator would.
   */
  async killedBy(...faults: readonly string[]): Promise<PulumiRun> {
    const result = await this.meeting(faults, () => this.up());
    if (result.code !== -1) throw new Error(`pulumi was not killed: ${result.code}\n${result.output.slice(-4000)}`);
    await this.cancel();
    return result;
  }

  /** Runs pulumi with injected faults, and asserts that each of them triggered. */
  async meeting(faults: readonly string[], run: () => Promise<PulumiRun>): Promise<PulumiRun> {
    const result = await this.withFaults(faults, run);
    const met = triggeredFaultsIn(result).length;
    if (met !== faults.length)
      throw new Error(`${met} faults of ${faults.join(", ")} were met:\n${result.output.slice(-4000)}`);
    return result;
  }

  /** Runs pulumi with injected faults, whether or not they trigger. */
  withFaults(faults: readonly string[], run: () => Promise<PulumiRun>): Promise<PulumiRun> {
    return this.with({ OPENSHIFT_MASTERS_FAULT: faults.join(",") }, run);
  }

  /** Runs `up` for one resource without its predecessors, which is only allowed in a lab. */
  upOf(urn: string): Promise<PulumiRun> {
    return this.with({ OPENSHIFT_MASTERS_PARTS: "1" }, () => this.up("--refresh=false", "--target", urn));
  }

  /** Runs pulumi with additional environment variables. */
  with(variables: Readonly<Record<string, string>>, run: () => Promise<PulumiRun>): Promise<PulumiRun> {
    const env = this.#env;
    this.#env = { ...env, ...variables };
    return run().finally(() => (this.#env = env));
  }

  /** Unlocks the state that a killed pulumi left locked. */
  async cancel(): Promise<void> {
    reapEarlierProviders();
    const cancelled = await this.pulumi("cancel", "--yes", "--stack", this.name);
    if (cancelled.code !== 0) throw new Error(cancelled.output);
  }
}

/** Matches the line that an injected fault prints when it triggers. */
export const faultPattern = new RegExp(
  `fault: ((?:${faultKinds.join("|")}) (?:before|in|after) \\S+ \\d+ \\([^)]*\\))`,
  "g",
);

/**
 * Lists the triggered faults, such as `kill-engine before EtcdMembership 1 (remove-member)`. A failed run prints each
 * twice, so duplicates are removed.
 */
export const triggeredFaultsIn = (result: PulumiRun): string[] => [
  ...new Set([...result.output.matchAll(faultPattern)].map((match) => match[1] ?? "")),
];

/** OpenSSH's default key exchange takes more CPU time than the rest of a login. RHEL 7 has only the older ones. */
const quickKeyExchange = ["-o", "KexAlgorithms=curve25519-sha256"];

/** Runs a script on a lab host as root. It uses OpenSSH, so that the check is independent of the program. */
export function runScriptOn(host: string, script: string): Promise<PulumiRun> {
  const started = Date.now();
  return new Promise((resolve) => {
    const child = spawn("ssh", [...quickKeyExchange, ...labSshArgs(host, [script])], {
      stdio: ["ignore", "pipe", "pipe"],
    });
    let output = "";
    child.stdout.setEncoding("utf8").on("data", (part: string) => (output += part));
    child.stderr.setEncoding("utf8").on("data", (part: string) => (output += part));
    child.on("close", (code) => resolve({ code: code ?? -1, output, took: (Date.now() - started) / 1000 }));
  });
}

export const outputOn = async (host: string, script: string): Promise<string> =>
  (await runScriptOn(host, script)).output;

/**
 * Lists everything that a preview must not change on a host: names, modes, owners, sizes, times and unit states. Any
 * write changes a file's ctime (`%C@`), so hashes would add nothing and take seconds of CPU time.
 */
export async function fingerprintOf(host: string): Promise<string[]> {
  const script = `find /etc /usr/local /root /opt /backup -xdev -printf '%p %m %U:%G %s %T@ %C@ %l\\n' 2>/dev/null | sort
    systemctl list-unit-files --no-pager --no-legend | grep -v '^session-'
    systemctl show -p ActiveState -p ExecMainPID -p NRestarts haproxy origin-node flanneld docker`;
  const { output } = await runScriptOn(host, script);
  if (output.length < 1000) throw new Error(`fingerprint of ${host}: ${output}`);
  return output.split("\n");
}

/** Polls until the check passes. After `seconds`, throws with the last observation. */
export async function eventually(
  what: string,
  seconds: number,
  check: () => Promise<string | undefined>,
): Promise<void> {
  const end = Date.now() + seconds * 1000;
  for (;;) {
    const seen = await check();
    if (seen === undefined) return;
    if (Date.now() > end) throw new Error(`${what}: not so after ${seconds} s: ${seen}`);
    await new Promise((resolve) => setTimeout(resolve, 1000));
  }
}

/** Counts the SSH logins on a host, including that of this query. */
export const countLoginsOn = async (host: string): Promise<number> =>
  Number((await runScriptOn(host, "journalctl -u ssh -o cat --no-pager | grep -c 'session opened'")).output);

export const waitForSsh = (host: string): Promise<void> =>
  eventually(`${host} accepts SSH connections`, 60, async () => {
    const { code, output } = await runScriptOn(host, "true");
    return code === 0 ? undefined : output;
  });

export const labEtcdctl = (host: string, words: string): Promise<PulumiRun> =>
  runScriptOn(
    host,
    `PATH=$PATH:${podProgramsFolder} ETCDCTL_API=3 etcdctl --cacert /etc/etcd/ca.crt --cert /etc/etcd/peer.crt --key /etc/etcd/peer.key --endpoints https://${everyHost[host] ?? ""}:2379 ${words}`,
  );

/** Returns the sorted ids of all members, as this host's member lists them. */
export const memberIdsOn = async (host: string): Promise<string[]> =>
  (await labEtcdctl(host, "member list")).output
    .trim()
    .split("\n")
    .map((line) => line.split(",")[0] ?? "")
    .sort();

/** Maps each lab host that has a member to the member's id, as this host's member lists them. */
export async function memberIdsByHost(host: string): Promise<Map<string, string>> {
  const listed = (await labEtcdctl(host, "member list")).output.split("\n");
  return new Map(
    Object.entries(everyHost).flatMap(([name, address]) => {
      const line = listed.find((entry) => entry.includes(`//${address}:2380`));
      return line === undefined ? [] : [[name, line.split(",")[0] ?? ""] as const];
    }),
  );
}

/** Restarts etcd on a host, and waits until its member is healthy. */
export async function restartEtcd(name: string): Promise<void> {
  const old = (await runScriptOn(name, "pidof etcd")).output;
  await runScriptOn(name, isMasterName(name) ? "master-restart etcd" : "systemctl restart etcd");
  await eventually(`etcd of ${name} is back`, 120, async () => {
    const [{ output: pid }, { output }] = [
      await runScriptOn(name, "pidof etcd"),
      await labEtcdctl(name, "endpoint health 2>&1"),
    ];
    return pid !== "" && pid !== old && output.includes("is healthy") ? undefined : output;
  });
}

/** Returns the host whose member leads etcd, and the ids of all members. */
async function etcdLeadership(through: string): Promise<{ leader: string | undefined; members: Map<string, string> }> {
  const members = await memberIdsByHost(through);
  const { output } = await labEtcdctl(through, "endpoint status -w json");
  const id = BigInt(/"leader":(\d+)/.exec(output)?.[1] ?? "0").toString(16);
  return { leader: [...members].find(([, member]) => member === id)?.[0], members };
}

/**
 * Makes one of these hosts the etcd leader by restarting leaders, because 3.2 has no `move-leader`. A stopping leader
 * hands over to the member that has been connected longest, so each member restarts at most once.
 */
export async function makeLeader(...wanted: readonly [string, ...string[]]): Promise<void> {
  await eventually(`${wanted.join(" or ")} leads etcd`, 300, async () => {
    const { leader, members } = await etcdLeadership(wanted[0]);
    if (leader === undefined) return "nobody leads";
    if (wanted.includes(leader)) return undefined;
    if ((await labEtcdctl(leader, `move-leader ${members.get(wanted[0]) ?? ""}`)).code !== 0) await restartEtcd(leader);
    return `${leader} led until now`;
  });
}

/** Cuts the host off from the network in both directions. Packets are dropped, not rejected. */
export function cutLink(host: string): () => void {
  const link = (state: string): void => changeNetworkOf(host, "ip", "link", "set", "eth0", state);
  link("down");
  return () => link("up");
}

/** Runs a local command in a host's network namespace, because only masters may change their own network. */
export function changeNetworkOf(host: string, ...command: readonly string[]): void {
  const pid = execFileSync("podman", ["inspect", "-f", "{{.State.Pid}}", containerName(host)], { encoding: "utf8" });
  execFileSync("nsenter", ["-t", pid.trim(), "-n", ...command]);
}
