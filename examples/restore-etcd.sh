#!/usr/bin/env bash
# Restores etcd on OpenShift 3.11 masters from a snapshot, with only bash and ssh. See --help.
# It must work with bash 4.2 and RHEL 7's tools. It has no here-documents, because they fail when /tmp is full.
[ -n "${BASH_VERSION-}" ] || exec bash "$0" "$@"
set -eo pipefail

usage="Usage: restore-etcd.sh --snapshot FILE [--v2 FILE] [--ssh-config FILE] [--yes] FIRST_MASTER [OTHER_MASTER...]"

undo="To undo the restore:
  1. On every master, move apiserver.yaml, controller.yaml and etcd.yaml from
     /etc/origin/node/pods to /etc/origin/node/pods-stopped. Wait until they stop.
     After a minute, kill what \`ss -ltnp\` still shows on ports 2379, 8444 and the API's.
  2. Give the *.before-rebuild-<time> copies of this restore their names back, after
     moving aside what has those names: member in etcd's data folder, ETCD_WAL_DIR if
     it is set, and /etc/etcd/etcd.conf. A master without such copies is unchanged.
     Delete /root/etcd-rebuild/unfinished if it exists.
  3. When that is done on every master, move the three manifests back, and restart the
     node service: origin-node or atomic-openshift-node."

help="$usage

Replaces the data of all etcd members with a snapshot. EVERYTHING THAT WAS WRITTEN
AFTER THE SNAPSHOT IS DISCARDED. Use \`openshift-masters recover\` if you can run it.

  --snapshot FILE    the etcd-snapshot-*.db of a backup set
  --v2 FILE          the etcd-v2-*.tar.gz of the same set, if it has one; flannel needs it
  --ssh-config FILE  an ssh configuration, instead of ~/.ssh/config
  --yes              do not ask for confirmation

List every surviving master, as [USER@]HOST. Keep any lost master powered off, and
delete it from etcdClientInfo.urls in master-config.yaml, from /etc/sysconfig/flanneld
and from the load balancers. Decrypt an encrypted file first, with age.

You need to log in as root, or as a user with passwordless sudo, and known_hosts must
have the masters' keys. Use ssh-agent, because each step logs in again. Every master
needs etcd as a static pod, its own /etc/etcd, space for a second copy of the data, and
etcd and etcdctl (yum install etcd; never start the package's service).

The script checks the masters, shows its plan, and verifies the backup before it stops
anything. It deletes none of etcd's data, but renames it to *.before-rebuild-<time>.
After a failure or an interruption, run it again. It then starts from the beginning,
leaves those copies alone, and renames the data of the last attempt to *.abandoned-<time>.

$undo"

# on_master STEP ARGUMENT...: this function is sent to a master, and runs there as root.
# Output lines that start with "> " are shown. The others are shown only if the step fails.
# shellcheck disable=SC2317 # The steps are called by name.
on_master() {
  set -eo pipefail
  export LC_ALL=C
  unset "${!ETCDCTL_@}" http_proxy https_proxy all_proxy HTTP_PROXY HTTPS_PROXY ALL_PROXY
  umask 077
  work=/root/etcd-rebuild conf=/etc/etcd/etcd.conf config=/etc/origin/master/master-config.yaml
  pods=/etc/origin/node/pods parked=/etc/origin/node/pods-stopped
  set_folders="Find etcd's folders on the host (hostPath in etcd.yaml), and write them to $work/folders, as the lines data=PATH and wal=PATH."

  fail() { printf '%s\n' "$@" >&2 && exit 1; }

  # Reads etcd.conf, except for notes that lack their #, which a shell would run as commands.
  read_conf() {
    eval "$(sed -E -e 's/\r$//' \
      -e '/^\s*(export|declare|readonly|unset|source|if|then|elif|else|fi|for|while|do|done|case|esac)\b/b' \
      -e '/^\s*[[:alnum:]_*-][[:alnum:]_.-]*[:,!]?(\s|$)/d' "$conf")" || :
  }

  # etcd3 URL ARGUMENT..., etcd2 URL ARGUMENT...: etcdctl with this master's certificates.
  etcd3() { ETCDCTL_API=3 etcdctl --cacert /etc/etcd/ca.crt --cert /etc/etcd/peer.crt --key /etc/etcd/peer.key --endpoints "$@"; }
  etcd2() { ETCDCTL_API=2 etcdctl --ca-file /etc/etcd/ca.crt --cert-file /etc/etcd/peer.crt --key-file /etc/etcd/peer.key --endpoints "$@"; }
  revision() { etcd3 "$my_url" "$@" -w json | sed -n 's/.*"revision":\([0-9]*\).*/\1/p' | grep .; }

  # retry COMMAND...: waits for six minutes, because the node service delays a pod that has crashed by up to five.
  retry() {
    local end=$(($(date +%s) + 360)) answer
    until answer=$("$@" 2>&1); do
      [ "$(date +%s)" -lt "$end" ] || { printf '%s\n' "$answer" "Gave up after six minutes." >&2 && return 1; }
      sleep 2
    done
  }

  # are_closed PORT|PORT...
  are_closed() { listening=$(ss -ltn) && ! echo "$listening" | grep -E ":($1) "; }
  is_stopped() { are_closed "$ports"; }
  is_api_ready() {
    for path in healthz/ready readyz; do
      [ "$(curl -sk --noproxy '*' --max-time 5 "https://127.0.0.1:$api_port/$path")" != ok ] || return 0
    done
    return 1
  }

  # move_pods FROM TO POD...: the node service runs the manifests in $pods, and stops a pod whose manifest is gone.
  move_pods() {
    mkdir -p "$2"
    for pod in "${@:3}"; do [ ! -e "$1/$pod.yaml" ] || mv -f "$1/$pod.yaml" "$2/"; done
  }

  # start_pods POD...: a new annotation makes a new pod, which does not wait for the old one's shutdown or back-off.
  start_pods() {
    key=openshift-masters/restarted
    mark="$key: \"$(date +%s)-restore-etcd\""
    for pod in "$@"; do
      [ -e "$parked/$pod.yaml" ] || continue
      edit="/^ +annotations:\s*\$/{n;s#^( +)[[:alpha:]]#\1$mark\n&#}"
      ! grep -qE "^ +$key:" "$parked/$pod.yaml" || edit="s#^( +)$key:.*#\1$mark#"
      sed -i --follow-symlinks -E "$edit" "$parked/$pod.yaml"
    done
    move_pods "$parked" "$pods" "$@"
  }

  # is_mounted FOLDER MANIFEST: the path is absolute, and the pod mounts it from the host.
  is_mounted() {
    case $1 in /?*) ;; *) return 1 ;; esac
    for path in $(tr -d "\"'\r" <"$2" | grep -oE '\bpath: *[^ ,}]+' | cut -d : -f 2); do
      case $1/ in "${path%/}"/*) return 0 ;; esac
    done
    return 1
  }

  # require_space FOLDER KIB
  require_space() {
    free=$(df -Pk "$1" | awk 'NR == 2 { print $4 }')
    [ "$free" -ge "$2" ] || fail "$1 has $((free / 1024)) MiB free, but needs $(($2 / 1024)) MiB. Free some disk space."
  }

  # check DATA_KIB WORK_KIB: changes nothing.
  check() {
    for program in etcd etcdctl; do
      command -v "$program" >/dev/null || fail "$program is not installed. Run \`yum install etcd\`, but never start its service."
    done
    for program in ss curl flock tar diff; do command -v "$program" >/dev/null || fail "$program is not installed. Install it."; done
    for file in /etc/etcd/ca.crt /etc/etcd/peer.crt /etc/etcd/peer.key "$config"; do
      [ -s "$file" ] || fail "$file is missing or empty. Restore it from this master's archive."
    done
    for key in ETCD_NAME ETCD_INITIAL_ADVERTISE_PEER_URLS ETCD_ADVERTISE_CLIENT_URLS; do
      [ -n "${!key}" ] || fail "$conf does not set $key. Correct the file."
    done
    manifest=$pods/etcd.yaml
    [ -e "$manifest" ] || manifest=$parked/etcd.yaml
    [ -e "$manifest" ] || fail "$pods/etcd.yaml is missing. Put it back. This script supports etcd only as a static pod."
    for file in "$pods"/*; do
      case ${file##*/} in apiserver.yaml | controller.yaml | etcd.yaml) continue ;; esac
      ! grep -qsE 'name"?: *"?master-(api|controllers|etcd)' "$file" ||
        fail "$file is a copy of a manifest, and would keep its pod running. Move it out of $pods."
    done
    { [ -d "$data" ] && is_mounted "$data" "$manifest" && is_mounted "${wal:-$data}" "$manifest"; } ||
      fail "UNKNOWN FOLDER: data=$data wal=$wal does not exist, or etcd's pod does not mount it from the host." "$set_folders"
    for folder in "$wal" "$data/member"; do
      [ ! -e "$folder" ] || [ "$(stat -c %m "$folder")" != "$folder" ] ||
        fail "$folder is a mount point, so it cannot be renamed. Make etcd use a folder inside that disk."
    done
    { systemctl is-active origin-node atomic-openshift-node || :; } | grep '^activ' >/dev/null ||
      fail "The node service is not running, so no pod can be stopped or started. Start origin-node or atomic-openshift-node."
    if [ "$(stat -c %d "$data/")" = "$(stat -c %d "${work%/*}/")" ]; then
      require_space "$data" $(($1 + $2))
    else
      require_space "$data" "$1" && require_space "${work%/*}" "$2"
    fi
    echo "name=$ETCD_NAME"
    echo "url=$my_url"
    awk '/^[^ #]/ { inside = /^etcdClientInfo:/ } inside && /^ *- / { print "api-uses=" $2 }' "$config"
    echo "> member $ETCD_NAME, data in $data${wal:+, write-ahead log in $wal}"
    [ ! -s "$work/unfinished" ] || echo "> an earlier run is unfinished; the original data stays in *.before-rebuild-$(head -n 1 "$work/unfinished")"
  }

  # receive NAME [SHA256]: saves the standard input.
  receive() {
    cat >"$work/$1.part"
    [ -z "$2" ] || [ "$(sha256sum <"$work/$1.part")" = "$2  -" ] ||
      fail "The file does not match the SHA-256 in its manifest. Use another copy of it, or another backup set."
    mv -f "$work/$1.part" "$work/$1"
  }

  # Builds the new member beside the current one. etcdctl verifies the snapshot's own checksum.
  build_member() {
    rm -rf "$built"
    ETCDCTL_API=3 etcdctl snapshot restore "$work/snapshot.db" --data-dir "$built" --name "$ETCD_NAME" \
      --initial-cluster "$own_entries" --initial-advertise-peer-urls "$ETCD_INITIAL_ADVERTISE_PEER_URLS" \
      --initial-cluster-token "rebuilt-$now" || fail "etcdctl cannot restore this snapshot. If it is damaged, use another one."
    revision snapshot status "$built/member/snap/db" >"$work/revision"
    echo "> the snapshot has revision $(cat "$work/revision")"
  }

  # Serves the v2 backup until the step ends. Merging it into the restored folder would make etcd skip later writes.
  open_v2() {
    are_closed '12379|12380' || fail "Ports 12379 and 12380 are needed for a temporary etcd. Stop what listens on them."
    rm -rf "$work/v2" && mkdir "$work/v2"
    tar -xzf "$work/v2.tar.gz" -C "$work/v2" || fail "The v2 backup cannot be unpacked. Use another copy of it."
    # etcd 3.2 saves no database in a v2 backup, but does not start without one.
    [ -f "$work/v2/member/snap/db" ] || head -c -32 "$work/snapshot.db" >"$work/v2/member/snap/db"
    v2_url=${my_url%:*}:12379
    (
      set -a
      read_conf
      unset ETCD_WAL_DIR ETCD_LISTEN_METRICS_URLS ETCD_FORCE_NEW_CLUSTER
      ETCD_DATA_DIR=$work/v2 ETCD_ENABLE_V2=true ETCD_LISTEN_CLIENT_URLS=$v2_url ETCD_ADVERTISE_CLIENT_URLS=$v2_url \
        ETCD_LISTEN_PEER_URLS=https://127.0.0.1:12380 exec etcd --force-new-cluster
    ) </dev/null >"$work/v2.log" 2>&1 9>&- &
    v2_pid=$!
    trap 'kill "$v2_pid" 2>/dev/null && wait "$v2_pid" || :' EXIT
    answers_or_exited() { v2_keys "$v2_url" || ! kill -0 "$v2_pid"; }
    { retry answers_or_exited && keys=$(v2_keys "$v2_url"); } || fail "A temporary etcd cannot read the v2 backup. See $work/v2.log."
    [ -n "$keys" ] || fail "The v2 backup has no keys. Leave out --v2."
  }
  v2_keys() { etcd2 "$1" ls --recursive -p / | sort; }
  v2_sums() {
    v2_keys "$1" | while IFS= read -r key; do
      case $key in */) echo "$key" ;; *) echo "$key $(etcd2 "$1" get "$key" | sha256sum)" ;; esac
    done
  }

  # A key may expire while it is copied, so only the comparison at the end decides.
  copy_v2() {
    open_v2
    printf '%s\n' "$keys" | while IFS= read -r key; do
      case $key in */) etcd2 "$my_url" mkdir "${key%/}" >/dev/null 2>&1 || : && continue ;; esac
      ttl=$(etcd2 "$v2_url" -o extended get "$key" | sed -n '1,/^$/s/^TTL: \([1-9][0-9]*\)$/\1/p') || continue
      value=$(etcd2 "$v2_url" get "$key" && echo .) || continue # The dot protects newlines at the end.
      value=${value%??}
      if [ -n "$value" ]; then
        printf %s "$value" | etcd2 "$my_url" set ${ttl:+--ttl "$ttl"} "$key"
      else
        etcd2 "$my_url" set ${ttl:+--ttl "$ttl"} "$key" ""
      fi >/dev/null </dev/null || echo "Could not write $key."
    done
    v2_sums "$v2_url" >"$work/v2.wanted"
    v2_sums "$my_url" >"$work/v2.found"
    diff "$work/v2.wanted" "$work/v2.found" || fail "These keys differ from the v2 backup."
    echo "> $(wc -l <"$work/v2.found") keys and folders, all as in the backup"
  }

  stop_pods() { move_pods "$pods" "$parked" apiserver controller etcd; }

  # A node service that has not reached an API since it started stops no pod. It sees a moved manifest within 20 s.
  await_stop() {
    begun=$(date +%s)
    retry is_stopped_or_signal || fail "The control plane still listens on these ports. Check the node service and the container runtime."
  }
  is_stopped_or_signal() {
    ! is_stopped || return 0
    waited=$(($(date +%s) - begun)) signal=TERM
    [ "$waited" -ge 25 ] || return 1
    [ "$waited" -lt 55 ] || signal=KILL
    for pid in $(ss -ltnp | grep -E ":($ports) " | grep -v haproxy | sed -n 's/.*pid=\([0-9]*\).*/\1/p'); do
      ! grep -qs kubepods "/proc/$pid/cgroup" || kill "-$signal" "$pid"
    done
    return 1
  }

  # Renames etcd's data. $work/unfinished has the time of the first attempt, and the paths whose originals are kept.
  set_aside() {
    is_stopped || fail "The control plane listens on these ports again. Find out what started it."
    [ -s "$work/unfinished" ] || echo "$now" >"$work/unfinished"
    original=before-rebuild-$(head -n 1 "$work/unfinished")
    grep -qxF "$conf" "$work/unfinished" || cp -aL "$conf" "$conf.$original"
    for folder in "$wal" "$data/member"; do
      [ -e "$folder" ] || continue
      suffix=$original
      ! grep -qxF "$folder" "$work/unfinished" || suffix=abandoned-$now
      mv -fT --backup=numbered "$folder" "$folder.$suffix"
      echo "> kept $folder.$suffix"
    done
    sync
    printf '%s\n' "$conf" "$wal" "$data/member" >>"$work/unfinished"
    sync
  }

  # write_members NAME=URL,...: also drops ETCD_FORCE_NEW_CLUSTER.
  write_members() {
    cp -aL "$conf" "$conf.part"
    sed -E -e '/^\s*(export\s+)?ETCD_(INITIAL_CLUSTER(_STATE)?|FORCE_NEW_CLUSTER)=/d' -e "\$a\\" "$conf" >"$conf.part"
    printf 'ETCD_INITIAL_CLUSTER=%s\nETCD_INITIAL_CLUSTER_STATE=existing\n' "$1" >>"$conf.part"
    sync
    mv -f "$conf.part" "$conf"
  }

  # write_live_members URL: a member that has not started yet has no name, and is this one.
  write_live_members() {
    members=$(etcd3 "$1" member list | awk -F ', ' -v me="$ETCD_NAME" '{
      n = split($4, url, ",")
      for (i = 1; i <= n; i++) { printf "%s%s=%s", comma, ($3 == "" ? me : $3), url[i]; comma = "," } }')
    [ -n "$members" ] || fail "$1 lists no members, so $conf was not changed."
    write_members "$members"
  }

  # Old data is healthy too, so etcd must also hold the lock of the database in $data.
  start_etcd() {
    start_pods etcd
    retry etcd3 "$my_url" endpoint health || fail "etcd is not healthy. Check the node service, and \`master-logs etcd etcd\`." "$@"
    locked=0
    [ ! -f "$data/member/snap/db" ] || flock -n "$data/member/snap/db" true || locked=$?
    [ "$locked" = 1 ] || fail "WRONG DATA: etcd does not use $data/member." "$set_folders"
  }

  restore() {
    set_aside
    mv -fT "$built/member" "$data/member"
    rmdir "$built"
    chown -R --reference="$data" "$data/member"
    if [ -n "$wal" ]; then
      mkdir -p "$(dirname "$wal")"
      mv -fT "$data/member/wal" "$wal"
    fi
    if command -v restorecon >/dev/null; then restorecon -R "$data/member" ${wal:+"$wal"}; fi
    inode=$(stat -c %i "$data/member/snap/db")
    write_members "$own_entries"
    start_etcd
    saved=$(cat "$work/revision")
    served=$(revision endpoint status)
    # Expiring keys raise the revision, so it may be higher.
    { [ "$served" -ge "$saved" ] && [ "$(stat -c %i "$data/member/snap/db")" = "$inode" ]; } ||
      fail "WRONG DATA: etcd is at revision $served, and the snapshot at $saved." "$set_folders"
    echo "> etcd serves the snapshot of revision $saved"
    alarms=$(etcd3 "$my_url" alarm list)
    case $alarms in
    *NOSPACE*)
      etcd3 "$my_url" --command-timeout 10m compaction --physical "$served" || : # It may be compacted already.
      etcd3 "$my_url" --command-timeout 10m defrag
      etcd3 "$my_url" alarm disarm
      echo "> the snapshot had a NOSPACE alarm, which blocks writes; compacted, defragmented and disarmed"
      ;;
    ?*) echo "> WARNING: etcd has an alarm: $(echo "$alarms" | tr '\n' ' ')" ;;
    esac
  }

  # An earlier try may have added the member, and lost only the answer.
  add_member() {
    listed=$(etcd3 "$1" member list) || return
    case $listed in *", $ETCD_INITIAL_ADVERTISE_PEER_URLS,"*) return ;; esac
    etcd3 "$1" member add "$ETCD_NAME" --peer-urls="$ETCD_INITIAL_ADVERTISE_PEER_URLS"
  }

  # join_cluster FIRST_URL
  join_cluster() {
    set_aside
    retry add_member "$1" || fail "$1 did not add this member. Check that this master can reach it."
    write_live_members "$1"
    start_etcd "If this member cannot start, leave this master out of the command."
  }

  start_api() {
    write_live_members "$my_url"
    start_pods apiserver controller
  }
  await_api() {
    retry is_api_ready || fail "The API is not ready on port $api_port. Check \`master-logs api api\`, and etcdClientInfo.urls in $config."
  }
  finish() { rm -f "$work/unfinished"; }

  [ -r "$conf" ] || fail "$conf is missing. Restore it from this master's etcd-config archive."
  read_conf
  my_url=${ETCD_ADVERTISE_CLIENT_URLS%%,*}
  own_entries=$ETCD_NAME=${ETCD_INITIAL_ADVERTISE_PEER_URLS//,/,$ETCD_NAME=}
  data=$ETCD_DATA_DIR wal=$ETCD_WAL_DIR
  # shellcheck source=/dev/null
  [ ! -e "$work/folders" ] || . "$work/folders"
  data=${data%/} wal=${wal%/}
  [ "$wal" != "$data/member/wal" ] || wal=
  built=$data/restore-etcd.tmp
  api_port=$(awk '/^[^ #]/ { inside = /^servingInfo:/ } inside && /^ *bindAddress:/ { sub(/.*:/, ""); print $1 + 0 }' "$config") || :
  api_port=${api_port:-8443}
  ports="2379|2380|$api_port|8444"
  if [ "$1" != check ]; then
    mkdir -p "$work"
    # A step keeps running when its connection is lost.
    exec 9>"$work/lock"
    flock -w 420 9 || fail "A step of another run is still running. Wait for it; \`fuser $work/lock\` shows its process."
  fi
  "$@"
}

# The revision has gone back, so whatever watches the API must restart. The job mode keeps docker running.
# shellcheck disable=SC2016
restart_services='for unit in origin-node atomic-openshift-node flanneld; do
  ! systemctl is-active --quiet "$unit" || systemctl --job-mode=ignore-dependencies restart "$unit" || echo "FAILED: $unit"
done'

state="Nothing was stopped, and etcd's data is unchanged."

# die SUMMARY [DETAILS...]
die() {
  trap - INT TERM HUP
  {
    printf '\nError: %s\n\n' "$1"
    [ $# = 1 ] || printf '%s\n' "${@:2}" "" | sed 's/^./  &/'
    printf '%s\n' "$state"
  } >&2
  exit 1
}
trap 'die "Interrupted."' INT TERM HUP

# run_as_root HOST WHAT SCRIPT: leaves the output in $output.
run_as_root() {
  local quoted status=0
  quoted=$(printf %s "$3" | sed "s/'/'\\\\''/g")
  echo "$1: $2"
  output=$(ssh "${ssh_options[@]}" -- "$1" "\$([ \"\$(id -u)\" = 0 ] || echo sudo -n --) bash -c '$quoted'" 2>&1) || status=$?
  [ $status != 255 ] || die "$1: ssh failed while $2." "$output" \
    "Check that you can log in with ssh, and that known_hosts has the right key. Leave out a master that is lost."
  [ $status = 0 ] || die "$1: failed while $2." "$(printf '%s\n' "$output" | sed 's/^> //')"
  printf '%s\n' "$output" | sed -n 's/^> /    /p'
}

# step_with_input HOST WHAT STEP ARGUMENT...
step_with_input() { run_as_root "$1" "$2" "$(declare -f on_master); now=$now; on_master $(printf '%q ' "${@:3}")"; }
step() { step_with_input "$@" </dev/null; }
fact() { printf '%s\n' "$output" | sed -n "s/^$1=//p"; }

# inspect FILE: sets $kib, and $sha256 if the file has a manifest.
inspect() {
  local manifest
  { [ -f "$1" ] && [ -r "$1" ] && [ -s "$1" ]; } || die "$1 is missing, empty or not readable."
  case $(head -c 40 <"$1" | LC_ALL=C tr -d '\0') in age-encryption.org/* | "-----BEGIN AGE ENCRYPTED FILE"*)
    die "$1 is encrypted." "Decrypt it with \`age -d -i IDENTITY FILE.age >FILE\`, or use the unencrypted copy on a master." ;;
  esac
  kib=$(($(wc -c <"$1") / 1024 + 1)) sha256=
  for manifest in "$1.json" "$1.age.json"; do
    [ -e "$manifest" ] || continue
    sha256=$(sed -n 's/^  "sha256": *"\([0-9a-f]\{64\}\)".*/\1/p' <"$manifest") && [ -n "$sha256" ] && return
    die "The manifest $manifest has no SHA-256." "Use another copy of it, or move it away to continue without it."
  done
  echo "Note: $1 has no manifest, so only its own checksum can be verified."
}

snapshot='' v2='' is_confirmed='' masters=()
ssh_options=(-T -o StrictHostKeyChecking=yes -o ConnectTimeout=15 -o ServerAliveInterval=15)
while [ $# -gt 0 ]; do
  case $1 in --snapshot | --v2 | --ssh-config) [ -n "$2" ] || die "$1 needs a file." "$usage" ;; esac
  case $1 in
    -h | --help) echo "$help" && exit ;;
    --snapshot) snapshot=$2 && shift ;;
    --v2) v2=$2 && shift ;;
    --ssh-config) ssh_options+=(-F "$2") && shift ;;
    --yes) is_confirmed=yes ;;
    -* | "") die "Unknown option: $1" "$usage" ;;
    *) masters+=("$1") ;;
  esac
  shift
done
{ [ -n "$snapshot" ] && [ ${#masters[@]} -gt 0 ]; } || die "A snapshot and at least one master are required." "$usage"
first=${masters[0]} now=$(date -u +%Y%m%d-%H%M%S)

inspect "$snapshot"
# etcd allocates 128 MiB for its write-ahead log.
snapshot_sha256=$sha256 data_kib=$((kib + 131072)) work_kib=$kib
if [ -n "$v2" ]; then
  inspect "$v2"
  v2_sha256=$sha256 work_kib=$((work_kib + data_kib + kib))
fi

names=$'\n' first_url='' api_urls=''
for master in "${masters[@]}"; do
  step "$master" "checking the host" check "$data_kib" "$work_kib"
  case $names in *$'\n'"$(fact name)"$'\n'*)
    die "$master: the member $(fact name) is listed twice." "List each master once, and check ETCD_NAME in its etcd.conf." ;;
  esac
  names+=$(fact name)$'\n' first_url=${first_url:-$(fact url)} work_kib=0
  [ "$(fact api-uses | wc -l)" -le ${#masters[@]} ] || api_urls=$(fact api-uses | tr '\n' ' ')
done

echo "
Plan:
  1. Copy the backup to $first, and verify it there.
  2. Stop the API, the controllers and etcd on: ${masters[*]}
  3. Start a new etcd cluster on $first from $snapshot
  4. Add the other masters, one at a time. Each master keeps its old data, under another name.
  5. ${v2:+Restore the v2 store from }${v2:-Leave the v2 store EMPTY. If the set has an etcd-v2 file, add --v2: flannel needs it.}
  6. Start the API and the controllers, and restart the masters' node service and flanneld.

EVERYTHING THAT WAS WRITTEN AFTER THE SNAPSHOT IS DISCARDED.
A master that is not listed must be powered off, and stay off."
[ -z "$api_urls" ] || echo "
WARNING: the API uses more etcd members than you have listed: $api_urls
Add any surviving master to the command. First delete a lost one from etcdClientInfo.urls in
master-config.yaml, from /etc/sysconfig/flanneld and from the load balancers."
echo
if [ -z "$is_confirmed" ]; then
  printf 'Type "restore" to continue: '
  { read -r answer && [ "$answer" = restore ]; } || die "The restore was not confirmed." "Without a terminal, add --yes."
fi

step_with_input "$first" "copying $snapshot" receive snapshot.db "$snapshot_sha256" <"$snapshot"
step "$first" "unpacking the snapshot" build_member
if [ -n "$v2" ]; then
  step_with_input "$first" "copying $v2" receive v2.tar.gz "$v2_sha256" <"$v2"
  step "$first" "testing the v2 backup" open_v2
fi

state="The control plane may be down. Fix the cause, and run the command again; the original data is kept.

$undo"
for master in "${masters[@]}"; do step "$master" "stopping the control plane" stop_pods; done
for master in "${masters[@]}"; do step "$master" "waiting for the control plane to stop" await_stop; done
step "$first" "restoring the snapshot" restore
for master in "${masters[@]:1}"; do step "$master" "joining the cluster" join_cluster "$first_url"; done
[ -z "$v2" ] || step "$first" "restoring the v2 store" copy_v2
for master in "${masters[@]}"; do step "$master" "starting the API and the controllers" start_api; done
for master in "${masters[@]}"; do step "$master" "waiting for the API" await_api; done

follow_up="$restart_services

Then:
  - Restart the SDN pods, the routers and the operators, because the revision has gone back.
  - Take a new backup.
  - In the next \`up\`, delete the entries of lost masters, and acknowledge member-changed for the others.
  - Later, delete /root/etcd-rebuild, which has the cluster's secrets, and the *.before-rebuild-*
    and *.abandoned-* copies of etcd's data and of etcd.conf.

$undo"
state="etcd is restored, so do not run the script again. On every master, delete /root/etcd-rebuild/unfinished.
Run this on every master and node. Running pods are not affected.

$follow_up"
for master in "${masters[@]}"; do step "$master" "recording the end of the restore" finish; done
for master in "${masters[@]}"; do
  run_as_root "$master" "restarting the node service and flanneld" "$restart_services" </dev/null
  case $output in *FAILED:*) die "$master: a service did not restart." "$output" "Find the cause with journalctl." ;; esac
done
echo "
etcd is restored, and the API is ready. Run this on every other node. Running pods are not affected.

$follow_up"
