/**
 * Which resources the chain declares, with which inputs, in which order: on Pulumi's mocks, for the plugin of
 * @pulumi/command cannot be had here and the other resources want hosts. The mocks hide `dependsOn`, so it is read from
 * the requests themselves, and seen at work besides: a mock resource takes its time, and nothing that depends on it may
 * be asked for meanwhile.
 */
import assert from "node:assert/strict";
import { before, describe, it } from "node:test";
import * as pulumi from "@pulumi/pulumi";
import { getMonitor } from "@pulumi/pulumi/runtime/settings.js";
import { ControlPlane } from "../../components/control-plane.ts";
import type { ControlPlaneSettings } from "../../components/given-settings.ts";
import { poolCommand } from "../../components/pool-command.ts";
import { resourceChain as providers } from "../../providers/resources/chain.ts";
import { mastersOf, settingsWith } from "../support/world.ts";

const token = "hunter2-the-token";
const f5 = { kind: "command", set: "./f5.sh set", verify: "./f5.sh verify", environment: { F5_TOKEN: token } };
const aws = { kind: "command", set: "./aws.sh set", verify: "./aws.sh verify" };
const pool = {
  "master-0.example.com": "192.168.55.8:8443",
  "master-1.example.com": "192.168.55.12:8443",
  "master-2.example.com": "192.168.55.13:8443",
  "master-3.example.com": "192.168.55.21:8443",
};

/** A resource as it was registered. */
interface Registered {
  readonly type: string;
  readonly name: string;
  readonly inputs: Record<string, unknown>;
  /** URN and id of the provider it was given. */
  readonly provider: string;
  readonly dependencies: string[];
  readonly secretOutputs: string[];
  readonly deadline: string | undefined;
  /** Custom resources that were still being made when this one was asked for. */
  readonly meanwhile: string[];
}

interface Request {
  getType(): string;
  getName(): string;
  getCustom(): boolean;
  getProvider(): string;
  getDependenciesList(): string[];
  getAdditionalsecretoutputsList(): string[];
  getCustomtimeouts(): { getCreate(): string; getUpdate(): string } | undefined;
  getObject(): { toJavaScript(): Record<string, unknown> };
}
type GrpcAnswer = (error: unknown, response: unknown) => void;

/** Declares a whole chain; what it exports, and every custom resource in the order of the requests. */
async function declared(
  loadBalancers: unknown,
  given?: ControlPlaneSettings,
): Promise<{ made: Registered[]; plane: ControlPlane }> {
  const settings = Object.entries({ ...settingsWith(mastersOf(4)), loadBalancers });
  const made: Registered[] = [];
  const making = new Set<string>();
  await pulumi.runtime.setMocks({
    call: () => ({}),
    newResource: async ({ type, name, inputs }) => {
      making.add(name);
      await new Promise((resolve) => setTimeout(resolve, 5));
      making.delete(name);
      return {
        id: `${name}-id`,
        state: type.startsWith("pulumi-nodejs") ? { record: retiredBy(name) } : (inputs as object),
      };
    },
  });
  pulumi.runtime.setAllConfig(
    Object.fromEntries(settings.map(([key, value]) => [`openshift-masters:${key}`, JSON.stringify(value)])),
  );
  const monitor = getMonitor() as unknown as { registerResource(request: Request, answer: GrpcAnswer): unknown };
  const register = monitor.registerResource.bind(monitor);
  monitor.registerResource = (request, answer) => {
    if (request.getCustom())
      made.push({
        type: request.getType(),
        name: request.getName(),
        inputs: request.getObject().toJavaScript(),
        provider: request.getProvider(),
        dependencies: request.getDependenciesList().map((urn) => urn.split("::").at(-1) ?? ""),
        secretOutputs: request.getAdditionalsecretoutputsList(),
        deadline: [request.getCustomtimeouts()?.getCreate(), request.getCustomtimeouts()?.getUpdate()].join(),
        meanwhile: [...making],
      });
    return register(request, answer);
  };
  const plane = new ControlPlane("control-plane", given);
  await valueOfOutput(plane.retired);
  return { made, plane };
}

/** What a resource of the chain remembers of a host that left. */
const retiredBy = (name: string) => ({ gone: { at: "2026-11-23", steps: [{ step: name }] } });
const valueOfOutput = <T>(output: pulumi.Output<T>): Promise<T> =>
  (output as unknown as { promise(): Promise<T> }).promise();

/** Pulumi's mark of a secret on the wire. */
const secretMark = "4dabf18193072939515e22adb298388d";
const isSecret = (value: unknown): value is { value: unknown } =>
  typeof value === "object" && value !== null && secretMark in value;

const beforePools = ["preflight", "backup", "snapshot", "certificate-authority", "controllers"];
const rest = [
  "drain",
  "static-pods",
  "etcd",
  "master-config",
  "flannel",
  "endpoints",
  "nodes",
  "return",
  "inventory",
  "report",
];

describe("a stack with load balancers of kind: command", () => {
  let made: Registered[];
  let plane: ControlPlane;
  const the = (name: string): Registered => {
    const resource = made.find((resource) => resource.name === name);
    assert.ok(resource, `no resource ${name} among ${made.map(({ name }) => name).join(", ")}`);
    return resource;
  };
  const environmentOf = (name: string) => the(name).inputs["environment"] as Record<string, unknown>;

  before(async () => {
    ({ made, plane } = await declared({ f5, "lb-0.example.com": { address: "192.168.55.5" }, aws }));
  });

  it("the provider first, then the chain, the load balancers where they are declared", () =>
    assert.deepEqual(
      made.map(({ name }) => name),
      ["command", ...beforePools, "f5", "lb-0.example.com", "aws", ...rest],
    ));

  it("their types are those of the providers, in the same order", async () => {
    const { made: all } = await declared({ "lb-0.example.com": { address: "192.168.55.5" } }, { etcHosts: "clean" });
    const types = all.flatMap(({ type }) => /^pulumi-nodejs:dynamic\/openshift:(\w+)$/.exec(type)?.[1] ?? []);
    assert.deepEqual(
      types,
      providers.map(({ type }) => type),
    );
  });

  it("each depends on the one before, but for those that go beside each other", () => {
    const others: Record<string, readonly string[]> = {
      command: [],
      snapshot: ["preflight"],
      "certificate-authority": ["backup", "snapshot"],
      f5: ["certificate-authority"],
      drain: ["aws", "controllers"],
    };
    for (const [i, { name, dependencies }] of made.entries())
      assert.deepEqual(dependencies.toSorted(), others[name] ?? [made[i - 1]?.name], name);
  });

  it("none is asked for while another is made, but for those", () => {
    const groups = [
      ["backup", "snapshot"],
      ...["f5", "lb-0.example.com", "aws"].map((balancer) => ["controllers", balancer]),
    ];
    for (const { name, meanwhile } of made)
      for (const other of meanwhile)
        assert.ok(
          groups.some((group) => group.includes(name) && group.includes(other)),
          `${name} beside ${other}`,
        );
  });

  it("is a local.Command of the plugin's provider", () => {
    for (const name of ["f5", "aws"]) {
      assert.equal(the(name).type, "command:local:Command");
      assert.match(the(name).provider, /pulumi:providers:command::command::command-id$/);
    }
    assert.equal(the("command").type, "pulumi:providers:command");
  });

  it("create and update are the same, there is no delete and nothing that replaces", () => {
    const { create, update, ...others } = the("f5").inputs;
    assert.equal(create, poolCommand("f5", f5));
    assert.equal(update, create);
    assert.equal(the("f5").deadline, "30m,30m");
    assert.deepEqual(Object.keys(others).toSorted(), ["addPreviousOutputInEnv", "environment", "logging"]);
  });

  it("what it prints goes neither to the console, nor to the next run, nor in clear to the state", () => {
    const { inputs, secretOutputs } = the("f5");
    assert.equal(inputs["logging"], "none");
    assert.equal(inputs["addPreviousOutputInEnv"], false);
    assert.deepEqual(secretOutputs.toSorted(), ["stderr", "stdout"]);
  });

  it("the whole pool is told in clear, the administrator's values are secrets", () => {
    const { F5_TOKEN, OPENSHIFT_MASTERS_POOL, ...others } = environmentOf("f5");
    assert.ok(isSecret(F5_TOKEN), "F5_TOKEN is no secret");
    assert.equal(F5_TOKEN.value, token);
    assert.deepEqual(JSON.parse(String(OPENSHIFT_MASTERS_POOL)), { loadBalancer: "f5", servers: pool });
    assert.deepEqual(others, { OPENSHIFT_MASTERS_LOAD_BALANCER: "f5" });
    assert.deepEqual(Object.keys(environmentOf("aws")).toSorted(), [
      "OPENSHIFT_MASTERS_LOAD_BALANCER",
      "OPENSHIFT_MASTERS_POOL",
    ]);
  });

  it("a haproxy beside it gets the same servers, and nobody else the token", () => {
    assert.deepEqual(the("lb-0.example.com").inputs["servers"], pool);
    for (const { name, inputs } of made)
      if (name !== "f5") assert.doesNotMatch(JSON.stringify(inputs), new RegExp(token), name);
  });

  it("the outputs show its pool; it remembers no steps of a retired host, and the others still do", async () => {
    const shown = await valueOfOutput(plane.loadBalancers);
    assert.deepEqual(shown["f5"], { pool });
    assert.deepEqual(shown["aws"], { pool });
    const { gone } = await valueOfOutput(plane.retired);
    assert.deepEqual(
      gone?.steps.map((step) => (step as { step: string }).step),
      [...beforePools, "lb-0.example.com", ...rest],
    );
  });
});

it("a stack without one needs no plugin: no Command, no provider", async () => {
  const { made } = await declared({ "lb-0.example.com": { address: "192.168.55.5" } });
  assert.deepEqual(
    made.map(({ name }) => name),
    [...beforePools, "lb-0.example.com", ...rest],
  );
  assert.deepEqual(
    made.filter(({ type }) => !type.startsWith("pulumi-nodejs:dynamic/openshift:")),
    [],
  );
});

describe("what the drain and the load balancers wait for", () => {
  const waitsOf = async (loadBalancers: object, names: readonly string[]): Promise<string[][]> => {
    const { made } = await declared(loadBalancers);
    return names.map((name) => made.find((resource) => resource.name === name)?.dependencies.toSorted() ?? []);
  };
  it("haproxies behind the first wait for it alone, and the drain for them all", async () => {
    const balancers = Object.fromEntries([0, 1, 2].map((n) => [`lb-${n}`, { address: `192.168.55.${100 + n}` }]));
    assert.deepEqual(await waitsOf(balancers, ["lb-0", "lb-1", "lb-2", "drain"]), [
      ["certificate-authority"],
      ["lb-0"],
      ["lb-0"],
      ["controllers", "lb-1", "lb-2"],
    ]);
  });
  it("without load balancers, the drain waits for the controllers", async () =>
    assert.deepEqual(await waitsOf({}, ["controllers", "drain"]), [["certificate-authority"], ["controllers"]]));
});

describe("settings that the program gives", () => {
  const masters = {
    "own-0.example.com": { address: "192.168.55.8" },
    "own-1.example.com": { address: "192.168.55.12" },
  };
  it("take the place of the stack's, for the resources and, hidden, for their provider", async () => {
    const { made } = await declared({ "lb-0.example.com": { address: "192.168.55.5" }, aws }, { masters });
    const [first, settings] = made;
    assert.deepEqual([first?.name, settings?.name], ["command", "settings"]);
    assert.equal(settings?.type, "pulumi:providers:pulumi-nodejs");
    const texts = Object.entries(settings.inputs).map(([key, text]) => {
      assert.ok(isSecret(text), key);
      return [key.replace("openshift-masters:", ""), JSON.parse(String(text.value))] as const;
    });
    assert.deepEqual(Object.fromEntries(texts), {
      ...settingsWith(mastersOf(4)),
      loadBalancers: { "lb-0.example.com": { address: "192.168.55.5" }, aws },
      masters,
    });
    const [preflight] = made.filter(({ name }) => name === "preflight");
    assert.deepEqual(preflight?.inputs["masters"], {
      "own-0.example.com": "192.168.55.8",
      "own-1.example.com": "192.168.55.12",
    });
    for (const { name, type, provider } of made.slice(2))
      assert.match(provider, type.startsWith("command:") ? /::command::/ : /::settings::/, name);
  });
  it("has a type with every key of the configuration", async () => {
    const given: ControlPlaneSettings = { retireNodes: true };
    const provider = (await declared({}, given)).made.find(({ name }) => name === "settings");
    assert.match(JSON.stringify(provider?.inputs["openshift-masters:retireNodes"]), /"true"/);
  });
  it("a key that there is not, and a wrong value, are refused with what is expected", async () => {
    const wrong = { master: {} } as ControlPlaneSettings;
    await assert.rejects(declared({}, wrong), /ControlPlane has no setting master; there are ssh, masters/);
    await assert.rejects(declared({}, { masters: {} }), /openshift-masters:masters: expected at least one master/);
  });
});
