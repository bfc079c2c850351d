import type { LogInSettings } from "../../formats/settings.ts";

/** How the hosts are reached; `~` in paths is the home of whoever runs pulumi. */
export interface SshSettings {
  /** Follow `~/.ssh/config`, or this file in its place, in what is not set here. */
  readonly config?: boolean | string | undefined;
  readonly user?: string | undefined;
  /** Run every command as root by `sudo -n`. */
  readonly become: boolean;
  readonly privateKeyPath?: string | undefined;
  /** Use the keys of the running ssh-agent (SSH_AUTH_SOCK). It is never forwarded. */
  readonly agent?: boolean | undefined;
  readonly sshPassphrase?: string | undefined;
  /** Path of an OpenSSH known_hosts file. */
  readonly knownHosts?: string | undefined;
  readonly port?: number | undefined;
  readonly bastion?: Bastion | undefined;
}

export interface Bastion {
  readonly host: string;
  /** Absent: as ssh's configuration says, else the local user. */
  readonly user?: string | undefined;
  readonly port?: number | undefined;
  /** Absent: the key of the host behind it. */
  readonly privateKeyPath?: string | undefined;
}

export type HostLogIn = Omit<LogInSettings, "bastion"> & { readonly bastion?: Bastion | false | undefined };

/** The settings of one host. */
export function sshSettingsFor(common: SshSettings, logIn: HostLogIn = {}): SshSettings {
  const { agent, bastion: usual, ...rest } = common;
  const bastion = logIn.bastion ?? usual;
  return {
    ...rest,
    user: logIn.user ?? common.user,
    port: logIn.port ?? common.port,
    become: logIn.become ?? common.become,
    // a key of its own is meant instead of the agent's
    ...(logIn.privateKeyPath === undefined
      ? agent !== undefined && { agent }
      : { privateKeyPath: logIn.privateKeyPath, ...(agent === false && { agent }) }),
    ...(bastion !== undefined && bastion !== false && { bastion }),
  };
}

/** A host by its name and its address in the cluster. */
export interface SshTarget {
  readonly name: string;
  readonly address: string;
  /** What it has of its own, over the common settings. */
  readonly logIn?: HostLogIn | undefined;
}
