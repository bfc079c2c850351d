# The lab's OpenShift SDN. Like the real pod, it has no readiness probe, deletes its CNI file when it starts and when it
# ends, and writes the file once its network works: here, after the seconds in the host's /run/lab-sdn/delay.
# It carries no traffic, and the Node is Ready without it.
apiVersion: v1
kind: Namespace
metadata: { name: openshift-sdn }
---
apiVersion: apps/v1
kind: DaemonSet
metadata: { name: sdn, namespace: openshift-sdn }
spec:
  selector: { matchLabels: { app: sdn } }
  template:
    metadata: { labels: { app: sdn } }
    spec:
      hostNetwork: true
      automountServiceAccountToken: false
      tolerations: [{ operator: Exists }]
      containers:
        - name: sdn
          image: localhost:5000/lab/node:v1
          imagePullPolicy: Never
          command: [/bin/bash, -c]
          args:
            - |
              file=/cni/80-openshift-network.conf
              trap 'rm -f $file; exit 0' TERM
              rm -f $file
              read -r delay </lab/delay
              sleep "${delay:-0}" & wait
              [ ! -e /pods/apiserver.yaml ] || echo "the API is on" >>/lab/log
              echo "the network works" >>/lab/log
              echo '{"cniVersion": "0.2.0", "name": "openshift-sdn", "type": "openshift-sdn"}' >$file
              while :; do sleep 3600 & wait; done
          volumeMounts:
            - { name: cni, mountPath: /cni }
            - { name: lab, mountPath: /lab }
            - { name: pods, mountPath: /pods, readOnly: true }
      volumes:
        - { name: cni, hostPath: { path: /etc/cni/net.d } }
        - { name: lab, hostPath: { path: /run/lab-sdn, type: DirectoryOrCreate } }
        - { name: pods, hostPath: { path: /etc/origin/node/pods } }
