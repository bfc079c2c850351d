/** Adapts the settings in a backup to a new project, and describes them for review. */
import { checkSettings } from "../../providers/formats/check-settings.ts";
import { filterKeys, mapValues } from "../../providers/formats/collections.ts";
import { declaredHosts, hostLoginSettings, type Settings } from "../../providers/formats/settings.ts";
import type { SshTarget } from "../../providers/remote/ssh/settings.ts";
import { newRemoteId } from "../backup/remote-id.ts";
import type { FoundProject } from "./backup-source.ts";
import { portablePath } from "./files.ts";
import { ownKnownHosts } from "./setup.ts";

export const restoredPaths = { archive: "./backups", inventory: "./inventory", publicKey: "./backup.pub" } as const;

export interface OwnChoices {
  readonly identity: string | undefined;
  readonly inventory: string | undefined;
  readonly user: string | undefined;
  readonly key: string | undefined;
}

/** Returns the secret settings as paths for `config set`. */
export const secretPathsOf = ({ ssh, loadBalancers }: Settings): string[] => [
  ...(ssh.sshPassphrase === undefined ? [] : ["ssh.sshPassphrase"]),
  ...Object.entries(loadBalancers).flatMap(([name, entry]) =>
    entry.kind === "command"
      ? Object.keys(entry.environment).map((key) => `loadBalancers["${name}"].environment.${key}`)
      : [],
  ),
];

/** The set decides neither where this machine stores files, nor who can decrypt later backups, nor which risks hold. */
export function settingsForNewProject(
  saved: Settings,
  { project, origin }: FoundProject,
  { identity, inventory, user, key }: OwnChoices,
): Settings {
  const { remote, remoteId } = origin ?? saved.backup;
  const savedInventory = project.inventory && [restoredPaths.inventory, project.inventory.file ?? []].flat().join("/");
  const formerRemoteIds = [...new Set([remoteId ?? [], saved.backup.formerRemoteIds ?? []].flat())];
  const logIn = {
    ...(user !== undefined && { user }),
    ...(user === "root" && { become: false }),
    ...(key !== undefined && { privateKeyPath: key }),
  };
  // As with an inventory, --user and --key apply to every host.
  const withoutOwnLogIn = (entry: object) => filterKeys({ ...entry }, (name) => !(name in logIn));
  return checkSettings({
    ...saved,
    ssh: {
      ...saved.ssh,
      ...logIn,
      ...(key !== undefined && { agent: undefined }),
      sshPassphrase: undefined,
      knownHosts: ownKnownHosts,
    },
    masters: mapValues(saved.masters, withoutOwnLogIn),
    nodes: mapValues(saved.nodes, withoutOwnLogIn),
    etcd: { ...saved.etcd, hosts: mapValues(saved.etcd.hosts, withoutOwnLogIn) },
    loadBalancers: mapValues(saved.loadBalancers, (entry) =>
      entry.kind === "command" ? { ...entry, environment: {} } : withoutOwnLogIn(entry),
    ),
    inventory: {
      path: inventory ? portablePath(inventory) : savedInventory,
      moveHostVars: saved.inventory.moveHostVars,
    },
    backup: {
      ...saved.backup,
      archive: restoredPaths.archive,
      identity: identity && portablePath(identity),
      encrypt: identity && restoredPaths.publicKey,
      remote,
      remoteId: remote && newRemoteId(),
      formerRemoteIds: remote && formerRemoteIds,
    },
    acknowledge: [],
    lab: false,
  });
}

/** Returns every host to which a command may connect. */
export function sshTargetsOf(settings: Settings): SshTarget[] {
  const { rehearsal } = settings.backup;
  const hosts = { ...(typeof rehearsal === "object" && { [rehearsal.host]: rehearsal }), ...declaredHosts(settings) };
  return Object.entries(hosts).map(([name, { address }]) => ({
    name,
    address,
    logIn: hostLoginSettings(settings, name),
  }));
}

export function describeCommandSettings({ ssh, loadBalancers, backup }: Settings): string[] {
  return [
    ...Object.entries(loadBalancers).flatMap(([name, entry]) =>
      entry.kind === "command"
        ? (["set", "verify"] as const).map((key) => `loadBalancers.${name}.${key} runs here: ${entry[key]}`)
        : entry.service !== "haproxy" &&
          `loadBalancers.${name}.service reloads or restarts the unit ${entry.service} on that host.`,
    ),
    ssh.config &&
      `ssh.config runs any ProxyCommand or Match exec in ${ssh.config === true ? "~/.ssh/config" : ssh.config} here.`,
    backup.programs !== undefined && `backup.programs runs the programs in ${backup.programs} here, in a drill.`,
    backup.drill && "backup.drill runs the cluster's programs here, in a sandbox, after every backup.",
    typeof backup.rehearsal === "object" &&
      `backup.rehearsal sends every snapshot to ${backup.rehearsal.host} (${backup.rehearsal.address}), and runs etcd there.`,
    backup.remote !== undefined && `backup.remote runs rclone here, with ${backup.remote}.`,
  ].filter((text) => typeof text === "string");
}
