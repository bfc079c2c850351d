/** The resources that the configuration declares, their inputs, and the order in which they run. */
import { reachableFrom } from "../../formats/collections.ts";
import { addressesOf } from "../../formats/roles.ts";
import { type Settings, haproxiesIn } from "../../formats/settings.ts";
import { type Inputs, resourceLabel } from "../model/inputs.ts";
import { balancerBatches } from "../model/schedule.ts";

/** The part of a resource's definition that gives its type, name, inputs and position in the stack. */
export interface ResourceDeclaration<I = object> {
  /** The last word of the resource's type, e.g. `LoadBalancerPool`. */
  readonly type: string;
  /** The resource's name in a stack. If undefined, there is one resource per load balancer, named after it. */
  readonly name?: string;
  /** Set to the previous resource's type if both run in parallel. The next resource then waits for both. */
  readonly beside?: string;
  /** The name of the resource's input that maps host names to addresses (`https://a:2380`, `a:8443` or `a`). */
  readonly list: string;
  /** Returns the resource's additional inputs. They may override the default input, the list of masters. */
  inputs?(settings: Settings, name: string): I;
}

export interface StackResourceKinds<Kind extends ResourceDeclaration = ResourceDeclaration> {
  kinds(settings: Settings): readonly Kind[];
}

export interface DeclaredResource<Kind> {
  readonly kind: Kind;
  readonly name: string;
  readonly inputs: Inputs;
}

/** Builds a resource's inputs. They include the list of masters, so that deleting a master updates every resource. */
export const declaredInputs = (kind: ResourceDeclaration, settings: Settings, name: string): Inputs => ({
  [kind.list]: addressesOf(settings.masters),
  ...kind.inputs?.(settings, name),
});

/** Returns the stack's resources in execution order. Of the load balancers, only the haproxies are included. */
export function declaredResources<Kind extends ResourceDeclaration>(
  chain: StackResourceKinds<Kind>,
  settings: Settings,
): DeclaredResource<Kind>[] {
  const haproxies = Object.keys(haproxiesIn(settings));
  return chain.kinds(settings).flatMap((kind) =>
    (kind.name === undefined ? haproxies : [kind.name]).map((name) => ({
      kind,
      name,
      inputs: declaredInputs(kind, settings, name),
    })),
  );
}

/** Maps each resource's label to its direct dependencies, in execution order. Covers every kind of load balancer. */
export function resourceDependencies(chain: StackResourceKinds, settings: Settings): Map<string, readonly string[]> {
  const dependencies = new Map<string, readonly string[]>();
  let [previousDeps, nextDeps]: [readonly string[], readonly string[]] = [[], []];
  for (const kind of chain.kinds(settings)) {
    const batches =
      kind.name === undefined
        ? balancerBatches(Object.keys(settings.loadBalancers), settings).map((batch) =>
            batch.map((loadBalancer) => resourceLabel(kind, { loadBalancer })),
          )
        : [[kind.type]];
    if (kind.beside === undefined) [previousDeps, nextDeps] = [nextDeps, []];
    for (const [index, batch] of batches.entries())
      for (const label of batch) dependencies.set(label, batches[index - 1] ?? previousDeps);
    nextDeps = [...nextDeps, ...(batches.at(-1) ?? [])];
  }
  return dependencies;
}

/** Returns the labels of all direct and indirect dependencies of a resource, in execution order. */
export function allDependenciesOf(chain: StackResourceKinds, settings: Settings, label: string): string[] {
  const dependencies = resourceDependencies(chain, settings);
  const ancestors = reachableFrom(dependencies.get(label) ?? [], (other) => dependencies.get(other));
  const labels = declaredResources(chain, settings).map(({ kind, inputs }) => resourceLabel(kind, inputs));
  return labels.filter((other) => ancestors.includes(other));
}
