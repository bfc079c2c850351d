/** Shell functions that find out which clusters a kubeconfig opens. They run on the host, so its content stays there. */
import { sh } from "../../formats/text/quote.ts";
import { masterPaths } from "../paths.ts";

/** Prints `server CA-data` for each cluster entry, in block or flow YAML or in JSON; `-` for what it lacks. */
const entriesProgram = String.raw`function flush() { if (server != "") print server, (ca == "" ? "-" : ca); server = ca = "" }
{ line = " " $0
  while (match(line, /[^A-Za-z0-9_.\/-](cluster|server|certificate-authority-data)["']?[ \t]*:[ \t]*["']?/)) {
    key = substr(line, RSTART + 1, 2); line = " " substr(line, RSTART + RLENGTH)
    value = substr(line, 2); sub(/[ \t\r,}"'].*/, "", value)
    if (key == "cl" || (key == "se" && server != "") || (key == "ce" && ca != "")) flush()
    if (key == "se") { sub(/\/+$/, "", value); sub(/:443$/, "", value); server = value == "" ? "-" : tolower(value) }
    if (key == "ce") ca = value } }
END { flush() }`;

/** The first of these that exists begins with the cluster's CA. None of them is ever destroyed. */
const authorityFiles = [masterPaths.masterCa, "/etc/origin/node/client-ca.crt", "/etc/origin/node/ca.crt"];

const ownKubeconfigs = [
  masterPaths.adminKubeconfig,
  "/etc/origin/node/bootstrap.kubeconfig",
  "/etc/origin/node/node.kubeconfig",
];

/**
 * `clusters_of PATH` prints `own` if every entry is this cluster's, `mixed` if some are, `other` if all have another CA,
 * `none` without entries, and else `unsure`. An entry is this cluster's if its CA data has the cluster's CA. `oc login`
 * writes no CA: such an entry is this cluster's if its server is known from an entry with the CA, or is the public URL.
 * Needs `content PATH`, which prints a file.
 */
export const kubeconfigShell = String.raw`entries() { content "$1" | ${sh`awk ${entriesProgram}`} | head -n 101; }
${sh`for path in ${authorityFiles}; do`}
  own_ca=$(content "$path" | awk '/END CERT/ { exit } body; /BEGIN CERT/ { body = 1 }' | tr -d ' \r\n')
  [ -z "$own_ca" ] || break
done
has_own_ca() { [ -n "$own_ca" ] || return 1
  case $(printf %s "${"${1#* }"}" | base64 -d | tr -d ' \r\n') in *"$own_ca"*) return 0 ;; esac; return 1; }
own_servers() { for cluster in $(entries "$1"); do ! has_own_ca "$cluster" || printf '%s\n' "${"${cluster%% *}"}"; done |
  grep -vE '^-$|//(localhost|127\.|\[::1\])'; }
known=$(${sh`for path in ${ownKubeconfigs}; do`} own_servers "$path"; done
  content ${masterPaths.masterConfig} | sed -n 's/^ *masterPublicURL:/server:/p' | ${sh`awk ${entriesProgram}`} | sed 's/ .*//; /^-$/d')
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
