/** Instructions for manually fixing API objects that still refer to a leaving host. */
import { quote, sh } from "../../formats/text/quote.ts";
import type { ObjectField } from "./cluster.ts";

export const objectArgs = ({ kind, namespace, name }: ObjectField): string[] => [
  kind.toLowerCase(),
  name,
  ...(namespace === "" ? [] : ["-n", namespace]),
];

export const describeObject = ({ kind, namespace, name }: ObjectField): string =>
  `${kind} ${namespace === "" ? name : `${namespace}/${name}`}`;

interface KnownObject {
  readonly is: (mention: ObjectField) => boolean;
  /** Returns what to change in the object, starting in lower case. The caller puts "Run `oc edit …` and" before it. */
  readonly advice: (mention: ObjectField, listEdit: string) => string;
}

const namespaceMatcher =
  (namespace: string, name?: string) =>
  (mention: ObjectField): boolean =>
    mention.namespace === namespace && (name === undefined || mention.name === name);

const publicUrlPhrase = "the public URL of the remaining masters (masterPublicURL in their master-config.yaml)";
const consoleAdvice = (namespace: string): string =>
  `replace the URL with ${publicUrlPhrase}. Then run \`oc delete pods --all -n ${quote(namespace)}\` to load the change. Without this change, nobody can log in to this console.`;

/** The objects that have specific advice. If several entries match an object, the first is used. */
const knownObjects: readonly KnownObject[] = [
  {
    is: namespaceMatcher("kube-service-catalog"),
    advice: (_mention, listEdit) => `${listEdit} --etcd-servers. The pods are replaced automatically.`,
  },
  {
    is: namespaceMatcher("kube-system", "calico-config"),
    advice: ({ key, namespace }, listEdit) =>
      `${listEdit} ${key}. Then delete the calico-node pods (one node at a time) and the calico-kube-controllers pods in ${namespace}.`,
  },
  ...["openshift-web-console", "openshift-console"].map((namespace) => ({
    is: namespaceMatcher(namespace),
    advice: () => consoleAdvice(namespace),
  })),
  {
    is: namespaceMatcher("openshift-monitoring"),
    advice: () =>
      "remove the retired host's address from etcd.targets.ips. The monitoring operator applies the change. If the retired host only appears in a `cluster:` label, no action is needed.",
  },
  {
    is: ({ kind }) => kind === "OAuthClient",
    advice: () =>
      `make sure that redirectURIs contains ${publicUrlPhrase}. Otherwise logins are redirected to the retired host. No pod needs a restart.`,
  },
];

/** @param listEdit what to do with a list of etcd URLs, up to the name of that list */
export function objectAdvice(mention: ObjectField, listEdit = "remove the retired host's URL from"): string {
  const { kind, namespace, name, key } = mention;
  if (kind === "DeploymentConfig") {
    const setEnvCommand = sh`oc set env ${`deploymentconfig/${name}`} -n ${namespace} ${`${key}=<URL>`}`;
    return `Run \`${setEnvCommand}\`, where <URL> is ${publicUrlPhrase}. The pods are replaced automatically.`;
  }
  const editCommand = `\`${sh`oc edit ${objectArgs(mention)}`}\``;
  const advice = knownObjects.find(({ is }) => is(mention))?.advice(mention, listEdit);
  return advice === undefined
    ? `If the Service with the same name has a selector, no action is needed, because Kubernetes updates this object. Otherwise run ${editCommand} and remove the retired host's address.`
    : `Run ${editCommand} and ${advice}`;
}
