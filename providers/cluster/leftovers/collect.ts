/** Runs the searches for references to leaving hosts. */
import { type Unreachable, orUnreachable } from "../../formats/facts.ts";
import { type RemoteHost, queryHost } from "../../remote/host/host.ts";
import { maxFileBytes } from "../host/framed-output.ts";
import type { HostPatterns } from "../host/patterns.ts";
import { parseNodeFacts } from "../master/facts.ts";
import { nodeProbe } from "../master/probe.ts";
import { type ClusterLeftovers, clusterLeftoversScript, parseClusterLeftovers } from "./cluster.ts";
import {
  type HostLeftovers,
  type NodeWithLeftovers,
  type SearchTarget,
  hostLeftoversScript,
  parseHostLeftovers,
} from "./host-files.ts";

type LeftoverSearch<T> = (host: RemoteHost, retiring: readonly SearchTarget[]) => Promise<T | Unreachable>;

const searchOptions = (deadline: number) => ({
  what: "running the search",
  deadline,
  limit: 2 ** 20,
});

const namesOf = (hosts: readonly SearchTarget[]): string[] => hosts.map(({ name }) => name);
const patternsOf = (hosts: readonly SearchTarget[]): HostPatterns[] => hosts.map(({ words }) => words);

export const probeHostLeftovers: LeftoverSearch<HostLeftovers> = (host, retiring) =>
  queryHost(host, hostLeftoversScript(patternsOf(retiring)), searchOptions(30), (stdout) =>
    parseHostLeftovers(stdout, namesOf(retiring)),
  );

export const probeNodeWithLeftovers: LeftoverSearch<NodeWithLeftovers> = (host, retiring) => {
  const script = [nodeProbe(), hostLeftoversScript(patternsOf(retiring))].join("\n");
  return queryHost(host, script, { ...searchOptions(90), limit: 8 * maxFileBytes }, (stdout) => {
    const found = stdout.trimEnd().split("\n").at(-1) ?? "";
    return {
      ...parseNodeFacts(stdout),
      search: { retiring, found: orUnreachable(() => parseHostLeftovers(found, namesOf(retiring))) },
    };
  });
};

export const probeClusterLeftovers: LeftoverSearch<ClusterLeftovers> = (host, retiring) =>
  queryHost(host, clusterLeftoversScript(patternsOf(retiring)), searchOptions(90), (stdout) =>
    parseClusterLeftovers(stdout, namesOf(retiring)),
  );
