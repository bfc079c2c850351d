/** Finds the API server that each kubeconfig on a host uses. No key, token or user credential leaves the host. */
import { z } from "zod";
import { parseYamlValue } from "../../formats/parse-yaml.ts";
import { tryOrUndefined } from "../../formats/text/explained-error.ts";
import { escapeControls } from "../../formats/text/quote.ts";

/** The API server of a kubeconfig's current context. Kubeconfigs written by 3.11 also list other servers. */
export interface KubeconfigFacts {
  readonly path: string;
  /** The cluster's name in the file, which `oc config set-cluster` needs. */
  readonly cluster: string;
  /** The server's URL, such as `https://lb-0.example.com:8443`. */
  readonly server: string;
  /** The lines (from 1) that contain the server's URL. Several clusters in the file may have the same server. */
  readonly lines: readonly number[];
}

const maxKubeconfigs = 30;

/**
 * Defines `kubeconfigs FILE…`, which prints each path (without $root) and the file. It blanks all values except those
 * needed to find the server. Comments and lines that are not `key: value` are emptied, which preserves line numbers.
 */
export const kubeconfigsShell = String.raw`kubeconfigs() { [ $# != 0 ] || return 0; root=$root awk '
function shown(line,  out, before, key, name, value) {
  sub(/^\357\273\277/, "", line); gsub(/\t/, " ", line)
  while (line !~ /^[][{}, ]*#/ && match(line, /["\047]?[A-Za-z-]+["\047]?: */)) {
    before = substr(line, 1, RSTART - 1); key = substr(line, RSTART, RLENGTH); line = substr(line, RSTART + RLENGTH)
    if (before !~ /^[][{}, -]*$/) return ""
    name = key; gsub(/[^A-Za-z-]/, "", name); value = ""
    if (line !~ /^#/ && match(line, /^("[^"]*"|\047[^\047]*\047|[^][{},"\047 \r]+)/)) { value = substr(line, 1, RLENGTH); line = substr(line, RLENGTH + 1) }
    if (value != "" && (name !~ /^(name|cluster|server|current-context)$/ || length(value) > 300)) value = "\"\""
    out = out before key value }
  sub(/#.*/, "", line)
  return line ~ /^[][{}, \r]*$/ ? out line : "" }
FNR == 1 { print "file " substr(FILENAME, length(ENVIRON["root"]) + 1); if (++files > ${maxKubeconfigs}) exit }
FNR <= 2000 { print shown($0) }' "$@"; }`;

const printableSchema = z.string().regex(/^[\x21-\x7e]{1,300}$/);
const kubeconfigSchema = z.object({
  "current-context": z.string().min(1),
  contexts: z.array(z.object({ name: z.string(), context: z.object({ cluster: z.string() }) })),
  clusters: z.array(z.object({ name: printableSchema, cluster: z.object({ server: printableSchema.optional() }) })),
});

/** Parses the output of `kubeconfigsShell`. A file that cannot be parsed is skipped. */
export function parseKubeconfigFacts(text: string, onLimit?: (reason: string) => void): KubeconfigFacts[] {
  const files = `\n${text}`.split("\nfile /", maxKubeconfigs + 2).slice(1);
  const [skipped] = files.splice(maxKubeconfigs);
  if (skipped !== undefined)
    onLimit?.(
      `the search stopped after ${maxKubeconfigs} files, before /${escapeControls(skipped.trim().slice(0, 400))}`,
    );
  return files.flatMap((file): KubeconfigFacts[] => {
    const pathEnd = file.indexOf("\n");
    const lines = file
      .slice(pathEnd + 1)
      .replaceAll("\r", "")
      .split("\n");
    const current = pathEnd < 0 ? undefined : currentServer(lines.join("\n"));
    if (current === undefined) return [];
    const hasCurrentServer = (line: string) =>
      [...line.matchAll(/\bserver["']?: *["']?([^"',{} ]+)/g)].some(([, server]) => server === current.server);
    const serverLines = lines.flatMap((line, n) => (hasCurrentServer(line) ? [n + 1] : []));
    return [{ path: escapeControls(`/${file.slice(0, pathEnd)}`), ...current, lines: serverLines }];
  });
}

function currentServer(yaml: string): { cluster: string; server: string } | undefined {
  const kubeconfig = kubeconfigSchema.safeParse(parseYaml(yaml));
  if (!kubeconfig.success) return undefined;
  const { "current-context": current, contexts, clusters } = kubeconfig.data;
  const cluster = contexts.find(({ name }) => name === current)?.context.cluster;
  const server = clusters.find(({ name }) => name === cluster)?.cluster.server;
  return cluster === undefined || server === undefined || !URL.canParse(server) ? undefined : { cluster, server };
}

/** The failsafe schema reads every value as a string, since a cluster may be named 311. */
const parseYaml = (yaml: string): unknown =>
  tryOrUndefined(() => parseYamlValue(yaml, { schema: "failsafe", logLevel: "silent" }));
