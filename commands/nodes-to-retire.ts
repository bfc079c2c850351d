/** Which nodes an `up` is about to retire, as far as the state and the configuration tell without asking a host. */
import { z } from "zod";
import { canonicalAddress } from "../providers/openshift/host/addresses.ts";

/** The JSON that a pulumi command prints. */
export type PulumiQuestion = (...words: readonly string[]) => Promise<unknown>;

const hostsSchema = z
  .record(z.string(), z.object({ address: z.string().optional(), sshAddress: z.string().optional() }))
  .default({});
const addressesSchema = z.record(z.string(), z.string()).default({});
const configuredSchema = z.object({ value: z.string().optional(), objectValue: z.unknown().optional() });
const stateSchema = z.object({
  deployment: z.object({
    resources: z.array(z.object({ type: z.string(), inputs: z.record(z.string(), z.unknown()).default({}) })),
  }),
});

/**
 * For a stack with `retireNodes`: the nodes whose names and addresses are declared no more.
 * @param config the words that choose the configuration's file
 * @throws Error where the state cannot be read, or a list is malformed
 */
export async function nodesToRetire(ask: PulumiQuestion, config: readonly string[]): Promise<string[]> {
  // pulumi fails for a key that is not set
  const configured = async (key: string): Promise<z.infer<typeof configuredSchema>> =>
    configuredSchema.parse(
      await ask("config", "get", `openshift-masters:${key}`, "--json", ...config).catch(() => ({})),
    );
  const hostsBelow = async (key: string) => hostsSchema.parse((await configured(key)).objectValue);
  const [state, etcd, ...lists] = await Promise.all([
    ask("stack", "export"),
    configured("etcd"),
    ...["masters", "nodes", "loadBalancers"].map(hostsBelow),
  ]);
  const { listed, members } = nodesInState(state);
  const { hosts } = z.object({ hosts: hostsSchema }).parse(etcd.objectValue ?? {});
  const declared = new Set(
    [...lists.flatMap((list) => Object.entries(list)), ...Object.entries(hosts).filter(([name]) => !members.has(name))]
      .flatMap(([name, { address = name, sshAddress = name }]) => [name, address, sshAddress])
      .map(canonicalAddress),
  );
  return Object.entries(listed).flatMap(([name, address]) =>
    [name, address].some((word) => declared.has(canonicalAddress(word))) ? [] : [name],
  );
}

/** FlannelNetwork has a node until its drain has ended. `members` were nodes and hosts of etcd at once. */
function nodesInState(state: unknown): { listed: Record<string, string>; members: Set<string> } {
  const { resources } = stateSchema.parse(state).deployment;
  const input = (kind: string, key: string): unknown => {
    const { inputs = {} } = resources.find(({ type }) => type.endsWith(`:${kind}`)) ?? {};
    return inputs[`__${key}`] ?? inputs[key];
  };
  const namesIn = (key: string): string[] => Object.keys(input("Preflight", key) ?? {});
  const nodes = new Set([...namesIn("knownNodes"), ...namesIn("nodesOut")]);
  return {
    listed: addressesSchema.parse(input("FlannelNetwork", "nodes")),
    members: new Set(namesIn("etcdHosts").filter((name) => nodes.has(name))),
  };
}
