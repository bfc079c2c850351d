/** Asks for PodDisruptionBudgets and pods' labels. All texts come URL-encoded, so that none can end a field. */
import type { Unknown } from "../../formats/facts.ts";
import { escapeControls, lastLines, quote } from "../../formats/text/quote.ts";
import { parseFramedOutput, partUtf8, withFramedOutput } from "../host/framed-output.ts";
import { clusterShell } from "./oc-environment.ts";
import { podsOfNodesShell } from "./probe.ts";

export type Labels = ReadonlyMap<string, string>;

export interface Requirement {
  readonly key: string;
  /** `In`, `NotIn`, `Exists` or `DoesNotExist`; for Nodes also `Gt` or `Lt`. */
  readonly operator: string;
  readonly values: readonly string[];
}

export interface Pdb {
  readonly namespace: string;
  readonly name: string;
  /** `status.disruptionsAllowed`: pods that may be evicted now. */
  readonly allowed: number;
  /** How many of its pods are healthy, have to be healthy, and should exist. */
  readonly healthy: number;
  readonly desired: number;
  readonly expected: number;
  /** What was declared, `minAvailable 2` or `maxUnavailable 50%`; empty when that is not understood. */
  readonly wants: string;
  /** An empty selector selects nothing in policy/v1beta1 (3.11) and everything from policy/v1 on. */
  readonly empty: boolean;
  /** Undefined: no pod. */
  readonly selector: { readonly labels: Labels; readonly requirements: readonly Requirement[] } | undefined;
}

export interface PodLabels {
  readonly labels: Labels;
  /** The pod is terminating. */
  readonly ending: boolean;
}

export interface PdbFacts {
  readonly budgets: readonly Pdb[];
  /** Node → `namespace/name` → the pod's labels. */
  readonly pods: ReadonlyMap<string, ReadonlyMap<string, PodLabels>>;
  /** Jobs that are neither complete nor failed, `namespace/name`; absent when nobody asked. */
  readonly jobs?: ReadonlySet<string>;
}

/** Bytes of an answer that are taken. */
export const largestAnswer = 8 * 1024 * 1024;

const pairsTemplate = "{{range $key, $value := .}}{{urlquery $key}}={{urlquery $value}},{{end}}";

const requirementTemplate = "{{urlquery .key}}:{{urlquery .operator}}:{{range .values}}{{urlquery .}},{{end}};";

const budgetFields = [
  "budget",
  "{{urlquery .metadata.namespace}}",
  "{{urlquery .metadata.name}}",
  "{{.apiVersion}}",
  "{{.status.disruptionsAllowed}}",
  "{{.status.currentHealthy}}",
  "{{.status.desiredHealthy}}",
  "{{.status.expectedPods}}",
  "{{.spec.minAvailable}}",
  "{{.spec.maxUnavailable}}",
  // one that is absent selects nothing, an empty one is another matter: `with` cannot tell them apart
  `{{range $key, $any := .spec}}{{if eq $key "selector"}}selector{{end}}{{end}}`,
  `{{with .spec.selector}}{{with .matchLabels}}${pairsTemplate}{{end}}{{end}}`,
  `{{with .spec.selector}}{{range .matchExpressions}}${requirementTemplate}{{end}}{{end}}`,
];

const podFields = [
  "pod",
  "{{urlquery .metadata.namespace}}",
  "{{urlquery .metadata.name}}",
  "{{if .metadata.deletionTimestamp}}ending{{end}}",
  `{{with .metadata.labels}}${pairsTemplate}{{end}}`,
];

const jobFields = [
  "job",
  "{{urlquery .metadata.namespace}}",
  "{{urlquery .metadata.name}}",
  `{{with .status}}{{range .conditions}}{{if eq .status "True"}}{{.type}},{{end}}{{end}}{{end}}`,
];

/** A last line of its own: an answer without it was cut off. */
const listTemplate = (fields: readonly string[]): string =>
  `go-template={{range .items}}${fields.join("|")}{{"\\n"}}{{end}}end{{"\\n"}}`;

/**
 * Reads all budgets, the labels of these nodes' pods, and with `jobs` which Jobs are over.
 * @param names the names of their Nodes, where those differ
 */
export const budgetProbe = (
  nodes: readonly string[],
  jobs = false,
  names: Readonly<Record<string, string>> = {},
): string =>
  withFramedOutput(`${clusterShell}
checked budgets o get poddisruptionbudget --all-namespaces -o ${quote(listTemplate(budgetFields))}
${podsOfNodesShell(nodes, names, (first) => listTemplate([first + podFields.join("|")]), "{{.spec.nodeName}}")}
${jobs ? `checked jobs o get jobs --all-namespaces -o ${quote(listTemplate(jobFields))}` : ""}`);

/** An answer that is not understood is no answer: a budget that is overlooked would block the drain. */
class MalformedAnswer extends Error {}

/** Facts from `budgetProbe`. */
export function budgetFacts(stdout: string, nodes: readonly string[]): PdbFacts | Unknown {
  const parts = parseFramedOutput(stdout);
  const rows = (name: string, tag: string, fields: number): string[][] => {
    const part = parts.get(name);
    const text = partUtf8(part);
    if (part?.state !== 0) throw new MalformedAnswer(escapeControls(lastLines(text, 2).join(" / ")) || "no answer");
    const lines = text.split("\n").filter((line) => line !== "");
    if (lines.at(-1) !== "end") throw new MalformedAnswer("the answer was cut off");
    // what oc warns about comes in the same stream
    const tagged = lines.filter((line) => line.startsWith(`${tag}|`)).map((line) => line.split("|"));
    if (tagged.some((row) => row.length !== fields)) throw new MalformedAnswer("the answer is not understood");
    return tagged;
  };
  const readPart = <T>(what: string, ask: () => T): T => {
    try {
      return ask();
    } catch (error) {
      throw error instanceof MalformedAnswer ? new MalformedAnswer(`${what}: ${error.message}`) : error;
    }
  };
  try {
    return {
      budgets: readPart("budgets", () => rows("budgets", "budget", budgetFields.length).map(budgetFromRow)),
      pods: new Map(
        nodes.map((node) => [
          node,
          readPart(
            `pods of ${node}`,
            () => new Map(rows(`pods:${node}`, "pod", podFields.length).map((row) => podFromRow(row))),
          ),
        ]),
      ),
      ...(parts.has("jobs")
        ? { jobs: readPart("jobs", () => unfinishedJobs(rows("jobs", "job", jobFields.length))) }
        : {}),
    };
  } catch (error) {
    if (error instanceof MalformedAnswer) return { unknown: error.message };
    throw error;
  }
}

function budgetFromRow([, namespace, name, version = "", ...rest]: readonly string[]): Pdb {
  const [allowed, healthy, desired, expected, least = "", most = "", selector, labels = "", requirements = ""] = rest;
  const parsed = { labels: labelsFrom(labels), requirements: listItems(requirements, ";").map(requirementFrom) };
  const empty = selector === "selector" && parsed.labels.size === 0 && parsed.requirements.length === 0;
  // policy/v1's conversion keeps this meaning, whichever version an object was written in
  const none = selector !== "selector" || (empty && version === "policy/v1beta1");
  const amount = /^\d{1,9}%?$/;
  return {
    namespace: decodedField(namespace),
    name: decodedField(name),
    allowed: countFrom(allowed),
    healthy: countFrom(healthy),
    desired: countFrom(desired),
    expected: countFrom(expected),
    wants: amount.test(least) ? `minAvailable ${least}` : amount.test(most) ? `maxUnavailable ${most}` : "",
    empty,
    selector: none ? undefined : parsed,
  };
}

const podFromRow = ([, namespace, name, ending, labels = ""]: readonly string[]): [string, PodLabels] => [
  `${decodedField(namespace)}/${decodedField(name)}`,
  { labels: labelsFrom(labels), ending: ending === "ending" },
];

const unfinishedJobs = (jobs: readonly (readonly string[])[]): ReadonlySet<string> =>
  new Set(
    jobs
      .filter(([, , , conditions = ""]) => !/\b(?:Complete|Failed),/.test(conditions))
      .map(([, namespace, name]) => `${decodedField(namespace)}/${decodedField(name)}`),
  );

function requirementFrom(text: string): Requirement {
  const [key, operator, values = "", ...more] = text.split(":");
  if (more.length > 0) throw new MalformedAnswer("the answer is not understood");
  return { key: decodedField(key), operator: decodedField(operator), values: listItems(values, ",").map(decodedField) };
}

const labelsFrom = (text: string): Labels =>
  new Map(
    listItems(text, ",").map((pair): [string, string] => {
      const [key, value, ...more] = pair.split("=");
      if (value === undefined || more.length > 0) throw new MalformedAnswer("the answer is not understood");
      return [decodedField(key), decodedField(value)];
    }),
  );

/** Every item is followed by the mark. */
const listItems = (text: string, mark: string): string[] => {
  const items = text.split(mark);
  if (items.pop() !== "") throw new MalformedAnswer("the answer is not understood");
  return items;
};

/** Without a status, which the controller has not written yet, nothing may be evicted. */
function countFrom(text = ""): number {
  if (text === "<no value>") return 0;
  if (!/^\d{1,9}$/.test(text)) throw new MalformedAnswer("the answer is not understood");
  return Number(text);
}

function decodedField(text = ""): string {
  try {
    return decodeURIComponent(text.replaceAll("+", " "));
  } catch {
    throw new MalformedAnswer("the answer is not understood");
  }
}

/** Does the budget select this pod? As in the eviction API, an unknown operator selects nothing. */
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
