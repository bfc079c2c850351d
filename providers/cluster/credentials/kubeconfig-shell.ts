/** Shell functions that find out which clusters a kubeconfig is for. They run on the host, so no secret leaves it. */
import { sh } from "../../formats/text/quote.ts";
import { masterPaths } from "../paths.ts";

/** An awk program that prints `server CA-data` (`-` if missing) for each cluster entry in a YAML or JSON kubeconfig. */
const clusterEntriesAwk = String.raw`function flush() { if (server != "") print server, (ca == "" ? "-" : ca); server = ca = "" }
{ line = " " $0
  while (match(line, /[^A-Za-z0-9_.\/-](cluster|server|certificate-authority-data)["']?[ \t]*:[ \t]*["']?/)) {
    key = substr(line, RSTART + 1, 2); line = " " substr(line, RSTART + RLENGTH)
    value = substr(line, 2); sub(/[ \t\r,}"'].*/, "", value)
    if (key == "cl" || (key == "se" && server != "") || (key == "ce" && ca != "")) flush()
    if (key == "se") { sub(/\/+$/, "", value); sub(/:443$/, "", value); server = value == "" ? "-" : tolower(value) }
    if (key == "ce") ca = value } }
END { flush() }`;

/** The files that may hold the cluster's CA certificate. The first that exists is used. None is ever destroyed. */
const clusterCaPaths = [masterPaths.masterCa, "/etc/origin/node/client-ca.crt", "/etc/origin/node/ca.crt"];

const systemKubeconfigPaths = [
  masterPaths.adminKubeconfig,
  "/etc/origin/node/bootstrap.kubeconfig",
  "/etc/origin/node/node.kubeconfig",
];

/**
 * `clusters_of PATH` classifies a kubeconfig: `own` if every entry is for this cluster, `mixed` if some are, `other` if
 * all have another CA, `none` if it has no entries, and otherwise `unsure`. An entry is for this cluster if it contains
 * the cluster's CA. `oc login` writes entries without a CA; these match if their server is the public URL, or appears
 * in an entry that has the CA. The caller must define `content PATH`, which prints a file.
 */
export const kubeconfigShell = String.raw`entries() { content "$1" | ${sh`awk ${clusterEntriesAwk}`} | head -n 101; }
${sh`for path in ${clusterCaPaths}; do`}
  own_ca=$(content "$path" | awk '/END CERT/ { exit } body; /BEGIN CERT/ { body = 1 }' | tr -d ' \r\n')
  [ -z "$own_ca" ] || break
done
has_own_ca() { [ -n "$own_ca" ] || return 1
  case $(printf %s "${"${1#* }"}" | base64 -d | tr -d ' \r\n') in *"$own_ca"*) return 0 ;; esac; return 1; }
own_servers() { for cluster in $(entries "$1"); do ! has_own_ca "$cluster" || printf '%s\n' "${"${cluster%% *}"}"; done |
  grep -vE '^-$|//(localhost|127\.|\[::1\])'; }
known=$(${sh`for path in ${systemKubeconfigPaths}; do`} own_servers "$path"; done
  content ${masterPaths.masterConfig} | sed -n 's/^ *masterPublicURL:/server:/p' | ${sh`awk ${clusterEntriesAwk}`} | sed 's/ .*//; /^-$/d')
clusters_of() ( servers=$nl$known$nl$(own_servers "$1")$nl; own=0; other=0; unsure=0
  for cluster in $(entries "$1"); do
    if has_own_ca "$cluster"; then own=$((own + 1))
    elif [ "${"${cluster#* }"}" != - ] && [ -n "$own_ca" ]; then
      case $servers in *"$nl${"${cluster%% *}"}$nl"*) unsure=$((unsure + 1)) ;; *) other=$((other + 1)) ;; esac
    else case $servers in *"$nl${"${cluster%% *}"}$nl"*) own=$((own + 1)) ;; *) unsure=$((unsure + 1)) ;; esac; fi
  done
  case $own:$other:$unsure in
    0:0:0) echo none ;; 101:*) echo unsure ;; *:0:0) echo own ;; 0:*:0) echo other ;; *:0:*) echo unsure ;; *) echo mixed ;;
  esac )`;
