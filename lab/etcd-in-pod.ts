/** Changes a running lab, so that its masters have etcd and etcdctl only in the pod, as on Atomic Host. */
import { clientUrl, memberCertificateOptions } from "../providers/cluster/etcd/shell.ts";
import { etcdHostsIn, isMasterName } from "./cluster.ts";
import { runInHost, waitForLab } from "./hosts.ts";
import { currentLabHosts } from "./new-machine.ts";
import { savedOptions } from "./stack.ts";

/** The pod mounts this folder, which stands in for its image. It is not in the hosts' PATH. */
export const podProgramsFolder = "/opt/lab-etcd";

export async function keepEtcdOnlyInPods(): Promise<void> {
  const [hosts, { shape = [] }] = [await currentLabHosts(), savedOptions()];
  const move = `mkdir $1; cp /usr/bin/etcd /usr/bin/etcdctl $1
umount --lazy /usr/bin/etcd /usr/bin/etcdctl || true; rm /usr/bin/etcd /usr/bin/etcdctl
cd /etc/origin/node/pods; sed "s|path: /usr/bin$|path: $1|" etcd.yaml >.new; mv .new etcd.yaml`;
  const check = `master-exec etcd etcd env ETCDCTL_API=3 etcdctl ${memberCertificateOptions} --endpoints "$1" endpoint health 2>&1`;
  for (const host of etcdHostsIn(hosts, shape).filter(isMasterName)) {
    await runInHost(host, move, podProgramsFolder);
    await waitForLab(`the new etcd pod on ${host} is healthy`, async () =>
      (await runInHost(host, check, clientUrl(hosts[host] ?? ""))).includes("is healthy"),
    );
  }
}
