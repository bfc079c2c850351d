/** Edits `/etc/sysconfig/flanneld`. openshift-ansible sets FLANNEL_ETCD_ENDPOINTS; old flannel reads FLANNEL_ETCD. */
import { type HostIdentity, isAddressOf } from "./addresses.ts";
import { hostOfUrl } from "./etcd/conf.ts";
import { appendItem, dropItems, effectiveAssignment, splitItems } from "./shell-assignments.ts";
import { Refusal } from "./text/refusal.ts";

const ENDPOINT_KEYS = ["FLANNEL_ETCD_ENDPOINTS", "FLANNEL_ETCD"] as const;

/**
 * Removes the host's URLs from FLANNEL_ETCD_ENDPOINTS and FLANNEL_ETCD. A URL must match the host's name or address.
 * @throws Refusal if a variable would be left empty, or its line cannot be edited safely
 */
export function dropEndpoint(conf: string, host: HostIdentity): { text: string; dropped: string[] } {
  let text = conf;
  const droppedEndpoints = ENDPOINT_KEYS.flatMap((key) => {
    const assignment = effectiveAssignment(text, key);
    if (assignment === undefined) return [];
    const editResult = dropItems(text, assignment, (url) => isAddressOf(host, hostOfUrl(url)));
    if (editResult.dropped.length > 0 && editResult.remainingItems.length === 0) {
      throw new Refusal("last-endpoint", {
        summary: `Removing ${host.name} would leave ${key} empty.`,
        details: `${host.name} is the only etcd endpoint that this variable lists for flannel.`,
        fix: "Add the client URLs of the remaining etcd members to that line.",
      }).at(`line ${assignment.line}`);
    }
    text = editResult.text;
    return editResult.dropped;
  });
  return { text, dropped: droppedEndpoints };
}

/** Appends the URL from `pickUrlToAdd` to flannel's lists of etcd endpoints. @throws Refusal for an unsafe edit */
export const addEndpoint = (conf: string, pickUrlToAdd: (urls: readonly string[]) => string | undefined): string =>
  ENDPOINT_KEYS.reduce((text, key) => {
    const assignment = effectiveAssignment(text, key);
    const url = assignment && pickUrlToAdd(splitItems(assignment.value));
    return assignment === undefined || url === undefined ? text : appendItem(text, assignment, url);
  }, conf);

/** Returns the URLs in FLANNEL_ETCD_ENDPOINTS and FLANNEL_ETCD. @throws Refusal if a value is not a plain literal */
export const parseFlannelEndpoints = (conf: string): string[] => [
  ...new Set(ENDPOINT_KEYS.flatMap((key) => splitItems(effectiveAssignment(conf, key)?.value ?? ""))),
];
