/** The list of credentials that remain on a retired master. A test checks that SECURITY.md has the same list. */
import { defaultEtcdFolders } from "../etcd/folders.ts";
import { masterPaths, extraCaFolders } from "../paths.ts";

/** What must be rotated to invalidate a credential. The values are the headings of docs/rotate-credentials.md. */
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
  /** What a file must contain to be reported. A `secret` is a variable with a cloud key, a token or a password. */
  readonly content?: "secret" | "kubeconfig" | "key";
  /** Set for backups and etcd's data. They are needed to undo the retirement, so they are destroyed last. */
  readonly neededForUndo?: true;
  /** If set, the credential is not destroyed automatically, and this is the reason shown to the administrator. */
  readonly review?: string;
  /** Set if the paths come from the host's configuration. */
  readonly isConfigured?: true;
}

/** The paths that a host's configuration adds to `credentialTable`. */
export interface CredentialPaths {
  /** The keys and password files that master-config.yaml and etcd.conf refer to. */
  readonly files: readonly string[];
  /** The folders with etcd's data. The last path component may contain `*`. */
  readonly folders: readonly string[];
  /** Set if the folders could not be read from etcd.conf. */
  readonly isEtcdUnknown?: true | undefined;
}

/** What to do with a credential: shred it, let the administrator decide, or keep it until the disks are wiped. */
export type CredentialHandling = "destroy" | "review" | "wipe";

const clusterConfigFolders = ["/etc/origin", masterPaths.etcdFolder, "/etc/cni", "/etc/calico"];
const userAndTempFolders = ["~", "/home", "/etc/ansible", "/tmp", "/var/tmp"];

const etcdData = { what: "old etcd data (contains every Secret)", rotation: "All of it", neededForUndo: true } as const;

/** Lists all known credentials. Kubernetes 1.11 cannot revoke client certificates, so they work until they expire. */
export const credentialTable = (host: string, backupDirectory: string): readonly Credential[] => [
  {
    what: "cluster administrator credentials (full access)",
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
    what: "a user's kubeconfig (often with cluster administrator access)",
    rotation: "OpenShift's CA",
    files: ["~/.kube/config*"],
    content: "kubeconfig",
  },
  {
    what: "OpenShift's CA key (can issue cluster administrator certificates)",
    rotation: "OpenShift's CA",
    files: ["/etc/origin/master/ca.key", "/etc/origin/master/legacy-ca/*-ca.key"],
  },
  {
    what: "the API server's kubelet client key (gives access to every pod)",
    rotation: "OpenShift's CA",
    files: ["/etc/origin/master/master.kubelet-client.key"],
  },
  {
    what: "front proxy credentials (can call the API as any user)",
    rotation: "The masters' certificates",
    files: [
      "/etc/origin/master/master.proxy-client.key",
      "/etc/origin/master/front-proxy-ca.key",
      "/etc/origin/master/aggregator-front-proxy.key",
      "/etc/origin/master/aggregator-front-proxy.kubeconfig",
    ],
  },
  {
    what: "service account signing key (can issue a token for any service account)",
    rotation: "The service accounts' key",
    files: ["/etc/origin/master/serviceaccounts.private.key"],
  },
  {
    what: "Calico's kubeconfig (has a service account token)",
    rotation: "The service accounts' key",
    files: ["/etc/cni/net.d/calico-kubeconfig"],
  },
  {
    what: "Calico's network configuration with a service account token",
    rotation: "The service accounts' key",
    files: ["/etc/cni/net.d/*calico.conf*"],
    content: "secret",
  },
  {
    what: "service signer key (can issue a certificate for any Service)",
    rotation: "OpenShift's CA",
    files: ["/etc/origin/master/service-signer.key"],
  },
  {
    what: "etcd client and member keys (can read and write every Secret)",
    rotation: "etcd's CA",
    files: [
      "/etc/etcd/peer.key",
      "/etc/etcd/server.key",
      "/etc/origin/master/master.etcd-client.key",
      "/etc/origin/node/flannel.etcd-client.key",
      "/etc/cni/net.d/calico-tls/etcd-key",
    ],
    folders: ["/etc/etcd/generated_certs", "/etc/origin/master/etc/etcd/generated_certs"],
  },
  {
    what: "etcd's CA key (can issue etcd member and client certificates)",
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
    what: "bootstrap kubeconfig (can request node certificates; on a master, often a copy of admin.kubeconfig)",
    rotation: "The bootstrap token",
    files: ["/etc/origin/node/bootstrap.kubeconfig", "/etc/origin/master/bootstrap.kubeconfig"],
  },
  {
    what: "node credentials (can register the Node again, and read what its pods can read)",
    rotation: "OpenShift's CA",
    files: ["/etc/origin/node/*.kubeconfig", "/etc/origin/node/*.key", "/etc/origin/node/certificates/*.pem"],
  },
  {
    what: "this master's other private keys (can impersonate the API server, the registry or the router)",
    rotation: "The masters' certificates",
    files: ["/etc/origin/master/*.key"],
    folders: ["/etc/origin/master/named_certificates"],
  },
  {
    what: "logging and service catalog CAs (can issue their client and server certificates)",
    rotation: "Logging and the service catalog",
    folders: extraCaFolders,
  },
  {
    what: "encryption configuration (can decrypt the Secrets in etcd's data)",
    rotation: "The encryption key",
    files: ["/etc/origin/master/*encryption-config*"],
  },
  {
    what: "passwords and session keys for logins, cloud providers and registries",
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
    review: "the container runtime still needs the other settings in the file",
  },
  {
    what: "SSH private key (can log in to any host that trusts it)",
    rotation: "Passwords and other logins",
    files: ["~/.ssh/id_dsa", "~/.ssh/id_ecdsa", "~/.ssh/id_ed25519", "~/.ssh/id_rsa"],
    review: "it may give access to hosts outside this cluster",
  },
  {
    what: "openshift-ansible's backups of certificates and keys",
    rotation: "OpenShift's CA",
    files: ["/etc/origin/*-backup-*.tgz"],
  },
  {
    what: "backups (contain the host's credentials and all etcd data)",
    rotation: "All of it",
    folders: [`${backupDirectory.replace(/\/+$/, "")}/${host}`],
    neededForUndo: true,
  },
  { ...etcdData, folders: [defaultEtcdFolders.data] },
  {
    what: "other kubeconfig in the cluster's configuration folders",
    rotation: "OpenShift's CA",
    searchFolders: clusterConfigFolders,
    content: "kubeconfig",
  },
  {
    what: "other file with a private key in the cluster's configuration folders",
    rotation: "All of it",
    searchFolders: clusterConfigFolders,
    content: "key",
  },
  {
    what: "kubeconfig outside the cluster's configuration folders",
    rotation: "OpenShift's CA",
    searchFolders: userAndTempFolders,
    content: "kubeconfig",
    review: "it is in a folder that is not backed up",
  },
  {
    what: "unknown private key",
    rotation: "Passwords and other logins",
    searchFolders: userAndTempFolders,
    content: "key",
    review: "the purpose of this key is unknown",
  },
  {
    what: "Ansible inventory, variables or facts with a password",
    rotation: "Passwords and other logins",
    files: ["/etc/ansible/hosts*", "/etc/ansible/facts.d/openshift.fact*"],
    searchFolders: userAndTempFolders,
    content: "secret",
    review: "it is not backed up, and you may still need its other settings",
  },
];

/** A user could replace such a file with a link while it is shredded, and a `*` would match other files too. */
const isUnsafeToShred = (path: string): boolean => /^\/(?:var\/)?(?:home|tmp)\/|\*/.test(path);

function configuredCredentials({ files, folders, isEtcdUnknown }: CredentialPaths): Credential[] {
  const secret = {
    what: "key or password file that master-config.yaml or etcd.conf refers to",
    rotation: "All of it",
  } as const;
  const credentials: Credential[] = [
    { ...secret, files: files.filter((path) => !isUnsafeToShred(path)) },
    {
      ...secret,
      files: files.filter(isUnsafeToShred),
      review: "users can change its folder, or its configured path has a `*`",
    },
    {
      ...secret,
      what: `copy of a ${secret.what}`,
      files: files.flatMap((path) => [`${path}~`, `${path}.*`]),
      review: "only its name suggests that it is a copy",
    },
    { ...etcdData, folders },
    {
      ...etcdData,
      what: "etcd's configuration",
      files: isEtcdUnknown ? [masterPaths.etcdConf] : [],
      review:
        "ETCD_DATA_DIR or ETCD_WAL_DIR is not a plain path, so etcd's data may not be listed. Write both as plain paths",
    },
  ];
  return credentials.map((credential) => ({ ...credential, isConfigured: true }));
}

const hasPaths = ({ files = [], folders = [], searchFolders = [] }: Credential): boolean =>
  files.length + folders.length + searchFolders.length > 0;

/** The role that a host gives up. `staying master` means that a master only leaves etcd, and so keeps its keys. */
export type RetiredRole = "master" | "etcd" | "node" | "staying master";

const controlPlanePathPattern = /^\/(?:etc\/origin\/master|etc\/etcd|var\/lib\/etcd)(?:\/|$)/;

const etcdPathPattern = /^\/(?:etc|var\/lib)\/etcd(?:\/|$)/;

/** Checks whether a retired machine that is now listed under the configuration key `list` uses this credential again. */
export function isUsedInNewRole(path: string, { isConfigured, neededForUndo }: Credential, list: string): boolean {
  if (isConfigured) return list === "masters" || (list === "etcd.hosts" && neededForUndo === true);
  if (list === "etcd.hosts") return etcdPathPattern.test(path);
  if (list !== "nodes") return list === "masters";
  const isExtraCa = extraCaFolders.some((folder) => path.startsWith(folder));
  return (
    !controlPlanePathPattern.test(path) && !isExtraCa && /^\/(?:etc|var\/lib)\/(?!ansible\/)|\/\.docker\//.test(path)
  );
}

/** Lists the credentials that belong to a host's retired role. An etcd host has only etcd's files and backups. */
export function credentialsOf(
  host: string,
  backupDirectory: string,
  role: RetiredRole = "master",
  paths: CredentialPaths = { files: [], folders: [] },
): readonly Credential[] {
  if (role === "staying master") return [];
  const table = credentialTable(host, backupDirectory);
  const configured = configuredCredentials(paths).filter(hasPaths);
  if (role === "master") return [...table, ...configured];
  const belongsToRole = (path: string): boolean =>
    role === "node" ? !controlPlanePathPattern.test(path) : etcdPathPattern.test(path);
  const standard = table
    .filter(({ neededForUndo }) => role === "etcd" || !neededForUndo)
    .map(({ files = [], folders = [], searchFolders = [], ...credential }) => ({
      ...credential,
      files: files.filter(belongsToRole),
      folders: credential.neededForUndo ? folders : folders.filter(belongsToRole),
      searchFolders: searchFolders.filter(belongsToRole),
    }))
    .filter(hasPaths);
  return role === "etcd" ? [...standard, ...configured] : standard;
}

/** Lists the credentials that may be shredded. Backups, etcd's data and files that need a review are excluded. */
export const destroyableCredentials = (...host: Parameters<typeof credentialsOf>): readonly Credential[] =>
  credentialsOf(...host).filter((credential) => credential.neededForUndo !== true && credential.review === undefined);

/** Short instructions for invalidating credentials that may have been copied. docs/rotate-credentials.md has the details. */
export const rotationAdvice: Readonly<Record<RotationTarget, string>> = {
  "OpenShift's CA":
    "Run `ansible-playbook playbooks/openshift-master/redeploy-openshift-ca.yml`, then `ansible-playbook -e openshift_redeploy_openshift_ca=true playbooks/redeploy-certificates.yml`. The cluster trusts the old CA until the second playbook has run.",
  "The masters' certificates": "Run `ansible-playbook playbooks/redeploy-certificates.yml`.",
  "etcd's CA":
    "Run `ansible-playbook playbooks/openshift-etcd/redeploy-ca.yml`, then `ansible-playbook playbooks/openshift-etcd/redeploy-certificates.yml`.",
  "The service accounts' key":
    "There is no playbook for this. Create one new key pair with `oc adm ca create-key-pair` and copy it to every master. Then delete every token Secret and restart every pod.",
  "The bootstrap token":
    "Delete the node-bootstrapper-token Secrets in openshift-infra with `oc delete`. Then give the nodes a new bootstrap.kubeconfig.",
  "Logging and the service catalog":
    "On the first master, move /etc/origin/logging and /etc/origin/service-catalog elsewhere. Then run `ansible-playbook playbooks/openshift-logging/redeploy-certificates.yml` and `ansible-playbook playbooks/openshift-service-catalog/redeploy-certificates.yml`.",
  "The encryption key":
    "There is no playbook for this. Put a new key into encryption-config.yaml on every master. Then rewrite every Secret, so that it is encrypted with the new key.",
  "Passwords and other logins":
    "Change each of these in the system that manages it: the LDAP bind password, htpasswd passwords, cloud, proxy and registry credentials, named certificates (at the CA that issued them), and SSH keys in authorized_keys.",
  "All of it":
    "If a backup, etcd's data or an unidentified private key was exposed, rotate every kind of credential. Also rotate every Secret of the applications in the cluster.",
};
