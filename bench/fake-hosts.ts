/** Fakes many hosts on this machine. One sshd serves all addresses, and each login sees its host's name and /etc. */
import { type ChildProcess, spawn } from "node:child_process";
import { createHash } from "node:crypto";
import { cpSync, existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout } from "node:timers/promises";
import { type Sshd, startSshd } from "../tests/remote/sshd.ts";

export interface FakeSshHosts {
  readonly sshd: Sshd;
  /** The temporary folder with the hosts' files. `stop` removes it. */
  readonly folder: string;
  /** The hosts' lines for known_hosts. */
  readonly knownHosts: readonly string[];
  /** The path of a host's /etc/sysconfig/flanneld on this machine. */
  confAt(address: string): string;
  /** Returns one line for each command run so far. Commands on the same connection have identical lines. */
  commands(): string[];
  stop(): Promise<void>;
}

/** Returns names and loopback addresses for `count` nodes, numbered from `first`. */
export const fakeNodeAddresses = (count: number, first = 0): Record<string, string> =>
  Object.fromEntries(
    Array.from({ length: count }, (_, n) => [`node-${first + n}.example.com`, `127.2.${n >> 7}.${1 + (n & 127)}`]),
  );

export const fakeMachineId = (address: string): string => createHash("md5").update(address).digest("hex");

const confIn = (hostsFolder: string, address: string): string => join(hostsFolder, address, "etc/sysconfig/flanneld");

/** Creates a host's /etc, including a file that sets how long its flanneld takes to restart. */
function createHostFiles(hostsFolder: string, address: string, conf: string, at: number): void {
  mkdirSync(join(hostsFolder, address, "etc/sysconfig"), { recursive: true });
  mkdirSync(join(hostsFolder, address, "lock"));
  // On Debian, programs such as awk are links through /etc/alternatives.
  for (const name of ["passwd", "group", "nsswitch.conf", "ld.so.cache", "localtime", "alternatives"])
    if (existsSync(join("/etc", name)))
      cpSync(join("/etc", name), join(hostsFolder, address, "etc", name), { recursive: true });
  writeFileSync(confIn(hostsFolder, address), conf);
  writeFileSync(join(hostsFolder, address, "etc/machine-id"), `${fakeMachineId(address)}\n`);
  // The restart times are spread evenly between 0.2 and 1.0 s, in a scrambled order.
  writeFileSync(join(hostsFolder, address, "etc/restart-takes"), (0.2 + 0.8 * ((at * 0.618) % 1)).toFixed(2));
  writeFileSync(join(hostsFolder, address, "etc/started"), String(Math.ceil(Date.now() / 1000) + 1));
}

function writeFakeTools(hostsFolder: string): string {
  mkdirSync(join(hostsFolder, "bin"));
  const script = (path: string, text: string) => {
    writeFileSync(path, `#!/bin/sh\n${text}`, { mode: 0o755 });
    return path;
  };
  script(
    join(hostsFolder, "bin/systemctl"),
    `case "$*" in
restart*) sleep "$(cat /etc/restart-takes)"; date +%s >/etc/started ;;
is-active*) echo active ;;
*ActiveEnterTimestamp*) echo "ActiveEnterTimestamp=$(date -d "@$(cat /etc/started)")" ;;
show*) printf 'LoadState=loaded\\nActiveState=active\\nUnitFileState=enabled\\n' ;;
esac
`,
  );
  // These scripts fake a master's etcd and API, which are checked after flanneld restarts on that master.
  script(
    join(hostsFolder, "bin/etcdctl"),
    `case "$*" in
*"member list"*) echo "8e9e05c52164694d, started, master-1.example.com, https://127.1.0.1:2380, https://127.1.0.1:2379" ;;
*"endpoint health"*) echo "https://127.1.0.1:2379 is healthy: successfully committed proposal: took = 1.6ms" ;;
esac
`,
  );
  script(join(hostsFolder, "bin/curl"), "printf 'ok\\n200'\n");
  return script(
    join(hostsFolder, "enter"),
    `set -- $SSH_CONNECTION
echo "$1 $2 $3" >>"${hostsFolder}/commands"
export PATH="${hostsFolder}/bin:$PATH"
exec nsenter --target "$(cat "${hostsFolder}/$3/pid")" --mount --uts sh -c "$SSH_ORIGINAL_COMMAND"
`,
  );
}

/** Starts a process that holds the namespaces in which a host has its own name and /etc. */
function startHostNamespace(hostsFolder: string, name: string, address: string): ChildProcess {
  const inside =
    'hostname "$1" && mount --bind "$0/etc" /etc && mount --bind "$0/lock" /run/lock && echo $$ >"$0/pid" && exec sleep 3600';
  return spawn("unshare", ["--mount", "--uts", "sh", "-c", inside, join(hostsFolder, address), name], {
    stdio: "inherit",
  });
}

/**
 * Starts the hosts. This needs root on Linux.
 * @param hosts the loopback address of each host, by name
 * @param conf the text of each host's /etc/sysconfig/flanneld
 */
export async function startFakeSshHosts(hosts: Readonly<Record<string, string>>, conf: string): Promise<FakeSshHosts> {
  const folder = mkdtempSync(join(tmpdir(), "openshift-masters-played-"));
  const addresses = Object.values(hosts);
  addresses.forEach((address, at) => createHostFiles(folder, address, conf, at));
  writeFileSync(join(folder, "commands"), "");
  const namespaces = Object.entries(hosts).map(([name, address]) => startHostNamespace(folder, name, address));
  while (!addresses.every((address) => existsSync(join(folder, address, "pid")))) await setTimeout(100);
  const sshd = await startSshd([
    "ListenAddress 0.0.0.0",
    "MaxStartups 500",
    "UseDNS no",
    `ForceCommand ${writeFakeTools(folder)}`,
  ]);
  return {
    sshd,
    folder,
    knownHosts: addresses.map((address) => `[${address}]:${sshd.port} ${sshd.hostKey("ed25519")}`),
    confAt: (address: string): string => confIn(folder, address),
    commands: (): string[] => readFileSync(join(folder, "commands"), "utf8").split("\n").filter(Boolean),
    stop: async (): Promise<void> => {
      await sshd.stop();
      for (const child of namespaces) child.kill();
      rmSync(folder, { recursive: true, force: true });
    },
  };
}
