/** The types of the outputs are derived from the definitions. Programs rely on them, so the compiler checks them here. */
import assert from "node:assert/strict";
import { it } from "node:test";
import type * as pulumi from "@pulumi/pulumi";
import type { ChainResource } from "../../components/chain-resource.ts";
import * as classes from "../../components/resource-classes.ts";
import type { BackupRecord } from "../../providers/backup/apply-archive.ts";
import type { SnapshotRecord } from "../../providers/backup/snapshot-record.ts";
import type { OutputsAfterReturn, PoolsOutput } from "../../providers/engine/model/inputs.ts";
import type { RetirementRecord } from "../../providers/engine/pages/follow-up.ts";
import { resourceChain } from "../../providers/resources/chain.ts";

interface ReleasedOutputs extends Omit<OutputsAfterReturn, "pools"> {
  afterwards: Partial<OutputsAfterReturn>;
  backups: Record<string, BackupRecord>;
  configs: Record<string, BackupRecord>;
  inventory: { masters: string[]; nodes: string[]; etcd: string[] };
  left: Record<string, string>;
  manifests: Record<string, string[]>;
  masters: Record<string, string> | undefined;
  pools: PoolsOutput;
  report: Record<string, RetirementRecord>;
  snapshot: SnapshotRecord;
  summary: { at: string; by: string; change: string; result: string; toDo: string[] } | undefined;
}

type AnyResource = InstanceType<(typeof classes)[keyof typeof classes]>;
type OutputName<R = AnyResource> = R extends unknown ? Exclude<keyof R, keyof ChainResource> : never;
type OutputType<Name extends string, R = AnyResource> =
  R extends Record<Name, pulumi.OutputInstance<infer T>> ? T : never;
type IsSameType<A, B> = [A, B] extends [B, A] ? true : false;

const hasReleasedType: { [Name in OutputName]: IsSameType<OutputType<Name>, ReleasedOutputs[Name]> } = {
  afterwards: true,
  backups: true,
  certificateAuthorities: true,
  configs: true,
  endpoints: true,
  etcd: true,
  inventory: true,
  left: true,
  manifests: true,
  masters: true,
  pools: true,
  report: true,
  snapshot: true,
  summary: true,
};

it("there is exactly one class for each resource type, with the type's name", () =>
  assert.deepEqual(
    Object.values(classes).map(({ name, kind }) => [name, kind.type]),
    resourceChain.map(({ type }) => [type, type]).toSorted(),
  ));

it("the typed outputs are those that the definitions list, and Preflight's list of masters", () =>
  assert.deepEqual(
    [...Object.values(classes).flatMap(({ kind }) => kind.outputs ?? []), classes.Preflight.kind.list].toSorted(),
    Object.keys(hasReleasedType),
  ));
