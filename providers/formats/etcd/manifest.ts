/** The endpoint of a host's etcd, from the manifest of its static pod (vendor's 5.2.1.2). */
import { parse } from "yaml";
import { type HostIdentity, isAddressOf } from "../addresses.ts";
import { memoizeRecent } from "../collections.ts";
import { escapeControls } from "../text/quote.ts";
import { Refusal } from "../text/refusal.ts";

/**
 * What `--endpoints` of the liveness probe says, one URL each; none when there is no such probe.
 * @throws Refusal when the text is no YAML
 */
export function probeEndpoints(yaml: string): string[] {
  const command = probeCommand(yaml);
  return command.flatMap((word, at) => {
    const [, joined] = /^--endpoints=(.*)$/s.exec(word) ?? [];
    const urls = joined ?? (word === "--endpoints" ? command[at + 1] : undefined) ?? "";
    return urls
      .replace(/^["']|["']$/g, "")
      .split(",")
      .filter((url) => url !== "");
  });
}

/** The words of the probe's command; one that a shell runs (`sh -c "etcdctl --endpoints …"`) is split at its blanks. */
const probeCommand = memoizeRecent(16, (yaml): readonly string[] => {
  const containers = arrayOrEmpty(propertyOf(propertyOf(parseManifest(yaml), "spec"), "containers"));
  const etcd = containers.find((container) => propertyOf(container, "name") === "etcd") ?? containers[0];
  const command = arrayOrEmpty(propertyOf(propertyOf(propertyOf(etcd, "livenessProbe"), "exec"), "command"));
  return command.flatMap((word) => (typeof word === "string" ? word.split(/\s+/) : []));
});

function parseManifest(yaml: string): unknown {
  try {
    return parse(yaml, { logLevel: "error" }) as unknown;
  } catch (error) {
    throw new Refusal(
      "manifest-invalid",
      `it is no YAML (${error instanceof Error ? (error.message.split("\n")[0] ?? "") : ""}); mend it`,
    );
  }
}

const propertyOf = (value: unknown, name: string): unknown =>
  typeof value === "object" && value !== null ? (value as Record<string, unknown>)[name] : undefined;
const arrayOrEmpty = (value: unknown): unknown[] => (Array.isArray(value) ? (value as unknown[]) : []);

/**
 * The endpoint of this very host. A loopback address does not count: the member's certificate is not valid for it.
 * @returns undefined when the manifest names no endpoint
 * @throws Refusal when it is no YAML, or names other hosts only: a snapshot would be one of another member, or another
 *   cluster
 */
export function ownEndpoint(yaml: string, host: HostIdentity): string | undefined {
  const named = probeEndpoints(yaml).filter((url) => !isLoopback(url));
  const endpoint = named.find((url) => isAddressOf(host, hostIn(url)));
  if (endpoint !== undefined || named.length === 0) return endpoint;
  throw new Refusal(
    "manifest-names-others",
    `the liveness probe of etcd asks ${escapeControls(named.join(", "))}, which is not ${host.name} (${host.addresses.join(", ")}); put this host's own endpoint there, or correct its address in openshift-masters:masters`,
  );
}

/** The host of `https://ip:2379`, IPv6 without its brackets; empty for what is no such URL. */
function hostIn(url: string): string {
  const [, six, other] = /^https?:\/\/(?:\[([0-9A-Fa-f:.]+)\]|([A-Za-z0-9.-]+)):\d{1,5}\/?$/.exec(url) ?? [];
  return six ?? other ?? "";
}

const isLoopback = (url: string): boolean => /^(127(\.\d+){3}|localhost|::1)$/.test(hostIn(url));
