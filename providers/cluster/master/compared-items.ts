/** What must be the same on all masters, and what goes wrong if it is not. */

interface ComparedItem {
  readonly title: string;
  /** Set if a difference breaks the cluster: what fails then. */
  readonly harm?: string;
}

export const comparedItems = {
  "front-proxy-ca": { title: "the front-proxy CA", harm: "aggregated APIs, such as metrics, reject requests" },
  "service-signer": { title: "the service signer", harm: "certificates of Services are not trusted" },
  "ca-bundle": { title: "the CA bundle", harm: "pods get a bundle that lacks a current CA" },
  "service-account-keys": { title: "the service account keys", harm: "tokens of service accounts are rejected" },
  "session-secrets": { title: "the session secrets", harm: "logins through a load balancer fail" },
  "encryption-config": { title: "the encryption configuration", harm: "Secrets cannot be decrypted" },
  "identity-files": { title: "the files of identity providers" },
  "named-certificates": { title: "the named certificates" },
  image: { title: "an image" },
  "node-package": { title: "the node package" },
} as const satisfies Record<string, ComparedItem>;

export type ItemName = keyof typeof comparedItems;
export type FileItemName = Exclude<ItemName, "image" | "node-package">;
