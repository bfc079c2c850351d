import assert from "node:assert/strict";
import { test } from "node:test";
import { etcdctlCommand } from "../../../providers/cluster/etcd/command.ts";
import { Refusal } from "../../../providers/formats/text/refusal.ts";

const endpoint = "https://192.168.55.12:2379";
const v3 = `--cert /etc/etcd/peer.crt --key /etc/etcd/peer.key --cacert /etc/etcd/ca.crt --endpoints ${endpoint}`;
const v2 = `--cert-file /etc/etcd/peer.crt --key-file /etc/etcd/peer.key --ca-file /etc/etcd/ca.crt --endpoints ${endpoint}`;

test("builds one command line for each way of running etcdctl", () => {
  assert.equal(etcdctlCommand("host", 3, ["member", "list"], { endpoint }), `ETCDCTL_API=3 etcdctl ${v3} member list`);
  assert.equal(
    etcdctlCommand("master-exec", 2, ["cluster-health"], { endpoint }),
    `/usr/local/bin/master-exec etcd etcd env ETCDCTL_API=2 etcdctl ${v2} cluster-health`,
  );
  assert.equal(
    etcdctlCommand("oc-exec", 3, ["endpoint", "health"], { endpoint, pod: "master-etcd-master-1.example.com" }),
    `KUBECONFIG=/etc/origin/master/admin.kubeconfig HOME=/proc/self oc exec master-etcd-master-1.example.com -n kube-system -c etcd -- env ETCDCTL_API=3 etcdctl ${v3} endpoint health`,
  );
});

test("omits the certificates if there is no endpoint", () => {
  assert.equal(
    etcdctlCommand("host", 3, ["snapshot", "status", "-w", "json", "/var/lib/etcd/a.db"]),
    "ETCDCTL_API=3 etcdctl snapshot status -w json /var/lib/etcd/a.db",
  );
});

test("quotes every argument", () => {
  const line = etcdctlCommand("host", 2, ["ls", "/a b; rm -rf /", "$(id)"], { endpoint: "https://a:1 'b" });
  assert.match(line, / --endpoints 'https:\/\/a:1 '\\''b' ls '\/a b; rm -rf \/' '\$\(id\)'$/);
});

test("oc exec requires a pod name that is not empty and not an option", () => {
  for (const place of [{}, { pod: "" }, { pod: "--as=root" }, { pod: "a b" }])
    assert.throws(() => etcdctlCommand("oc-exec", 3, ["version"], place), Refusal);
});
