/**
 * How a state keeps the members that leave on their own, join, or came by a scale-up. Each input is absent while it is
 * empty, so that it makes no difference to states of earlier releases.
 */
import { z } from "zod";
import { filterKeys } from "../collections.ts";
import type { HostAddresses } from "../openshift/host/facts.ts";
import { type ClusterHosts, hasRole } from "../openshift/host/roles.ts";
import { type Settings, mastersWithoutEtcd } from "../settings.ts";
import { parseStored, storedNames } from "./stored-values.ts";

type StoredInputs = Record<string, unknown>;

export interface MemberChanges {
  readonly leaves: ClusterHosts;
  readonly joins: readonly string[];
  /** All whose member alone leaves now or left earlier, and has not come back. */
  readonly out: ClusterHosts;
  /** Those that the next run judges again. */
  readonly begun: readonly string[];
  /** @see Change.adopts */
  readonly adopts?: readonly string[];
  /** The adopted masters that the next run judges again. */
  readonly begunAdoptions?: readonly string[];
}

/** A change of `membersOut` is an update of every resource, as one of the list of masters is. */
export const memberKeys = [
  "membersOut",
  "leavingMembers",
  "joining",
  "begunMembers",
  "adopting",
  "begunAdoptions",
] as const;

const hostsSchema = z.record(z.string(), z.object({ address: z.string(), roles: z.array(z.literal("etcd")) }));
const hostsIn = (value: unknown): ClusterHosts => parseStored(hostsSchema, value) ?? {};

export const membersInInputs = (inputs: StoredInputs): Required<MemberChanges> => ({
  out: hostsIn(inputs["membersOut"]),
  leaves: hostsIn(inputs["leavingMembers"]),
  joins: storedNames(inputs["joining"]),
  begun: storedNames(inputs["begunMembers"]),
  adopts: storedNames(inputs["adopting"]),
  begunAdoptions: storedNames(inputs["begunAdoptions"]),
});

export const withoutEmpty = (inputs: Readonly<Record<string, object>>): StoredInputs =>
  filterKeys(inputs, (_key, value) => Object.keys(value).length > 0);

/** The inputs with these members in place of those that they had; what is not given is empty. */
export const withMembers = (
  inputs: StoredInputs,
  { out = {}, leaves = {}, joins = [], begun = [], adopts = [], begunAdoptions = [] }: Partial<MemberChanges>,
): StoredInputs => ({
  ...filterKeys(inputs, (key) => !(memberKeys as readonly string[]).includes(key)),
  ...withoutEmpty({ membersOut: out, leavingMembers: leaves, joining: joins, begunMembers: begun }),
  ...withoutEmpty({ adopting: adopts, begunAdoptions }),
});

/** Masters that had `etcd: false` and have it no more; their join may be done already. */
export const joinCandidates = (
  { masters, out, begun }: Pick<MemberChanges, "out" | "begun"> & { readonly masters: HostAddresses },
  settings: Settings,
): string[] =>
  Object.keys(settings.masters).filter(
    (name) =>
      name in masters &&
      !mastersWithoutEtcd(settings).includes(name) &&
      (name in out ? hasRole(out, name, "etcd") : begun.includes(name)),
  );

/**
 * Adds what a resource has not done its part of yet, since a run ended before it.
 * @param before the masters and the members that were out when the resource was last updated
 */
export function withMissedMembers(
  members: MemberChanges,
  before: { readonly masters: HostAddresses; readonly out: ClusterHosts },
  settings: Settings,
): MemberChanges {
  const missed = filterKeys(
    members.out,
    (name) => !(name in before.out) || hasRole(members.out, name, "etcd") !== hasRole(before.out, name, "etcd"),
  );
  const joins = joinCandidates({ ...before, begun: [] }, settings);
  return { ...members, leaves: { ...missed, ...members.leaves }, joins: [...new Set([...members.joins, ...joins])] };
}
