/** The paths, static pod manifests, systemd units and ports of OpenShift 3.11. */

const [masterFolder, nodeFolder, etcdFolder] = ["/etc/origin/master", "/etc/origin/node", "/etc/etcd"] as const;

export const masterPaths = {
  masterFolder,
  masterConfig: `${masterFolder}/master-config.yaml`,
  masterEnv: `${masterFolder}/master.env`,
  masterCa: `${masterFolder}/ca.crt`,
  caSerial: `${masterFolder}/ca.serial.txt`,
  accountKey: `${masterFolder}/serviceaccounts.public.key`,
  adminKubeconfig: `${masterFolder}/admin.kubeconfig`,
  controllersKubeconfig: `${masterFolder}/openshift-master.kubeconfig`,
  nodeFolder,
  nodeKubeconfig: `${nodeFolder}/node.kubeconfig`,
  pods: `${nodeFolder}/pods`,
  disabled: `${nodeFolder}/pods/disabled`,
  /** Red Hat's guide and ours move the manifests here for a manual restore. */
  podsStopped: `${nodeFolder}/pods-stopped`,
  etcdFolder,
  etcdConf: `${etcdFolder}/etcd.conf`,
  etcdCa: `${etcdFolder}/ca.crt`,
  flanneld: "/etc/sysconfig/flanneld",
  /** The file that records the ids of finished retirements and other operations. It is not included in any backup. */
  finished: "/var/lib/openshift-masters/finished",
  /** The record of the last `recover`. It is not included in any backup either. */
  recovery: "/var/lib/openshift-masters/recovery.json",
  etcdPrograms: "/var/lib/openshift-masters/etcd-programs",
} as const;

/** The static pods of a master. The API pod has no `port` here, because its port is configurable. */
export const apiPod = { manifest: "apiserver.yaml" } as const;
export const controllersPod = { manifest: "controller.yaml", port: 8444 } as const;
export const etcdPod = { manifest: "etcd.yaml", port: 2379, peerPort: 2380 } as const;

/** The paths of the static pod manifests, both enabled and disabled, relative to `masterPaths.pods`. */
export const staticPodManifests = [apiPod, controllersPod, etcdPod].flatMap(({ manifest }) => [
  manifest,
  `disabled/${manifest}`,
]);

/** The folders of the CAs that openshift-ansible creates only on the first master. */
export const extraCaFolders = ["/etc/origin/logging", "/etc/origin/service-catalog"] as const;

export const nodeServiceUnits = ["origin-node", "atomic-openshift-node"] as const;

/** `systemctl enable` and `disable` write to this folder. */
export const unitLinksFolder = "/etc/systemd/system";

/** The systemd unit of etcd, on hosts where etcd is not a static pod. */
export const etcdUnit = "etcd";

/** The folder under which the kubelet mounts pod volumes. openshift-ansible can move it, but never renames it. */
export const volumeFolderName = "openshift.local.volumes";

export const isInVolumeFolder = (path: string): boolean => path.split("/").includes(volumeFolderName);

/** The CNI configuration. The `sdn` pod deletes it on start, and writes it again once the pod network works. */
export const sdnCniFile = "/etc/cni/net.d/80-openshift-network.conf";

export const sdnStateFiles: readonly string[] = [sdnCniFile, "/etc/origin/openvswitch/conf.db"];

export const etcdManifest = `${masterPaths.pods}/${etcdPod.manifest}`;
