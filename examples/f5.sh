#!/usr/bin/env bash
# f5.sh set|verify: the pool of a BIG-IP holds exactly the servers of OPENSHIFT_MASTERS_POOL.
# It uses the iControl REST API, and needs bash, curl and jq.
#
#   F5_URL                 The management address. Required.
#   F5_POOL                The pool, which must have a monitor and contain only masters. Required.
#   F5_PARTITION           The pool's partition. Defaults to Common.
#   F5_USER, F5_PASSWORD   A local user who can change pools (role Manager) and save the configuration. Required.
#   F5_CACERT              A file with the CA of the management certificate.
#   F5_DRAIN               The seconds between disabling a pool member and removing it. Defaults to 10.
#   F5_WAIT                The seconds that verify waits for all pool members to be up. Defaults to 60.
#
# It does not change existing pool members, delete node objects, or synchronize a pair of devices. It does not support
# IPv6, route domains, or users from a remote directory.
set -euo pipefail
export LC_ALL=C

fail() { echo "$0: $*" >&2 && exit 1; }
url=${F5_URL:?} partition=${F5_PARTITION:-Common} name=${F5_POOL:?}
: "${F5_USER:?}" "${F5_PASSWORD:?}"
pool=/mgmt/tm/ltm/pool/~$partition~$name

wanted=$(jq -r '.servers[]' <<<"${OPENSHIFT_MASTERS_POOL:?}" | sort -u)
[ -n "$wanted" ] || fail "OPENSHIFT_MASTERS_POOL lists no servers. This script never empties the pool $name."
! grep -Evq '^[0-9.]+:[0-9]+$' <<<"$wanted" || fail "This script supports only IPv4 addresses, but the servers are: $wanted"

# The login goes to curl through its standard input, never as an argument; -q: no ~/.curlrc weakens anything.
api() { # method path [body]
  local login="$F5_USER:$F5_PASSWORD"
  login=${login//'\'/'\\'}
  login=${login//'"'/'\"'}
  printf 'user = "%s"\n' "$login" |
    curl -q --config - --silent --show-error --fail --max-time 30 ${F5_CACERT:+--cacert "$F5_CACERT"} \
      --header 'Content-Type: application/json' --request "$1" ${3:+--data "$3"} "$url$2"
}

# One line for each member: its address:port, its state, its name in a path.
members() {
  api GET "$pool/members" |
    jq -r '.items[]? | "\(.address):\(.fullPath | split(":")[-1]) \(.state) \(.fullPath | gsub("/"; "~"))"' | sort
}

set_members() {
  local before server path body
  before=$(members)
  for server in $(comm -23 <(echo "$wanted") <(cut -d ' ' -f 1 <<<"$before")); do
    body=$(jq -nc --arg server "$server" --arg partition "$partition" \
      '{ name: $server, address: ($server | split(":")[0]), partition: $partition }')
    api POST "$pool/members" "$body" >/dev/null
  done
  while read -r server _ path; do
    if [ -z "$server" ] || grep -qxF "$server" <<<"$wanted"; then continue; fi
    api PATCH "$pool/members/$path" '{"session":"user-disabled"}' >/dev/null
    sleep "${F5_DRAIN:-10}"
    api DELETE "$pool/members/$path" >/dev/null
  done <<<"$before"
  api POST /mgmt/tm/sys/config '{"command":"save"}' >/dev/null
}

verify_members() {
  local end=$((SECONDS + ${F5_WAIT:-60})) seen
  while true; do
    seen=$(members | cut -d ' ' -f 1,2)
    [ "$seen" != "$(sed 's/$/ up/' <<<"$wanted")" ] || return 0
    [ "$SECONDS" -lt "$end" ] || fail "Timed out waiting for the pool $name. Expected these members, all up:"$'\n'"$wanted"$'\n'"Found:"$'\n'"$seen"
    sleep 2
  done
}

case ${1:-} in
  set) set_members ;;
  verify) verify_members ;;
  *) fail "usage: $0 set|verify" ;;
esac
