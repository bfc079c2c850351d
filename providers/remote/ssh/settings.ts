import type { LogInSettings } from "../../settings.ts";

/** How the hosts are reached; `~` in paths is the home of whoever runs pulumi. */
export interface SshSettings {
  readonly user: string;
  /** Run every command as root by `sudo -n`. */
  readonly become: boolean;
  readonly privateKeyPath?: string | undefined;
  /** Use the keys of the running ssh-agent (SSH_AUTH_SOCK). It is never forwarded. */
  readonly agent?: boolean | undefined;
  readonly sshPassphrase?: string | undefined;
  /** Path of an OpenSSH known_hosts file. */
  readonly knownHosts: string;
  readonly port: number;
  readonly bastion?: Bastion | undefined;
}

export interface Bastion {
  readonly host: string;
  readonly user: string;
  readonly port?: number | undefined;
  /** Absent: the key of the host behind it. */
  readonly privateKeyPath?: string | undefined;
}

/** The settings of one host. */
export function sshSettingsFor(common: SshSettings, logIn: LogInSettings = {}): SshSettings {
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
      : { privateKeyPath: logIn.privateKeyPath }),
    ...(bastion !== undefined && bastion !== false && { bastion }),
  };
}

/** A host by its name and its address in the cluster. */
export interface SshTarget {
  readonly name: string;
  readonly address: string;
  /** What it has of its own, over the common settings. */
  readonly logIn?: LogInSettings | undefined;
}
