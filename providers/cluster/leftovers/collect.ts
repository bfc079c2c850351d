/** Runs the searches for references to leaving hosts. */
import type { Unreachable } from "../../formats/facts.ts";
import { sh } from "../../formats/text/quote.ts";
import { type RemoteHost, queryHost } from "../../remote/host/host.ts";
import { maxFileBytes } from "../host/framed-output.ts";
import type { HostPatterns } from "../host/patterns.ts";
import { nodeFacts } from "../master/facts.ts";
import { nodeProbe } from "../master/probe.ts";
import { type ClusterLeftovers, clusterLeftovers, clusterLeftoversScript } from "./cluster.ts";
import {
  type HostLeftovers,
  type SearchedHost,
  type SearchedNode,
  hostLeftovers,
  hostLeftoversScript,
} from "./host-files.ts";

type Search<T> = (host: RemoteHost, retiring: readonly SearchedHost[]) => Promise<T | Unreachable>;

const looking = (deadline: number) => ({
  what: "looking for who names the leaving hosts",
  deadline,
  limit: 2 ** 20,
});

const namesOf = (hosts: readonly SearchedHost[]): string[] => hosts.map(({ name }) => name);
const patternsOf = (hosts: readonly SearchedHost[]): HostPatterns[] => hosts.map(({ words }) => words);

export const probeHostLeftovers: Search<HostLeftovers> = (host, retiring) =>
  queryHost(host, hostLeftoversScript(patternsOf(retiring)), looking(30), (stdout) =>
    hostLeftovers(stdout, namesOf(retiring)),
  );

const betweenAnswers = "-- leftovers --";

export const probeSearchedNode: Search<SearchedNode> = (host, retiring) => {
  const script = [nodeProbe(), sh`echo ${betweenAnswers}`, hostLeftoversScript(patternsOf(retiring))].join("\n");
  return queryHost(host, script, { ...looking(90), limit: 8 * maxFileBytes }, (stdout) => {
    const [facts = "", found = ""] = stdout.split(`\n${betweenAnswers}\n`);
    return { ...nodeFacts(facts), search: { retiring, found: hostLeftovers(found, namesOf(retiring)) } };
  });
};

export const probeClusterLeftovers: Search<ClusterLeftovers> = (host, retiring) =>
  queryHost(host, clusterLeftoversScript(patternsOf(retiring)), looking(90), (stdout) =>
    clusterLeftovers(stdout, namesOf(retiring)),
  );
