/** What can be wrong with a cluster, and which cause explains which symptom. Nothing here reads an explanation. */
import { groupBy } from "../../../formats/collections.ts";
import { type Explanation, joinSentences, linesOfParagraphs } from "../../../formats/text/explained-error.ts";
import { truncatedList } from "../../../formats/text/quote.ts";
import type { RefusalCode } from "../../../formats/text/refusal-codes.ts";
import type { Remedy } from "../../../formats/text/refusal.ts";

/** The parts of a master that `doctor` names. */
export const healthComponents = ["host", "api", "controllers", "member", "node", "pool", "endpoints", "sdn"] as const;
export type HealthComponent = (typeof healthComponents)[number];

/** `member` is a member's answer, and `etcd` its process. `reading` is a check of a host, and `query` one of the API. */
export type ClusterPart =
  | HealthComponent
  | ("cluster" | "alarm" | "balancer" | "last-balancer" | "lost-host")
  | ("machine" | "disk" | "kubelet" | "network" | "volume" | "api-files" | "etcd-files" | "etcd" | "membership")
  | ("reading" | "query" | "removal" | "installation" | "trust" | "split")
  | ("listing" | "plan" | "count" | "address" | "entry");

/** A Refusal is a finding too. */
export interface Finding {
  readonly code: RefusalCode | HealthComponent | "not-checked" | "run-unfinished";
  /** Empty if the finding is about the whole cluster. */
  readonly host: string;
  /** The default follows from the code. */
  readonly part?: ClusterPart | undefined;
  /** The first paragraph of `fix` is the next thing to do. */
  readonly explanation: Explanation;
  readonly remedies?: readonly Remedy[];
  /** Findings with the same code and variant differ only in their hosts, and are shown as one. */
  readonly variant?: string;
  /** Set if the finding is a symptom. */
  readonly causedBy?: Finding;
}

const needingApi = ["api", "controllers", "pool", "endpoints"] as const;
const needingEtcd = [...needingApi, "node", "sdn"] as const;
const needingKubelet = [...needingEtcd, "etcd", "member", "reading"] as const;

/** For each part, the parts that may fail because of it: on its own host, and on any host. */
const symptoms: Partial<Record<ClusterPart, Partial<Record<"onHost" | "everywhere", readonly ClusterPart[]>>>> = {
  cluster: { everywhere: [...needingEtcd, "member", "query"] },
  split: { everywhere: [...needingEtcd, "cluster", "membership", "member", "query"] },
  // Kubelets and controllers cannot renew their status and their lease.
  alarm: { everywhere: needingEtcd },
  "last-balancer": { everywhere: ["pool", "node", "sdn"] },
  balancer: { everywhere: ["pool"] },
  "lost-host": { onHost: ["membership", "reading"], everywhere: ["removal"] },
  // A host that cannot be read may be a new machine, which the cluster does not list yet.
  host: { onHost: ["reading", "membership", "listing"], everywhere: ["removal", "plan"] },
  listing: { everywhere: ["count"] },
  address: { onHost: ["entry"], everywhere: ["plan"] },
  // An empty machine has none of the cluster's files, so it trusts no CA.
  machine: { onHost: [...needingKubelet, "installation"], everywhere: ["trust"] },
  disk: { onHost: needingKubelet },
  kubelet: { onHost: needingKubelet },
  // The other API servers fail until their connections to this member time out.
  network: { onHost: needingKubelet, everywhere: [...needingEtcd, "query"] },
  "api-files": { onHost: needingApi },
  "etcd-files": { onHost: [...needingApi, "etcd", "member"] },
  etcd: { onHost: [...needingApi, "member"] },
  membership: { onHost: ["member"], everywhere: ["removal"] },
  member: { onHost: needingApi, everywhere: ["removal"] },
  api: { onHost: ["controllers", "pool", "endpoints"], everywhere: ["query"] },
  node: { onHost: ["sdn"] },
};

const codesByPart: Partial<Record<ClusterPart, readonly RefusalCode[]>> = {
  cluster: ["etcd-down", "no-host-reachable"],
  split: ["clusters-separate"],
  alarm: ["etcd-alarm", "member-alarm"],
  host: ["host-unreachable"],
  disk: ["disk-full", "disk-read-only"],
  kubelet: ["runtime-down", "node-service-stopped"],
  network: ["host-cut-off"],
  "api-files": ["manifest-duplicate", "config-file-missing", "yaml-invalid"],
  membership: ["member-missing", "member-unstarted", "member-undeclared"],
  member: ["member-unhealthy", "member-unreachable"],
  api: ["api-not-ready"],
  controllers: ["no-controllers"],
  pool: ["server-down", "api-unreachable-via-balancer"],
  reading: ["host-check-failed"],
  query: (["cluster", "pdb", "capacity", "volume", "egress"] as const).map((what) => `${what}-query-failed` as const),
  removal: ["survivor-unhealthy", "survivor-unstarted", "quorum-lost-by-removal", "removal-order"],
  installation: ["master-config-missing", "etcd-conf-missing"],
  trust: ["ca-untrusted"],
  listing: ["node-missing", "endpoint-missing", "server-line-missing", "master-not-listed"],
  plan: ["facts-unavailable", "comparison-failed"],
  count: ["below-three-masters", "even-members", "one-master"],
  address: ["address-unknown", "address-of-other-host"],
  entry: ["address-changed", "addresses-mixed-up"],
};

const partByCode = new Map<string, ClusterPart>(
  Object.entries(codesByPart).flatMap(([part, codes]) => codes.map((code) => [code, part as ClusterPart] as const)),
);

export const partOf = ({ part, code }: Finding): ClusterPart | undefined => part ?? partByCode.get(code);

/** Returns the part of a master that fails, or undefined for a deeper cause. */
export function componentOf(finding: Finding): HealthComponent | undefined {
  const part = finding.code === "member-missing" ? "member" : finding.part === "lost-host" ? "host" : partOf(finding);
  return healthComponents.find((component) => component === part);
}

export function explains(cause: Finding, symptom: Finding): boolean {
  const from = partOf(cause);
  const to = symptom.code === "not-checked" && symptom.part !== "reading" ? "query" : partOf(symptom);
  if (from === undefined || to === undefined || cause.code === "not-checked") return false;
  const { onHost = [], everywhere = [] } = symptoms[from] ?? {};
  return everywhere.includes(to) || (cause.host === symptom.host && onHost.includes(to));
}

/** Gives each symptom its deepest cause. @param findings ordered from the deepest cause up */
export function withCauses(findings: readonly Finding[]): Finding[] {
  const candidates: { finding: Finding; root: Finding }[] = [];
  return findings.map((finding) => {
    const causedBy = candidates.find((earlier) => explains(earlier.finding, finding))?.root;
    candidates.push({ finding, root: causedBy ?? finding });
    return causedBy ? { ...finding, causedBy } : finding;
  });
}

export const rootOf = (finding: Finding): Finding => finding.causedBy ?? finding;

/** Returns the distinct causes of the findings. Those that differ only in their hosts share a group. */
export const groupCauses = (findings: readonly Finding[]): (readonly [Finding, ...Finding[]])[] => [
  ...groupBy([...new Set(findings.map(rootOf))], (cause) =>
    cause.variant === undefined ? cause : [cause.code, cause.part, cause.variant].join(),
  ).values(),
];

/** Explains a group with the summary and the fix of its first host. */
export function explainGroup([first, ...others]: readonly [Finding, ...Finding[]]): Explanation {
  const hosts = others.flatMap(({ host }) => (host === first.host ? [] : host));
  if (hosts.length === 0) return first.explanation;
  const details = [first, ...others.slice(0, 2)].flatMap(({ explanation }) => linesOfParagraphs(explanation.details));
  const summary = `${first.explanation.summary} The same applies to ${truncatedList([...new Set(hosts)], 4)}.`;
  return { ...first.explanation, summary, details: [...new Set(details)] };
}

/** Returns a line for each cause of the findings, with the next thing to do. */
export const describeCauses = (findings: readonly Finding[]): string[] =>
  groupCauses(findings)
    .map(explainGroup)
    .map(({ summary, fix }) => joinSentences([summary, linesOfParagraphs(fix)[0] ?? ""]));
