/** What must run on RHEL 7's own tools before a release, and the check that a folder has those tools. */
import { spawnSync } from "node:child_process";
import { join } from "node:path";
import { Failed } from "../../tools/command.ts";
import { argsWithTools } from "./old-tools.ts";

/** A command of each package, and the version that it prints on RHEL 7. */
export const rhel7Versions: Readonly<Record<string, string>> = {
  "sh --version": "4.2.",
  "stat --version": "8.22",
  "flock --version": "2.23.2",
  "grep --version": "2.20",
  "find --version": "4.5.11",
  "sed --version": "4.2.2",
  "awk --version": "4.0.2",
  "tar --version": "1.26",
  "gzip --version": "1.5",
  "cmp --version": "3.3",
  "curl --version": "7.29.0",
  "ss -V": "ss170501",
  "ps --version": "3.3.10",
  "openssl version": "1.0.2k",
  "git --version": "1.8.3.1",
  "python --version": "2.7.",
  "ansible-inventory --version": "2.6.",
};

/** @throws Failed unless the folders of `--tools` and `--programs` have RHEL 7's versions */
export function requireRhel7Versions(tools: string, programs: string | undefined): void {
  if (programs === undefined) throw new Failed("Add --programs FOLDER, with RHEL 7's haproxy and its wrapper.");
  const commands = [
    ...Object.entries(rhel7Versions).map(([command, version]) => ({ words: command.split(" "), version })),
    { words: [join(programs, "haproxy"), "-v"], version: "1.5.18" },
  ];
  const wrong = commands.flatMap(({ words, version }) => {
    const env = { PATH: "/usr/sbin:/usr/bin" };
    const { stdout, stderr } = spawnSync("unshare", [...argsWithTools(tools), ...words], { env, encoding: "utf8" });
    const [seen = ""] = `${stdout}${stderr}`.split("\n");
    return seen.includes(version) ? [] : `  ${words.join(" ")}: expected ${version}, but it printed "${seen}"`;
  });
  if (wrong.length > 0)
    throw new Failed(
      `These are not RHEL 7's versions. Replace them, or use \`npm run test:lab\`.\n${wrong.join("\n")}`,
    );
}
