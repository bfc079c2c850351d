/** A host's own SSH settings: declared on its line, or remembered after the line was deleted. */
import { filterKeys } from "../../formats/collections.ts";
import { type LogInSettings, type Settings, logInFields } from "../../formats/settings.ts";

export type LogIns = Readonly<Record<string, LogInSettings>>;

/** Undefined for a host without settings of its own, or one that is not declared. */
export function ownLogInOf({ masters, loadBalancers, nodes, etcd }: Settings, name: string): LogInSettings | undefined {
  const entry: object = masters[name] ?? loadBalancers[name] ?? nodes[name] ?? etcd.hosts[name] ?? {};
  const logIn = filterKeys({ ...entry }, (key) => key in logInFields);
  return Object.keys(logIn).length === 0 ? undefined : logIn;
}
