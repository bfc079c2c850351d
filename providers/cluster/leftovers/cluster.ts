/**
 * Searches the cluster's objects for references to leaving hosts. Only object names, keys and etcd URLs leave the
 * host, which is why this search has its own template. A missing namespace or kind is not an error.
 */
import { escapeControls, lastLines, quote, sh } from "../../formats/text/quote.ts";
import { leaseNames } from "../api/leases.ts";
import { ocSetupShell } from "../api/oc-environment.ts";
import { getLeasesShell } from "../api/probe.ts";
import { inParallelShell, withFramedOutput } from "../host/framed-output.ts";
import type { HostPatterns } from "../host/patterns.ts";
import { parseFramedOutput } from "../host/sections.ts";

export interface ObjectField {
  /** The object's kind, such as `Endpoints` or `ConfigMap`. It is `object` if the API did not report a kind. */
  readonly kind: string;
  /** The object's namespace, or empty for a cluster-scoped object. */
  readonly namespace: string;
  readonly name: string;
  /** Where the reference is: `addresses`, `leader`, `args`, a ConfigMap key or an environment variable. */
  readonly key: string;
}

/** An object that refers to a leaving host. */
export type ObjectMention = ObjectField & { readonly leaving: string };

/** The etcd URLs of the service catalog or of Calico. No run edits them. */
export type EtcdList = ObjectField & { readonly urls: readonly string[] };

export interface ClusterLeftovers {
  readonly named: readonly ObjectMention[];
  readonly etcdLists?: readonly EtcdList[];
  /** An error message for each query that failed. */
  readonly unknown: readonly string[];
}

const lineTemplate = (key: string, value: string): string =>
  `{{$i.kind}}|{{with $i.metadata.namespace}}{{.}}{{else}}-{{end}}|{{$i.metadata.name}}|${key}|${value}{{"\\n"}}`;
const leaderTemplate = `{{with $i.metadata.annotations}}{{with index . "control-plane.alpha.kubernetes.io/leader"}}${lineTemplate("leader", "{{.}}")}{{end}}{{end}}`;
const addressTemplate = ["addresses", "notReadyAddresses"]
  .map((list) => `{{range .${list}}}${lineTemplate("addresses", "{{.ip}}")}{{end}}`)
  .join("");
const forEachItem = (body: string): string => `go-template={{range $i := .items}}${body}{{end}}`;
const argumentsTemplate = ["command", "args"].map((list) => `{{range .${list}}}{{printf "%q " .}}{{end}}`).join("");
const envValuesTemplate = `{{range .env}}{{with .value}}{{printf "%q " .}}{{end}}{{end}}`;

const dataTemplate = `{{range $k, $v := $i.data}}${lineTemplate("{{$k}}", '{{printf "%q" $v}}')}{{end}}`;

interface ObjectQuery {
  readonly what: string;
  /** The arguments of `oc get`. */
  readonly args: readonly string[];
}

/** Builds a query for several kinds in one `oc` call, because each call takes a second on a busy master. */
const listQuery = (kinds: string, namespace: string, template: string): ObjectQuery => ({
  what: `${kinds} -n ${namespace}`,
  args: [kinds, "-n", namespace, "-o", forEachItem(template)],
});

/** Each has a query of its own, because the `oc` of 3.11 silently stops at the first of several that is missing. */
const configMapQuery = (namespace: string, name: string): ObjectQuery => ({
  what: `configmap ${name} -n ${namespace}`,
  args: [
    "configmaps",
    "-n",
    namespace,
    `--field-selector=metadata.name=${name}`,
    "-o",
    forEachItem(leaderTemplate + dataTemplate),
  ],
});

const controlPlaneQueries: readonly ObjectQuery[] = [
  listQuery("endpoints", "default", `{{range .subsets}}${addressTemplate}{{end}}`),
  listQuery("endpoints", "kube-system", `${leaderTemplate}{{range .subsets}}${addressTemplate}{{end}}`),
  // kube-system may have thousands of large ConfigMaps, such as Helm's releases.
  ...[...leaseNames, "calico-config"].map((name) => configMapQuery("kube-system", name)),
  listQuery("leases", "kube-system", lineTemplate("holderIdentity", "{{.spec.holderIdentity}}")),
  listQuery(
    "daemonsets,deployments",
    "kube-service-catalog",
    `{{range .spec.template.spec.containers}}${lineTemplate("args", `${argumentsTemplate}${envValuesTemplate}`)}{{end}}`,
  ),
];

/** Queries the console and monitoring settings, which refer to a master if it serves as the cluster's public name. */
const consoleQueries: readonly ObjectQuery[] = [
  configMapQuery("openshift-web-console", "webconsole-config"),
  configMapQuery("openshift-console", "console-config"),
  configMapQuery("openshift-monitoring", "cluster-monitoring-config"),
  {
    ...listQuery(
      "deploymentconfigs,oauthclients",
      "default",
      `{{range .redirectURIs}}${lineTemplate("redirectURIs", "{{.}}")}{{end}}{{with .spec}}{{range .template.spec.containers}}{{range .env}}{{if .value}}${lineTemplate("{{.name}}", '{{printf "%q" .value}}')}{{end}}{{end}}{{end}}{{end}}`,
    ),
    what: "deploymentconfigs -n default, oauthclients",
  },
];

/** A sed script that reduces a lease's `host_uuid` identity to the host name, so that the name can be matched. */
const holderToHostSed = String.raw`s/|leader|.*"holderIdentity":"\([^"]*\)".*/|leader|\1/; s/[_-][0-9a-f]\{8\}-[0-9a-f-]*$//`;

/** Prints the lists of etcd URLs. A list with anything else, such as a password or a variable, stays on the host. */
const etcdListsAwk = String.raw`$2 == "kube-service-catalog" && /--etcd-servers/ || $3 == "calico-config" && $4 == "etcd_endpoints" {
  gsub(/\\./, "?"); n = split($0, word, "\""); urls = ""
  for (i = 2; i < n; i += 2)
    if ($4 != "args" || word[i - 2] == "--etcd-servers" || sub(/^--etcd-servers=/, "", word[i])) urls = urls "," word[i]
  if (urls ~ /^(, *(https?:\/\/([A-Za-z0-9._-]+|\[[0-9A-Fa-f:.]+\])(:[0-9]+)?\/?)?)+$/) print "list", $1 "|" $2 "|" $3 "|" $4 "|" urls
  else print "unknown " $3 " -n " $2 ": its etcd endpoints are not a plain list of URLs" }`;

const queriesShell = (items: readonly ObjectQuery[]): string =>
  items.map(({ what, args }) => sh`ask ${what} ${args}`).join("\n  ");

const [maxMatchesPerQuery, maxMatches] = [50, 200];
const tooManyMatches = (limit: number): string =>
  `only the first ${limit} matches are listed (fix these, and the next search gets further)`;

/** Searches API objects for the leaving hosts. `parseClusterLeftovers` must get these hosts in the same order. */
export function clusterLeftoversScript(leaving: readonly HostPatterns[]): string {
  const filterCommands = leaving.map(
    ({ short }, n) =>
      `  printf '%s\\n' "$answer" | sed ${quote(holderToHostSed)} | grep -aiE -e ${quote(short)} | grep -a '|.*|.*|.*|' | cut -d '|' -f 1-4 | sort -u | first_matches ${n}`,
  );
  return withFramedOutput(`${ocSetupShell}
${getLeasesShell}
first_matches() { awk -v host="$1" -v what="$what" 'NR <= ${maxMatchesPerQuery} { print "named", host, $0 }
  END { if (NR > ${maxMatchesPerQuery}) print "unknown " what ": ${tooManyMatches(maxMatchesPerQuery)}" }'; }
ask() { what=$1; shift
  if ! answer=$(if [ "$1" = leases ]; then shift; get_leases "$@"; else o get "$@"; fi 2>&1); then
    case $answer in *"have a resource type"*|*NotFound*) return ;; esac
    echo "unknown $what: $(printf '%s\\n' "\${answer:-no response}" | tail -n 1 | head -c 300)"; return; fi
  printf '%s\\n' "$answer" | awk -F '|' ${quote(etcdListsAwk)}
${filterCommands.join("\n")}
}
leftovers() {
  # two at a time: it takes no longer than the half of them, and is no burden
  ${inParallelShell(queriesShell(controlPlaneQueries), queriesShell(consoleQueries))}
  echo end
}
part cluster leftovers`);
}

const resultLine =
  /^(?:named (\d{1,4})|list) ([^|]{0,100})\|([a-z0-9.-]{1,253})\|([^|]{1,253})\|([^|]{1,253})(?:\|([\w ,.:/[\]-]+))?$/;

export function parseClusterLeftovers(stdout: string, leaving: readonly string[]): ClusterLeftovers {
  const text = parseFramedOutput(stdout).text("cluster");
  const lines = text.split("\n").slice(0, 1000);
  const [mentions, lists]: [ObjectMention[], EtcdList[]] = [[], []];
  for (const line of lines) {
    const [, n, kind = "", namespace = "", name = "", key = "", urls] = resultLine.exec(line) ?? [];
    const host = leaving[Number(n)];
    const field = {
      kind: /^[A-Za-z]+$/.test(kind) ? kind : "object",
      namespace: namespace === "-" ? "" : namespace,
      name: escapeControls(name),
      key: escapeControls(key),
    };
    if (urls !== undefined) lists.push({ ...field, urls: urls.match(/[^, ]+/g) ?? [] });
    else if (host !== undefined && name !== "") mentions.push({ leaving: host, ...field });
  }
  const errors = lines.flatMap((line) =>
    line.startsWith("unknown ") ? lastLines(escapeControls(line.slice(8)), 1) : [],
  );
  // The results are sorted, so that their order does not depend on that of the queries.
  const sortByJson = <T>(items: readonly T[]): T[] =>
    items.toSorted((a, b) => (JSON.stringify(a) < JSON.stringify(b) ? -1 : 1));
  return {
    named: sortByJson(mentions.slice(0, maxMatches)),
    ...(lists.length > 0 && { etcdLists: sortByJson(lists) }),
    unknown: [
      ...sortByJson(errors),
      ...(mentions.length > maxMatches ? [tooManyMatches(maxMatches)] : []),
      ...(lines.includes("end") ? [] : ["the master's response was cut off"]),
    ],
  };
}
