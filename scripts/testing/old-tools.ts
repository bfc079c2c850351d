/** Runs tests with RHEL 7's tools from a folder, or else with the oldest tools that conda-forge has. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { toolsVariable } from "../../lab/host-tools.ts";
import { sh } from "../../providers/formats/text/quote.ts";
import { sha256Hex } from "../../providers/formats/text/sha256.ts";
import { Failed, runCommand } from "../../tools/command.ts";
import { type PinnedPackage, condaTool, installCondaEnvironment } from "../../tools/conda.ts";
import { showProgress } from "../../tools/progress.ts";
import { cacheFolder } from "../../tools/requirements.ts";
import type { TestSelection } from "./selection.ts";

export const pin = (name: string, version: string, build: string, sha256: string): PinnedPackage => ({
  name,
  version,
  build,
  sha256,
});

/** sed and OpenSSL have RHEL 7's versions. The oldest grep, util-linux, procps and OpenSSH are too new to help. */
const oldPackages = [
  pin("bash", "4.4.18", "hcee41ef_1001", "73a1175eaaa0f291c51180643aa978c39515d83d51e4926b5f6ee2af871a814a"),
  pin("coreutils", "8.31", "h516909a_0", "862baef8e958815c67e5c6a0896fa4c0894af11077a75deb5a0ce24cef3823a1"),
  pin("curl", "7.52.1", "0", "b72367687e0129f6e9c990a9c8aaf8955a3a4bcbfad0b2169cde439dc39509a6"),
  pin("findutils", "4.6.0", "h166bdaf_1001", "30aca48b587e51d51f148d9b450a07fb21475585375e5c54c0048b13a31a437a"),
  pin("gawk", "5.0.1", "h516909a_1", "d6f24e659ca34be5f6555fe9fe5659a505b447ce5fefd47eea0594595377f3f3"),
  pin("gzip", "1.10", "h7f98852_0", "bdd7141981ab1f73903f4a30cd3082c85e148eb275b09a0805daf8e9cf9c1e8f"),
  pin("openssl", "1.0.2k", "0", "2c90cff44a28e0b24eaed1c6f7c0391ae134ea71c3ff43dc7a08476ddb076495"),
  pin("sed", "4.2.2", "0", "d94f219210a7928678c99151da437a36550513b30192ca4f00a57042990b23be"),
  pin("tar", "1.32", "hd4ba37b_0", "d45c3234741d74074d8c62ff1776d4b81a3dbd155fc8f990727079b80d4361f2"),
];

/** This variable is set for the tests' processes. It has the folder in which this machine's /usr/bin stays available. */
export const oldToolsVariable = "OPENSHIFT_MASTERS_TEST_OLD_TOOLS";

const machineBin = "/usr/lib/machine-bin";

/**
 * Covers this machine's programs with those in the folder `$0`. A PATH would not be enough, because scripts call /bin/sh,
 * set their own PATH, or are started by sshd. The old bash also replaces dash, which tests start by name. The programs
 * in `$kept` stay. As on RHEL 7, the locale C.UTF-8 is absent, and en_US.UTF-8 is there.
 */
const mountScript = `mount --mkdir -t tmpfs -o mode=755 old-tools "$top"
mkdir -p "$top/bin" "$top/sbin" "$top/lib/machine-bin" "$top/lib/locale"
for name in $kept; do cp -p "/usr/bin/$name" "$top/bin"; done
if [ -e "$0/bin/bash" ]; then for shell in sh dash; do cp -p "$0/bin/bash" "$top/bin/$shell"; done; fi
for name in $(ls "$0/bin"); do [ ! -f "/usr/sbin/$name" ] || ln -s "../bin/$name" "$top/sbin"; done
cp -R /usr/lib/locale/C.utf8 "$top/lib/locale/en_US.utf8"
mknod "$top/lib/locale/C.utf8" c 0 0
lib=; [ ! -d "$0/lib" ] || lib=$0/lib:
mount -t overlay -o "ro,lowerdir=$top/lib:$lib/usr/lib" old-tools /usr/lib
mount --bind /usr/bin ${machineBin}
mount -t overlay -o "ro,lowerdir=$top/sbin:/usr/sbin" old-tools /usr/sbin
mount -t overlay -o "ro,lowerdir=$top/bin:$0/bin:/usr/bin" old-tools /usr/bin
exec env -u LC_ALL -u LC_CTYPE LANG=en_US.UTF-8 ${oldToolsVariable}=${machineBin} "$@"`;

/** Returns the arguments with which `unshare` runs a command in a mount namespace with the tools of a folder. */
export const argsWithTools = (folder: string, kept: readonly string[] = []): string[] => [
  ...["--mount", "--propagation", "private", "sh", "-ec"],
  sh`top=${join(cacheFolder(), "old-tools-mount")} kept=${kept.join(" ")}\n` + mountScript,
  folder,
];

/** `cp` and the login shell `bash` stay, because these builds lack extended attributes, and .bashrc under sshd. */
async function prepareCondaTools(): Promise<string[]> {
  const tool = condaTool();
  if (tool === undefined) throw new Failed("They need Linux on x86-64, and micromamba, mamba or conda on PATH.");
  const prefix = join(cacheFolder(), `old-tools-${sha256Hex(JSON.stringify(oldPackages)).slice(0, 12)}`);
  await installCondaEnvironment(oldPackages, prefix, tool);
  await runCommand("ln", ["-sf", "/etc/ssl/certs/ca-certificates.crt", join(prefix, "ssl/cacert.pem")]);
  const args = argsWithTools(prefix, ["bash", "cp"]);
  await runCommand("unshare", [...args, "sh", "-c", ":"], { as: "Mounting them, which needs root," });
  return args;
}

async function runInNamespace(args: readonly string[], tools: string, selection: TestSelection): Promise<boolean> {
  showProgress(`testing with old tools: ${tools}`);
  const entry = join(import.meta.dirname, "old-tools-process.ts");
  const command = [process.execPath, ...process.execArgv, entry, JSON.stringify(selection)];
  const child = spawn("unshare", [...args, ...command], { stdio: "inherit" });
  await once(child, "exit");
  showProgress(`testing with old tools: ${child.exitCode === 0 ? "passed" : "FAILED"}`);
  return child.exitCode === 0;
}

/**
 * Returns whether the tests have passed with the tools of `--tools`, or else with conda-forge's. If those are not
 * available, reports why, and returns undefined.
 */
export async function runWithOldTools(selection: TestSelection): Promise<boolean | undefined> {
  const given = process.env[toolsVariable];
  if (given !== undefined) return runInNamespace(argsWithTools(given), given, selection);
  let args: string[];
  try {
    args = await prepareCondaTools();
  } catch (error) {
    if (!(error instanceof Failed)) throw error;
    const warn = () => showProgress(`NOT TESTED with old tools, because they are not available. ${error.message}`);
    warn();
    // The end of a long run is the part that people read.
    process.once("exit", warn);
    return undefined;
  }
  return runInNamespace(args, oldPackages.map(({ name, version }) => `${name} ${version}`).join(", "), selection);
}
