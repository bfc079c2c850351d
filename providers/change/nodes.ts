/** Nodes that leave by their lines: what a state keeps of them, and how a change looks to the resources that act. */
import { z } from "zod";
import { filterKeys, mapValues } from "../collections.ts";
import type { HostNames, KnownHosts } from "../openshift/host/identity.ts";
import { logInFields } from "../settings.ts";
import { withoutEmpty } from "./member-inputs.ts";
import { parseStored, storedNames } from "./stored-values.ts";

type StoredInputs = Record<string, unknown>;

const nodeSchema = z.object({
  address: z.string(),
  /** The name of its Node; absent if it had none. */
  node: z.string().optional(),
  /** When that Node was created, in seconds since the epoch. */
  created: z.number().optional(),
  /** The names and addresses of that Node which no other Node has. */
  others: z.array(z.string()).optional(),
  /** The machine id that its kubelet told. */
  machine: z.string().optional(),
  logIn: z.object(logInFields).optional(),
});

/** Who a node was when its line was last seen. */
export type RememberedNode = z.infer<typeof nodeSchema>;
export type RememberedNodes = Readonly<Record<string, RememberedNode>>;

/** Each input is absent while it is empty, so that it makes no difference to states of earlier releases. */
export interface NodeInputs {
  /** The declared nodes; only Preflight keeps them. */
  readonly knownNodes: RememberedNodes;
  /** All that leave now or left earlier. A resource whose state has a node here has done its part for it. */
  readonly nodesOut: RememberedNodes;
  /** Those of them that this run works on. */
  readonly leavingNodes: readonly string[];
}

export const nodeKeys = ["knownNodes", "nodesOut", "leavingNodes"] as const satisfies readonly (keyof NodeInputs)[];

const nodesSchema = z.record(z.string(), nodeSchema);
const nodesIn = (value: unknown): RememberedNodes => parseStored(nodesSchema, value) ?? {};

export const nodesInInputs = (inputs: StoredInputs): NodeInputs => ({
  knownNodes: nodesIn(inputs["knownNodes"]),
  nodesOut: nodesIn(inputs["nodesOut"]),
  leavingNodes: storedNames(inputs["leavingNodes"]),
});

/** The inputs with these nodes in place of those that they had; what is not given is empty. */
export const withNodes = (inputs: StoredInputs, nodes: Partial<NodeInputs>): StoredInputs => ({
  ...filterKeys(inputs, (key) => !(nodeKeys as readonly string[]).includes(key)),
  ...withoutEmpty({ ...nodes }),
});

export const leavingNodeNames = ({ leavingNodes = {} }: Pick<KnownHosts, "leavingNodes">): string[] =>
  Object.keys(leavingNodes);

export const isLeavingNode = (name: string, { leavingNodes = {} }: Pick<KnownHosts, "leavingNodes">): boolean =>
  Object.hasOwn(leavingNodes, name);

/** The change with the nodes among the hosts that leave, in the role `node` alone. */
export const withLeavingNodes = <T extends KnownHosts>(change: T): T =>
  change.leavingNodes === undefined ? change : { ...change, leaves: { ...change.leaves, ...change.leavingNodes } };

/** The change as the control plane sees it. */
export const withoutLeavingNodes = <T extends KnownHosts>(change: T): T =>
  change.leavingNodes === undefined
    ? change
    : { ...change, leaves: filterKeys(change.leaves, (name) => !isLeavingNode(name, change)) };

/** The names of hosts, with those that the leaving nodes had. */
export const withNamesOfNodes = (
  called: Readonly<Record<string, HostNames>>,
  change: Pick<KnownHosts, "leavingNodes"> & { readonly nodesOut?: RememberedNodes },
): Record<string, HostNames> => ({
  ...called,
  ...mapValues(change.nodesOut ?? {}, ({ node, others = [] }, name) =>
    isLeavingNode(name, change)
      ? {
          ...(node !== undefined && node !== name && { node }),
          others: [...new Set([...(called[name]?.others ?? []), ...others])],
        }
      : undefined,
  ),
});
