#!/bin/bash
# The one small image of the static pods: busybox, libc for Debian's etcd, pause, and the `openshift` wrapper. The large
# binaries come in by hostPath. TARGET becomes the read-only storage of the registry that runs on every host with a kubelet.
# usage: pod-image.sh TARGET ROOTFS HOST_IMAGE   (TARGET appears whole or not at all)
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
target=$1 rootfs=$2 host_image=$3 part=$1.part
rm -rf --one-file-system "$part"
fs=$part/fs
mkdir -p "$fs"/{bin,usr/bin,lib64,lib/x86_64-linux-gnu,etc,tmp,var,proc,sys,dev}
cp "$rootfs/bin/busybox" "$fs/bin/"
cp "$rootfs/bin/bash" "$fs/bin/"
for applet in sh sleep cat ls ps kill env wget nc pidof awk sed tr dirname date mkdir rm tar true; do ln -sf busybox "$fs/bin/$applet"; done
cp -L "$rootfs/lib64/ld-linux-x86-64.so.2" "$fs/lib64/"
cp -L "$rootfs"/lib/x86_64-linux-gnu/{libc,libpthread,libresolv,libdl,libtinfo}.so.* "$fs/lib/x86_64-linux-gnu/"
install -m 755 "$here/files/openshift" "$fs/usr/bin/openshift"
gcc -Os -static -s -o "$fs/pause" "$here/files/pause.c"
# a dozen programs share two processors: threads that look for work, and collections of garbage, would take half of them
tar -C "$fs" -c . | podman import -c 'ENTRYPOINT ["/pause"]' -c 'ENV PATH=/usr/bin:/bin:/usr/host/bin' \
  -c 'ENV GOMAXPROCS=1' -c 'ENV GOGC=400' - localhost:5000/lab/pod:v1 >/dev/null 2>&1
podman save --format docker-archive -o "$part/pod.tar" localhost:5000/lab/pod:v1 >/dev/null 2>&1
cat >"$part/registry.yml" <<'X'
version: 0.1
log: {level: error, accesslog: {disabled: true}}
http: {addr: "127.0.0.1:5000"}
storage:
  filesystem: {rootdirectory: /opt/img}
  maintenance: {uploadpurging: {enabled: false}}
X
# node and sandbox are the images of the SDN's stand-in
podman --runtime runc run --rm --privileged --network none --ulimit nofile=1024:4096 --ulimit nproc=4096:4096 \
  -v "$part:/opt/img" "$host_image" sh -ec '
    docker-registry serve /opt/img/registry.yml &
    dockerd --storage-driver=vfs --bridge=none --iptables=false --ip-forward=false --oom-score-adjust=0 &
    timeout 60 sh -c "until docker version && curl -s localhost:5000; do sleep 0.1; done" >/dev/null 2>&1
    docker load -i /opt/img/pod.tar
    for name in pod node sandbox; do
      docker tag localhost:5000/lab/pod:v1 localhost:5000/lab/$name:v1
      docker push localhost:5000/lab/$name:v1
    done'
rm -rf --one-file-system "$fs" "$part/pod.tar"
mv -T "$part" "$target"
