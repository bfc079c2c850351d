/** The hosts' keys: those that are known already, and those that a person confirms by their fingerprints. */
import { keyFingerprint } from "../../providers/remote/ssh/host-key.ts";
import { findKnownKeys, lookupName } from "../../providers/remote/ssh/known-hosts.ts";
import { Refusal } from "../../providers/text/refusal.ts";
import { runCommand } from "../../tools/needs.ts";
import { askToConfirm } from "../command-line.ts";

export interface ScanTarget {
  readonly name: string;
  readonly address: string;
  readonly port: number;
}

interface ScannedKey extends ScanTarget {
  readonly type: string;
  readonly key: string;
}

/**
 * The text of a known_hosts for all targets; undefined if the `known` text has them all. `yes` skips the question.
 * @throws Refusal when a host shows another key than the known one, or none is confirmed
 */
export async function confirmedKeys(
  targets: readonly ScanTarget[],
  known: string,
  yes: boolean,
): Promise<string | undefined> {
  const keysOf = ({ name, address, port }: ScanTarget) => findKnownKeys(known, [name, address], port);
  if (targets.every((target) => keysOf(target).types.length > 0)) return undefined;
  const shown = (await Promise.all(targets.map(scanHostKey))).flat();
  const verdict = (scanned: ScannedKey) => keysOf(scanned).accepts(Buffer.from(scanned.key, "base64"));
  const wrong = shown.filter((scanned) => ["mismatch", "revoked"].includes(verdict(scanned)));
  if (wrong.length > 0)
    throw new Refusal(
      "known-hosts",
      `${[...new Set(wrong.map(({ name }) => name))].join(", ")}: the host key is another than the known one: find out why before anything else is done`,
    );
  const news = shown.filter((scanned) => verdict(scanned) === "unknown");
  if (news.length > 0) {
    console.log(
      "These hosts are not in known_hosts yet. Compare with `ssh-keygen -lf /etc/ssh/ssh_host_ed25519_key.pub` on each:",
    );
    for (const scanned of news)
      console.log(
        `  ${scanned.name} (${scanned.address})  ${scanned.type}  ${keyFingerprint(Buffer.from(scanned.key, "base64"))}`,
      );
    if (!yes && !(process.stdin.isTTY && (await askToConfirm("Are these the hosts' own?"))))
      throw new Refusal("known-hosts", "nothing was written: the host keys were not confirmed");
  }
  return shown
    .map(
      ({ name, address, port, type, key }) => `${lookupName(name, port)},${lookupName(address, port)} ${type} ${key}\n`,
    )
    .join("");
}

async function scanHostKey(target: ScanTarget): Promise<ScannedKey[]> {
  const words = ["-T", "5", "-t", "ed25519,ecdsa,rsa", "-p", String(target.port), "--", target.address];
  const text = await runCommand("ssh-keyscan", words, {
    as: `asking ${target.name} for its host key`,
    timeoutSeconds: 20,
  });
  const keys = text.split("\n").flatMap((line): ScannedKey[] => {
    const [, type = "", key = ""] = /^[^#\s]\S* (\S+) ([A-Za-z\d+/=]+)$/.exec(line) ?? [];
    return key === "" ? [] : [{ ...target, type, key }];
  });
  // one is enough, and the first is the one to be preferred
  const best = ["ssh-ed25519", "ecdsa-sha2-nistp256", "ssh-rsa"].flatMap((type) =>
    keys.filter((scanned) => scanned.type === type),
  );
  return best.slice(0, 1);
}
