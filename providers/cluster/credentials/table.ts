/** The list of credentials that remain on a retired master. A test checks that docs/how-to/rotate-credentials.md has the same list. */
import { masterPaths, extraCaFolders } from "../paths.ts";

/** What must be rotated to invalidate a credential. The values are the headings of docs/how-to/rotate-credentials.md. */
export type RotationTarget =
  | "OpenShift's CA"
  | "The masters' certificates"
  | "etcd's CA"
  | "The service accounts' key"
  | "The bootstrap token"
  | "Logging and the service catalog"
  | "The encryption key"
  | "Passwords and other logins"
  | "All of it";

export interface Credential {
  /** A short description for the user: who the credential belongs to, and what it gives access to. */
  readonly what: string;
  readonly rotation: RotationTarget;
  /**
   * File paths, either absolute or starting with `~`, which means every home folder. The file name may contain `*`,
   * which also matches a leading dot. A file belongs to the first table entry that matches it.
   */
  readonly files?: readonly string[];
  /** Folders that are each reported as one item. The last path component may contain `*`. */
  readonly folders?: readonly string[];
  /** The folders to search for files that contain this kind of credential (see `content`). */
  readonly searchFolders?: readonly string[];
  /** What a file must contain to be reported. A `secret` is a cloud key or a password in an environment file. */
  readonly content?: "secret" | "kubeconfig" | "key";
  /** Set for backups and etcd's data. They are needed to undo the retirement, so they are destroyed last. */
  readonly neededForUndo?: true;
  /** If set, the credential is not destroyed automatically, and this is the reason shown to the administrator. */
  readonly review?: string;
}

/** What to do with a credential: shred it, let the administrator decide, or keep it until the disks are wiped. */
export type CredentialHandling = "destroy" | "review" | "wipe";

const clusterConfigFolders = ["/etc/origin", masterPaths.etcdFolder];
const userAndTempFolders = ["~", "/home", "/etc/ansible", "/tmp", "/var/tmp"];

/** Lists all known credentials. Kubernetes 1.11 cannot revoke client certificates, so they work until they expire. */
export const credentialTable = (host: string, backupDirectory: string): readonly Credential[] => [
  {
    what: "cluster administrator, may do everything",
    rotation: "OpenShift's CA",
    files: [
      "/etc/origin/master/admin.kubeconfig",
      "/etc/origin/master/admin.key",
      masterPaths.controllersKubeconfig,
      "/etc/origin/master/openshift-master.key",
    ],
    folders: ["/etc/origin/generated-configs"],
  },
  {
    what: "a user's kubeconfig, often the cluster administrator's",
    rotation: "OpenShift's CA",
    files: ["~/.kube/config*"],
    content: "kubeconfig",
  },
  {
    what: "key of OpenShift's CA, signs cluster administrators",
    rotation: "OpenShift's CA",
    files: ["/etc/origin/master/ca.key", "/etc/origin/master/legacy-ca/*-ca.key"],
  },
  {
    what: "the API's client at every kubelet, enters every pod",
    rotation: "OpenShift's CA",
    files: ["/etc/origin/master/master.kubelet-client.key"],
  },
  {
    what: "front proxy, speaks to the API as any user",
    rotation: "The masters' certificates",
    files: [
      "/etc/origin/master/master.proxy-client.key",
      "/etc/origin/master/front-proxy-ca.key",
      "/etc/origin/master/aggregator-front-proxy.key",
      "/etc/origin/master/aggregator-front-proxy.kubeconfig",
    ],
  },
  {
    what: "signs tokens of every service account",
    rotation: "The service accounts' key",
    files: ["/etc/origin/master/serviceaccounts.private.key"],
  },
  {
    what: "signs certificates of every Service",
    rotation: "OpenShift's CA",
    files: ["/etc/origin/master/service-signer.key"],
  },
  {
    what: "etcd client or member, reads and writes every Secret",
    rotation: "etcd's CA",
    files: [
      "/etc/etcd/peer.key",
      "/etc/etcd/server.key",
      "/etc/origin/master/master.etcd-client.key",
      "/etc/origin/node/flannel.etcd-client.key",
    ],
    folders: ["/etc/etcd/generated_certs", "/etc/origin/master/etc/etcd/generated_certs"],
  },
  {
    what: "key of etcd's CA, signs members and clients",
    rotation: "etcd's CA",
    files: ["/etc/etcd/ca/ca.key", "/etc/origin/master/etc/etcd/ca/ca.key"],
  },
  {
    what: "copies of etcd's keys and CA",
    rotation: "etcd's CA",
    files: ["/etc/etcd/*.tgz"],
    folders: ["/etc/etcd/ca.before-*", "/etc/etcd/generated_certs.before-*"],
  },
  {
    what: "asks for certificates of nodes; on a master often a copy of admin.kubeconfig",
    rotation: "The bootstrap token",
    files: ["/etc/origin/node/bootstrap.kubeconfig", "/etc/origin/master/bootstrap.kubeconfig"],
  },
  {
    what: "the node itself, may register again and read what its pods may",
    rotation: "OpenShift's CA",
    files: ["/etc/origin/node/*.kubeconfig", "/etc/origin/node/*.key", "/etc/origin/node/certificates/*.pem"],
  },
  {
    what: "other keys of a master, stand for its servers (API, registry, router)",
    rotation: "The masters' certificates",
    files: ["/etc/origin/master/*.key"],
    folders: ["/etc/origin/master/named_certificates"],
  },
  {
    what: "CAs of logging and the service catalog, sign their clients and servers",
    rotation: "Logging and the service catalog",
    folders: extraCaFolders,
  },
  {
    what: "encryption configuration, decrypts the Secrets in etcd's data",
    rotation: "The encryption key",
    files: ["/etc/origin/master/*encryption-config*"],
  },
  {
    what: "passwords and session keys of the logins, clouds and registries",
    rotation: "Passwords and other logins",
    files: [
      "/etc/origin/master/master-config.yaml",
      "/etc/origin/master/htpasswd",
      "/etc/origin/htpasswd",
      "/etc/origin/master/session-secrets.yaml",
      "/etc/origin/cloudprovider/*",
      "/var/lib/origin/.docker/config.json",
      "/root/.docker/config.json",
    ],
  },
  {
    what: "copies of password files, left by editors, playbooks and earlier runs",
    rotation: "Passwords and other logins",
    files: [
      "/etc/origin/master/*master-config*",
      "/etc/origin/master/*htpasswd*",
      "/etc/origin/master/*session-secrets*",
    ],
  },
  {
    what: "environment file with a cloud key or a proxy password",
    rotation: "Passwords and other logins",
    files: ["/etc/origin/master/*master.env*", "/etc/sysconfig/*-node*", "/etc/sysconfig/*-master*"],
    content: "secret",
  },
  {
    what: "container runtime's environment file with a proxy password",
    rotation: "Passwords and other logins",
    files: ["/etc/sysconfig/docker*", "/etc/sysconfig/crio*"],
    content: "secret",
    review: "the container runtime still needs the file's other settings",
  },
  {
    what: "ssh key, opens whatever trusts it",
    rotation: "Passwords and other logins",
    files: ["~/.ssh/id_dsa", "~/.ssh/id_ecdsa", "~/.ssh/id_ed25519", "~/.ssh/id_rsa"],
    review: "it may open hosts outside this cluster",
  },
  {
    what: "openshift-ansible's backups of certificates and keys",
    rotation: "OpenShift's CA",
    files: ["/etc/origin/*-backup-*.tgz"],
  },
  {
    what: "backups: all of the above, and all of etcd",
    rotation: "All of it",
    folders: [`${backupDirectory.replace(/\/+$/, "")}/${host}`],
    neededForUndo: true,
  },
  {
    what: "etcd's data as it was, every Secret in it",
    rotation: "All of it",
    folders: [masterPaths.etcdHome],
    neededForUndo: true,
  },
  {
    what: "other kubeconfig in the cluster's folders",
    rotation: "OpenShift's CA",
    searchFolders: clusterConfigFolders,
    content: "kubeconfig",
  },
  {
    what: "other private key in the cluster's folders",
    rotation: "All of it",
    searchFolders: clusterConfigFolders,
    content: "key",
  },
  {
    what: "kubeconfig outside the cluster's folders",
    rotation: "OpenShift's CA",
    searchFolders: userAndTempFolders,
    content: "kubeconfig",
    review: "it is outside the folders that a backup holds",
  },
  {
    what: "unknown private key",
    rotation: "Passwords and other logins",
    searchFolders: userAndTempFolders,
    content: "key",
    review: "it is not known what the key opens",
  },
];

/** The role that a host gives up. `staying master` means that a master only leaves etcd, and so keeps its keys. */
export type RetiredRole = "master" | "etcd" | "node" | "staying master";

const controlPlanePathPattern = /^\/(?:etc\/origin\/master|etc\/etcd|var\/lib\/etcd)(?:\/|$)/;

/** Lists the credentials that belong to a host's retired role. An etcd host has only etcd's files and backups. */
export function credentialsOf(
  host: string,
  backupDirectory: string,
  role: RetiredRole = "master",
): readonly Credential[] {
  if (role === "staying master") return [];
  const table = credentialTable(host, backupDirectory);
  if (role === "master") return table;
  const belongsToRole = (path: string): boolean =>
    role === "node" ? !controlPlanePathPattern.test(path) : /^\/(?:etc|var\/lib)\/etcd(?:\/|$)/.test(path);
  return table
    .filter(({ neededForUndo }) => role === "etcd" || !neededForUndo)
    .map(({ files = [], folders = [], searchFolders = [], ...credential }) => ({
      ...credential,
      files: files.filter(belongsToRole),
      folders: credential.neededForUndo ? folders : folders.filter(belongsToRole),
      searchFolders: searchFolders.filter(belongsToRole),
    }))
    .filter(({ files, folders, searchFolders }) => files.length + folders.length + searchFolders.length > 0);
}

/** Lists the credentials that may be shredded. Backups, etcd's data and files that need a review are excluded. */
export const destroyableCredentials = (
  host: string,
  backupDirectory: string,
  role?: RetiredRole,
): readonly Credential[] =>
  credentialsOf(host, backupDirectory, role).filter(
    (credential) => credential.neededForUndo !== true && credential.review === undefined,
  );

/** Short instructions for invalidating credentials that may have been copied. docs/how-to/rotate-credentials.md has the details. */
export const rotationAdvice: Readonly<Record<RotationTarget, string>> = {
  "OpenShift's CA":
    "ansible-playbook playbooks/openshift-master/redeploy-openshift-ca.yml, then ansible-playbook -e openshift_redeploy_openshift_ca=true playbooks/redeploy-certificates.yml: until the second has run, the old CA is still believed",
  "The masters' certificates": "ansible-playbook playbooks/redeploy-certificates.yml",
  "etcd's CA":
    "ansible-playbook playbooks/openshift-etcd/redeploy-ca.yml, then ansible-playbook playbooks/openshift-etcd/redeploy-certificates.yml",
  "The service accounts' key":
    "no playbook: one new pair by `oc adm ca create-key-pair`, copied to every master, every token Secret deleted, every pod restarted",
  "The bootstrap token":
    "oc delete the node-bootstrapper-token Secrets in openshift-infra, then a new bootstrap.kubeconfig for the nodes",
  "Logging and the service catalog":
    "move /etc/origin/logging and /etc/origin/service-catalog away on the first master, then ansible-playbook playbooks/openshift-logging/redeploy-certificates.yml and playbooks/openshift-service-catalog/redeploy-certificates.yml",
  "The encryption key":
    "no playbook: a new key in encryption-config.yaml on every master, then every Secret written again",
  "Passwords and other logins":
    "change each where it is kept: LDAP bind password, htpasswd, cloud, proxy, registry, named certificates at their own CA, authorized_keys",
  "All of it": "each of the others, and every Secret of the cluster's applications",
};
