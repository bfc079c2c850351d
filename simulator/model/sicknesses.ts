/** The faults of a host that still accepts a login. The lab and the simulator each implement all of them. */
export const sicknesses = [
  "commands-fail",
  "kubelet-stopped",
  "kubelet-crashing",
  "dockerd-hung",
  "containerd-hung",
  "disk-full",
  "disk-read-only",
  "etcd-damaged",
  "etcd-nospace",
  "api-down",
  "etcd-cert-expired",
  "mount-hung",
  "stray-manifest",
  "partitioned",
] as const;
export type Sickness = (typeof sicknesses)[number];
