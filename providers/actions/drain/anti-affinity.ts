/** Finds where anti-affinity forbids a pod to run. Pods are indexed, as a namespace may have tens of thousands. */
import type { CapacityNode, CapacityPod } from "../../cluster/api/capacity-facts.ts";
import { meetsRequirement } from "../../cluster/api/disruption-budgets.ts";
import { sumOf, getOrCreate } from "../../formats/collections.ts";

interface PlacedPod {
  readonly pod: CapacityPod;
  readonly node: CapacityNode;
}

interface TermCache {
  /** Append-only lists of the pods that may match the anti-affinity term, each with the number already examined. */
  readonly candidates: readonly { readonly pods: readonly PlacedPod[]; read: number }[];
  readonly taken: Set<string>;
}

export class PlacedPods {
  /** The label keys that at least one anti-affinity term selects with the `In` operator. */
  readonly #indexedKeys: ReadonlySet<string>;
  /** The pods, indexed both by namespace and by namespace and label. */
  readonly #podLists = new Map<string, PlacedPod[]>();
  readonly #terms = new Map<string, TermCache>();

  /** @param movingPods the pods whose anti-affinity terms will be passed to `takenDomains` */
  constructor(movingPods: readonly CapacityPod[]) {
    const rules = movingPods.flatMap(({ apart }) => apart.flatMap(({ from }) => from));
    this.#indexedKeys = new Set(rules.filter(({ operator }) => operator === "In").map(({ key }) => key));
  }

  add(pod: CapacityPod, node: CapacityNode): void {
    const placedPod = { pod, node };
    this.#podList(pod.namespace).push(placedPod);
    for (const [key, value] of pod.labels)
      if (this.#indexedKeys.has(key)) this.#podList(pod.namespace, key, value).push(placedPod);
  }

  /** Returns the topology domains (such as zones or hosts) that already run a pod matching the anti-affinity term. */
  takenDomains(namespace: string, term: CapacityPod["apart"][number]): ReadonlySet<string> {
    const create = (): TermCache => ({ candidates: this.#candidates(namespace, term), taken: new Set() });
    const state = getOrCreate(this.#terms, JSON.stringify([namespace, term]), create);
    for (const list of state.candidates) {
      for (const { pod, node } of list.pods.slice(list.read)) {
        const domain = node.labels.get(term.by);
        if (domain !== undefined && term.from.every((rule) => meetsRequirement(rule, pod.labels)))
          state.taken.add(domain);
      }
      list.read = list.pods.length;
    }
    return state.taken;
  }

  /** Narrows the search to the pods that match the term's most selective `In` rule, or else to the whole namespace. */
  #candidates(namespace: string, { from }: CapacityPod["apart"][number]): TermCache["candidates"] {
    const podCount = (lists: readonly PlacedPod[][]): number => sumOf(lists, ({ length }) => length);
    const [lists = [this.#podList(namespace)]] = from
      .filter(({ operator }) => operator === "In")
      .map(({ key, values }) => values.map((value) => this.#podList(namespace, key, value)))
      .sort((a, b) => podCount(a) - podCount(b));
    return lists.map((pods) => ({ pods, read: 0 }));
  }

  #podList(...keyParts: readonly string[]): PlacedPod[] {
    return getOrCreate(this.#podLists, keyParts.join("\0"), () => []);
  }
}
