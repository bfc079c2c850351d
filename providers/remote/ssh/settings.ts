import type { LogInSettings, Settings } from "../../formats/settings.ts";

/** The `ssh` settings of the stack. In paths, `~` is the home directory of the user who runs pulumi. */
export type SshSettings = Readonly<Omit<Settings["ssh"], "bastion"> & { bastion?: Bastion | undefined }>;

/** The user defaults to that of the OpenSSH configuration or the local one, and the key to that of the host behind it. */
export type Bastion = Readonly<Pick<DeclaredBastion, "host"> & Partial<DeclaredBastion>>;
type DeclaredBastion = NonNullable<Settings["ssh"]["bastion"]>;

export type HostLogIn = Omit<LogInSettings, "bastion"> & { readonly bastion?: Bastion | false | undefined };

export function sshSettingsFor(common: SshSettings, logIn: HostLogIn = {}): SshSettings {
  const { agent, bastion: commonBastion, ...rest } = common;
  const bastion = logIn.bastion ?? commonBastion;
  return {
    ...rest,
    user: logIn.user ?? common.user,
    port: logIn.port ?? common.port,
    become: logIn.become ?? common.become,
    // A host that has its own key uses that key instead of the agent.
    ...(logIn.privateKeyPath === undefined
      ? agent !== undefined && { agent }
      : { privateKeyPath: logIn.privateKeyPath, ...(agent === false && { agent }) }),
    ...(bastion !== undefined && bastion !== false && { bastion }),
  };
}

export interface SshTarget {
  readonly name: string;
  readonly address: string;
  /** The host's own login settings, which override the common settings. */
  readonly logIn?: HostLogIn | undefined;
}
