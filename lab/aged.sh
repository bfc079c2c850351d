# Sourced by hosts.sh for the shape `aged`: what years of manual work have changed in a freshly installed host's tree.

aged() {
  local d=$target/$1 o=$target/$1/etc/origin/master pods=$target/$1/etc/origin/node/pods
  echo template | md5sum | cut -d' ' -f1 >"$d/etc/machine-id"
  echo "$LAB_FLOATING lb-0.$domain" >>"$d/etc/hosts"
  case $1 in master-*) aged_master "$1" ;; esac
  # Repairs of the first master that nobody has undone.
  case $1 in
    master-0) mkdir "$pods/disabled"; mv "$pods/controller.yaml" "$pods/disabled/" ;;
    master-2) sed -i "\|- https://master-0.$domain:2379|d" "$o/master-config.yaml" ;;
    master-3) sed -i '/server  *master0 /s/$/ disabled/' "$d/etc/haproxy/haproxy.cfg" ;;
    node-0) sed -i "s|https://master-0.$domain:2379,||" "$d/etc/sysconfig/flanneld" ;;
  esac
}

aged_master() {
  firmware "$1"
  floating_address "$1"
  etcd_folders
  audit_logs
  encryption "$1"
  logins "$1"
  stray_credentials "$1"
}

secret() { install -D -m 600 /dev/stdin "$1"; }
host_mount() { # NAME PATH MANIFEST…
  mkdir -p "$d$2"
  sed -i -e "s|^    volumeMounts:|&\n    - mountPath: $2\n      name: $1|" \
    -e "s|^  volumes:|&\n  - name: $1\n    hostPath:\n      path: $2|" "${@:3}"
}

firmware() {
  echo "$1" | md5sum | sed -E 's/(.{8})(.{4})(.{4})(.{4})(.{12}).*/\1-\2-\3-\4-\5/' | secret "$d/var/lib/lab/product_uuid"
  install -m 755 "$here/files/lab-dmi" "$d/usr/local/sbin/"
  cat >"$d/etc/systemd/system/lab-dmi.service" <<'X'
[Unit]
Description=The machine's own product UUID (lab)
Before=ssh.service containerd.service origin-node.service
[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=/usr/local/sbin/lab-dmi
X
  enable "$d" /etc/systemd/system/lab-dmi.service
}

floating_address() {
  local m
  balancer "$1"
  sed -i "s/bind \*:$api/bind *:443/" "$d/etc/haproxy/haproxy.cfg"
  sed -i "s/\(lb-0.$domain\):$api/\1:443/" "$o"/{master-config.yaml,admin.kubeconfig} "$d"/{root/.kube/config,etc/origin/node/{bootstrap,node}.kubeconfig}
  mkdir "$d/etc/keepalived"
  cat >"$d/etc/keepalived/keepalived.conf" <<X
vrrp_instance api {
  interface eth0
  virtual_router_id 55
  priority $((200 - 10 * ${1#master-}))
  unicast_src_ip ${ip[$1]}
  unicast_peer {
$(for m in "${masters[@]}"; do [ "$m" = "$1" ] || echo "    ${ip[$m]}"; done)
  }
  virtual_ipaddress {
    $LAB_FLOATING/24
  }
}
X
  enable "$d" /lib/systemd/system/keepalived.service
}

# etcd creates its WAL folder by renaming another, so that folder cannot be the mount point itself.
etcd_folders() {
  sed -i -e 's|^ETCD_DATA_DIR=.*|ETCD_DATA_DIR=/var/lib/etcd/restored/|' \
    -e 's|^#ETCD_WAL_DIR=.*|ETCD_WAL_DIR="/var/lib/etcd-wal/wal"|' "$d/etc/etcd/etcd.conf"
  host_mount wal /var/lib/etcd-wal "$pods/etcd.yaml"
}

audit_logs() {
  local name
  cat >>"$o/master-config.yaml" <<'X'
auditConfig:
  auditFilePath: /var/lib/origin/audit/api.log
  enabled: true
  maximumFileSizeMegabytes: 500
  maximumRetainedFiles: 5
X
  for name in api.log api-2021-03-04T05-06-07.890.log api-2022-11-12T13-14-15.160.log; do
    head -c 1M /dev/urandom | base64 | secret "$d/var/lib/origin/audit/$name"
  done
}

# A key rotation that never got beyond the first master, which writes Secrets that no other master can read.
encryption() {
  local key keys=(key1)
  [ "$1" != master-0 ] || keys=(key2 key1)
  sed -i 's|^  apiServerArguments:|&\n    experimental-encryption-provider-config:\n    - /etc/origin/master/encryption-config.yaml|' "$o/master-config.yaml"
  secret "$o/encryption-config.yaml" <<X
kind: EncryptionConfig
apiVersion: v1
resources:
- resources:
  - secrets
  providers:
  - aescbc:
      keys:
$(for key in "${keys[@]}"; do printf '      - name: %s\n        secret: %s\n' "$key" "LABCANARY${key}000000000000000000000000000000="; done)
  - identity: {}
X
}

logins() {
  sed -i -e 's|^      bindPassword:.*|      bindPassword:\n        file: /opt/site/ldap-password|' \
    -e '/^  identityProviders:/r /dev/stdin' "$o/master-config.yaml" <<'X'
  - challenge: true
    login: true
    mappingMethod: claim
    name: staff
    provider:
      apiVersion: v1
      file: /etc/origin/master/htpasswd
      kind: HTPasswdPasswordIdentityProvider
X
  printf LABCANARYbindpassword | secret "$d/opt/site/ldap-password"
  host_mount site /opt/site "$pods"/{apiserver,controller}.yaml
  [ "$1" != master-0 ] || printf '%s:$apr1$lab$LABCANARYhashofpasswor\n' alice bob >>"$o/htpasswd"
}

# Calico's installer and Ansible leave these behind.
stray_credentials() {
  secret "$d/etc/cni/net.d/calico-tls/etcd-key" <"$o/master.etcd-client.key"
  secret "$d/etc/cni/net.d/calico-kubeconfig" <<X
apiVersion: v1
kind: Config
clusters:
- name: local
  cluster:
    server: https://[172.30.0.1]:443
    certificate-authority-data: $(base64 -w0 "$pki/ca.crt")
users:
- name: calico
  user:
    token: LABCANARYcalicotoken
contexts:
- name: calico
  context: {cluster: local, user: calico}
current-context: calico
X
  sed -i 's/"master": {/&"session_auth_secrets": ["LABCANARYsessionauthentication00"], /' "$d/etc/ansible/facts.d/openshift.fact"
  [ "$1" != master-0 ] || printf '[OSEv3:vars]\noreg_auth_password=LABCANARYregistry\n' | secret "$d/etc/ansible/hosts"
}
