/**
 * Tests which resources the chain declares, with which inputs and in which order. It uses Pulumi's mocks, because the
 * @pulumi/command plugin is not available and the other resources need hosts. The mocks hide `dependsOn`, so it is read
 * from the requests. Each mock resource also takes some time, during which no dependent resource may be registered.
 */
import assert from "node:assert/strict";
import { before, describe, it } from "node:test";
import * as pulumi from "@pulumi/pulumi";
import { getMonitor } from "@pulumi/pulumi/runtime/settings.js";
import { ControlPlane } from "../../components/control-plane.ts";
import type { ControlPlaneSettings } from "../../components/given-settings.ts";
import { poolCommand } from "../../components/pool-command.ts";
import { LoadBalancerPool } from "../../components/resource-classes.ts";
import { resourceChain as providers } from "../../providers/resources/chain.ts";
import { registeredOutputs } from "./mocks.ts";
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

interface Registered {
  readonly type: string;
  readonly name: string;
  readonly inputs: Record<string, unknown>;
  /** The URN and id of the resource's provider. */
  readonly provider: string;
  readonly dependencies: string[];
  readonly secretOutputs: string[];
  readonly deadline: string | undefined;
  /** The custom resources that were still being created when this one was registered. */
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

/** Declares a whole chain. Returns its outputs, and every custom resource in the order of registration. */
async function declared(
  loadBalancers: unknown,
  given?: ControlPlaneSettings,
  isPreview = false,
): Promise<{ made: Registered[]; plane: ControlPlane; outputs: Record<string, unknown> }> {
  const settings = Object.entries({ ...settingsWith(mastersOf(4)), loadBalancers });
  const made: Registered[] = [];
  const making = new Set<string>();
  await pulumi.runtime.setMocks(
    {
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
    },
    "project",
    "stack",
    isPreview,
  );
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
  const outputs = registeredOutputs();
  const plane = new ControlPlane("control-plane", given);
  return { made, plane, outputs: await outputs };
}

/** A resource's stored record of a retired host. */
const retiredBy = (name: string) => ({ gone: { at: "2026-11-23", steps: [{ step: name }] } });
const valueOfOutput = <T>(output: pulumi.Output<T>): Promise<T> =>
  (output as unknown as { promise(): Promise<T> }).promise();

/** The key with which Pulumi marks a serialized secret. */
const secretMark = "4dabf18193072939515e22adb298388d";
const isSecret = (value: unknown): value is { value: unknown } =>
  typeof value === "object" && value !== null && secretMark in value;

const beforePools = ["preflight", "backup", "snapshot", "addition", "certificate-authority", "controllers"];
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

  it("registers the provider first, then the chain, with the load balancers in their declared order", () =>
    assert.deepEqual(
      made.map(({ name }) => name),
      ["command", ...beforePools, "f5", "lb-0.example.com", "aws", ...rest],
    ));

  it("gives the resources the types of their providers, in the same order", async () => {
    const { made: all } = await declared({ "lb-0.example.com": { address: "192.168.55.5" } }, { etcHosts: "clean" });
    const types = all.flatMap(({ type }) => /^pulumi-nodejs:dynamic\/openshift:(\w+)$/.exec(type)?.[1] ?? []);
    assert.deepEqual(
      types,
      providers.map(({ type }) => type),
    );
  });

  it("makes each resource depend on the previous one, unless they run in parallel", () => {
    const others: Record<string, readonly string[]> = {
      command: [],
      snapshot: ["preflight"],
      addition: ["backup", "snapshot"],
      f5: ["certificate-authority"],
      drain: ["aws", "controllers"],
    };
    for (const [i, { name, dependencies }] of made.entries())
      assert.deepEqual(dependencies.toSorted(), others[name] ?? [made[i - 1]?.name], name);
  });

  it("registers no resource while another is being created, unless they run in parallel", () => {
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

  it("uses a local.Command with the plugin's provider", () => {
    for (const name of ["f5", "aws"]) {
      assert.equal(the(name).type, "command:local:Command");
      assert.match(the(name).provider, /pulumi:providers:command::command::command-id$/);
    }
    assert.equal(the("command").type, "pulumi:providers:command");
  });

  it("runs the same command for create and update, and has no delete command and no triggers", () => {
    const { create, update, ...others } = the("f5").inputs;
    assert.equal(create, poolCommand("f5", f5));
    assert.equal(update, create);
    assert.equal(the("f5").deadline, "30m,30m");
    assert.deepEqual(Object.keys(others).toSorted(), ["addPreviousOutputInEnv", "environment", "logging"]);
  });

  it("keeps the command's output off the console and out of the next run, and stores it as a secret", () => {
    const { inputs, secretOutputs } = the("f5");
    assert.equal(inputs["logging"], "none");
    assert.equal(inputs["addPreviousOutputInEnv"], false);
    assert.deepEqual(secretOutputs.toSorted(), ["stderr", "stdout"]);
  });

  it("passes the whole pool in plain text, and the administrator's values as secrets", () => {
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

  it("gives a haproxy in the same stack the same servers, and gives the token to no other resource", () => {
    assert.deepEqual(the("lb-0.example.com").inputs["servers"], pool);
    for (const { name, inputs } of made)
      if (name !== "f5") assert.doesNotMatch(JSON.stringify(inputs), new RegExp(token), name);
  });

  it("shows the pool in the outputs, and records retirement steps only for the other resources", async () => {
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

it("a stack without a `kind: command` load balancer declares no Command and no provider", async () => {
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

describe("the dependencies of the drain and the load balancers", () => {
  const waitsOf = async (loadBalancers: object, names: readonly string[]): Promise<string[][]> => {
    const { made } = await declared(loadBalancers);
    return names.map((name) => made.find((resource) => resource.name === name)?.dependencies.toSorted() ?? []);
  };
  it("later haproxies wait only for the first, and the drain waits for all of them", async () => {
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

describe("settings that the program passes in code", () => {
  const masters = {
    "own-0.example.com": { address: "192.168.55.8" },
    "own-1.example.com": { address: "192.168.55.12" },
  };
  it("override the stack's settings for the resources, and reach their provider as secrets", async () => {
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
  it("have a type that includes every configuration key", async () => {
    const given: ControlPlaneSettings = { retireNodes: true };
    const provider = (await declared({}, given)).made.find(({ name }) => name === "settings");
    assert.match(JSON.stringify(provider?.inputs["openshift-masters:retireNodes"]), /"true"/);
  });
  it("are refused if a key is unknown or a value is invalid, with what was expected", async () => {
    const wrong = { master: {} } as ControlPlaneSettings;
    await assert.rejects(
      declared({}, wrong),
      /Unknown setting in the Pulumi program: master\.\s+Use one of these settings: ssh, masters/,
    );
    await assert.rejects(declared({}, { masters: {} }), /openshift-masters:masters: expected at least one master/);
  });
});

describe("Inputs in the settings", () => {
  const balancers = { "lb-0.example.com": { address: "192.168.55.5" } };
  const withAddress = (address: pulumi.Input<string>): ControlPlaneSettings => ({
    masters: { a: { address: "10.0.0.1" }, b: { address: Promise.resolve("10.0.0.2") }, c: { address } },
  });
  const inputsOf = (made: readonly Registered[], name: string) =>
    made.find((resource) => resource.name === name)?.inputs ?? assert.fail(name);

  it("reach the resources as plain addresses, and secrets only the providers and the command, as secrets", async () => {
    const { made } = await declared(balancers, {
      ...withAddress(pulumi.output("fd00::3")),
      ssh: { sshPassphrase: pulumi.secret("CANARY-1") },
      loadBalancers: { f5: { ...f5, kind: "command", environment: { F5_TOKEN: pulumi.secret("CANARY-2") } } },
    });
    assert.deepEqual(inputsOf(made, "preflight")["masters"], { a: "10.0.0.1", b: "10.0.0.2", c: "fd00::3" });
    assert.match(JSON.stringify(inputsOf(made, "etcd")["members"]), /"c":"https:\/\/\[fd00::3\]:2380"/);
    assert.match(JSON.stringify(inputsOf(made, "settings")["openshift-masters:ssh"]), /sshPassphrase.{5}CANARY-1/);
    assert.match(JSON.stringify(inputsOf(made, "f5")["environment"]), /"CANARY-2".*\[fd00::3\]:8443/);
    assert.doesNotMatch(
      JSON.stringify(made, (_key, value: unknown) => (isSecret(value) ? "" : value)),
      /CANARY/,
    );
  });

  it("leave every entry in place while one address is unknown, and the preview says that it has no plan", async (t) => {
    const warn = t.mock.method(pulumi.log, "warn", () => Promise.resolve());
    const unknown = pulumi.output(Reflect.get(pulumi, "unknown") as string);
    const { made } = await declared(balancers, withAddress(unknown), true);
    const { unknownValue } = pulumi.runtime;
    assert.deepEqual(inputsOf(made, "preflight")["masters"], { a: "10.0.0.1", b: "10.0.0.2", c: unknownValue });
    assert.equal(inputsOf(made, "settings")["openshift-masters:masters"], unknownValue);
    assert.match(String(warn.mock.calls[0]?.arguments[0]), /^Nothing was planned.*: `masters\.c\.address`\./);
  });

  it("are refused where they could hide a host's name or a decision, or were turned into text", async () => {
    const refused: readonly [object, RegExp][] = [
      [{ masters: pulumi.output({}) }, /`masters` must be a plain value/],
      [{ masters: { a: pulumi.output({ address: "10.0.0.1" }) } }, /`masters\.a` must be a plain value/],
      [{ acknowledge: [Promise.resolve("even-members")] }, /`acknowledge\.0` must be a plain value/],
      [{ ssh: { sshPassphrase: JSON.stringify(pulumi.secret("x")) } }, /`ssh\.sshPassphrase` has an Output that was/],
      [
        { ...withAddress(pulumi.output("10.0.0.3")), restart: "never" },
        /in\s+your Pulumi program, which sets masters,/,
      ],
    ];
    for (const [given, message] of refused) await assert.rejects(declared(balancers, given), message);
  });
});

it("the control plane registers its outputs, and exposes its resources for dependsOn", async () => {
  const { plane, outputs } = await declared({ "lb-0.example.com": { address: "192.168.55.5" }, aws });
  assert.deepEqual(outputs["loadBalancers"], { aws: { pool } });
  assert.ok(!("retired" in outputs) && !("report" in outputs));
  const { masterBackup, etcdSnapshot, loadBalancerPools, etcdMembership, ansibleInventory } = plane;
  const exposed = [masterBackup, etcdSnapshot, ...Object.values(loadBalancerPools), etcdMembership, ansibleInventory];
  assert.deepEqual(await valueOfOutput(pulumi.all(exposed.map(({ id }) => id))), [
    "backup-id",
    "snapshot-id",
    "lb-0.example.com-id",
    "etcd-id",
    "inventory-id",
  ]);
});

it("a resource that needs the control plane's order cannot be used alone", () =>
  assert.throws(
    () => new LoadBalancerPool("lb", {} as never),
    /LoadBalancerPool cannot be used without a ControlPlane/,
  ));
