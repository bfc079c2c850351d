/** Declares the resources of a stack, with the dependencies that the chain defines. */
import { Provider } from "@pulumi/command";
import * as pulumi from "@pulumi/pulumi";
import { resourceDependencies } from "../providers/engine/lifecycle/declared-resources.ts";
import { resourceLabel } from "../providers/engine/model/inputs.ts";
import { endpointsAtPort } from "../providers/formats/addresses.ts";
import { addressesOf } from "../providers/formats/roles.ts";
import type { Settings } from "../providers/formats/settings.ts";
import { type resourceChain, retirementChain } from "../providers/resources/chain.ts";
import { loadBalancerPool } from "../providers/resources/load-balancer-pool/resource.ts";
import { AnsibleInventory } from "./ansible-inventory.ts";
import { CertificateAuthority } from "./certificate-authority.ts";
import { ChainResource } from "./chain-resource.ts";
import { CommandPool } from "./command-pool.ts";
import { Controllers } from "./controllers.ts";
import { EtcdMembership } from "./etcd-membership.ts";
import { EtcdSnapshot } from "./etcd-snapshot.ts";
import { FlannelNetwork } from "./flannel-network.ts";
import { type ControlPlaneSettings, SettingsProvider } from "./given-settings.ts";
import { HostsFile } from "./hosts-file.ts";
import { LoadBalancerPool } from "./load-balancer-pool.ts";
import { MasterBackup } from "./master-backup.ts";
import { MasterConfig } from "./master-config.ts";
import { MasterReturn } from "./master-return.ts";
import { NodeDrain } from "./node-drain.ts";
import { NodeRemoval } from "./node-removal.ts";
import { Preflight } from "./preflight.ts";
import { RetirementReport } from "./retirement-report.ts";
import { ServiceEndpoints } from "./service-endpoints.ts";
import { stackSettings } from "./stack-settings.ts";
import { StaticPods } from "./static-pods.ts";

export type { ControlPlaneSettings } from "./given-settings.ts";

type ChainType = (typeof resourceChain)[number]["type"];
type ChainClass<R> = new (settings: Settings, options: pulumi.CustomResourceOptions) => R;
type Retired = Record<string, { at: string; steps: object[] }>;

/** The masters of an OpenShift 3.11 cluster. Deleting a master's line from the configuration retires it. */
export class ControlPlane extends pulumi.ComponentResource {
  /** The names of the masters after the last change. */
  readonly masters: pulumi.Output<string[]>;
  readonly backups: MasterBackup["backups"];
  readonly snapshot: EtcdSnapshot["snapshot"];
  readonly certificateAuthorities: CertificateAuthority["certificateAuthorities"];
  /** Load balancer → backend → server → `address:port`. */
  readonly loadBalancers: pulumi.Output<Record<string, Record<string, Record<string, string>>>>;
  readonly etcd: EtcdMembership["etcd"];
  readonly endpoints: ServiceEndpoints["endpoints"];
  readonly inventory: AnsibleInventory["inventory"];
  readonly report: RetirementReport["report"];
  /** All steps that were run for each retired host. */
  readonly retired: pulumi.Output<Retired>;

  /** @param given settings that override the `openshift-masters:` keys of the same name in the stack's configuration */
  constructor(name: string, given: ControlPlaneSettings = {}, options: pulumi.ComponentResourceOptions = {}) {
    const { settings, read } = stackSettings(given);
    super("openshift:cluster:ControlPlane", name, {}, options);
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
        : { provider: addProvider((options) => new SettingsProvider("settings", read, options)) };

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
    const chain: ChainResource[] = [];
    const addToChain = <R extends ChainResource>(
      label: string,
      make: (options: pulumi.CustomResourceOptions) => R,
    ): R => {
      const created = createInOrder(label, (options) => make({ ...options, ...provider }));
      chain.push(created);
      return created;
    };
    const resource = <R extends ChainResource>(label: ChainType, Class: ChainClass<R>): R =>
      addToChain(label, (options) => new Class(settings, options));

    const preflight = resource("Preflight", Preflight);
    const backup = resource("MasterBackup", MasterBackup);
    const snapshot = resource("EtcdSnapshot", EtcdSnapshot);
    const ca = resource("CertificateAuthority", CertificateAuthority);
    resource("Controllers", Controllers);
    const pools = Object.entries(settings.loadBalancers).map(([balancer, entry]) => {
      const label = resourceLabel(loadBalancerPool, { loadBalancer: balancer });
      if (entry.kind === "haproxy")
        return [balancer, addToChain(label, (options) => new LoadBalancerPool(balancer, settings, options)).pools];
      const servers = endpointsAtPort(addressesOf(settings.masters), entry.apiPort);
      return [
        balancer,
        createInOrder(label, (options) => new CommandPool(balancer, { ...entry, servers }, { ...options, ...commands }))
          .pools,
      ];
    });
    resource("NodeDrain", NodeDrain);
    resource("StaticPods", StaticPods);
    const membership = resource("EtcdMembership", EtcdMembership);
    resource("MasterConfig", MasterConfig);
    resource("FlannelNetwork", FlannelNetwork);
    const service = resource("ServiceEndpoints", ServiceEndpoints);
    resource("NodeRemoval", NodeRemoval);
    if (order.has("HostsFile")) resource("HostsFile", HostsFile);
    const { afterwards } = resource("MasterReturn", MasterReturn);
    const inventory = resource("AnsibleInventory", AnsibleInventory);
    const report = resource("RetirementReport", RetirementReport);

    this.masters = preflight.masters.apply((declared) => Object.keys(declared ?? {}).sort());
    this.backups = backup.backups;
    this.snapshot = snapshot.snapshot;
    this.certificateAuthorities = afterwards.apply((returned) =>
      returned?.certificateAuthorities ? pulumi.output(returned.certificateAuthorities) : ca.certificateAuthorities,
    );
    const earlier = pulumi.all(Object.fromEntries(pools) as Record<string, LoadBalancerPool["pools"]>);
    this.loadBalancers = pulumi
      .all([earlier, afterwards])
      .apply(([before, returned]) => ({ ...before, ...returned?.pools }));
    this.etcd = afterwards.apply((returned) => (returned?.etcd ? pulumi.output(returned.etcd) : membership.etcd));
    this.endpoints = afterwards.apply((returned) =>
      returned?.endpoints ? pulumi.output(returned.endpoints) : service.endpoints,
    );
    this.inventory = inventory.inventory;
    this.report = report.report;
    // Load balancers of the kind `command` are not included, because their effect cannot be read back.
    this.retired = pulumi.all(chain.map(({ record }) => record)).apply(mergeRetired);
    this.registerOutputs();
  }
}

/** Merges the steps of all resources for each retired host, in the chain's order. */
function mergeRetired(records: readonly (Retired | undefined)[]): Retired {
  const retired: Retired = {};
  for (const record of records)
    for (const [host, { at, steps }] of Object.entries(record ?? {})) {
      const retirement = (retired[host] ??= { at, steps: [] });
      retirement.at = at > retirement.at ? at : retirement.at;
      retirement.steps.push(...steps);
    }
  return retired;
}
