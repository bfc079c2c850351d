/** Reads Ansible's settings from another host that has the inventory. */
import { existsSync, readFileSync } from "node:fs";
import { userInfo } from "node:os";
import { posix } from "node:path";
import { parseFramedOutput } from "../../providers/cluster/host/sections.ts";
import { withFramedOutput } from "../../providers/cluster/host/framed-output.ts";
import { expandAnsiblePath, loginSettingsIn } from "../../providers/cluster/inventory/collect-default.ts";
import { isIpLiteral } from "../../providers/formats/addresses.ts";
import { isUnexpandedPath } from "../../providers/formats/inventory/ansible-cfg.ts";
import { tryOrUndefined } from "../../providers/formats/text/explained-error.ts";
import { sh } from "../../providers/formats/text/quote.ts";
import { sha256Hex } from "../../providers/formats/text/sha256.ts";
import { type ScriptRunner, queryOrThrow } from "../../providers/remote/host/host.ts";
import { expandHome } from "../../providers/remote/machine/home.ts";
import { SshRoutes } from "../../providers/remote/ssh/route.ts";
import { type InventoryHost, declarableName } from "./hosts.ts";
import { type LogInChoice, defaultKeyFiles, defaultKeyPaths } from "./ssh-settings.ts";

export interface RemotePath {
  readonly user: string | undefined;
  readonly host: string;
  readonly path: string;
}

/** Parses `[user@]host:path` as scp does. A local file with such a name wins. */
export function parseRemotePath(text: string): RemotePath | undefined {
  const [, user, name, ipv6, path] = /^(?:([^/:]+)@)?(?:(\w[\w.-]*)|\[([\da-f:]+)\]):(.+)$/i.exec(text) ?? [];
  return path === undefined || existsSync(text) ? undefined : { user, host: name ?? ipv6 ?? "", path };
}

/** Describes the host as `ssh` would log in to it. --user and --key apply only if the path names no user. */
export async function hostOfRemotePath({ user, host }: RemotePath, choice: LogInChoice): Promise<InventoryHost> {
  const routes = new SshRoutes({ config: existsSync(expandHome("~/.ssh/config")), become: false });
  const { hasOwnUser } = await routes.routeTo({ name: host, address: host });
  const given = user ?? choice.user ?? (hasOwnUser ? undefined : userInfo().username);
  return {
    ...{ kinds: [], name: declarableName(host), listedAs: host, ansibleHost: "", reached: host, own: undefined },
    logIn: {
      ...(given !== undefined && { user: given }),
      ...(user === undefined && choice.key !== undefined && { privateKeyPath: choice.key }),
      become: false,
    },
    ...{ sshConfig: undefined, isWayUnknown: false, notTaken: [] },
  };
}

/** A path that cannot be looked up counts, because sudo or another user may find it. */
const ifMayExist = (path: string): string => `{ exists "${path}" 2>/dev/null; [ $? != 1 ]; }`;

/** Looks for ansible.cfg in the same order as `defaultLoginSettings`. Only an owner can keep a file's owner in an edit. */
export const settingsProbe = (path: string): string =>
  withFramedOutput(`${sh`path=${path.replace(/^~\//, "")}`}
case $path in /*) ;; *) path=$HOME/$path ;; esac
value path "$path"; value home "$HOME"
[ ! -d "$path" ] && folder=$(dirname -- "$path") || folder=$path
near=; for each in "$folder" "$(dirname -- "$(dirname -- "$path")")" "$(dirname -- "$path")"; do
  [ -n "$near" ] || [ "$each" = /etc/ansible ] || [ ! -f "$each/ansible.cfg" ] || [ -n "$(find "$each/" -maxdepth 0 -perm -002)" ] || near=$each/ansible.cfg
done
for config in "$ANSIBLE_CONFIG" "$ANSIBLE_CONFIG\${ANSIBLE_CONFIG:+/ansible.cfg}" "$near" "$HOME/.ansible.cfg" /etc/ansible/ansible.cfg; do
  [ ! -f "$config" ] || break
done
value config-path "$config"; file config "$config"
access=own; { [ "$(id -u)" = 0 ] || [ -O "$path" ] || ! exists "$path"; } && [ -w "$folder" ] || { sudo -n true && access=sudo || access=none; } 2>/dev/null
value access $access
value ssh-config "$(${ifMayExist("$HOME/.ssh/config")} && echo "$HOME/.ssh/config")"`);

export interface AnsibleMachine {
  readonly path: string;
  readonly home: string;
  /** Whether the login can edit the inventory, can do so with sudo, or cannot. */
  readonly access: string;
  readonly sshConfig: string;
  /** @throws Refusal if ansible.cfg is invalid */
  readonly loginSettings: () => Map<string, string>;
}

const contextOf = (home: string) => ({ environment: {}, folder: home, home, system: "/etc/ansible" });

export const probeAnsibleMachine = (machine: ScriptRunner, path: string): Promise<AnsibleMachine> =>
  queryOrThrow(
    machine,
    settingsProbe(path),
    { what: "reading ansible.cfg", deadline: 60, limit: 2 ** 24 },
    (stdout) => {
      const parts = parseFramedOutput(stdout);
      const [home, config] = [parts.text("home"), parts.text("config-path")];
      return {
        path: posix.normalize(parts.text("path")),
        home,
        access: parts.text("access"),
        sshConfig: parts.text("ssh-config"),
        loginSettings: () => loginSettingsIn(parts.file("config", config)?.text ?? "", config, contextOf(home)),
      };
    },
  );

/** Returns the first word of the command's output for each item, or "" if there is none. */
async function queryEach(machine: ScriptRunner, what: string, command: string, items: readonly string[]) {
  const script = withFramedOutput(`${sh`set -- ${items}`}
n=0; for item; do n=$((n + 1)); value $n "$({ ${command}; } 2>/dev/null | awk '{ print $1; exit }')"; done`);
  const parts = await queryOrThrow(machine, script, { what, deadline: 120 }, parseFramedOutput);
  return new Map(items.map((item, at) => [item, parts.trimmed(String(at + 1))]));
}

/** Resolves names on the host, which may have them only in its /etc/hosts. */
export async function resolveThere(machine: ScriptRunner, name: string): Promise<string | undefined> {
  const address = (await queryEach(machine, `resolving ${name}`, 'getent ahosts "$item"', [name])).get(name) ?? "";
  return isIpLiteral(address) ? address : undefined;
}

const localHashOf = (path: string): string | undefined =>
  tryOrUndefined(() => sha256Hex(readFileSync(expandHome(path))));

/**
 * Replaces the paths of Ansible's keys with those of the same keys on this machine, and reports the files that are not
 * here. The keys are compared by their hashes, so none leaves its host.
 */
export async function withLocalFiles(
  hosts: readonly InventoryHost[],
  machine: ScriptRunner,
  { home, path: inventory, sshConfig }: AnsibleMachine,
  hasOwnKey: boolean,
): Promise<InventoryHost[]> {
  const placesOf = (key: string | undefined): string[] =>
    (key === undefined ? defaultKeyPaths : [key])
      .map((path) => expandAnsiblePath(path, contextOf(home)))
      .filter((path) => !isUnexpandedPath(path))
      .flatMap((path) =>
        [home, posix.dirname(inventory), `${inventory}/../..`].map((from) => posix.resolve(from, path)),
      );
  const keys = hosts.flatMap(({ logIn }) => [logIn.privateKeyPath, (logIn.bastion || undefined)?.privateKeyPath]);
  const places = [...new Set(keys.flatMap(placesOf))];
  const hashing = `sha256sum <"$item" || { ${ifMayExist("$item")} && echo unreadable; }`;
  const hashes = await queryEach(machine, "comparing Ansible's SSH keys", hashing, places);
  const onlyThere = (what: string): string => `${what} exists only on ${machine.name}.`;
  return hosts.map(({ logIn: { bastion, ...logIn }, ...host }) => {
    const notTaken = [...host.notTaken];
    const localized = <LogIn extends { privateKeyPath?: string | undefined }>({
      privateKeyPath: key,
      ...rest
    }: LogIn) => {
      const there = placesOf(key).filter((path) => hashes.get(path));
      const here = [...there.flatMap((path) => [path, `~/.ssh/${posix.basename(path)}`]), ...defaultKeyFiles()];
      const same = here.find((path) => there.some((other) => hashes.get(other) === localHashOf(path)));
      if (same === undefined && there[0] !== undefined && !hasOwnKey)
        notTaken.push(
          `${onlyThere(`Ansible's SSH key ${there[0]}`)} Your own keys are used instead. If the hosts reject them, authorize one there, or copy that key and pass it to --key.`,
        );
      return { ...rest, ...(same !== undefined && { privateKeyPath: same }) };
    };
    const config = host.sshConfig ?? (sshConfig || undefined);
    if (config !== undefined)
      notTaken.push(`${onlyThere(`The SSH configuration ${config}`)} Copy what these hosts need into ~/.ssh/config.`);
    const through = bastion && (bastion.privateKeyPath === undefined ? bastion : localized(bastion));
    const own = { ...localized(logIn), ...(through !== undefined && { bastion: through }) };
    return { ...host, logIn: own, sshConfig: undefined, notTaken };
  });
}
