/** The names of the objects in an off-site upload. They are not JSON, so their schema is that of a string. */
import type { FormatSchema } from "./fields.ts";

const hexDigits = (count: number | string): string => `[0-9a-f]{${count}}`;
const setName = String.raw`\d{8}-\d{6}-${hexDigits(6)}`;

const objectNames: readonly (readonly [title: string, pattern: string, description: string])[] = [
  [
    "<host>/<hash>_<file>",
    String.raw`[\w.-]+/(${hexDigits(64)}|${hexDigits(16)})(-inactive)?_[\w.-]+`,
    "A backup or its manifest. `<hash>` is the object's SHA-256 (in older sets, its start), plus `-inactive` for a master that is out of service.",
  ],
  [
    "verified-<digest>-r<revision>.age",
    String.raw`verified-${hexDigits(16)}(-r\d{1,19})?(-after-${setName})?`,
    "Written after all objects were read back. Until then, the upload is not listed. The digest covers their names and sizes. `-r<revision>` is the revision of the etcd snapshot, if there is one. After a recovery, `-after-<recovery>` follows.",
  ],
  [
    "signed-<signature>.age",
    `signed-${hexDigits(128)}`,
    "The Ed25519 signature of the paths of the upload's objects, except for `signed`, `drilled`, `failed` and `kept`.",
  ],
  [
    "keys-<id>-….age",
    `keys(-${hexDigits(8)})+`,
    "A short hash of each CA key and encryption configuration, for retention.",
  ],
  [
    "drilled-<time>.age",
    String.raw`drilled-\d{1,13}`,
    "The set passed a drill. The time is in milliseconds since the epoch.",
  ],
  [
    "failed-<time>.age",
    String.raw`failed-\d{1,13}`,
    "The set failed a drill. The later of `drilled` and `failed` counts.",
  ],
  ["kept-<recovery>.age", `kept-${setName}`, "That recovery keeps the set. `recover` and `backup` write this marker."],
  ["cluster-<id>.age", `cluster-${hexDigits("1,16")}`, "etcd's cluster ID, by which `recover` compares the set."],
  [
    "owner-<owner>-<stack>.age",
    `owner-${hexDigits(16)}(-${hexDigits(8)})*`,
    "Whose set it is. `<owner>` is the hash of `serviceaccounts.public.key`. `<stack>` consists of hashes of the stack's inventory and SSH route, and of its masters' names and addresses.",
  ],
];

export const offSiteObjectSchema = (): FormatSchema => ({
  anyOf: objectNames.map(([title, pattern, description]) => ({
    title,
    description,
    type: "string",
    pattern: String.raw`^${pattern}\.age$`,
  })),
});
