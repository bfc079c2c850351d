/** Fake output of `oc get`, in the formats of `rows.ts` and `json.ts`. */

type CheckedPart = readonly [output: string, exit: number];

/** One line of a list. An array gives one field for each of its items. */
export function rowOf(fields: Readonly<Record<string, string | readonly string[]>>): string {
  const pairs = Object.entries(fields).flatMap(([name, values]) =>
    [values].flat().map((value): [string, string] => [name, value]),
  );
  return `row&${new URLSearchParams(pairs).toString()}\n`;
}

/** A complete list of rows. */
export const rowsPart = (...rows: readonly string[]): CheckedPart => [`${rows.join("")}end\n`, 0];

export const jsonPart = (value: object): CheckedPart => [`${JSON.stringify(value, undefined, 4)}\n`, 0];

/** A list whose rows have whole objects. */
export const jsonRowsPart = (items: readonly object[]): CheckedPart =>
  rowsPart(...items.map((item) => rowOf({ json: JSON.stringify(item) })));

/** A row of `nodeListProbe`, for a Node that is Ready. */
export const readyNodeRow = (name: string, cordoned = false): string =>
  rowOf({ name, cordoned: cordoned ? "true" : "", is: "Ready True KubeletReady" });

/** A row of `podsProbe`. @param path `namespace/name` @param owner `Kind name` */
export function podRowOf(path: string, owner: string, fields: Readonly<Record<string, string>> = {}): string {
  const [namespace = "", name = ""] = path.split("/");
  return rowOf({ namespace, name, owner, phase: "Running", ...fields });
}

/** A row of `leasesProbe`, for a ConfigMap with the leader annotation. */
export const leaderRowOf = (name: string, holderIdentity: string, renewTime?: string): string =>
  rowOf({ name, leader: JSON.stringify({ holderIdentity, leaseDurationSeconds: 15, renewTime }) });

/** A list of Lease objects: name → spec. */
export const leasesPart = (specs: Readonly<Record<string, object>>): CheckedPart =>
  jsonPart({ items: Object.entries(specs).map(([name, spec]) => ({ metadata: { name }, spec })) });
