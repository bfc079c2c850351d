/**
 * A fake etcd 3.2 or 3.4 cluster that tracks its members, its leader and every command that changes something. Its
 * output has the real format, and goes through our own parsers. The lab tests use real etcd.
 */
import { sshDriver } from "../../../providers/actions/apply-over-ssh.ts";
import { type MasterFacts, parseMasterFacts } from "../../../providers/cluster/master/facts.ts";
import { applyStep } from "../../../providers/engine/lifecycle/apply-steps.ts";
import type { Chain, StepContext } from "../../../providers/engine/lifecycle/session.ts";
import { noSharedFacts } from "../../../providers/engine/model/shared-facts.ts";
import type { Step } from "../../../providers/engine/model/step.ts";
import type { Change, World } from "../../../providers/engine/model/world.ts";
import { filterKeys, mapValues } from "../../../providers/formats/collections.ts";
import { type HostAddresses, isReachable } from "../../../providers/formats/facts.ts";
import { RemoteError } from "../../../providers/remote/host/errors.ts";
import type { CommandOptions } from "../../../providers/remote/host/host.ts";
import { retirementChain } from "../../../providers/resources/chain.ts";
import { planMembership } from "../../../providers/resources/etcd-membership/plan.ts";
import {
  type FakePart,
  caFactsAt,
  healthyWorld,
  master,
  masterAddress,
  masterParts,
  memberIdOf,
  probeOutput,
  runningService,
  startedAt,
  withCluster,
} from "../../support/world.ts";

interface EtcdctlAnswer {
  readonly code: number;
  readonly stdout: string;
}
const answer = (stdout: string, code = 0): EtcdctlAnswer => ({ code, stdout });
const errorAnswer = (text: string): EtcdctlAnswer => answer(`Error: ${text}\n`, 1);

/** The response of etcdctl 3.2 to a subcommand of a later version. */
const unknownCommand = (command: string): EtcdctlAnswer =>
  errorAnswer(`unknown command "${command}" for "etcdctl"\nRun 'etcdctl --help' for usage.`);

const stoppedService = "LoadState=loaded\nActiveState=inactive\nUnitFileState=disabled\n";

interface FakeMember {
  /** Whether the manifest is in the static pods folder, or the service is on. If so, etcd runs if it is a member. */
  pod: boolean;
  isService?: boolean;
  /** Set while a stopped etcd still has its port. */
  isStopping?: boolean;
  revision?: number;
  /** What this member reports instead of the cluster's members and leader. */
  believes?: { readonly members?: readonly number[]; readonly leader?: number | undefined };
  data: boolean;
  /** The reason why the member is unhealthy, or "" if it is healthy. */
  ill: string;
  reachable: boolean;
  started: boolean;
  alarm: string;
}

/** Parsing takes most of a test's time, and few answers differ. */
const parsed = new Map<string, MasterFacts>();
function factsOfParts(parts: Record<string, FakePart>): MasterFacts {
  const output = probeOutput(parts);
  const facts = parsed.get(output) ?? parseMasterFacts(output);
  parsed.set(output, facts);
  return facts;
}
/** Every pod can start here. */
const chain: Chain = {
  ...retirementChain,
  needRules: {
    ...retirementChain.needRules,
    "pod can start": { ...retirementChain.needRules["pod can start"], check: () => Promise.resolve({ reasons: [] }) },
  },
};

const worlds: World[] = [];
const partsByHost: Record<string, Record<string, FakePart>> = {};

export class FakeEtcd {
  readonly hosts: FakeMember[];
  /** The numbers of the masters that are members. */
  members: number[];
  /** Undefined while there is no leader. */
  leader: number | undefined;
  readonly version: string;
  readonly change: Change;
  readonly told: string[] = [];
  /** The script of each command in `told`. */
  readonly scripts: string[] = [];
  /** The commands in `told` that were sent without asking for permission since the last command or look at etcd. */
  readonly unpermitted: string[] = [];
  #isPermitted = false;
  readonly said: string[] = [];
  /** How many needs were checked. Each check first forgets the cached facts. */
  checkedNeeds = 0;
  /** The duration of an election, in seconds. */
  election = 2;
  /** True once pulumi has been killed. */
  dead = false;
  /** A hook that runs before a command takes effect. If it returns a response or an error, the command is skipped. */
  before: (what: string) => EtcdctlAnswer | Error | undefined = () => undefined;
  /** A hook that runs after a command took effect, and may return an error to throw. */
  after: (what: string) => Error | undefined = () => undefined;
  /** The ids of the members that were removed by `member remove` commands. */
  readonly removed: string[] = [];

  constructor(version: string, count: number, change: Change, leader = 0) {
    this.version = version;
    this.change = change;
    this.leader = leader;
    this.members = Array.from({ length: count }, (_, n) => n);
    this.hosts = this.members.map(() => ({
      pod: true,
      data: true,
      ill: "",
      reachable: true,
      started: true,
      alarm: "",
    }));
  }

  host(n: number): FakeMember {
    const host = this.hosts[n];
    if (host === undefined) throw new Error(`there is no master ${n}`);
    return host;
  }
  #runs = (n: number): boolean => this.host(n).pod && this.members.includes(n) && this.host(n).started;
  #votes = (n: number): boolean => this.#runs(n) && this.host(n).ill === "";

  /** Starts an election if the current leader can no longer vote. */
  elect(): void {
    if (this.leader !== undefined && this.#votes(this.leader)) return;
    this.leader = undefined;
    setTimeout(() => (this.leader ??= this.members.find(this.#votes)), this.election * 1000);
  }
  /** Removes a member, whether our program or someone else requested it. */
  remove(n: number): void {
    this.members = this.members.filter((index) => index !== n);
    this.elect();
  }

  #healthyParts = (n: number): Record<string, FakePart> =>
    (partsByHost[`${n} of ${this.hosts.length}`] ??= masterParts(n, this.hosts.length));

  #status(n: number): string {
    const { believes, revision = 900 } = this.host(n);
    const { leader } = { leader: this.leader, ...believes };
    return (this.#healthyParts(n)["status"] as readonly [string, number])[0]
      .replace("3.2.32", this.version)
      .replace(/(?<="revision":)\d+/, `${revision}`)
      .replace(/,"leader":\d+/, leader === undefined ? "" : `,"leader":${BigInt(`0x${memberIdOf(leader)}`)}`);
  }

  #parts(n: number): Record<string, FakePart> {
    const host = this.host(n);
    const { health, alarms, v2, ...rest } = this.#healthyParts(n);
    delete rest["members"];
    const here = {
      ...rest,
      pods: ["apiserver.yaml", "controller.yaml", ...(host.pod && !host.isService ? ["etcd.yaml"] : [])]
        .map((file) => `${file}\n`)
        .join(""),
      disabled: host.pod || host.isService ? "" : "etcd.yaml\n",
      ...(host.isService && { "service:etcd": host.pod ? runningService : stoppedService }),
      "etcd-data": host.data ? "there\n" : "",
      started: `8443 812 ${startedAt}\n8444 813 ${startedAt}\n${this.#runs(n) ? `2379 811 ${startedAt}\n` : ""}`,
    };
    if (!this.#runs(n)) return here;
    return {
      ...here,
      members: [this.#list(host.believes?.members), 0],
      status: [this.#status(n), 0],
      health:
        host.ill === ""
          ? (health ?? "")
          : [`https://${masterAddress(n)}:2379 is unhealthy: ${host.ill}\nError: unhealthy cluster\n`, 1],
      alarms:
        host.alarm === "" ? (alarms ?? "") : [`memberID:${BigInt(`0x${memberIdOf(n)}`)} alarm:${host.alarm} \n`, 0],
      v2: v2 ?? "",
    };
  }
  #list(members: readonly number[] = this.members): string {
    const learner = this.version.startsWith("3.4") ? ", false" : "";
    return members
      .map((n) => {
        const [peer, client] = [`https://${masterAddress(n)}:2380`, `https://${masterAddress(n)}:2379`];
        return this.host(n).started
          ? `${memberIdOf(n)}, started, ${master(n)}, ${peer}, ${client}${learner}\n`
          : `${memberIdOf(n)}, unstarted, , ${peer}, ${learner}\n`;
      })
      .join("");
  }

  get world(): World {
    return {
      ...(worlds[this.hosts.length] ??= healthyWorld(this.hosts.length)),
      hosts: Object.fromEntries(
        this.hosts.map(({ reachable }, n) => [
          master(n),
          reachable ? factsOfParts(this.#parts(n)) : { unreachable: "no route to host" },
        ]),
      ),
    };
  }

  run(name: string, script: string, { what }: CommandOptions): EtcdctlAnswer {
    const n = this.hosts.findIndex((_, at) => master(at) === name);
    const lost = (outcome: "not-done" | "unknown", seen: string) =>
      new RemoteError({ host: name, what, outcome, seen });
    if (this.dead) throw new Error("pulumi is gone");
    if (!this.host(n).reachable) throw lost("not-done", "no route to host");
    // No manifest can be annotated here, which only delays the start of a pod that has been crashing.
    if (what.startsWith("reading ")) throw lost("not-done", "no such file");
    const wasPermitted = this.#isPermitted;
    this.#isPermitted = false;
    if (what === "querying etcd") return answer(probeOutput(this.#parts(n)));
    if (what === "querying the etcd leader") return answer(this.#runs(n) ? this.#status(n) : "");
    if (what === "checking port 2379")
      return answer(script.includes(":2379") && (this.#runs(n) || this.host(n).isStopping) ? "LISTEN 0 4096\n" : "");
    if (what === "checking the state of etcd")
      return answer(this.host(n).pod ? "active\nenabled" : "inactive\ndisabled");
    this.told.push(`${name}: ${what}`);
    this.scripts.push(script);
    if (!wasPermitted) this.unpermitted.push(`${name}: ${what}`);
    const instead = this.before(what);
    if (instead instanceof Error) throw instead;
    if (instead !== undefined) return instead;
    const done = this.#execute(n, script, what);
    const then = this.after(what);
    if (then !== undefined) throw then;
    return done;
  }
  #execute(n: number, script: string, what: string): EtcdctlAnswer {
    const [, command, id = ""] = /e3 (member remove|move-leader) ([0-9a-f]+)$/.exec(script) ?? [];
    const at = this.hosts.findIndex((_, index) => memberIdOf(index) === id);
    if (command === "member remove") {
      if (!this.members.includes(at)) return errorAnswer("etcdserver: member not found");
      this.removed.push(id);
      this.remove(at);
      return answer(`Member ${id} removed from cluster cdf818194e3a8c32\n`);
    }
    if (command === "move-leader") {
      if (this.version.startsWith("3.2")) return unknownCommand("move-leader");
      if (this.leader !== n) return errorAnswer("etcdserver: not leader");
      this.leader = at;
      return answer(`Leadership transferred from ${memberIdOf(n)} to ${id}\n`);
    }
    if (script.includes("e3 member add ")) {
      const added = this.hosts.findIndex((_, m) => script.includes(`--peer-urls=https://${masterAddress(m)}:2380`));
      if (this.members.includes(added)) return errorAnswer("etcdserver: Peer URLs already exists");
      this.members.push(added);
      return answer(`Member ${memberIdOf(added)} added to cluster cdf818194e3a8c32\n`);
    }
    if (what === "moving etcd.yaml back to /etc/origin/node/pods") {
      this.host(n).pod = true;
      return answer("");
    }
    if (what === (this.host(n).isService ? "stopping etcd" : "moving etcd.yaml to /etc/origin/node/pods/disabled")) {
      this.host(n).pod = false;
      this.elect();
      return answer("");
    }
    if (what === "renaming the etcd data folder") {
      this.host(n).data = false;
      return answer("");
    }
    throw new Error(`nobody plays "${what}"`);
  }

  /** Returns the error for a connection that broke before the response arrived. */
  lost = (what: string): RemoteError =>
    new RemoteError({ host: master(0), what, outcome: "unknown", seen: "the connection was lost (ECONNRESET)" });

  context(): StepContext {
    let cached: World | undefined;
    const session = {
      run: "run",
      chain,
      driver: { ...sshDriver, probes: { ...sshDriver.probes, verifiedBackups: () => Promise.resolve(["master"]) } },
      interruption: { throwIfCancelled: () => undefined },
      forget: () => ([cached, this.checkedNeeds] = [undefined, this.checkedNeeds + 1]),
      step: (work: () => Promise<unknown>) => work(),
      requirePermission: () => {
        this.#isPermitted = true;
        return this.dead ? Promise.reject(new Error("pulumi is gone")) : Promise.resolve();
      },
      collectFacts: (asked: Change) => {
        this.#isPermitted = false;
        return Promise.resolve({ world: (cached ??= afterHandOver(this.world)), change: asked });
      },
      hosts: (wanted: HostAddresses) =>
        Promise.resolve(filterKeys(this.world.hosts, (name) => wanted[name] !== undefined)),
      host: (name: string, address: string) => {
        const run = (script: string, options: CommandOptions) =>
          Promise.resolve().then(() => ({ stderr: "", took: 1, ...this.run(name, script, options) }));
        return { name, address, ask: run, run };
      },
    };
    return {
      session: session as unknown as StepContext["session"],
      change: this.change,
      sharedFacts: noSharedFacts,
      log: (text) => this.said.push(text),
    };
  }

  /** Returns the remaining steps, without the edits of files on the remaining hosts. */
  plan = (): Step[] => planMembership(this.world, this.change).filter(({ do: does }) => does !== "edit");

  /** Applies the steps in the same way as EtcdMembership. */
  async up(steps = this.plan()): Promise<void> {
    for (const step of steps) await applyStep(this.context(), step);
  }
}

/** Gives every host the first master's CAs, and withdraws the API endpoints. */
function afterHandOver(world: World): World {
  const authority = [caFactsAt("/etc/origin/master/ca.serial.txt", "1F"), caFactsAt("/etc/etcd/ca/serial", "0A")];
  return {
    ...withCluster(world, { endpoints: { addresses: [], ports: {} } }),
    hosts: mapValues(world.hosts, (facts) => (isReachable(facts) ? { ...facts, authority } : facts)),
  };
}
