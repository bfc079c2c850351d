/** Instructions for manually fixing API objects that still refer to a leaving host. */
import { sh } from "../../formats/text/quote.ts";
import type { ObjectMention } from "./cluster.ts";

export const objectArgs = ({ kind, namespace, name }: ObjectMention): string[] => [
  kind.toLowerCase(),
  name,
  ...(namespace === "" ? [] : ["-n", namespace]),
];

interface KnownObject {
  readonly is: (mention: ObjectMention) => boolean;
  /** Returns what to change in the object. The caller puts the `oc edit` command in front of it. */
  readonly advice: (mention: ObjectMention) => string;
}

const namespaceMatcher =
  (namespace: string, name?: string) =>
  (mention: ObjectMention): boolean =>
    mention.namespace === namespace && (name === undefined || mention.name === name);

const publicUrlPhrase =
  "the URL by which browsers reach the masters that stay, the same as masterPublicURL in their master-config.yaml";
const consoleAdvice = (namespace: string): string =>
  `put there ${publicUrlPhrase}, or nobody can log in to that console; then \`oc delete pods --all -n ${namespace}\`: new ones read it`;

/** The objects that have specific advice. If several entries match an object, the first is used. */
const knownObjects: readonly KnownObject[] = [
  {
    is: namespaceMatcher("kube-service-catalog"),
    advice: () => "take its URL out of --etcd-servers; the pods are replaced by themselves",
  },
  {
    is: namespaceMatcher("kube-system", "calico-config"),
    advice: ({ key, namespace }) =>
      `take its URL out of ${key}, then delete the pods of calico-node (one node after the other) and of calico-kube-controllers in ${namespace}`,
  },
  ...["openshift-web-console", "openshift-console"].map((namespace) => ({
    is: namespaceMatcher(namespace),
    advice: () => consoleAdvice(namespace),
  })),
  {
    is: namespaceMatcher("openshift-monitoring"),
    advice: () =>
      "take its address out of etcd.targets.ips: the monitoring operator does the rest (a mere label `cluster:` does no harm)",
  },
  {
    is: ({ kind }) => kind === "OAuthClient",
    advice: () =>
      `have in redirectURIs ${publicUrlPhrase}, or a log-in ends at a host that is gone; no pod has to restart`,
  },
];

export function objectAdvice(mention: ObjectMention): string {
  const { kind, namespace, name, key } = mention;
  if (kind === "DeploymentConfig") {
    const setEnvCommand = sh`oc set env ${`deploymentconfig/${name}`} -n ${namespace} ${`${key}=<URL>`}`;
    return `\`${setEnvCommand}\`, where <URL> is ${publicUrlPhrase}; its pods are replaced by themselves`;
  }
  const editCommand = `\`${sh`oc edit ${objectArgs(mention)}`}\``;
  const advice = knownObjects.find(({ is }) => is(mention))?.advice(mention);
  return advice === undefined
    ? `it follows by itself where the Service of that name has a selector; otherwise take the address out: ${editCommand}`
    : `${editCommand}: ${advice}`;
}
