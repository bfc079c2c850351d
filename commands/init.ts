/** `init`: writes a project for the cluster of an Ansible inventory, after asking its hosts. Overwrites nothing. */
import { spawnSync } from "node:child_process";
import { lookup } from "node:dns/promises";
import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { homedir } from "node:os";
import { isAbsolute, join, relative, resolve } from "node:path";
import { parseArgs } from "node:util";
import { defaultInventory } from "../providers/ansible-inventory/look-default.ts";
import { type ClusterNode, clusterFacts } from "../providers/openshift/cluster/facts.ts";
import { clusterProbe } from "../providers/openshift/cluster/probe.ts";
import { isIpLiteral } from "../providers/openshift/host/addresses.ts";
import { isReachable } from "../providers/openshift/host/facts.ts";
import { inventoryFacts, inventoryProbe } from "../providers/openshift/inventory/facts.ts";
import type { Inventories } from "../providers/openshift/inventory/files.ts";
import { askHost } from "../providers/remote/host/host.ts";
import { thisMachine } from "../providers/remote/machine/local-host.ts";
import { Connections } from "../providers/remote/ssh/connections.ts";
import { Refusal } from "../providers/text/refusal.ts";
import { pulumiProgram } from "../tools/engine.ts";
import { withProgress } from "../tools/say.ts";
import { flagOption, textOption, withUsage } from "./command-line.ts";
import { type HostLine, configText, ignoreText, programText, projectText, yamlScalar } from "./init/files.ts";
import { confirmedKeys } from "./init/host-keys.ts";
import {
  type AnsibleLogIn,
  type AskedHost,
  type InventoryGroup,
  type InventoryHost,
  clusterAddress,
  hostGroups,
  hostsOfInventory,
  logInDifferences,
} from "./init/hosts.ts";

const usage =
  "usage: openshift-masters init [--inventory <file or folder>] [--stack <name>] [--user <name>] [--key <private key>] [--yes]";

interface InitOptions {
  readonly inventory: string;
  readonly stack: string;
  readonly user: string | undefined;
  readonly key: string | undefined;
  readonly yes: boolean;
}

const initOptions = (words: readonly string[]): InitOptions =>
  withUsage(usage, () => {
    const options = { inventory: textOption, stack: textOption, user: textOption, key: textOption, yes: flagOption };
    const { values } = parseArgs({ args: [...words], options });
    const { inventory = defaultInventory().path, stack = "prod", user, key, yes } = values;
    return { inventory: resolve(inventory), stack, user, key, yes };
  });

export async function initCommand(words: readonly string[]): Promise<number> {
  const options = initOptions(words);
  const config = `Pulumi.${options.stack}.yaml`;
  if (existsSync(config)) throw new Refusal("usage", `${resolve(config)} is there already, and stays as it is`);
  const inventories = await lookAtInventoryFile(options.inventory);
  const listed = hostsOfInventory(inventories);
  if (!listed.some(({ kind }) => kind === "masters"))
    throw new Refusal(
      "usage",
      `${options.inventory} has no host in [masters]: name the cluster's inventory with --inventory`,
    );
  const logIn = commonLogIn(listed[0]?.logIn ?? {}, options);
  // options of the command line apply to all hosts
  const overrides = {
    ...(options.user !== undefined && { user: options.user }),
    ...(options.user === "root" && { become: false }),
    ...(options.key !== undefined && { privateKeyPath: options.key }),
  };
  const reached = await Promise.all(
    listed.map(async (host) => ({
      ...host,
      logIn: logInDifferences({ ...host.logIn, ...overrides }, logIn),
      ssh: await resolveHost(host),
    })),
  );
  const known = join(homedir(), ".ssh", "known_hosts");
  const keys = await confirmedKeys(
    reached.map(({ name, ssh, logIn: { port = logIn.port } }) => ({ name, address: ssh, port })),
    existsSync(known) ? readFileSync(known, "utf8") : "",
    options.yes,
  );
  const write = (name: string, text: string, mode = 0o644): void => {
    const isThere = existsSync(name);
    if (!isThere) writeFileSync(name, text, { mode, flag: "wx" });
    console.log(`${name}: ${isThere ? "is there already, and stays as it is" : "written"}`);
  };
  if (keys !== undefined) write("known_hosts", keys);
  const knownHosts = existsSync("known_hosts") ? resolve("known_hosts") : known;
  const hosts = await withProgress("asking the hosts for their addresses", () =>
    lookAtAddresses(reached, { ...logIn, knownHosts }),
  );
  const backend = hasBackend() ? undefined : "file://./state?metadata=skip";
  if (backend !== undefined) mkdirSync("state", { recursive: true, mode: 0o700 });
  write("Pulumi.yaml", projectText(backend));
  write("index.js", programText);
  write(".gitignore", ignoreText);
  await makeStack(options.stack);
  const ssh = [...logIn.lines, ...(keys === undefined ? [] : ["knownHosts: ./known_hosts"])];
  // what pulumi has written there is the salt of the stack's secrets
  const salt = existsSync(config) ? readFileSync(config, "utf8") : "";
  writeFileSync(config, `${salt}${configText({ inventory: portable(options.inventory), ssh, hosts })}`);
  console.log(`${config}: written; read it, then: npx openshift-masters preview`);
  return 0;
}

async function lookAtInventoryFile(path: string): Promise<Inventories> {
  const options = { what: `reading ${path}`, deadline: 30, limit: 2 ** 28 };
  const { stdout } = await thisMachine.ask(inventoryProbe(path), options);
  const facts = inventoryFacts(stdout, path);
  if (!isReachable(facts)) throw new Refusal("inventory-unread", facts.unreachable);
  return facts.texts.read();
}

interface CommonLogIn {
  readonly user: string;
  readonly port: number;
  readonly become: boolean;
  readonly privateKeyPath?: string;
  readonly agent: boolean;
  /** As the configuration has it. */
  readonly lines: readonly string[];
}

/** As Ansible logs in to the first master; a key that nobody named is guessed. */
function commonLogIn(first: AnsibleLogIn, options: InitOptions): CommonLogIn {
  const { port = 22 } = first;
  const user = options.user ?? first.user ?? "root";
  const become = (first.become ?? false) && user !== "root";
  const named = options.key ?? first.privateKeyPath;
  const usual = ["id_ed25519", "id_ecdsa", "id_rsa"]
    .map((name) => join(homedir(), ".ssh", name))
    .find((path) => existsSync(path));
  const agent = named === undefined && usual === undefined;
  const key = named ?? usual;
  return {
    user,
    port,
    become,
    agent,
    ...(key !== undefined && { privateKeyPath: key }),
    lines: [
      `user: ${yamlScalar(user)}`,
      ...(port === 22 ? [] : [`port: ${port}`]),
      ...(become ? ["become: true"] : []),
      agent
        ? "agent: true # no private key was found in ~/.ssh"
        : `privateKeyPath: ${yamlScalar(portable(key ?? ""))}${named === undefined ? " # a guess" : ""}`,
    ],
  };
}

/** A path that also works for colleagues: relative to the project, or to the home. */
function portable(path: string): string {
  const from = (folder: string, as: string): string | undefined => {
    const way = relative(folder, path);
    return way === "" || way.startsWith("..") || isAbsolute(way) ? undefined : `${as}/${way}`;
  };
  return from(process.cwd(), ".") ?? from(homedir(), "~") ?? path;
}

/** @throws Refusal for a name that does not resolve */
async function resolveHost({ reached, name }: InventoryHost): Promise<string> {
  if (isIpLiteral(reached)) return reached;
  try {
    return (await lookup(reached)).address;
  } catch {
    throw new Refusal(
      "usage",
      `${reached} does not resolve on this machine: give ${name} an ansible_host in the inventory, or an entry in /etc/hosts`,
    );
  }
}

type HostWithAddress = InventoryHost & { readonly ssh: string };

/** What the hosts and the cluster say; one that cannot be asked keeps the address of the inventory, and a comment. */
async function lookAtAddresses(
  reached: readonly HostWithAddress[],
  logIn: CommonLogIn & { readonly knownHosts: string },
): Promise<Record<InventoryGroup, HostLine[]>> {
  const { user, port, become, agent, privateKeyPath, knownHosts } = logIn;
  const key = privateKeyPath === undefined ? {} : { privateKeyPath };
  const connections = new Connections({ user, port, become, agent, knownHosts, ...key });
  const looking = { deadline: 30, limit: 2 ** 22 };
  try {
    const hosts = await Promise.all(
      reached.map(async (host): Promise<AskedHost & { readonly guess?: string }> => {
        const target = connections.host({ name: host.name, address: host.ssh, logIn: host.logIn });
        const read = (stdout: string) => ({ addresses: stdout.split(/\s+/).filter(isIpLiteral) });
        const answer = await askHost(target, "hostname -I", { what: "asking for its addresses", ...looking }, read);
        return isReachable(answer)
          ? { ...host, ...answer }
          : { ...host, addresses: [], guess: `could not be asked: ${answer.unreachable}` };
      }),
    );
    const nodes = await askForNodes(hosts, connections);
    const masters = hosts.filter(({ kind }) => kind === "masters");
    const near = masters[0] && clusterAddress(masters[0], nodes, undefined);
    const lines = (kind: InventoryGroup) =>
      hosts
        .filter((host) => host.kind === kind)
        .map((host) => {
          const { name, ssh, logIn, guess } = host;
          return { name, ssh, address: clusterAddress(host, nodes, near), logIn, guess };
        });
    return Object.fromEntries(hostGroups.map((kind) => [kind, lines(kind)])) as Record<InventoryGroup, HostLine[]>;
  } finally {
    await connections.close();
  }
}

async function askForNodes(hosts: readonly AskedHost[], connections: Connections): Promise<readonly ClusterNode[]> {
  for (const { name, ssh, logIn } of hosts.filter(
    ({ kind, addresses }) => kind === "masters" && addresses.length > 0,
  )) {
    const target = connections.host({ name, address: ssh, logIn });
    const options = { what: "asking for the Nodes", deadline: 60, limit: 2 ** 26 };
    const cluster = await askHost(target, clusterProbe([]), options, clusterFacts);
    if (isReachable(cluster) && cluster.nodes.length > 0) return cluster.nodes;
  }
  return [];
}

/** Pulumi knows already where states lie. */
const hasBackend = (): boolean =>
  (process.env["PULUMI_BACKEND_URL"] ?? "") !== "" ||
  existsSync(join(process.env["PULUMI_HOME"] ?? join(homedir(), ".pulumi"), "credentials.json"));

/** @throws Refusal when pulumi does not make it */
async function makeStack(name: string): Promise<void> {
  const { program, env } = await pulumiProgram();
  const { status } = spawnSync(program, ["stack", "select", "--create", name], { stdio: "inherit", env });
  if (status !== 0)
    throw new Refusal(
      "usage",
      `the stack ${name} was not made, and its configuration is not written: mend what pulumi says above, and run this again`,
    );
}
