/** Queries PodDisruptionBudgets (PDBs) and the labels of pods. */
import { z } from "zod";
import type { Unknown } from "../../formats/facts.ts";
import { withFramedOutput } from "../host/framed-output.ts";
import { parseFramedOutput } from "../host/sections.ts";
import { listOrEmpty } from "./json.ts";
import { commonFields, listFunction, listSetupShell, listUrl } from "./list-script.ts";
import { podsOfNodesShell } from "./probe.ts";
import { hasCondition, parseLabelFields, parseJsonRows, parseRowsPart } from "./rows.ts";

export type Labels = ReadonlyMap<string, string>;

/** `operator` is `In`, `NotIn`, `Exists` or `DoesNotExist`; for Nodes also `Gt` or `Lt`. */
export type Requirement = Readonly<z.infer<typeof requirementSchema>>;

export interface Pdb {
  readonly namespace: string;
  readonly name: string;
  /** The number of pods that may be evicted now (`status.disruptionsAllowed`). */
  readonly allowed: number;
  /** The PDB's `currentHealthy` pod count. The next two fields are its `desiredHealthy` and `expectedPods`. */
  readonly healthy: number;
  readonly desired: number;
  readonly expected: number;
  /** The PDB's rule, such as `minAvailable 2` or `maxUnavailable 50%`. Empty if it cannot be parsed. */
  readonly rule: string;
  /** Whether the selector is empty. In 3.11, that selects no pod. */
  readonly empty: boolean;
  /** The PDB's label selector. Undefined if the PDB selects no pod. */
  readonly selector: { readonly labels: Labels; readonly requirements: readonly Requirement[] } | undefined;
}

export interface PodLabels {
  readonly labels: Labels;
  /** Whether the pod is terminating. */
  readonly ending: boolean;
  /** The end of a terminating pod's grace period, in seconds since the epoch. */
  readonly graceEnds?: number;
}

export interface PdbFacts {
  readonly budgets: readonly Pdb[];
  /** The labels of each pod, by node and then by `namespace/name`. */
  readonly pods: ReadonlyMap<string, ReadonlyMap<string, PodLabels>>;
  /** The Jobs that have neither completed nor failed, as `namespace/name`. Undefined if Jobs were not queried. */
  readonly jobs?: ReadonlySet<string>;
}

/** The size limit of `pdbProbe`'s output. One PDB takes about 2 KiB as JSON. */
export const maxPdbOutputBytes = 32 * 1024 * 1024;

const podTemplate = `${commonFields.name}${commonFields.labels}\nput("ending", meta.deletionTimestamp)`;
const jobTemplate = commonFields.name + commonFields.conditions;

/** Lists all PDBs, and the labels of the pods on these nodes. If `jobs` is true, it also lists all Jobs. */
export const pdbProbe = (
  nodes: readonly string[],
  jobs = false,
  nodeNameByHost: Readonly<Record<string, string>> = {},
): string =>
  withFramedOutput(`${listSetupShell}
${listFunction("budgets", commonFields.json)}
checked budgets budgets ${listUrl("poddisruptionbudgets.policy", undefined, "v1beta1")}
${podsOfNodesShell(nodes, nodeNameByHost, podTemplate)}
${jobs ? `${listFunction("job_list", jobTemplate)}\nchecked jobs job_list ${listUrl("jobs.batch")}` : ""}`);

export const requirementSchema = z.object({ key: z.string(), operator: z.string(), values: listOrEmpty(z.string()) });

const selectorSchema = z.object({
  matchLabels: z.record(z.string(), z.string()).nullish(),
  matchExpressions: listOrEmpty(requirementSchema),
});
const countOrPercentSchema = z.union([z.number(), z.string()]).nullish();
/** A pod count in a PDB's status. It defaults to 0, since no pod may be evicted until the status is written. */
const podCountSchema = z.int().nonnegative().default(0);

const pdbSchema = z.object({
  metadata: z.object({ namespace: z.string(), name: z.string() }),
  spec: z.object({
    minAvailable: countOrPercentSchema,
    maxUnavailable: countOrPercentSchema,
    selector: selectorSchema.nullish(),
  }),
  status: z
    .object({
      disruptionsAllowed: podCountSchema,
      currentHealthy: podCountSchema,
      desiredHealthy: podCountSchema,
      expectedPods: podCountSchema,
    })
    .prefault({}),
});

/** Parses the output of `pdbProbe`. Partial results are never returned, since a missed PDB could block the drain. */
export function parsePdbFacts(stdout: string, nodes: readonly string[], withJobs = false): PdbFacts | Unknown {
  const sections = parseFramedOutput(stdout);
  const pdbList = parseJsonRows(sections.get("budgets"), pdbSchema);
  if ("unknown" in pdbList) return pdbList;
  const pods = new Map<string, ReadonlyMap<string, PodLabels>>();
  for (const node of nodes) {
    const rows = parseRowsPart(sections.get(`pods:${node}`), parsePodLabels);
    if ("unknown" in rows) return { unknown: `\`oc get pods\` for ${node}: ${rows.unknown}` };
    pods.set(node, new Map(rows));
  }
  const facts = { budgets: pdbList.map(toPdb), pods };
  if (!withJobs) return facts;
  const jobs = parseRowsPart(sections.get("jobs"), (row) => (isFinishedJob(row) ? [] : [objectKey(row)]));
  return "unknown" in jobs ? { unknown: `\`oc get jobs\`: ${jobs.unknown}` } : { ...facts, jobs: new Set(jobs.flat()) };
}

function toPdb({ metadata, spec, status }: z.infer<typeof pdbSchema>): Pdb {
  const selector = spec.selector && {
    labels: new Map(Object.entries(spec.selector.matchLabels ?? {})),
    requirements: spec.selector.matchExpressions,
  };
  const isEmptySelector = selector?.labels.size === 0 && selector.requirements.length === 0;
  const ruleKey = (["minAvailable", "maxUnavailable"] as const).find((key) => /^\d{1,9}%?$/.test(String(spec[key])));
  return {
    ...metadata,
    allowed: status.disruptionsAllowed,
    healthy: status.currentHealthy,
    desired: status.desiredHealthy,
    expected: status.expectedPods,
    rule: ruleKey === undefined ? "" : `${ruleKey} ${String(spec[ruleKey])}`,
    empty: isEmptySelector,
    selector: isEmptySelector ? undefined : (selector ?? undefined),
  };
}

const objectKey = (row: URLSearchParams): string => `${row.get("namespace") ?? ""}/${row.get("name") ?? ""}`;

function parsePodLabels(row: URLSearchParams): [string, PodLabels] {
  const graceEnds = Date.parse(row.get("ending") ?? "") / 1000;
  const ending = Boolean(row.get("ending"));
  return [objectKey(row), { labels: parseLabelFields(row), ending, ...(graceEnds > 0 && { graceEnds }) }];
}

const isFinishedJob = (row: URLSearchParams): boolean =>
  hasCondition(row, "Complete True ") || hasCondition(row, "Failed True ");

/** Checks whether the PDB selects this pod. As in the eviction API, an unknown operator selects nothing. */
export function selectsPod(
  { namespace, selector }: Pick<Pdb, "namespace" | "selector">,
  pod: { readonly namespace: string },
  labels: Labels,
): boolean {
  if (selector === undefined || namespace !== pod.namespace) return false;
  return (
    [...selector.labels].every(([key, value]) => labels.get(key) === value) &&
    selector.requirements.every((requirement) => meetsRequirement(requirement, labels))
  );
}

export function meetsRequirement({ key, operator, values }: Requirement, labels: Labels): boolean {
  const value = labels.get(key);
  switch (operator) {
    case "In":
      return value !== undefined && values.includes(value);
    case "NotIn":
      return value === undefined || !values.includes(value);
    case "Exists":
      return value !== undefined;
    case "DoesNotExist":
      return value === undefined;
    case "Gt":
      return Number(value) > Number(values[0]);
    case "Lt":
      return Number(value) < Number(values[0]);
    default:
      return false;
  }
}
