/** Which API the kubeconfigs of a host lead to, asked so that no key, token or name of a user comes back. */
import { parse } from "yaml";
import { z } from "zod";
import { escapeControls } from "../../formats/text/quote.ts";

/** The server of a kubeconfig's current context. A file may name other servers too, as 3.11's own do. */
export interface KubeconfigFacts {
  readonly path: string;
  /** Its name in the file, as `oc config set-cluster` wants it. */
  readonly cluster: string;
  /** `https://lb-0.example.com:8443` */
  readonly server: string;
  /** From 1; several where two clusters of the file have the same server. */
  readonly lines: readonly number[];
}

/** Files of one host that are read at most. */
const most = 30;

/**
 * `kubeconfigs FILE…` prints each path (without $root) and the file, with all values blanked but those that say where
 * it leads. Comments and lines that are not `key: value` are emptied, so that the line numbers stay.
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
FNR == 1 { if (++files > ${most}) exit; print "file " substr(FILENAME, length(ENVIRON["root"]) + 1) }
FNR <= 2000 { print shown($0) }' "$@"; }`;

/** Printable, and of a length that can be shown. */
const shown = z.string().regex(/^[\x21-\x7e]{1,300}$/);
const kubeconfigSchema = z.object({
  "current-context": z.string().min(1),
  contexts: z.array(z.object({ name: z.string(), context: z.object({ cluster: z.string() }) })),
  clusters: z.array(z.object({ name: shown, cluster: z.object({ server: shown.optional() }) })),
});

/** Reads what `kubeconfigs` printed. A file that is not understood is left out. */
export function kubeconfigFacts(text: string): KubeconfigFacts[] {
  const files = `\n${text}`.split("\nfile /").slice(1, most + 1);
  return files.flatMap((file): KubeconfigFacts[] => {
    const end = file.indexOf("\n");
    const lines = file
      .slice(end + 1)
      .replaceAll("\r", "")
      .split("\n");
    const current = end < 0 ? undefined : currentServer(lines.join("\n"));
    if (current === undefined) return [];
    const leads = (line: string) =>
      [...line.matchAll(/\bserver["']?: *["']?([^"',{} ]+)/g)].some(([, server]) => server === current.server);
    return [
      {
        path: escapeControls(`/${file.slice(0, end)}`),
        ...current,
        lines: lines.flatMap((line, n) => (leads(line) ? [n + 1] : [])),
      },
    ];
  });
}

function currentServer(yaml: string): { cluster: string; server: string } | undefined {
  const read = kubeconfigSchema.safeParse(parseYaml(yaml));
  if (!read.success) return undefined;
  const { "current-context": current, contexts, clusters } = read.data;
  const cluster = contexts.find(({ name }) => name === current)?.context.cluster;
  const server = clusters.find(({ name }) => name === cluster)?.cluster.server;
  return cluster === undefined || server === undefined || !URL.canParse(server) ? undefined : { cluster, server };
}

function parseYaml(yaml: string): unknown {
  try {
    // every value a text: a cluster may be called 311
    return parse(yaml, { schema: "failsafe", logLevel: "silent" });
  } catch {
    return undefined;
  }
}
