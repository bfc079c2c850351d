/** Reads what `backup --host` must know about a host. Only SSH has to work there. */
import { type RemoteHost, queryOrThrow } from "../../remote/host/host.ts";
import { parseFramedOutput, printedBy } from "../host/sections.ts";
import { factQueryOptions } from "../master/collect.ts";
import type { MasterConfiguration } from "./configured-content.ts";
import { savedHostProbe } from "./script.ts";

export interface SavedHostFacts extends MasterConfiguration {
  readonly hostname: string;
  /** Whether the host has such files. Files that could not be listed count as present. */
  readonly mayHave: Readonly<Record<"master" | "etcd", boolean>>;
}

/** @throws RemoteError */
export async function probeSavedHost(host: RemoteHost): Promise<SavedHostFacts> {
  const sections = await queryOrThrow(host, savedHostProbe(), factQueryOptions, parseFramedOutput);
  const mayHave = (name: string): boolean => "unknown" in sections.get(name) || sections.trimmed(name) !== "";
  const file = (name: string) => ({ text: printedBy(sections.get(name)) });
  return {
    hostname: printedBy(sections.get("hostname")).trim(),
    mayHave: { master: mayHave("master"), etcd: mayHave("etcd") },
    files: { masterConfig: file("master-config"), etcdConf: file("etcd.conf") },
    manifests: sections.list("manifest").map(printedBy),
  };
}
