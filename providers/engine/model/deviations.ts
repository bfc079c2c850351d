/** Tells the planners of an undo what to leave as it was before the retirement. */
import { hasRunningControllers } from "../../cluster/master/facts.ts";
import { controllersPod } from "../../cluster/paths.ts";
import { ownValue } from "../../formats/collections.ts";
import { ifReachable, isReachable } from "../../formats/facts.ts";
import type { Deviations } from "../ledger/ledger.ts";
import { type KnownHosts, stayingMasters } from "./change-hosts.ts";
import type { World } from "./world.ts";

/** The stored names of the lists that are not a single file. The inventory is not tied to a host. */
export const poolsList = "pools";
export const etcdGroupList = "[etcd]";

export const deviationsOf = (name: string, { hosts }: KnownHosts): Deviations =>
  ownValue(hosts, name)?.deviations ?? {};

/** True if this list on `host` already lacked `name` before the retirement of either host. */
export const wasUnlisted = (name: string, change: KnownHosts, list: string, host = ""): boolean =>
  [name, host].some((retired) =>
    deviationsOf(retired, change).gaps?.some((gap) => gap.list === list && gap.host === host && gap.name === name),
  );

/** Controllers that were disabled stay disabled, unless the cluster would have none. */
export const keepsControllersOff = (name: string, { hosts }: World, change: KnownHosts): boolean =>
  deviationsOf(name, change).controllersOff === true &&
  ifReachable(hosts[name])?.pods.includes(controllersPod.manifest) !== true &&
  stayingMasters(change).some((other) => isReachable(hosts[other]) && hasRunningControllers(hosts[other]));
