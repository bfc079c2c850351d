/** Converts Ansible's logins into the stack's `ssh` settings, plus overrides for individual hosts. */
import { existsSync } from "node:fs";
import { userInfo } from "node:os";
import { resolve } from "node:path";
import { isDeepStrictEqual } from "node:util";
import { expandAnsiblePath, ansibleWorkFolders } from "../../providers/cluster/inventory/collect-default.ts";
import { filterKeys } from "../../providers/formats/collections.ts";
import { quote } from "../../providers/formats/text/quote.ts";
import { Refusal } from "../../providers/formats/text/refusal.ts";
import { expandHome } from "../../providers/remote/machine/home.ts";
import { loadIdentity } from "../../providers/remote/ssh/private-key.ts";
import { SshRoutes, hopsOf } from "../../providers/remote/ssh/route.ts";
import type { SshSettings } from "../../providers/remote/ssh/settings.ts";
import type { AnsibleLogIn } from "./ansible-log-in.ts";
import { withRoutes } from "./collect-addresses.ts";
import { portablePath } from "./files.ts";
import type { InventoryHost } from "./hosts.ts";

export interface LogInChoice {
  readonly inventory: string;
  /** The values of `--user` and `--key`, which apply to all hosts. */
  readonly user: string | undefined;
  readonly key: string | undefined;
}

export interface ChosenSsh {
  readonly settings: SshSettings;
  /** Comments for those keys of `settings` that need an explanation. */
  readonly comments: Readonly<Record<string, string>>;
  /** The hosts, each with only the login settings that differ from `settings`. */
  readonly hosts: readonly InventoryHost[];
}

/** Uses the first master's login as the common one. */
export async function chooseSsh(listed: readonly InventoryHost[], choice: LogInChoice): Promise<ChosenSsh> {
  const file = listed.find(({ sshConfig }) => sshConfig !== undefined)?.sshConfig;
  const given = listed.map((host) => ({
    ...host,
    // The host that has the inventory is in no group, and may have another user.
    logIn: withCliOverrides(
      host.logIn,
      host.kinds.length > 0 ? choice : { ...choice, user: undefined, key: host.logIn.privateKeyPath },
    ),
    notTaken: [
      ...host.notTaken,
      ...((host.sshConfig ?? file) === file
        ? []
        : [
            `Ansible connects with \`ssh -F ${quote(host.sshConfig ?? "")}\`, but this program uses only one SSH configuration file. Add the line \`Include ${host.sshConfig ?? ""}\` to ${file ?? ""}.`,
          ]),
    ],
  }));
  const config = file === undefined || locate(file, choice);
  const configured = await withSshConfig(given, config);
  const hosts = configured ?? given.map(withoutSshConfig);
  const first = hosts[0]?.logIn ?? {};
  // Share a value only if every host has it. Otherwise it would override the ssh configuration of the other hosts.
  const common: AnsibleLogIn = filterKeys(
    { ...first },
    (key) => !configured || hosts.every(({ logIn }) => key in logIn),
  );
  const { bastion = false, become = false, ...rest } = common;
  const settings = { ...rest, become, ...(bastion !== false && { bastion }) };
  const own = hosts.map((host) => ({ ...host, logIn: logInDifferences(host.logIn, configured ? settings : common) }));
  if (!configured) return { ...withGuessedKey({ user: "root", ...settings }), hosts: own };
  const comments = { config: "Settings that are not given here come from your SSH configuration, keys and agent." };
  return { settings: { config, ...settings }, comments, hosts: own };
}

/** Returns the settings in which a host's login differs from the common one. */
const logInDifferences = (hostLogIn: AnsibleLogIn, common: AnsibleLogIn): AnsibleLogIn =>
  filterKeys({ ...hostLogIn }, (key, value) => !isDeepStrictEqual(value, common[key as keyof AnsibleLogIn]));

function withCliOverrides(logIn: AnsibleLogIn, choice: LogInChoice): AnsibleLogIn {
  const { user, key = logIn.privateKeyPath } = choice;
  const { bastion = false } = logIn;
  return {
    ...logIn,
    ...(user !== undefined && { user }),
    ...(user === "root" && { become: false }),
    ...(key !== undefined && { privateKeyPath: locate(key, choice) }),
    ...(bastion !== false &&
      bastion.privateKeyPath !== undefined && {
        bastion: { ...bastion, privateKeyPath: locate(bastion.privateKeyPath, choice) },
      }),
  };
}

/** Resolves a relative path from where Ansible is probably run: the current folder, or one near the inventory. */
function locate(path: string, { inventory }: LogInChoice): string {
  const expanded = expandAnsiblePath(path);
  const candidates = ansibleWorkFolders(inventory).map((folder) => resolve(folder, expanded));
  return portablePath(candidates.find((candidate) => existsSync(candidate)) ?? resolve(expanded));
}

/** Fills in the bastions' users from the ssh configuration. Undefined if that is not needed, or cannot be read. */
async function withSshConfig(
  hosts: readonly InventoryHost[],
  config: true | string,
): Promise<InventoryHost[] | undefined> {
  try {
    const routed = await withRoutes(hosts, new SshRoutes({ config, become: false }));
    const isConfigured = routed.some(({ route }) => hopsOf(route).some((hop) => hop.usesSshConfig));
    if (!isConfigured && !(await needsSshKeyLookup(hosts))) return undefined;
    return routed.map(({ host, route }) => withBastionUser(host, route.through?.user));
  } catch (error) {
    const first: unknown = error instanceof AggregateError ? error.errors[0] : error;
    if (!(first instanceof Refusal)) throw error;
    // Without the file that defines the routes, the hosts' addresses might lead to other machines.
    if (config !== true || existsSync(expandHome("~/.ssh/config"))) throw first;
    return undefined;
  }
}

/** If no key is specified, ssh tries all default keys and the agent. The agent may also hold an encrypted key. */
async function needsSshKeyLookup(hosts: readonly InventoryHost[]): Promise<boolean> {
  if (hosts.some(({ logIn: { bastion = false } }) => bastion !== false && bastion.privateKeyPath === undefined))
    return true;
  const hasAgent = (process.env["SSH_AUTH_SOCK"] ?? "") !== "";
  const files = [...new Set(hosts.flatMap(({ logIn }) => logIn.privateKeyPath ?? []))];
  const hasChoice = new Set([...defaultKeyFiles(), ...files, ...(hasAgent ? ["agent"] : [])]).size > 1;
  if (hasChoice && hosts.some(({ logIn }) => logIn.privateKeyPath === undefined)) return true;
  if (!hasAgent) return false;
  const loaded = await Promise.allSettled(
    files.map((privateKeyPath) => loadIdentity({ privateKeyPath, agent: false }, undefined)),
  );
  return loaded.some(({ status }) => status === "rejected");
}

function withBastionUser(host: InventoryHost, user?: string): InventoryHost {
  const { bastion = false } = host.logIn;
  if (bastion === false) return host;
  return {
    ...host,
    logIn: { ...host.logIn, bastion: { ...bastion, user: bastion.user ?? user ?? userInfo().username } },
  };
}

const withoutSshConfig = (host: InventoryHost): InventoryHost =>
  withBastionUser({ ...host, logIn: { port: 22, bastion: false, ...host.logIn } });

export const defaultKeyPaths = ["~/.ssh/id_ed25519", "~/.ssh/id_ecdsa", "~/.ssh/id_rsa"];
export const defaultKeyFiles = (): string[] => defaultKeyPaths.filter((path) => existsSync(expandHome(path)));

function withGuessedKey({ port, ...rest }: SshSettings): Omit<ChosenSsh, "hosts"> {
  const settings = { ...rest, ...(port !== 22 && { port }) };
  if (settings.privateKeyPath !== undefined) return { settings, comments: {} };
  const [privateKeyPath] = defaultKeyFiles();
  return privateKeyPath === undefined
    ? {
        settings: { ...settings, agent: true },
        comments: { agent: "Uses the SSH agent, because no private key was found in ~/.ssh." },
      }
    : {
        settings: { ...settings, privateKeyPath },
        comments: { privateKeyPath: "This key is a guess. Verify that it is the right one." },
      };
}
