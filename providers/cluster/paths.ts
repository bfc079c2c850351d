/** Where a master has the files that are read and edited. */

export const masterPaths = {
  pods: "/etc/origin/node/pods",
  disabled: "/etc/origin/node/pods/disabled",
  etcdConf: "/etc/etcd/etcd.conf",
  masterConfig: "/etc/origin/master/master-config.yaml",
  masterEnv: "/etc/origin/master/master.env",
  flanneld: "/etc/sysconfig/flanneld",
  adminKubeconfig: "/etc/origin/master/admin.kubeconfig",
  etcdData: "/var/lib/etcd/member",
  /** The ids of finished operations. No backup includes it. */
  finished: "/var/lib/openshift-masters/finished",
} as const;

/** Manifests of a master's static pods, where they are and where they are when disabled. */
export const staticPodManifests = ["apiserver", "controller", "etcd"].flatMap((name) =>
  ["", "disabled/"].map((folder) => `${folder}${name}.yaml`),
);

export const controllersPod = { manifest: "controller.yaml", port: 8444 } as const;

/** Signers that openshift-ansible makes on the first master alone. */
export const signerFolders = ["/etc/origin/logging", "/etc/origin/service-catalog"] as const;

export const nodeServiceUnits = ["origin-node", "atomic-openshift-node"] as const;

/** The service of etcd, on a host where it is no static pod. */
export const etcdUnit = "etcd";

/** The kubelet's folder, below which it mounts the volumes of pods. openshift-ansible can move it, but never renames it. */
export const volumeFolderName = "openshift.local.volumes";

export const isInVolumeFolder = (path: string): boolean => path.split("/").includes(volumeFolderName);
