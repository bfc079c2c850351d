/** Reads a host's SSH login from its Ansible variables, and lists the settings that cannot be imported. */
import { expandAnsiblePath } from "../../providers/cluster/inventory/collect-default.ts";
import { isPrivateKeyText } from "../../providers/formats/inline-keys.ts";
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
  /** A note for each setting that was not imported, with a fix. Values are omitted, because they may be secrets. */
  readonly notTaken: readonly string[];
}

type ValuePattern = Pick<RegExp, "test">;

/** @param valueOf returns a variable's value: "" if it is not set, and undefined if it is encrypted */
export function ansibleAccess(name: string, valueOf: (variable: string) => string | undefined): AnsibleAccess {
  const notTaken: string[] = [];
  const skip = (setting: string, reason: string, remedy: string): void => {
    notTaken.push(`Could not import ${setting} from Ansible, because ${reason}. ${remedy}`);
  };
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
    skip(variable, `its value ${problem}`, remedy);
    return undefined;
  };
  const kinds = ["sshArgs", "commonArgs", "extraArgs"] as const;
  const ssh = parseSshArguments(kinds.map((kind) => read(kind, sshConfigAdvice) ?? "").join(" "));
  const bastion = ssh && bastionOfArguments(ssh);
  const isWayUnknown =
    bastion === undefined && kinds.some((kind) => mayConfigureProxy(valueOf(connectionVariables[kind][0])));
  const user = read("user", adviceToSet("user")) ?? ssh?.options.get("user");
  const port = read("port", adviceToSet("port"), { test: isPortNumber }) ?? ssh?.options.get("port");
  const hasPort = port !== undefined && isPortNumber(port);
  if (port !== undefined && !hasPort)
    skip("the port in the SSH arguments", "it is not a valid port number", adviceToSet("port"));
  const key = read("key", adviceToSet("privateKeyPath")) ?? ssh?.options.get("identityfile");
  const hasKey = key !== undefined && !isUnexpandedPath(expandAnsiblePath(key));
  if (key !== undefined && !hasKey)
    skip(
      "the path of the SSH key",
      "the path refers to an unset variable or to another user's home folder",
      adviceToSet("privateKeyPath"),
    );
  const isOn = (what: "become" | "su"): boolean =>
    /^(?:true|t|yes|y|on|1)$/i.test(read(what, adviceToSet("become")) ?? "");
  const usesBecome = isOn("become");
  const become = (usesBecome || isOn("su")) && user !== "root";
  const sudoAdvice = "Only sudo is supported, so allow the SSH user to run sudo without a password.";
  if (become) read(usesBecome ? "becomeMethod" : "su", sudoAdvice, /^(?:ansible\.builtin\.)?sudo$/);
  read(
    "connection",
    "This program always connects with SSH. Make sure that you can log in with SSH.",
    /^(?:ansible\.builtin\.)?(?:ssh|smart|paramiko(?:_ssh)?)$/,
  );
  const others = ssh === undefined ? [] : unhandledSshOptions(ssh, importedOptions);
  if (ssh === undefined) skip("the SSH arguments", "they have an unclosed quote", "Correct the quoting.");
  if (others.length > 0)
    skip(
      `the SSH ${others.length === 1 ? "option" : "options"} ${others.map((option) => `\`${option}\``).join(", ")}`,
      "this program has no equivalent setting",
      sshConfigAdvice,
    );
  if (isWayUnknown)
    skip(
      "ProxyJump or ProxyCommand",
      "it could not be parsed as a single bastion",
      `${adviceToSet("bastion")} Alternatively, configure the proxy in ~/.ssh/config and set \`ssh.config\` to true.`,
    );
  for (const variable of passwordVariables.filter((candidate) => valueOf(candidate) !== ""))
    skip(variable, "passwords are not supported", "Use an SSH key and passwordless sudo.");
  return {
    reached:
      read(
        "host",
        "Verify the host's `address` in the stack configuration. If SSH must connect to a different address, also set the host's `sshAddress`.",
      ) ?? name,
    own: read("clusterAddress", "Verify the host's address in the stack configuration."),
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

const adviceToSet = (key: string): string => `Set \`ssh.${key}\` in the stack configuration.`;
const sshConfigAdvice =
  "Put the SSH options in ~/.ssh/config, and set `ssh.config` to true in the stack configuration.";
const importedOptions = ["-F", "user", "port", "identityfile", "proxyjump", "proxycommand"];

/** An encrypted value may also configure a proxy, and so may a template that expands to whole options. */
const mayConfigureProxy = (args: string | undefined): boolean =>
  args === undefined || /proxy(?:jump|command)|(?:^|\s)(?:-J|\{[{%])/i.test(args);

function valueProblem(value: string | undefined, pattern: ValuePattern): string | undefined {
  if (value === undefined) return "is encrypted";
  if (isPrivateKeyText(value)) return "looks like a private key, not a path";
  if (/\{[{%]/.test(value)) return "is a Jinja template";
  return pattern.test(value) ? undefined : "is not supported";
}

function bastionOfArguments({ options }: SshArguments): Bastion | false | undefined {
  const [jump, command = ""] = [options.get("proxyjump"), options.get("proxycommand")];
  if ((jump ?? command) === "none") return false;
  if (jump !== undefined) return parseJumpHost(jump);
  // `ssh bastion nc %h %p` is the older equivalent of `ssh -W %h:%p bastion`.
  return parseProxyBastion(command.replace(/ (["']?)(?:nc|ncat|netcat) %h %p\1$/, " -W %h:%p"));
}
