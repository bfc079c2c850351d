/**
 * Lists API objects in constant memory. `oc get` keeps a whole list in memory, 90 KiB for each pod, beside etcd. So `oc`
 * only streams pages, and the host's Python (2.7 or 3) reduces each object to the fields that we need. Secrets in pod
 * specs therefore stay on the host. `rows.ts` reads the output.
 */
import { quote } from "../../formats/text/quote.ts";
import { ocSetupShell } from "./oc-environment.ts";

/**
 * Its arguments are the source of `row`, and the URLs to try until one exists. An empty URL stands for an empty list.
 * A page's rows are printed after `oc` has ended, so that a slow reader cannot make the request time out.
 */
const listerPython = String.raw`import sys
del sys.path[0]
import codecs, json, re, subprocess
class Fields(dict):
  def __getattr__(self, key):
    value = self.get(key)
    return nothing if value is None else value
nothing, fields = Fields(), []
decode = json.JSONDecoder(object_hook=Fields).raw_decode
special, gap = re.compile(b"[^ -~]|[%&+]"), re.compile(r"[\s,]*")
def escaped(match): return ("%%%02X" % ord(match.group())).encode()
def put(name, *words):
  text = (u"%s=" % name + u" ".join([u"%s" % (word or "",) for word in words])).encode("utf-8")
  fields.append(special.sub(escaped, text).replace(b" ", b"+"))
exec(sys.argv[1])
def read_page(stream, rows):
  text, start = u"", None
  while not start:
    more = stream.read(262144)
    if not more: return json.loads(text)
    text += more
    start = re.search(r'"items":\s*\[', text)
  head, at = text[:start.end()], start.end()
  while True:
    at = gap.match(text, at).end()
    if text.startswith("]", at): return json.loads(head + text[at:] + stream.read())
    try: item, at = decode(text, at)
    except ValueError:
      more = stream.read(262144)
      if not more: raise
      text, at = text[at:] + more, 0
      continue
    row(item, item.metadata, item.spec, item.status)
    if fields: rows.append(b"row&" + b"&".join(fields) + b"\n")
    del fields[:]
out, urls, token = getattr(sys.stdout, "buffer", sys.stdout), sys.argv[2:], ""
while urls[0]:
  url = urls[0] + "?&"["?" in urls[0]] + "limit=1000" + (token and "&continue=" + token)
  command = ["oc", "get", "--raw", url, "--request-timeout=15s"]
  oc, rows = subprocess.Popen(command, -1, stdout=subprocess.PIPE, stderr=subprocess.PIPE), []
  try: page = read_page(codecs.getreader("utf-8")(oc.stdout), rows)
  except ValueError: page = {}
  oc.stdout.read()
  said = oc.stderr.read()
  if oc.wait() and b"(NotFound)" in said and urls[1:] and not token:
    del urls[0]
    continue
  if oc.wait() or "items" not in page:
    out.write(said if oc.wait() and said else b"oc did not print a complete list\n")
    sys.exit(1)
  out.write(b"".join(rows))
  token = page.get("metadata", {}).get("continue")
  if not token: break
out.write(b"end\n")`;

/** The API server forgets the position in a list after five minutes. */
export const listTimeout = 300;

/** Like `ocSetupShell`, but also defines what the functions of `listFunction` need. */
export const listSetupShell = `${ocSetupShell}
python=$(command -v python || command -v python3 || echo python); from_cache=
list_rows() { case $2 in /api/v1/pods\\?*) set -- "$1" "$2$from_cache" ;; esac
  oc_within ${listTimeout} "$python" -BESc ${quote(listerPython)} "$@"; }`;

/**
 * Defines the shell function `NAME URL…`, which prints a row for each object of the first URL that exists.
 * @param row Python statements that call `put(name, word…)`. They see `item`, `meta`, `spec` and `status`, in which a
 * missing field is empty. Only the last word may contain spaces. An object for which nothing is put has no row.
 */
export const listFunction = (name: string, row: string): string =>
  `${name}() { list_rows ${quote(`def row(item, meta, spec, status):${`\n${row.trim()}`.replaceAll("\n", "\n  ")}`)} "$@"; }`;

/** Returns the URL of a list. @param resource such as `pods`, `jobs.batch` or `routes.route.openshift.io` */
export function listUrl(resource: string, namespace?: string, version = "v1"): string {
  const [name = "", ...group] = resource.split(".");
  const scope = namespace === undefined ? "" : `namespaces/${encodeURIComponent(namespace)}/`;
  return `${group.length === 0 ? "/api" : `/apis/${group.join(".")}`}/${version}/${scope}${name}`;
}

/** Returns the URL of the pods of all namespaces that have this value in a field. Run `podCountShell` first. */
export const podsWhere = (field: string, value: string): string =>
  `${listUrl("pods")}?fieldSelector=${field}=${encodeURIComponent(value)}`;

/**
 * Sets `$pod_count` from the API server's metrics, or leaves it empty. To select pods by a field, the server reads all of
 * them from etcd, so a large cluster is asked for its watch cache instead, as the kubelet does.
 */
export const podCountShell = String.raw`pod_count=$(o get --raw /metrics 2>/dev/null | awk '$1 == "etcd_object_counts{resource=\"pods\"}" && $2 > 0 { printf "%d", $2 }')
[ "$((pod_count + 0))" -le 10000 ] || from_cache='&resourceVersion=0'`;

/** Statements that several lists have in common. */
export const commonFields = {
  name: `
put("namespace", meta.namespace); put("name", meta.name)`,
  labels: `
for key, value in sorted(meta.labels.items()): put("label", key, value)`,
  owner: `
for owner in meta.ownerReferences:
  if owner.controller: put("owner", owner.kind, owner.name)`,
  mirror: `
put("mirror", meta.annotations.get("kubernetes.io/config.mirror"))`,
  conditions: `
for each in status.conditions: put("is", each.type, each.status, each.reason)`,
  /** The whole object without its annotations, for `parseJsonRows`. Only for kinds that hold no secrets. */
  json: `
meta.pop("annotations", None); put("json", json.dumps(item))`,
} as const;
