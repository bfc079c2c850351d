#!/bin/bash
# Keys and certificates of the lab, made once a machine for every host it may have: OpenShift's CA and etcd's CA, both with the
# serial files that openshift-ansible keeps, certificates a master needs, kubeconfigs, an ssh key and host keys.
# hosts.sh gives a cluster only what belongs to its own hosts.
# usage: pki.sh FOLDER HOST=ADDRESS…   (FOLDER appears whole or not at all)
set -euo pipefail
target=$1 part=$1.part
shift
rm -rf --one-file-system "$part"
mkdir -p "$part"
cd "$part"
declare -A ip
hosts=() masters=() members=() workers=()
for pair in "$@"; do
  name=${pair%%=*} ip[${pair%%=*}]=${pair#*=}
  hosts+=("$name")
  case $name in master-*) masters+=("$name") members+=("$name") ;; etcd-*) members+=("$name") ;; esac
  case $name in node-* | infra-*) workers+=("$name") ;; esac
done
domain=example.com now=$(date +%s)

# Like those of `oc adm ca`, OpenShift's keys are in PKCS #1, and its certificates have no key identifiers.
key() { openssl genrsa -traditional -out "$1" 2048; }
extensions() { printf '%s\n' subjectKeyIdentifier=none authorityKeyIdentifier=none "$@"; }
ca() { # FILE NAME
  key "$1.key"
  openssl req -new -key "$1.key" -subj "/CN=$2" | openssl x509 -req -key "$1.key" -set_serial 1 -days 1825 -out "$1.crt" \
    -extfile <(extensions keyUsage=critical,digitalSignature,keyEncipherment,keyCertSign basicConstraints=critical,CA:TRUE)
  echo 01 >"$1.srl"
}
sign() { # FILE CA SUBJECT DAYS EKU [SAN]
  openssl req -new -key "$1.key" -subj "$3" | openssl x509 -req -CA "$2.crt" -CAkey "$2.key" -CAserial "$2.srl" -days "$4" -out "$1.crt" \
    -extfile <(extensions keyUsage=critical,digitalSignature,keyEncipherment "extendedKeyUsage=$5" basicConstraints=critical,CA:FALSE "${6:+subjectAltName=$6}")
}
client_cert() { key "$1.key"; sign "$1" "$2" "$3" 730 clientAuth; } # FILE CA SUBJECT
server_cert() { # FILE NAME…: the first name in sorted order is the CN, addresses are repeated as DNS names, and the CA is appended
  local file=$1 sorted name names="" repeated="" addresses=""
  shift
  mapfile -t sorted < <(printf '%s\n' "$@" | LC_ALL=C sort -u)
  for name in "${sorted[@]}"; do
    case $name in *[!0-9.]*) names+=",DNS:$name" ;; *) repeated+=",DNS:$name" addresses+=",IP:$name" ;; esac
  done
  key "$file.key"
  sign "$file" ca "/CN=${sorted[0]}" 730 serverAuth "${names#,}$repeated$addresses"
  cat ca.crt >>"$file.crt"
}
kubelet_pairs() { # FOLDER NODE ADDRESS: as a kubelet stores them, each certificate in one file with its EC key
  local kind
  mkdir -p "$1"
  for kind in client server; do openssl ecparam -name prime256v1 -genkey -noout -out "$1/$kind.key"; done
  sign "$1/client" ca "/O=system:nodes/CN=system:node:$2" 365 clientAuth
  sign "$1/server" ca "/O=system:nodes/CN=system:node:$2" 365 serverAuth "DNS:$2,IP:$3"
  for kind in client server; do
    cat "$1/$kind.crt" "$1/$kind.key" >"$1/kubelet-$kind-$(date -u -d "@$now" +%F-%H-%M-%S).pem"
    rm "$1/$kind.crt" "$1/$kind.key"
  done
}
kubeconfig() { # FILE USER HOST: for the pair FILE.crt and FILE.key. Every entry is named after the server.
  local cluster=${3//./-}:8443
  cat >"$1.kubeconfig" <<X
apiVersion: v1
clusters:
- cluster:
    certificate-authority-data: $(base64 -w0 ca.crt)
    server: https://$3:8443
  name: $cluster
contexts:
- context:
    cluster: $cluster
    namespace: default
    user: $2/$cluster
  name: default/$cluster/$2
current-context: default/$cluster/$2
kind: Config
preferences: {}
users:
- name: $2/$cluster
  user:
    client-certificate-data: $(base64 -w0 "$1.crt")
    client-key-data: $(base64 -w0 "$1.key")
X
}

ca ca "openshift-signer@$now"
ca front-proxy-ca "openshift-signer@$((now + 1))"
ca service-signer "openshift-service-serving-signer@$now"
ca logging-ca logging-signer-test
ca service-catalog-ca service-catalog-signer
key sa.key
openssl rsa -in sa.key -pubout -out sa.pub

# etcd's CA in openshift-ansible's layout: openssl ca with index.txt and serial, and what it signed in generated_certs
mkdir -p etcd-ca/{certs,crl,fragments} generated_certs
touch etcd-ca/index.txt
echo 01 >etcd-ca/serial
leaf_section() { # NAME EKU
  printf '%s\n' "[ etcd_v3_ca_$1 ]" "basicConstraints = critical,CA:FALSE" "keyUsage = digitalSignature,keyEncipherment" \
    "extendedKeyUsage = $2" "subjectKeyIdentifier = hash" "authorityKeyIdentifier = keyid,issuer:always"
}
# As on a stock host, the default CA is the system's, so signing needs `-name etcd_ca`. No command can load the file without $SAN.
cat >etcd-ca/openssl.cnf <<X
# /etc/etcd/ca/openssl.cnf
[ ca ]
default_ca = CA_default
[ CA_default ]
private_key = /etc/pki/CA/private/cakey.pem
[ policy_anything ]
organizationName = optional
commonName = supplied
[ req ]
default_bits = 2048
default_md = sha256
distinguished_name = req_distinguished_name
[ req_distinguished_name ]
[ etcd_ca ]
dir = /etc/etcd/ca
certificate = /etc/etcd/ca/ca.crt
private_key = /etc/etcd/ca/ca.key
serial = /etc/etcd/ca/serial
database = /etc/etcd/ca/index.txt
new_certs_dir = /etc/etcd/ca/certs
crl_dir = /etc/etcd/ca/crl
default_md = sha256
default_days = 1825
policy = policy_anything
unique_subject = no
copy_extensions = copy
x509_extensions = etcd_v3_ca_client
[ etcd_v3_req ]
basicConstraints = critical,CA:FALSE
keyUsage = digitalSignature,keyEncipherment
subjectAltName = \${ENV::SAN}
[ etcd_v3_ca_self ]
basicConstraints = critical,CA:TRUE,pathlen:0
keyUsage = critical,digitalSignature,keyEncipherment,keyCertSign
subjectKeyIdentifier = hash
authorityKeyIdentifier = keyid,issuer
$(leaf_section peer clientAuth,serverAuth)
$(leaf_section server serverAuth,clientAuth)
$(leaf_section client clientAuth)
X
sed "s#/etc/etcd/ca#$PWD/etcd-ca#" etcd-ca/openssl.cnf >signing.cnf
SAN=etcd-signer openssl req -x509 -new -nodes -config signing.cnf -extensions etcd_v3_ca_self -days 1825 \
  -subj "/CN=etcd-signer@$now" -keyout etcd-ca/ca.key -out etcd-ca/ca.crt
etcd_cert() { # FILE HOST peer|server|client
  local -x SAN=IP:${ip[$2]},DNS:$2.$domain
  mkdir -p "$(dirname "$1")"
  openssl req -new -nodes -config signing.cnf -reqexts etcd_v3_req -subj "/CN=$2.$domain" -keyout "$1.key" -out "$1.csr"
  openssl ca -batch -config signing.cnf -name etcd_ca -extensions "etcd_v3_ca_$3" -in "$1.csr" -out "$1.crt"
}

# Several groups are one multi-valued RDN, as Go encodes them.
client_cert admin ca "/O=system:cluster-admins+O=system:masters/CN=system:admin"
client_cert kubelet-client ca "/O=system:node-admins/CN=system:openshift-node-admin"
client_cert front-proxy front-proxy-ca "/CN=aggregator-front-proxy"
client_cert proxy-client ca "/CN=system:master-proxy"
kubeconfig admin system:admin "lb-0.$domain"
cluster_names=("lb-0.$domain" 172.30.0.1 {kubernetes,openshift}{,.default,.default.svc,.default.svc.cluster.local})
for m in "${members[@]}"; do
  for kind in server peer; do etcd_cert "generated_certs/etcd-$m.$domain/$kind" "$m" $kind; done
done
for m in "${masters[@]}"; do
  i=${ip[$m]} f=$m.$domain
  etcd_cert "$m/master.etcd-client" "$m" client
  server_cert "$m/master.server" "$f" "$i" "${cluster_names[@]}"
  [ "$m" != master-0 ] || server_cert "$m/etcd.server" "$f" "$i" "${cluster_names[@]}"
  client_cert "$m/openshift-master" ca "/O=system:masters+O=system:openshift-master/CN=system:openshift-master"
  kubeconfig "$m/openshift-master" system:openshift-master "$f"
  # for a Node of the name without the domain
  kubelet_pairs "kubelets/$m" "$m" "$i"
done
for h in "${masters[@]}" "${workers[@]}"; do
  etcd_cert "$h/flannel.etcd-client" "$h" client
  kubelet_pairs "kubelets/$h.$domain" "$h.$domain" "${ip[$h]}"
done
client_cert node-bootstrapper ca /CN=node-bootstrapper
kubeconfig node-bootstrapper node-bootstrapper "lb-0.$domain"
server_cert router "*.apps.$domain"
ssh-keygen -q -t ed25519 -N '' -C lab -f id_ed25519
for h in "${hosts[@]}"; do ssh-keygen -q -t ed25519 -N '' -C "root@$h" -f "hostkey-$h"; done
rm signing.cnf
mv -T "$part" "$target"
