/** Reads a host's SSH login from its Ansible variables, and lists the settings that cannot be imported. */
import { expandAnsiblePath } from "../../providers/cluster/inventory/collect-default.ts";
import { isUnexpandedPath } from "../../providers/formats/inventory/ansible-cfg.ts";
import { connectionVariables, passwordVariables } from "../../providers/formats/inventory/variables.ts";
import {
  type SshArguments,
  parseProxyBastion,
  isPortNumber,
  unhandledSshOptions,
  parseJumpHost,
  parseSshArguments,
} from "../../providers/remote/ssh/arguments.ts";
import type { Bastion } from "../../providers/remote/ssh/settings.ts";

export interface AnsibleLogIn {
  readonly user?: string;
  readonly port?: number;
  readonly become?: boolean;
  readonly privateKeyPath?: string;
  /** False means a direct connection, even if the ssh configuration has a bastion. */
  readonly bastion?: Bastion | false;
}

export interface AnsibleAccess {
  /** The target that Ansible connects to: a name, an address, or an alias from the ssh configuration. */
  readonly reached: string;
  /** The value of `openshift_ip`, which is the host's address within the cluster. */
  readonly own: string | undefined;
  readonly logIn: AnsibleLogIn;
  /** The file that is passed to `ssh -F`. */
  readonly sshConfig: string | undefined;
  /** True if the host may be behind a proxy whose settings could not be parsed. */
  readonly isWayUnknown: boolean;
  /** The settings that were not imported, each with a fix. Values are omitted, because they may be secrets. */
  readonly notTaken: readonly string[];
}

type ValuePattern = Pick<RegExp, "test">;

/** @param valueOf returns a variable's value: "" if it is not set, and undefined if it is encrypted */
export function ansibleAccess(name: string, valueOf: (variable: string) => string | undefined): AnsibleAccess {
  const notTaken: string[] = [];
  const read = (
    what: keyof typeof connectionVariables,
    remedy: string,
    pattern: ValuePattern = /^/,
  ): string | undefined => {
    const variable = connectionVariables[what].find((candidate) => valueOf(candidate) !== "");
    if (variable === undefined) return undefined;
    const value = valueOf(variable);
    const problem = valueProblem(value, pattern);
    if (problem === undefined) return value;
    notTaken.push(`${variable}, which ${problem}: ${remedy}`);
    return undefined;
  };
  const kinds = ["sshArgs", "commonArgs", "extraArgs"] as const;
  const ssh = parseSshArguments(kinds.map((kind) => read(kind, sshConfigAdvice) ?? "").join(" "));
  const bastion = ssh && bastionOfArguments(ssh);
  const isWayUnknown =
    bastion === undefined && kinds.some((kind) => mayConfigureProxy(valueOf(connectionVariables[kind][0])));
  const user = read("user", "set ssh.user") ?? ssh?.options.get("user");
  const port = read("port", "set ssh.port", { test: isPortNumber }) ?? ssh?.options.get("port");
  const hasPort = port !== undefined && isPortNumber(port);
  if (port !== undefined && !hasPort)
    notTaken.push("the port in the arguments for ssh, which is invalid: set ssh.port");
  const key = read("key", "set ssh.privateKeyPath") ?? ssh?.options.get("identityfile");
  const hasKey = key !== undefined && !isUnexpandedPath(expandAnsiblePath(key));
  if (key !== undefined && !hasKey)
    notTaken.push("the path of the key, which has an unset variable or another user's home: set ssh.privateKeyPath");
  const become = /^(?:true|t|yes|y|on|1)$/i.test(read("become", "set ssh.become") ?? "") && user !== "root";
  if (become) read("becomeMethod", "only `sudo -n` is used", /^(?:ansible\.builtin\.)?sudo$/);
  read("connection", "every host is reached by SSH", /^(?:ansible\.builtin\.)?(?:ssh|smart|paramiko(?:_ssh)?)$/);
  const others = ssh === undefined ? [] : unhandledSshOptions(ssh, importedOptions);
  if (ssh === undefined) notTaken.push("the arguments for ssh, which have a quote that is never closed: mend them");
  if (others.length > 0) notTaken.push(`${others.join(", ")} of the arguments for ssh: ${sshConfigAdvice}`);
  if (isWayUnknown)
    notTaken.push(
      `its ProxyJump or ProxyCommand, which is not one plain bastion: set ssh.bastion, or ${sshConfigAdvice}`,
    );
  for (const variable of passwordVariables.filter((candidate) => valueOf(candidate) !== ""))
    notTaken.push(`${variable}: a key has to log in, and sudo has to work without a password`);
  return {
    reached: read("host", "correct its address, or set its sshAddress") ?? name,
    own: read("clusterAddress", "look whether its address is right"),
    logIn: {
      ...(user !== undefined && { user }),
      ...(hasPort && { port: Number(port) }),
      become,
      ...(hasKey && { privateKeyPath: key }),
      ...(bastion !== undefined && { bastion }),
    },
    sshConfig: ssh?.options.get("-F"),
    isWayUnknown,
    notTaken,
  };
}

const sshConfigAdvice = "write it into ~/.ssh/config, and set ssh.config to true";
const importedOptions = ["-F", "user", "port", "identityfile", "proxyjump", "proxycommand"];

/** An encrypted value may also configure a proxy, and so may a template that expands to whole options. */
const mayConfigureProxy = (args: string | undefined): boolean =>
  args === undefined || /proxy(?:jump|command)|(?:^|\s)(?:-J|\{[{%])/i.test(args);

function valueProblem(value: string | undefined, pattern: ValuePattern): string | undefined {
  if (value === undefined) return "is encrypted";
  if (/\{[{%]/.test(value)) return "is a template";
  return pattern.test(value) ? undefined : "has a value that cannot be used here";
}

function bastionOfArguments({ options }: SshArguments): Bastion | false | undefined {
  const [jump, command = ""] = [options.get("proxyjump"), options.get("proxycommand")];
  if ((jump ?? command) === "none") return false;
  if (jump !== undefined) return parseJumpHost(jump);
  // `ssh bastion nc %h %p` is the older equivalent of `ssh -W %h:%p bastion`.
  return parseProxyBastion(command.replace(/ (["']?)(?:nc|ncat|netcat) %h %p\1$/, " -W %h:%p"));
}
