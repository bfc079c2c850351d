/** The format of `tests/fixtures/states/<commit>.json.br`, which records what a release stored after each operation. */
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { brotliCompressSync, brotliDecompressSync } from "node:zlib";

/**
 * Each story starts with a new cluster of `masters` masters, optionally with the lab's twelve worker nodes, and runs
 * its operations in order. Each operation is killed after the given `Resource:step`.
 */
export const operationStories = [
  { masters: 4, operations: { retire: "EtcdMembership:remove-member", restore: "MasterReturn:join-member" } },
  {
    masters: 4,
    operations: { "member-out": "EtcdMembership:remove-member", "member-in": "EtcdMembership:join-member" },
  },
  { masters: 3, operations: { replace: "MasterReturn:join-member" } },
  { masters: 3, operations: { adopt: "LoadBalancerPool:balance" } },
  { masters: 3, withWorkers: true, operations: { "retire-node": "NodeDrain:drain-node" } },
] as const;

export type OperationStory = (typeof operationStories)[number];

type KeysOfEach<T> = T extends unknown ? keyof T : never;
export type RecordedOperation = KeysOfEach<OperationStory["operations"]>;

export const operationsOf = ({ operations }: OperationStory): [RecordedOperation, killedAfter: string][] =>
  Object.entries(operations) as [RecordedOperation, string][];

/** `killed` is recorded after pulumi was killed midway. `finished` is recorded right after the next `up` completed. */
export type RecordingName = `${RecordedOperation} ${"killed" | "finished"}`;

export interface RecordedIdentity {
  readonly machine: string;
  readonly member?: string | undefined;
  /** The creation time of the host's Node, in seconds since the epoch. */
  readonly node?: number | undefined;
}

export interface Recording {
  /** Pulumi's checkpoint file. */
  readonly state: string;
  /** The stack's configuration file. */
  readonly config: string;
  /** The content of `transcript.jsonl`, starting with the stack's first `up`. */
  readonly transcript: string;
  /** The audit lines in each host's journal, keyed by host name. They were not recorded for commit b761816e. */
  readonly journals?: Readonly<Record<string, readonly string[]>>;
  readonly inventory: string;
  /** The ids of each master and node at that moment, keyed by host name. */
  readonly identities: Readonly<Record<string, RecordedIdentity>>;
}

export type ReleaseRecordings = Partial<Record<RecordingName, Recording>>;

/** The path of the lab's work folder during a recording. */
export const recordedFolder = "/home/admin/openshift-masters/.lab";

const fileOf = (commit: string): string => join(import.meta.dirname, `../fixtures/states/${commit}.json.br`);

/** Releases 0.14.0 to 0.16.0, whose recordings include the journals and a backup set. */
export const fullyRecorded = ["2e9f8527", "97321498", "1b16eefd"] as const;

/** A tar archive of one backup set and its manifests, laid out as in the `backup.archive` folder. */
export const recordedBackupOf = (commit: string): string =>
  join(import.meta.dirname, `../fixtures/states/${commit}-backup.tar.gz`);

export const readRecordings = (commit: string): ReleaseRecordings =>
  existsSync(fileOf(commit))
    ? (JSON.parse(brotliDecompressSync(readFileSync(fileOf(commit))).toString()) as ReleaseRecordings)
    : {};

export const writeRecordings = (commit: string, recordings: ReleaseRecordings): void =>
  writeFileSync(fileOf(commit), brotliCompressSync(JSON.stringify(recordings)));
