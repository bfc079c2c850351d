/** The part of the session that a look needs. */
import type { HostAddresses, Unreachable } from "../openshift/host/facts.ts";
import type { MasterFacts } from "../openshift/master/facts.ts";
import type { RemoteHost } from "../remote/host/host.ts";
import type { Settings } from "../settings.ts";

export interface LookAccess {
  readonly settings: Settings;
  /** The folder of the off-host copies. */
  readonly archive: string;
  host(name: string, address: string): RemoteHost;
  hosts(hosts: HostAddresses): Promise<Record<string, MasterFacts | Unreachable>>;
  encryption(): Promise<unknown>;
  once<T>(name: string, work: () => Promise<T>): Promise<T>;
}
