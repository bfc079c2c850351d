/** Reads what `roomProbe` and `workloadProbe` print. */
import { groupBy, sumOf } from "../../collections.ts";
import type { PodFacts } from "../../openshift/cluster/facts.ts";
import { partInBrief, type Unknown } from "../../openshift/host/facts.ts";
import { answerPartsInOrder, partUtf8 } from "../../openshift/host/framed-answers.ts";
import type { Labels, Requirement } from "../disruption-budgets.ts";

/** Processors, and bytes. */
export interface Amounts {
  readonly cpu: number;
  readonly memory: number;
}

export interface Taint {
  readonly key: string;
  readonly value: string;
  readonly effect: string;
}

/** An empty key or effect stands for all. */
export interface Toleration extends Taint {
  readonly anyValue: boolean;
}

export interface RoomNode {
  readonly name: string;
  readonly labels: Labels;
  readonly taints: readonly Taint[];
  readonly offers: Amounts & { readonly pods: number };
  /** It is Ready and schedulable. */
  readonly takesPods: boolean;
}

export interface RoomPod extends Pick<PodFacts, "namespace" | "name" | "owner" | "controller" | "mirror"> {
  /** Empty while it has none. */
  readonly node: string;
  readonly labels: Labels;
  /** Its DeploymentConfig; empty without one. */
  readonly config: string;
  readonly images: readonly string[];
  readonly ending: boolean;
  readonly ready: boolean;
  /** The scheduler has found no host for it. */
  readonly unplaceable: boolean;
  readonly asks: Amounts;
  /** As `80/TCP`. */
  readonly hostPorts: readonly string[];
  readonly selector: Labels;
  /** Its host must meet one of these terms, if there are any. */
  readonly near: readonly (readonly Requirement[])[];
  /** It shares no value of the label `by` with the pods of its namespace that meet `from`. */
  readonly apart: readonly { readonly by: string; readonly from: readonly Requirement[] }[];
  readonly tolerations: readonly Toleration[];
}

export interface RoomFacts {
  /** Empty in the answer of `workloadProbe`. */
  readonly nodes: readonly RoomNode[];
  readonly pods: readonly RoomPod[];
}

export function roomFacts(stdout: string): RoomFacts | Unknown {
  const parts = answerPartsInOrder(stdout).map(([name, part]) => ({ name, part, lines: partUtf8(part).split("\n") }));
  if (!parts.some(({ name }) => name === "pods")) return { unknown: "no answer" };
  for (const { name, part, lines } of parts) {
    if (part.state !== 0) return { unknown: `${name}: ${partInBrief(part)}` };
    if (!lines.includes("end")) return { unknown: `${name}: the answer was cut off` };
  }
  // what oc warns about comes in the same stream
  const parseRows = <T>(wanted: string, parse: (row: URLSearchParams) => T): T[] =>
    parts
      .flatMap(({ name, lines }) => (name === wanted ? lines : []))
      .filter((line) => line.startsWith("row&"))
      .map((line) => parse(new URLSearchParams(line)));
  return { nodes: parseRows("nodes", roomNodeOf), pods: parseRows("pods", roomPodOf) };
}

const wordsOf = (row: URLSearchParams, name: string): string[][] => row.getAll(name).map((text) => text.split(" "));

const labelsOf = (row: URLSearchParams, name: string): Labels =>
  new Map(wordsOf(row, name).map(([key = "", value = ""]) => [key, value]));

const hasCondition = (row: URLSearchParams, start: string): boolean =>
  row.getAll("is").some((condition) => condition.startsWith(start));

const requirementOf = ([key = "", operator = "", ...values]: readonly string[]): Requirement => ({
  key,
  operator,
  values,
});

function roomNodeOf(row: URLSearchParams): RoomNode {
  const [cpu, memory, pods] = wordsOf(row, "offer")[0] ?? [];
  return {
    name: row.get("name") ?? "",
    labels: labelsOf(row, "label"),
    taints: wordsOf(row, "taint").map(([key = "", value = "", effect = ""]) => ({ key, value, effect })),
    offers: { cpu: quantityOf(cpu), memory: quantityOf(memory), pods: quantityOf(pods) },
    takesPods: hasCondition(row, "Ready True ") && row.get("cordoned") !== "true",
  };
}

function roomPodOf(row: URLSearchParams): RoomPod {
  const [owner = "", controller = ""] = wordsOf(row, "owner")[0] ?? [];
  const terms = (name: string): [string[], ...string[][]][] => [...groupBy(wordsOf(row, name), ([n]) => n).values()];
  // init containers run one after the other, and before the others
  const asked = (at: number): number =>
    Math.max(
      sumOf(wordsOf(row, "ask"), (words) => quantityOf(words[at])),
      ...wordsOf(row, "first").map((words) => quantityOf(words[at])),
    );
  return {
    namespace: row.get("namespace") ?? "",
    name: row.get("name") ?? "",
    owner,
    controller,
    mirror: Boolean(row.get("mirror")),
    node: row.get("node") ?? "",
    labels: labelsOf(row, "label"),
    config: row.get("config") ?? "",
    images: row.getAll("image"),
    ending: Boolean(row.get("ending")),
    ready: hasCondition(row, "Ready True "),
    unplaceable: hasCondition(row, "PodScheduled False Unschedulable"),
    asks: { cpu: asked(0), memory: asked(1) },
    hostPorts: wordsOf(row, "port").map(([port = "", protocol = ""]) => `${port}/${protocol || "TCP"}`),
    selector: labelsOf(row, "select"),
    near: terms("near").map((term) => term.map((words) => requirementOf(words.slice(1)))),
    apart: terms("apart").map((term) => ({
      by: term[0][1] ?? "",
      from: term.map((words) => requirementOf(words.slice(2))),
    })),
    tolerations: wordsOf(row, "tolerate").map(([key = "", operator, value = "", effect = ""]) => ({
      key,
      value,
      effect,
      anyValue: operator === "Exists",
    })),
  };
}

/** `100m`, `128Mi`, `1e3`, as Kubernetes writes amounts; 0 for anything else. */
export function quantityOf(text = ""): number {
  const [, number, unit = "", binary] =
    /^(\d{1,20}(?:\.\d{0,9})?(?:[eE][+-]?\d{1,2})?)(?:([numkKMGTPE])(i)?)?$/.exec(text) ?? [];
  const power = unit === "" ? 0 : "num KMGTPE".indexOf(unit === "k" ? "K" : unit) - 3;
  return Number(number ?? 0) * (binary === undefined ? 1000 : 1024) ** power;
}
