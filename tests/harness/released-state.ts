/** Converts a current state to the formats that earlier releases wrote. */
import {
  type Ledger,
  type Operation,
  fieldByHost,
  isReturn,
  isUnfinished,
  operationsOn,
  removalsOn,
} from "../../providers/engine/ledger/ledger.ts";
import { ledgerSchema } from "../../providers/engine/ledger/schema.ts";
import { type Properties, hideProperties } from "../../providers/engine/lifecycle/provider.ts";
import { filterKeys, mapValues } from "../../providers/formats/collections.ts";
import type { MachineIdentity } from "../../providers/formats/machines.ts";
import { addressesOf } from "../../providers/formats/roles.ts";
import type { StackState } from "./engine.ts";

const mapProperties = (state: StackState, change: (properties: Properties) => Properties): StackState => ({
  ...state,
  resources: mapValues(state.resources, ({ inputs, outputs }) => ({
    inputs: change(inputs),
    outputs: change(outputs),
  })),
});

/** Removes these inputs and outputs from the state, with or without the prefix `__`. */
export const withoutProperties = (state: StackState, keys: readonly string[]): StackState =>
  mapProperties(state, (properties) => filterKeys(properties, (key) => !keys.includes(key.replace(/^__/, ""))));

function keysOfFormat2(ledger: Ledger): Properties {
  const [masters, retired] = [operationsOn(ledger, "master"), removalsOn(ledger, "master")];
  const unfinished = <T extends Operation>(operations: Readonly<Record<string, T>>): Record<string, T> =>
    filterKeys(operations, (_name, operation) => isUnfinished(operation));
  const returns = mapValues(masters, (operation) => (isReturn(operation) ? operation : undefined));
  const adoptions = filterKeys(masters, (name) => !(name in retired || name in returns));
  const nodes = operationsOn(ledger, "node");
  const isPreflight = Object.keys(fieldByHost(ledger, "identity")).length > 0;
  const ofPreflight = {
    known: mapValues(fieldByHost(ledger, "identity"), (identity, name) => {
      const { left, marks } = retired[name] ?? {};
      return { ...identity, left, marks };
    }),
    begun: addressesOf(unfinished(retired)),
    begunMembers: Object.keys(unfinished(operationsOn(ledger, "etcd"))),
    begunAdoptions: Object.keys(unfinished(adoptions)),
    begunReturns: mapValues(unfinished(returns), ({ address, roles, left, machine, marks, lostMember, kind }) => ({
      ...{ address, roles, left, wasOut: kind !== "reversal", machine, marks, lostMember },
      ...(kind === "replacement" && { anew: true }),
    })),
    knownNodes: filterKeys(fieldByHost(ledger, "node"), (name) => !(name in nodes)),
  };
  return {
    ...(isPreflight && ofPreflight),
    called: fieldByHost(ledger, "names"),
    logIns: fieldByHost(ledger, "logIn"),
    retired: addressesOf(retired),
    membersOut: mapValues(removalsOn(ledger, "etcd"), ({ address, roles }) => ({ address, roles })),
    joining: Object.keys(
      filterKeys(operationsOn(ledger, "etcd"), (_name, { kind, state }) => kind === "rejoin" && state === "open"),
    ),
    adopting: Object.keys(filterKeys(adoptions, (_name, { state }) => state === "open")),
    lastReturn: mapValues(returns, ({ left }) => left),
    nodesOut: filterKeys(fieldByHost(ledger, "node"), (name) => name in nodes && nodes[name]?.state !== "superseded"),
  };
}

const withOnlyMachineId = (key: string, value: unknown): unknown =>
  key === "machine" && typeof value === "object" ? (value as MachineIdentity).machineId : value;

/** Stores the machines as commit 2e9f8527 did, by their machine id alone. */
export const asFormat3 = (state: StackState): StackState =>
  mapProperties(state, ({ __ledger: ledger, ...others }) =>
    ledger === undefined
      ? others
      : { ...others, __ledger: JSON.parse(JSON.stringify({ ...ledger, version: 3 }, withOnlyMachineId)) as unknown },
  );

/** Converts to the format of commit b761816e, which has keys for each kind of operation and does not record their end. */
export const asFormat2 = (state: StackState): StackState =>
  mapProperties(state, ({ __ledger: ledger, ...others }) => {
    const keys =
      ledger === undefined
        ? {}
        : (JSON.parse(JSON.stringify(keysOfFormat2(ledgerSchema.parse(ledger)), withOnlyMachineId)) as Properties);
    return { ...others, ...hideProperties(keys, Object.keys(keys)) };
  });

/**
 * Converts to the format of commits 3785390 and ede7d90. They stored every host that ever left, but not which hosts are
 * still leaving, nor when Nodes were created.
 */
export function asFirstRelease(state: StackState): StackState {
  const text = JSON.stringify(withoutProperties(asFormat2(state), ["begun", "due"]), (key, value: unknown) =>
    key === "node" && typeof value === "string" && /^\d+$/.test(value) ? undefined : value,
  );
  return JSON.parse(text) as StackState;
}
