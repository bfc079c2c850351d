/** Declares the resources of a stack, with the dependencies that the chain defines. */
import { Provider } from "@pulumi/command";
import * as pulumi from "@pulumi/pulumi";
import { resourceDependencies } from "../providers/engine/lifecycle/declared-resources.ts";
import type { ResourceKind } from "../providers/engine/lifecycle/resource-definition.ts";
import { type Retired, mergeRetired, resourceLabel } from "../providers/engine/model/inputs.ts";
import { mapValues } from "../providers/formats/collections.ts";
import { applyEvenIfUnknown } from "../providers/remote/library-internals.ts";
import { retirementChain } from "../providers/resources/chain.ts";
import { ChainResource, type ResourceClass } from "./chain-resource.ts";
import { CommandPool } from "./command-pool.ts";
import { addLockUser, afterEarlierLockUsers, claimControlPlane } from "./declaration-order.ts";
import type { ControlPlaneSettings } from "./given-settings.ts";
import { ProgramSettings } from "./program-settings.ts";
import * as classes from "./resource-classes.ts";

/** `report` and `retired` are left out, because their hundreds of lines would bury the result of `up`. */
const outputNames = [
  "masters",
  "etcd",
  "loadBalancers",
  "backups",
  "snapshot",
  "endpoints",
  "inventory",
  "certificateAuthorities",
  "summary",
] as const;

const providerOptions = new WeakMap<ControlPlane, Pick<pulumi.CustomResourceOptions, "provider">>();

/** Returns the option that makes another resource share the session of a control plane's resources. */
export const providerOptionOf = (controlPlane: ControlPlane): pulumi.CustomResourceOptions =>
  providerOptions.get(controlPlane) ?? {};

/**
 * The masters of an OpenShift 3.11 cluster. Deleting a master's line from the configuration retires it. A stack can have
 * only one ControlPlane.
 */
export class ControlPlane extends pulumi.ComponentResource {
  /** The names of the masters after the last change. */
  readonly masters: pulumi.Output<string[]>;
  readonly backups: classes.MasterBackup["backups"];
  readonly snapshot: classes.EtcdSnapshot["snapshot"];
  readonly certificateAuthorities: classes.CertificateAuthority["certificateAuthorities"];
  /** Load balancer → backend → server → `address:port`. */
  readonly loadBalancers: pulumi.Output<Record<string, Record<string, Record<string, string>>>>;
  readonly etcd: classes.EtcdMembership["etcd"];
  readonly endpoints: classes.ServiceEndpoints["endpoints"];
  readonly inventory: classes.AnsibleInventory["inventory"];
  readonly report: classes.RetirementReport["report"];
  /** All steps that were run for each retired host. */
  readonly retired: pulumi.Output<Retired>;
  /** The last change: what it was, who made it and when, and what is left to do. */
  readonly summary: classes.RetirementReport["summary"];

  readonly masterBackup: classes.MasterBackup;
  readonly etcdSnapshot: classes.EtcdSnapshot;
  /** The pool of each haproxy, by the load balancer's name. */
  readonly loadBalancerPools: Readonly<Record<string, classes.LoadBalancerPool>>;
  readonly etcdMembership: classes.EtcdMembership;
  readonly ansibleInventory: classes.AnsibleInventory;

  /** @param given settings that override the `openshift-masters:` keys of the same name in the stack's configuration */
  constructor(name: string, given: ControlPlaneSettings = {}, options: pulumi.ComponentResourceOptions = {}) {
    const programSettings = new ProgramSettings(given);
    const settings = programSettings.draft;
    claimControlPlane(name);
    super("openshift:cluster:ControlPlane", name, {}, afterEarlierLockUsers(options));
    const providers: pulumi.ProviderResource[] = [];
    const addProvider = (
      make: (options: pulumi.CustomResourceOptions) => pulumi.ProviderResource,
    ): pulumi.ProviderResource => {
      const created = make({ parent: this, dependsOn: providers.slice(-1) });
      providers.push(created);
      return created;
    };
    // Pulumi looks for the plugin when this provider is registered, so it is declared first, and only if needed.
    const hasCommandPool = Object.values(settings.loadBalancers).some(({ kind }) => kind === "command");
    const commands = hasCommandPool ? { provider: addProvider((options) => new Provider("command", {}, options)) } : {};
    const provider =
      Object.keys(given).length === 0
        ? {}
        : { provider: addProvider((options) => programSettings.createProvider("settings", options)) };
    providerOptions.set(this, provider);

    const order = resourceDependencies(retirementChain, settings);
    const byLabel = new Map<string, pulumi.Resource>();
    const createInOrder = <R extends pulumi.Resource>(
      label: string,
      make: (options: pulumi.CustomResourceOptions) => R,
    ): R => {
      const earlier = (order.get(label) ?? []).flatMap((other) => byLabel.get(other) ?? []);
      const created = make({ parent: this, dependsOn: earlier.length > 0 ? earlier : providers.slice(-1) });
      byLabel.set(label, created);
      return created;
    };
    const pools: Record<string, classes.LoadBalancerPool | CommandPool> = {};
    for (const kind of retirementChain.kinds(settings))
      if (kind === classes.LoadBalancerPool.kind)
        for (const [loadBalancer, entry] of Object.entries(settings.loadBalancers))
          pools[loadBalancer] = createInOrder(resourceLabel(kind, { loadBalancer }), (options) =>
            entry.kind === "haproxy"
              ? new classes.LoadBalancerPool(loadBalancer, programSettings, { ...options, ...provider })
              : new CommandPool(loadBalancer, programSettings, { ...options, ...commands }),
          );
      else
        createInOrder(
          kind.type,
          (options) => new (classForKind(kind))(kind.name ?? kind.type, programSettings, { ...options, ...provider }),
        );

    const resource = <Class extends ResourceClass<unknown>>({ kind }: Class) =>
      byLabel.get(kind.type) as InstanceType<Class>;
    this.masterBackup = resource(classes.MasterBackup);
    this.etcdSnapshot = resource(classes.EtcdSnapshot);
    this.loadBalancerPools = mapValues(pools, (pool) => (pool instanceof CommandPool ? undefined : pool));
    this.etcdMembership = resource(classes.EtcdMembership);
    this.ansibleInventory = resource(classes.AnsibleInventory);
    const afterwards = undefinedIfSkipped(resource(classes.MasterReturn).afterwards);
    this.masters = resource(classes.Preflight).masters.apply((declared) => Object.keys(declared ?? {}).sort());
    this.backups = this.masterBackup.backups;
    this.snapshot = this.etcdSnapshot.snapshot;
    this.certificateAuthorities = afterwards.apply((returned) =>
      returned?.certificateAuthorities
        ? pulumi.output(returned.certificateAuthorities)
        : resource(classes.CertificateAuthority).certificateAuthorities,
    );
    this.loadBalancers = pulumi
      .all([pulumi.all(mapValues(pools, (pool) => undefinedIfSkipped(pool.pools))), afterwards])
      .apply(([before, returned]) => ({ ...mapValues(before, (stored) => stored), ...returned?.pools }));
    this.etcd = afterwards.apply((returned) =>
      returned?.etcd ? pulumi.output(returned.etcd) : this.etcdMembership.etcd,
    );
    this.endpoints = afterwards.apply((returned) =>
      returned?.endpoints ? pulumi.output(returned.endpoints) : resource(classes.ServiceEndpoints).endpoints,
    );
    this.inventory = this.ansibleInventory.inventory;
    this.report = resource(classes.RetirementReport).report;
    this.summary = resource(classes.RetirementReport).summary;
    // Load balancers of the kind `command` are not included, because their effect cannot be read back.
    const chain = [...byLabel.values()].filter((created) => created instanceof ChainResource);
    this.retired = pulumi.all(chain.map(({ record }) => undefinedIfSkipped(record))).apply(mergeRetired);
    addLockUser(this);
    this.registerOutputs(Object.fromEntries(outputNames.map((key) => [key, this[key]])));
  }
}

/**
 * A refresh, or an `up` with --target, skips a resource that is not in the state yet. Its outputs are then unknown, and
 * Pulumi would store a placeholder for every output of the stack that they are merged into.
 */
const undefinedIfSkipped = <T>(output: pulumi.Output<T>): pulumi.Output<T | undefined> =>
  pulumi.runtime.isDryRun()
    ? output
    : applyEvenIfUnknown(output, (value) => (pulumi.isUnknown(value) ? undefined : value));

function classForKind(kind: ResourceKind): ResourceClass<unknown> {
  const found = Object.values(classes).find((Class) => Class.kind === kind);
  if (found === undefined) throw new Error(`${kind.type} has no class in components/resource-classes.ts`);
  return found;
}
