/** Reads a host's etcd endpoint from its static pod manifest (Red Hat's guide, section 5.2.1.2). */
import { type HostIdentity, isAddressOf, isLoopback } from "../addresses.ts";
import { memoizeRecent, valueAt } from "../collections.ts";
import { parseYamlValue } from "../parse-yaml.ts";
import { escapeControls } from "../text/quote.ts";
import { Refusal } from "../text/refusal.ts";

/** Returns the URLs in the liveness probe's `--endpoints`, if any. @throws Refusal if the text is not YAML */
export function livenessEndpoints(yaml: string): string[] {
  const command = livenessCommand(yaml);
  return command.flatMap((word, index) => {
    const [, inlineValue] = /^--endpoints=(.*)$/s.exec(word) ?? [];
    const urls = inlineValue ?? (word === "--endpoints" ? command[index + 1] : undefined) ?? "";
    return urls
      .replace(/^["']|["']$/g, "")
      .split(",")
      .filter((url) => url !== "");
  });
}

/** Returns the words of the command of etcd's liveness probe. A shell command (`sh -c "…"`) is split at spaces. */
const livenessCommand = memoizeRecent(16, (yaml): readonly string[] => {
  const containers = arrayOrEmpty(valueAt(parseManifest(yaml), ["spec", "containers"]));
  const etcdContainer = containers.find((container) => valueAt(container, ["name"]) === "etcd") ?? containers[0];
  const command = arrayOrEmpty(valueAt(etcdContainer, ["livenessProbe", "exec", "command"]));
  return command.flatMap((word) => (typeof word === "string" ? word.split(/\s+/) : []));
});

function parseManifest(yaml: string): unknown {
  try {
    return parseYamlValue(yaml);
  } catch (error) {
    throw new Refusal("manifest-invalid", {
      summary: "The static pod manifest of etcd is not valid YAML.",
      details: `The YAML parser reports: ${error instanceof SyntaxError ? error.message : "bad alias"}.`,
      fix: "Fix the syntax of the manifest.",
    });
  }
}

const arrayOrEmpty = (value: unknown): unknown[] => (Array.isArray(value) ? (value as unknown[]) : []);

/**
 * Returns the host's own endpoint, or undefined if the manifest has no endpoint. Loopback addresses are ignored,
 * because the member's certificate is not valid for them.
 * @throws Refusal if the text is not YAML or lists only other hosts, since the wrong etcd would then be backed up
 */
export function findOwnEndpoint(yaml: string, host: HostIdentity): string | undefined {
  const endpoints = livenessEndpoints(yaml).filter((url) => !isLoopback(parseUrlHost(url)));
  const endpoint = endpoints.find((url) => isAddressOf(host, parseUrlHost(url)));
  if (endpoint !== undefined || endpoints.length === 0) return endpoint;
  throw new Refusal("manifest-wrong-endpoint", {
    summary: `The liveness probe of etcd does not point to ${host.name}.`,
    details: `The probe connects to ${escapeControls(endpoints.join(", "))}, but ${host.name} has the address ${host.addresses.join(", ")}.`,
    fix: `If the probe is wrong, set its \`--endpoints\` option to the etcd URL of ${host.name}. If the address is wrong, correct it in the stack configuration.`,
  });
}

/** Returns the host of `https://ip:2379` (IPv6 without brackets), or "" if the URL has another form. */
function parseUrlHost(url: string): string {
  const [, ipv6, nameOrIpv4] = /^https?:\/\/(?:\[([0-9A-Fa-f:.]+)\]|([A-Za-z0-9.-]+)):\d{1,5}\/?$/.exec(url) ?? [];
  return ipv6 ?? nameOrIpv4 ?? "";
}
