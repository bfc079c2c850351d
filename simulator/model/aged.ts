/** What years of manual changes have done to a cluster. Most of them were made on the first master only. */
import { masterPaths } from "../../providers/cluster/paths.ts";
import { Cluster } from "./cluster.ts";
import { masterDeviations } from "./deviations.ts";
import { addEncryptionKeys, addUser } from "./encryption.ts";
import { installKeepalived } from "./floating-address.ts";
import { site } from "./install.ts";

const auditConfig = `auditConfig:
  auditFilePath: /var/lib/origin/audit/api.log
  webHookKubeConfig: /opt/audit/webhook.kubeconfig
`;

/** Call it after the first `up`, as `masterDeviations` requires. */
export function ageCluster(cluster: Cluster): void {
  const first = cluster.machine(site.master(0).name);
  for (const master of cluster.servingMasters) {
    cluster.edit(
      master,
      masterPaths.etcdConf,
      (text) => `${text}ETCD_DATA_DIR=/var/lib/etcd/restored\nETCD_WAL_DIR=/var/lib/etcd/wal\n`,
    );
    cluster.edit(master, masterPaths.masterConfig, (text) => text + auditConfig);
    addUser(cluster, master, "admin");
    addEncryptionKeys(cluster, master, master === first ? ["key1", "key2"] : ["key1"]);
  }
  addUser(cluster, first, "alice");
  installKeepalived(cluster);
  for (const deviate of Object.values(masterDeviations)) deviate(cluster, first);
}
