#!/bin/bash
# The file tree of each host, put into its image before its first start: what openshift-ansible 3.11 leaves behind.
# usage: hosts.sh TARGET PKI HOST=ADDRESS…   (LAB_GRACE: seconds an ending API has; LAB_ETCD: its version; LAB_SHAPE: what shapes.ts has; LAB_MEMBERS: who runs etcd; LAB_KUBELETS: who runs a kubelet; LAB_FLOATING: the address that keepalived holds; LAB_PROGRAMS: what it was brought)
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
target=$1 pki=$2
shift 2
rm -rf --one-file-system "$target"
umask 022
declare -A ip
hosts=() masters=()
for pair in "$@"; do
  ip[${pair%%=*}]=${pair#*=}
  hosts+=("${pair%%=*}")
  case $pair in master-*) masters+=("${pair%%=*}") ;; esac
done
domain=example.com grace=${LAB_GRACE:-0} etcd=${LAB_ETCD:-3.2.32} api=8443
has() { case ,${LAB_SHAPE-}, in *,"$1",*) return 0 ;; esac; return 1; }
! has port-443 || api=443
read -ra members <<<"${LAB_MEMBERS:-${masters[*]}}"
# how the cluster calls a master
called() { if has short-names; then echo "$1"; else echo "$1.$domain"; fi; }

enable() { mkdir -p "$1/etc/systemd/system/multi-user.target.wants"; ln -s "$2" "$1/etc/systemd/system/multi-user.target.wants/"; }
common() {
  local h=$1 d=$target/$1 n
  mkdir -p "$d"/{etc/ssh/sshd_config.d,root/.ssh,etc/pki/ca-trust/source/anchors,etc/sysconfig}
  chmod 700 "$d/root/.ssh" "$d/root"
  cp "$pki/hostkey-$h" "$d/etc/ssh/ssh_host_ed25519_key"
  cp "$pki/hostkey-$h.pub" "$d/etc/ssh/ssh_host_ed25519_key.pub"
  cp "$pki/id_ed25519.pub" "$d/root/.ssh/authorized_keys"
  # root's own file would do for root; the unprivileged user ops gets in by this one, which needs no owner of its own
  cp "$pki/id_ed25519.pub" "$d/etc/ssh/lab-authorized-keys"
  echo "AuthorizedKeysFile .ssh/authorized_keys /etc/ssh/lab-authorized-keys" >"$d/etc/ssh/sshd_config.d/lab-keys.conf"
  ! has two-networks || echo "ListenAddress 10.99.0.${ip[$h]##*.}" >>"$d/etc/ssh/sshd_config.d/lab-keys.conf"
  # an unprivileged container cannot kill a user's manager: a login while it ends would wait for two minutes
  mkdir -p "$d/etc/systemd/system" && ln -s /dev/null "$d/etc/systemd/system/user@.service"
  chmod 600 "$d/etc/ssh/ssh_host_ed25519_key" "$d/root/.ssh/authorized_keys"
  echo "$h$domain" | md5sum | cut -d' ' -f1 >"$d/etc/machine-id"
  cp "$pki/ca.crt" "$d/etc/pki/ca-trust/source/anchors/openshift-ca.crt"
  if has behind-a-proxy; then # pam_env gives this to every log-in; nobody answers at the proxy
    printf '%s\n' http_proxy=http://127.0.0.1:9 https_proxy=http://127.0.0.1:9 HTTPS_PROXY=http://127.0.0.1:9 no_proxy=.example.com \
      ETCDCTL_ENDPOINTS=https://192.0.2.1:2379 KUBECONFIG=/root/another-cluster LANG=de_DE.UTF-8 >"$d/etc/environment"
  fi
  { echo "127.0.0.1 localhost"; for n in "${hosts[@]}"; do named "$n"; done; } >"$d/etc/hosts"
  # nothing listens there, so the lookup of any other name fails at once
  echo "nameserver 127.0.0.1" >"$d/etc/resolv.conf"
}
named() { # its lines in /etc/hosts; without a load balancer the API's name leads to every master
  local m
  case $1 in
    lb-0) if has no-balancer; then for m in "${masters[@]}"; do echo "${ip[$m]} $1.$domain"; done; return; fi ;;
  esac
  echo "${ip[$1]} $1.$domain $1"
}
list() { # FORMAT HOST…
  local m sep="" format=$1
  shift
  for m in "$@"; do printf "$format" "$sep" "$m.$domain" "${ip[$m]}"; sep=,; done
}
flannel() {
  local d=$target/$1
  mkdir -p "$d/usr/local/bin" "$d/etc/systemd/system" "$d/etc/sysconfig"
  install -m 755 "$here/files/flanneld" "$d/usr/local/bin/flanneld"
  cat >"$d/etc/sysconfig/flanneld" <<X
# Flanneld configuration options

# etcd url location.  Point this to the server where etcd runs
FLANNEL_ETCD_ENDPOINTS=$(list '%shttps://%s:2379%.0s' "${members[@]}")

# etcd config key.  This is the configuration key that flannel queries
# For address range assignment
FLANNEL_ETCD_PREFIX="/openshift.com/network"
FLANNEL_ETCD_KEY="/openshift.com/network"

# Any additional options that you want to pass
FLANNEL_OPTIONS="-iface=eth0 --etcd-cafile=/etc/origin/node/flannel.etcd-ca.crt --etcd-certfile=/etc/origin/node/flannel.etcd-client.crt --etcd-keyfile=/etc/origin/node/flannel.etcd-client.key"
X
  # as its package has it: docker is started after it, and restarted with it
  cat >"$d/etc/systemd/system/flanneld.service" <<'X'
[Unit]
Description=Flanneld overlay address etcd agent
After=network.target
Before=docker.service
[Service]
EnvironmentFile=/etc/sysconfig/flanneld
EnvironmentFile=-/etc/sysconfig/docker-network
ExecStart=/usr/local/bin/flanneld
Restart=on-failure
[Install]
WantedBy=multi-user.target
RequiredBy=docker.service
X
  enable "$d" /etc/systemd/system/flanneld.service
  mkdir -p "$d/etc/systemd/system/docker.service.requires"
  ln -s /etc/systemd/system/flanneld.service "$d/etc/systemd/system/docker.service.requires/"
}
docker_unit() { # HOST, with the lines of [Service] on standard input
  { printf '[Unit]\nDescription=Docker Application Container Engine\nAfter=network.target containerd.service\n[Service]\n'
    cat
    printf '[Install]\nWantedBy=multi-user.target\n'
  } >"$target/$1/etc/systemd/system/docker.service"
  enable "$target/$1" /etc/systemd/system/docker.service
}
runtime() {
  local d=$target/$1
  mkdir -p "$d"/etc/{containerd,systemd/system/containerd.service.d}
  printf 'version = 2\ndisabled_plugins = ["io.containerd.grpc.v1.cri"]\n' >"$d/etc/containerd/config.toml"
  # RHEL 7's docker keeps the files of an exec in /run. Without this variable, Debian's needs a writable /tmp.
  printf '[Service]\nEnvironment=XDG_RUNTIME_DIR=/run GOMAXPROCS=1\n' >"$d/etc/systemd/system/containerd.service.d/lab.conf"
  enable "$d" /lib/systemd/system/containerd.service
  install -m 755 "$here/files/lab-runc" "$d/usr/local/sbin/"
  docker_unit "$1" <<'X'
Type=notify
Environment=GOMAXPROCS=1 GOGC=400
ExecStart=/usr/sbin/dockerd --containerd=/run/containerd/containerd.sock --add-runtime lab=/usr/local/sbin/lab-runc --default-runtime lab \
  --iptables=false --ip-forward=false --bridge=none --exec-opt native.cgroupdriver=cgroupfs --oom-score-adjust=0 --log-opt max-size=50m
Delegate=yes
KillMode=process
Restart=on-abnormal
TimeoutStartSec=0
X
  cat >"$d/etc/systemd/system/lab-registry.service" <<'X'
[Unit]
Description=The registry of the lab's images
Before=docker.service
[Service]
ExecStart=/usr/bin/docker-registry serve /opt/img/registry.yml
ExecStartPost=/bin/sh -c 'until curl -s --noproxy localhost localhost:5000; do sleep 0.2; done'
X
  enable "$d" /etc/systemd/system/lab-registry.service
}
balancer() {
  local h=$1 d=$target/$1 m n=0 socket=""
  mkdir -p "$d/etc/haproxy"
  [ "$h" != lb-1 ] || socket=" mode 600 level admin"
  case ,${LAB_PROGRAMS-}, in
    *,haproxy-systemd-wrapper,*) # haproxy 1.5, started as the package of RHEL 7 does
      echo 'OPTIONS=""' >"$d/etc/sysconfig/haproxy"
      cat >"$d/etc/systemd/system/haproxy.service" <<'X'
[Unit]
Description=HAProxy Load Balancer
After=syslog.target network.target
[Service]
EnvironmentFile=/etc/sysconfig/haproxy
ExecStart=/usr/sbin/haproxy-systemd-wrapper -f /etc/haproxy/haproxy.cfg -p /run/haproxy.pid $OPTIONS
ExecReload=/bin/kill -USR2 $MAINPID
KillMode=mixed
[Install]
WantedBy=multi-user.target
X
      enable "$d" /etc/systemd/system/haproxy.service
      ;;
    *)
      # the container has no right to the bind mounts of Debian's unit
      mkdir "$d/etc/systemd/system/haproxy.service.d"
      printf '[Service]\nBindReadOnlyPaths=\n' >"$d/etc/systemd/system/haproxy.service.d/lab.conf"
      enable "$d" /lib/systemd/system/haproxy.service
      [ "$h" != lb-1 ] || socket+=" expose-fd listeners"
      ;;
  esac
  {
    cat <<X
# Global settings
#---------------------------------------------------------------------
global
    maxconn     2000
    log         /dev/log local0 info
    chroot      /var/lib/haproxy
    pidfile     /var/run/haproxy.pid
    user        haproxy
    group       haproxy
    daemon

    # turn on stats unix socket
    stats socket /var/lib/haproxy/stats$socket

#---------------------------------------------------------------------
# common defaults that all the 'listen' and 'backend' sections will
# use if not designated in their block
#---------------------------------------------------------------------
defaults
    mode                    http
    log                     global
    option                  httplog
    option                  dontlognull
#    option http-server-close
    option forwardfor       except 127.0.0.0/8
    option                  redispatch
    retries                 3
    timeout http-request    10s
    timeout queue           1m
    timeout connect         10s
    timeout client          300s
    timeout server          300s
    timeout http-keep-alive 10s
    timeout check           10s
    maxconn                 2000

listen stats
    bind :9000
    mode http
    stats enable
    stats uri /

frontend  atomic-openshift-api
    bind *:$api
    default_backend atomic-openshift-api
    mode tcp
    option tcplog

backend atomic-openshift-api
    balance source
    mode tcp
X
    for m in "${masters[@]}"; do echo "    server      master$n ${ip[$m]}:$api check"; n=$((n + 1)); done
  } >"$d/etc/haproxy/haproxy.cfg"
}

pod() { # NAME COMPONENT
  cat <<X
apiVersion: v1
kind: Pod
metadata:
  name: $1
  namespace: kube-system
  labels:
    openshift.io/control-plane: "true"
    openshift.io/component: $2
  annotations:
    scheduler.alpha.kubernetes.io/critical-pod: ''
spec:
  restartPolicy: Always
  hostNetwork: true
  priorityClassName: system-node-critical
X
}
volumes() { local v; echo "  volumes:"; for v in "$@"; do printf '  - name: %s\n    hostPath:\n      path: %s\n' "${v%%=*}" "${v#*=}"; done; }
component() { # the command of a 3.11 API or controllers pod
  cat <<X
    image: localhost:5000/lab/pod:v1
    imagePullPolicy: Never
    command: ["/bin/bash", "-c"]
    args:
    - |
      #!/bin/bash
      set -euo pipefail
      if [[ -f /etc/origin/master/master.env ]]; then
        set -o allexport
        source /etc/origin/master/master.env
      fi
      exec openshift start master $1 --config=/etc/origin/master/master-config.yaml $2--loglevel=\${DEBUG_LOGLEVEL:-1}
    securityContext:
      privileged: true
$([ "$grace" = 0 ] || printf '    env:\n    - name: LAB_GRACE\n      value: "%s"\n' "$grace")
X
}
mounts() { # NAME=PATH…: of the stock pod, then what the lab's image does not bring
  local m
  echo "    volumeMounts:"
  for m in "$@" lab-programs=/opt/lab lab-hosts=/etc/hosts; do printf '    - mountPath: %s\n      name: %s\n' "${m#*=}" "${m%%=*}"; done
  volumes "$@" lab-programs=/opt/lab lab-hosts=/etc/hosts
}

etcd_ca() { # FOLDER: the CA, with its records of this cluster's hosts only
  local ca=$1/ca g=$1/generated_certs h serial
  cp -a "$pki/etcd-ca/." "$ca"
  rm "$ca"/*.old "$ca"/certs/*
  grep -Ff <(printf "/CN=%s.$domain\n" "${hosts[@]}") "$pki/etcd-ca/index.txt" >"$ca/index.txt"
  for serial in $(cut -f4 "$ca/index.txt"); do cp "$pki/etcd-ca/certs/$serial.pem" "$ca/certs/"; done
  mkdir "$g"
  for h in "${members[@]}"; do
    cp -a "$pki/generated_certs/etcd-$h.$domain" "$g/"
    ln "$ca/ca.crt" "$g/etcd-$h.$domain/ca.crt"
    pack "$g/etcd-$h.$domain"
  done
  for h in "${masters[@]}"; do
    mkdir "$g/openshift-master-$h.$domain"
    cp "$pki/$h"/master.etcd-client.* "$g/openshift-master-$h.$domain/"
    ln "$ca/ca.crt" "$g/openshift-master-$h.$domain/master.etcd-ca.crt"
    pack "$g/openshift-master-$h.$domain"
  done
  chmod -R go= "$ca" "$g"
}
pack() { tar -czf "$1.tgz" -C "$1" .; } # FOLDER: the playbooks leave the archive in which they sent it to its host

etcd() {
  local m=$1 d=$target/$1 i=${ip[$1]} f=$1.$domain g=$pki/generated_certs/etcd-$1.$domain t
  mkdir -p "$d/etc/etcd/ca" "$d/var/lib/etcd"
  chmod 700 "$d/etc/etcd" "$d/etc/etcd/ca" "$d/var/lib/etcd"
  cp "$pki/etcd-ca/ca.crt" "$d/etc/etcd/ca.crt"
  for t in peer server; do cp "$g/$t.crt" "$d/etc/etcd/$t.crt"; cp "$g/$t.key" "$d/etc/etcd/$t.key"; chmod 600 "$d/etc/etcd/$t.key"; done
  [ "$m" != "${members[0]}" ] || etcd_ca "$d/etc/etcd" # the CA host is the first of [etcd]
  cat >"$d/etc/etcd/etcd.conf" <<X
ETCD_NAME=$f
ETCD_LISTEN_PEER_URLS=https://$i:2380
ETCD_DATA_DIR=/var/lib/etcd/
#ETCD_WAL_DIR=""
#ETCD_SNAPSHOT_COUNT=10000
ETCD_HEARTBEAT_INTERVAL=500
ETCD_ELECTION_TIMEOUT=2500
ETCD_LISTEN_CLIENT_URLS=https://$i:2379
#ETCD_MAX_SNAPSHOTS=5
#ETCD_MAX_WALS=5
#ETCD_CORS=


#[cluster]
ETCD_INITIAL_ADVERTISE_PEER_URLS=https://$i:2380
ETCD_INITIAL_CLUSTER=$(list '%s%s=https://%s:2380' "${members[@]}")
ETCD_INITIAL_CLUSTER_STATE=new
ETCD_INITIAL_CLUSTER_TOKEN=etcd-cluster-1
#ETCD_DISCOVERY=
#ETCD_DISCOVERY_SRV=
#ETCD_DISCOVERY_FALLBACK=proxy
#ETCD_DISCOVERY_PROXY=
ETCD_ADVERTISE_CLIENT_URLS=https://$i:2379
#ETCD_STRICT_RECONFIG_CHECK=false
#ETCD_AUTO_COMPACTION_RETENTION=0
$(case $etcd in 3.[23].*) echo "#ETCD_ENABLE_V2=true" ;; *) echo "ETCD_ENABLE_V2=true" ;; esac)
ETCD_QUOTA_BACKEND_BYTES=4294967296

#[proxy]
#ETCD_PROXY=off

#[security]
ETCD_TRUSTED_CA_FILE=/etc/etcd/ca.crt
ETCD_CLIENT_CERT_AUTH=true
ETCD_CERT_FILE=/etc/etcd/server.crt
ETCD_KEY_FILE=/etc/etcd/server.key
#ETCD_AUTO_TLS=false
ETCD_PEER_TRUSTED_CA_FILE=/etc/etcd/ca.crt
ETCD_PEER_CLIENT_CERT_AUTH=true
ETCD_PEER_CERT_FILE=/etc/etcd/peer.crt
ETCD_PEER_KEY_FILE=/etc/etcd/peer.key
#ETCD_PEER_AUTO_TLS=false

#[logging]
$(case $etcd in 3.[23].*) echo ETCD_DEBUG=False ;; *) echo ETCD_LOG_LEVEL=warn ;; esac)

#[profiling]
#ETCD_ENABLE_PPROF=false
#ETCD_METRICS=basic
#
#[auth]
#ETCD_AUTH_TOKEN=simple
X
}

etcd_probe() { # URL
  local crt=/etc/etcd/peer.crt key=/etc/etcd/peer.key ca=/etc/etcd/ca.crt
  case $etcd in
    3.2.*) printf '%s\n' etcdctl --cert-file $crt --key-file $key --ca-file $ca --endpoints "$1" cluster-health ;;
    # From 3.3 on, cluster-health fails if any member is down, so one failure would restart every member.
    *) printf '%s\n' env ETCDCTL_API=3 etcdctl --cert $crt --key $key --cacert $ca --endpoints "$1" endpoint health ;;
  esac
}
etcd_pod() {
  local d=$target/$1 i=${ip[$1]}
  {
    pod master-etcd etcd
    cat <<X
  containers:
  - name: etcd
    image: localhost:5000/lab/pod:v1
    imagePullPolicy: Never
    workingDir: /var/lib/etcd
    command: ["/bin/sh", "-c"]
    args:
    - |
      #!/bin/sh
      set -o allexport
      source /etc/etcd/etcd.conf
      exec etcd
    securityContext:
      privileged: true
    livenessProbe:
      exec:
        command:
$(etcd_probe "https://$i:2379" | sed 's/^/        - /')
      initialDelaySeconds: 45
    volumeMounts:
    - mountPath: /etc/etcd/
      name: master-config
      readOnly: true
    - mountPath: /var/lib/etcd/
      name: master-data
    - mountPath: /etc/localtime
      name: host-localtime
    - mountPath: /usr/host/bin
      name: lab-bin
      readOnly: true
X
    volumes master-config=/etc/etcd/ master-data=/var/lib/etcd host-localtime=/etc/localtime lab-bin=/usr/bin
  } >"$d/etc/origin/node/pods/etcd.yaml"
  cat >"$d/etc/profile.d/etcdctl.sh" <<X
#!/bin/bash
# Sets up handy aliases for etcd, need etcdctl2 and etcdctl3 because
# command flags are different between the two.
etcdctl2() { /usr/local/bin/master-exec etcd etcd /bin/sh -c "ETCDCTL_API=2 etcdctl --cert-file /etc/etcd/peer.crt --key-file /etc/etcd/peer.key --ca-file /etc/etcd/ca.crt --endpoints https://$1.$domain:2379 \$*"; }
etcdctl3() { /usr/local/bin/master-exec etcd etcd /bin/sh -c "ETCDCTL_API=3 etcdctl --cert /etc/etcd/peer.crt --key /etc/etcd/peer.key --cacert /etc/etcd/ca.crt --endpoints https://$1.$domain:2379 \$*"; }
X
}

etcd_service() { # on a host that is no master it is the package's own service
  local d=$target/$1
  mkdir -p "$d/etc/systemd/system" "$d/etc/tmpfiles.d"
  cat >"$d/etc/systemd/system/etcd.service" <<'X'
[Unit]
Description=Etcd Server
After=network.target
[Service]
Type=notify
WorkingDirectory=/var/lib/etcd/
EnvironmentFile=-/etc/etcd/etcd.conf
User=etcd
ExecStart=/usr/bin/etcd
Restart=on-failure
LimitNOFILE=65536
[Install]
WantedBy=multi-user.target
X
  enable "$d" /etc/systemd/system/etcd.service
  # what is put into the container is root's
  printf 'Z %s - etcd etcd\n' /etc/etcd /var/lib/etcd >"$d/etc/tmpfiles.d/lab-etcd.conf"
}

master_credentials() { # MASTER FOLDER: what the first master issues or copies for it
  local o=$2 t
  cp "$pki"/{ca,front-proxy-ca,service-signer,admin}.{crt,key} "$pki/admin.kubeconfig" "$pki/$1"/{master.server,openshift-master}.* "$o/"
  cp "$pki/ca.crt" "$o/ca-bundle.crt"; cp "$pki/ca.crt" "$o/client-ca-bundle.crt"
  cp "$pki/sa.key" "$o/serviceaccounts.private.key"; cp "$pki/sa.pub" "$o/serviceaccounts.public.key"
  for t in crt key; do
    cp "$pki/front-proxy.$t" "$o/aggregator-front-proxy.$t"
    cp "$pki/proxy-client.$t" "$o/master.proxy-client.$t"
    cp "$pki/kubelet-client.$t" "$o/master.kubelet-client.$t"
  done
  sed -i "s/:8443/:$api/" "$o"/*.kubeconfig
  chmod 600 "$o"/*.key "$o"/*.kubeconfig
}
first_master() { # FOLDER: what only its /etc/origin has
  local m g t
  cp "$pki/ca.srl" "$1/master/ca.serial.txt"
  cp "$pki/master-0"/etcd.server.* "$1/master/"
  for m in "${masters[@]:1}"; do
    g=$1/generated-configs/master-$m.$domain
    install -d -m 700 "$g"
    master_credentials "$m" "$g"
    pack "$g"
  done
  for t in logging service-catalog; do mkdir -p "$1/$t"; cp "$pki/$t-ca.crt" "$1/$t/ca.crt"; install -m 600 "$pki/$t-ca.key" "$1/$t/ca.key"; done
  echo 01 | tee "$1/logging/ca.serial.txt" >"$1/service-catalog/apiserver.serial.txt"
}
ansible_facts() { # MASTER
  local f=$1.$domain
  install -D -m 600 /dev/stdin "$target/$1/etc/ansible/facts.d/openshift.fact" <<X
{"common": {"hostname": "$f", "ip": "${ip[$1]}"}, "master": {"api_port": "$api", "cluster_hostname": "lb-0.$domain", "loopback_api_url": "https://$f:$api"}}
X
}

master() {
  local m=$1 d=$target/$1 i=${ip[$1]} f=$1.$domain o=$target/$1/etc/origin/master file t
  mkdir -p "$o/named_certificates" "$d"/etc/origin/{node/pods,cloudprovider} "$d"/etc/containers/registries.d \
    "$d"/usr/libexec/kubernetes/kubelet-plugins "$d"/var/lib/origin "$d"/etc/systemd/system \
    "$d"/root/.kube "$d"/etc/dnsmasq.d "$d"/etc/cni/net.d "$d"/usr/local/{bin,lib,sbin} "$d"/etc/profile.d
  chmod 700 "$o"
  case " ${members[*]} " in *" $m "*) etcd "$m"; etcd_pod "$m" ;; esac
  master_credentials "$m" "$o"
  [ "$m" != master-0 ] || first_master "$d/etc/origin"
  cp "$pki/$m"/master.etcd-client.* "$o/"
  cp "$pki/etcd-ca/ca.crt" "$o/master.etcd-ca.crt"
  for file in root/.kube/config etc/origin/node/{bootstrap,node}.kubeconfig; do cp "$o/admin.kubeconfig" "$d/$file"; done
  ansible_facts "$m"
  # what the vendor's list names and the lab's components do not read
  for t in openshift-router registry; do cp "$pki/admin.crt" "$o/$t.crt"; cp "$pki/admin.key" "$o/$t.key"; done
  echo '{"kind":"Policy","apiVersion":"v1"}' | tee "$o/policy.json" >"$o/scheduler.json"
  # the controllers of 3.11 want a volume in it
  cat >"$o/recycler_pod.yaml" <<'X'
apiVersion: v1
kind: Pod
metadata: {name: recyler-pod, namespace: openshift-infra}
spec:
  restartPolicy: Never
  containers: [{name: recycler, image: "localhost:5000/lab/pod:v1", volumeMounts: [{name: vol, mountPath: /scrub}]}]
  volumes: [{name: vol}]
X
  echo 'developer:$apr1$lab$Zm9vYmFyYmF6cXV4cXV1eA' >"$o/htpasswd"
  # 3.11 starts with lengths that its ciphers take; openshift-ansible's are of 32 characters
  printf 'apiVersion: v1\nkind: SessionSecrets\nsecrets:\n- authentication: %s\n  encryption: %s\n' LABCANARYsessionauthentication00 LABCANARYsessionencryption000000 >"$o/session-secrets.yaml"
  find "$o" \( -name '*.key' -o -name '*.kubeconfig' -o -name htpasswd -o -name session-secrets.yaml \) -exec chmod 600 {} +
  cat >"$o/master.env" <<X
# Proxy and logging of the master's static pods
DEBUG_LOGLEVEL=1
NO_PROXY=.cluster.local,.svc,localhost,$(list '%s%s%.0s' "${masters[@]}"),172.30.0.1
X
  "$here/master-config.sh" "$f" "$i" "lb-0.$domain" "${members[@]/%/.$domain}" | sed "s/:8443/:$api/" >"$o/master-config.yaml"
  ! has own-address || sed -i "s/bindAddress: 0.0.0.0:$api/bindAddress: $i:$api/" "$o/master-config.yaml"
  {
    pod master-api api
    printf '  containers:\n  - name: api\n'
    component api ''
    cat <<X
    livenessProbe:
      httpGet:
        scheme: HTTPS
        port: $api
        path: healthz
      initialDelaySeconds: 45
      timeoutSeconds: 10
    readinessProbe:
      httpGet:
        scheme: HTTPS
        port: $api
        path: healthz/ready
      initialDelaySeconds: 10
      timeoutSeconds: 10
X
    mounts master-config=/etc/origin/master/ master-cloud-provider=/etc/origin/cloudprovider/ master-data=/var/lib/origin/ master-pki=/etc/pki host-localtime=/etc/localtime
  } >"$d/etc/origin/node/pods/apiserver.yaml"
  {
    pod master-controllers controllers
    printf '  containers:\n  - name: controllers\n'
    component controllers '--listen=https://0.0.0.0:8444 '
    cat <<'X'
    livenessProbe:
      httpGet:
        scheme: HTTPS
        port: 8444
        path: healthz
X
    mounts master-config=/etc/origin/master/ master-cloud-provider=/etc/origin/cloudprovider/ signature-import=/etc/containers/registries.d/ \
      kubelet-plugins=/usr/libexec/kubernetes/kubelet-plugins master-pki=/etc/pki host-localtime=/etc/localtime
  } >"$d/etc/origin/node/pods/controller.yaml"
  node "$m" master
  flannel "$m"
  for file in oc master-exec master-logs master-restart; do install -m 755 "$here/files/$file" "$d/usr/local/bin/$file"; done
  install -m 644 "$here/files/lab-container" "$d/usr/local/lib/lab-container"
}

worker() {
  local d=$target/$1
  flannel "$1"
  case " ${LAB_KUBELETS-} " in *" $1 "*) ;; *) docker_unit "$1" <<<"ExecStart=/bin/sleep infinity"; return ;; esac
  mkdir -p "$d"/etc/{origin/node/pods,dnsmasq.d,cni/net.d} "$d"/var/lib/origin "$d"/usr/local/sbin
  sed "s/:8443/:$api/" "$pki/node-bootstrapper.kubeconfig" >"$d/etc/origin/node/bootstrap.kubeconfig"
  # as a kubelet writes it after its bootstrap
  sed -E 's#(client-(certificate|key))-data: .*#\1: /etc/origin/node/certificates/kubelet-client-current.pem#' \
    "$d/etc/origin/node/bootstrap.kubeconfig" >"$d/etc/origin/node/node.kubeconfig"
  node "$1" node
}

node() { # HOST ROLE: a kubelet, under the node service's name
  local d=$target/$1 n=$target/$1/etc/origin/node kind group=$2
  cp "$pki/ca.crt" "$n/client-ca.crt"; cp "$pki/ca.crt" "$n/ca.crt"
  cp "$pki/etcd-ca/ca.crt" "$n/flannel.etcd-ca.crt"; cp "$pki/$1"/flannel.etcd-client.{crt,key} "$n/"
  # The pairs that its CSRs would have brought. Without them, the kubelet files these CSRs.
  cp -r "$pki/kubelets/$(called "$1")" "$n/certificates"
  chmod 600 "$n"/*.key "$n"/*.kubeconfig "$n"/certificates/*
  for kind in client server; do
    ln -s "/etc/origin/node/certificates/$(basename "$n/certificates/kubelet-$kind"-*.pem)" "$n/certificates/kubelet-$kind-current.pem"
  done
  case $1 in infra-*) group=infra ;; node-*) group=compute ;; esac
  cat >"$d/etc/sysconfig/origin-node" <<X
OPTIONS=
DEBUG_LOGLEVEL=1
KUBECONFIG=/etc/origin/node/bootstrap.kubeconfig
BOOTSTRAP_CONFIG_NAME=node-config-$group
NO_PROXY=.cluster.local,.svc,$1.$domain,172.30.0.0/16,10.128.0.0/14
X
  printf 'server=/cluster.local/172.30.0.1\n' | tee "$d/etc/dnsmasq.d/origin-dns.conf" >"$n/node-dnsmasq.conf"
  printf 'server=192.168.55.1\n' >"$d/etc/dnsmasq.d/origin-upstream-dns.conf"
  printf 'conf-dir=/etc/dnsmasq.d\n' >"$d/etc/dnsmasq.conf"
  printf 'nameserver 192.168.55.1\n' >"$n/resolv.conf"
  printf '*filter\n:INPUT ACCEPT [0:0]\nCOMMIT\n' >"$d/etc/sysconfig/iptables"
  printf 'OPTIONS="--selinux-enabled --signature-verification=False"\n' >"$d/etc/sysconfig/docker"
  printf 'DOCKER_NETWORK_OPTIONS=" --mtu=1450"\n' >"$d/etc/sysconfig/docker-network"
  printf 'DOCKER_STORAGE_OPTIONS="--storage-driver overlay2"\n' >"$d/etc/sysconfig/docker-storage"
  printf 'STORAGE_DRIVER=overlay2\n' | tee "$d/etc/sysconfig/docker-storage-setup" >"$d/etc/sysconfig/docker-storage-setup.rpmnew"
  cat >"$n/node-config.yaml" <<'X'
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
staticPodPath: /etc/origin/node/pods
authentication: {anonymous: {enabled: false}, x509: {clientCAFile: /etc/origin/node/client-ca.crt}, webhook: {enabled: true}}
authorization: {mode: Webhook}
rotateCertificates: true
serverTLSBootstrap: true
featureGates: {RotateKubeletServerCertificate: true}
cgroupDriver: cgroupfs
failSwapOn: false
makeIPTablesUtilChains: false
clusterDomain: cluster.local
# the lab has no cluster DNS: a pod's own loopback refuses a lookup at once
clusterDNS: [127.0.0.1]
evictionHard: {nodefs.available: "1%", imagefs.available: "1%", memory.available: 50Mi}
imageGCHighThresholdPercent: 100
registerWithTaints: []
fileCheckFrequency: 20s
nodeStatusUpdateFrequency: 10s
# the hosts see each other's groups: every kubelet would try to clear up after all others
cgroupsPerQOS: false
enforceNodeAllocatable: []
X
  runtime "$1"
  install -m 755 "$here/files/lab-node-pre" "$here/files/lab-kubelet" "$d/usr/local/sbin/"
  cat >"$d/etc/systemd/system/origin-node.service" <<X
[Unit]
Description=OpenShift Node
After=docker.service network.target
Wants=docker.service
[Service]
EnvironmentFile=/etc/sysconfig/origin-node
ExecStartPre=/usr/local/sbin/lab-node-pre
ExecStart=/usr/local/sbin/lab-kubelet --config=/etc/origin/node/node-config.yaml --kubeconfig=/etc/origin/node/node.kubeconfig --bootstrap-kubeconfig=/etc/origin/node/bootstrap.kubeconfig --cert-dir=/etc/origin/node/certificates --root-dir=/var/lib/origin/openshift.local.volumes --container-runtime=docker --pod-infra-container-image=localhost:5000/lab/pod:v1 --network-plugin=cni --cni-bin-dir=/usr/lib/cni --node-labels=openshift.io/role=$2 --v=1
KillMode=process
Restart=always
RestartSec=5s
[Install]
WantedBy=multi-user.target
X
  enable "$d" /etc/systemd/system/origin-node.service
}

source "$here/aged.sh"
for h in "${hosts[@]}"; do
  common "$h"
  case $h in
    master-*) master "$h" ;;
    etcd-*) etcd "$h"; etcd_service "$h" ;;
    lb-*) balancer "$h" ;;
    node-* | infra-*) worker "$h" ;;
  esac
  ! has aged || aged "$h"
done
