/** The resources of a stack: those of the chain in its order, each waiting for the one before. */
import { Provider } from "@pulumi/command";
import * as pulumi from "@pulumi/pulumi";
import { withPort } from "../providers/openshift/host/addresses.ts";
import { addressesOf } from "../providers/openshift/host/roles.ts";
import { AnsibleInventory } from "./ansible-inventory.ts";
import { CertificateAuthority } from "./certificate-authority.ts";
import { ChainResource } from "./chain-resource.ts";
import { CommandPool } from "./command-pool.ts";
import { EtcdMembership } from "./etcd-membership.ts";
import { EtcdSnapshot } from "./etcd-snapshot.ts";
import { FlannelNetwork } from "./flannel-network.ts";
import { type ControlPlaneSettings, SettingsProvider } from "./given-settings.ts";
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

type Retired = Record<string, { at: string; steps: object[] }>;

/** The masters of an OpenShift 3.11 cluster: one line of configuration fewer retires one. */
export class ControlPlane extends pulumi.ComponentResource {
  /** Names of those that the last change left. */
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
  /** For each host that left: every step that was done. */
  readonly retired: pulumi.Output<Retired>;

  /** @param given instead of what stands below `openshift-masters:` in the stack's configuration, key by key */
  constructor(name: string, given: ControlPlaneSettings = {}, options: pulumi.ComponentResourceOptions = {}) {
    const { settings, read } = stackSettings(given);
    super("openshift:cluster:ControlPlane", name, {}, options);
    let last: pulumi.Resource | undefined;
    const next = <R extends pulumi.Resource>(make: (options: pulumi.CustomResourceOptions) => R): R => {
      const made = make({ parent: this, ...(last === undefined ? {} : { dependsOn: [last] }) });
      last = made;
      return made;
    };

    // declared first, and only if needed: the engine looks for the plugin when it meets this provider
    const isCommand = Object.values(settings.loadBalancers).some(({ kind }) => kind === "command");
    const commands = isCommand ? { provider: next((options) => new Provider("command", {}, options)) } : {};
    const provider =
      Object.keys(given).length === 0
        ? {}
        : { provider: next((options) => new SettingsProvider("settings", read, options)) };

    const chain: ChainResource[] = [];
    const resource = <R extends ChainResource>(make: (options: pulumi.CustomResourceOptions) => R): R => {
      const made = next((options) => make({ ...options, ...provider }));
      chain.push(made);
      return made;
    };
    const preflight = resource((options) => new Preflight(settings, options));
    const backup = resource((options) => new MasterBackup(settings, options));
    const snapshot = resource((options) => new EtcdSnapshot(settings, options));
    const authority = resource((options) => new CertificateAuthority(settings, options));
    const pools = Object.entries(settings.loadBalancers).map(([balancer, entry]) => {
      if (entry.kind === "haproxy")
        return [balancer, resource((options) => new LoadBalancerPool(balancer, settings, options)).pools];
      const servers = withPort(addressesOf(settings.masters), entry.apiPort);
      return [
        balancer,
        next((options) => new CommandPool(balancer, { ...entry, servers }, { ...options, ...commands })).pools,
      ];
    });
    resource((options) => new NodeDrain(settings, options));
    resource((options) => new StaticPods(settings, options));
    const membership = resource((options) => new EtcdMembership(settings, options));
    resource((options) => new MasterConfig(settings, options));
    resource((options) => new FlannelNetwork(settings, options));
    const service = resource((options) => new ServiceEndpoints(settings, options));
    resource((options) => new NodeRemoval(settings, options));
    const { afterwards } = resource((options) => new MasterReturn(settings, options));
    const inventory = resource((options) => new AnsibleInventory(settings, options));
    const report = resource((options) => new RetirementReport(settings, options));

    this.masters = preflight.masters.apply((declared) => Object.keys(declared ?? {}).sort());
    this.backups = backup.backups;
    this.snapshot = snapshot.snapshot;
    this.certificateAuthorities = afterwards.apply((now) =>
      now?.certificateAuthorities ? pulumi.output(now.certificateAuthorities) : authority.certificateAuthorities,
    );
    const earlier = pulumi.all(Object.fromEntries(pools) as Record<string, LoadBalancerPool["pools"]>);
    this.loadBalancers = pulumi.all([earlier, afterwards]).apply(([before, now]) => ({ ...before, ...now?.pools }));
    this.etcd = afterwards.apply((now) => (now?.etcd ? pulumi.output(now.etcd) : membership.etcd));
    this.endpoints = afterwards.apply((now) => (now?.endpoints ? pulumi.output(now.endpoints) : service.endpoints));
    this.inventory = inventory.inventory;
    this.report = report.report;
    // the effect of a load balancer's own command cannot be read back
    this.retired = pulumi.all(chain.map(({ record }) => record)).apply(mergeRetired);
    this.registerOutputs();
  }
}

/** The steps of all resources for each retired host, in the chain's order. */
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
