/** Lists the keys of an encryption configuration, and the users of an htpasswd file. No secret leaves the host unhashed. */
import { z } from "zod";
import { groupBy } from "../../formats/collections.ts";
import { parseYamlValue } from "../../formats/parse-yaml.ts";
import { tryOrUndefined } from "../../formats/text/explained-error.ts";
import { escapeControls } from "../../formats/text/quote.ts";
import { sha256Hex } from "../../formats/text/sha256.ts";

/** A key or a user. Entries are equal if their `value` is, which is never shown or stored. */
export interface SecretEntry {
  /** Empty for the `identity` provider, which has no key. */
  readonly name: string;
  readonly value: string;
}

/** The words that make up the structure of an encryption configuration. */
const structureWords = "^(resources|providers|identity|kms|keys|name|secret|[-|>]+|[&*][a-z0-9]+)$";

/**
 * - `masked_keys FILE` prints YAML or JSON in which every word is hashed, except for the structure and the keys' names.
 * - `masked_users FILE` prints `checksum user` lines. awk computes the checksums, as there may be thousands of users.
 */
export const secretEntriesShell = String.raw`masked_keys() { awk 'BEGIN { hash = "sha256sum | head -c 64" }
  { sub(/^\357\273\277/, ""); sub(/#.*/, ""); rest = $0
    while (match(rest, /[^][{},:"\047 \t\r]+/)) {
      printf "%s", substr(rest, 1, RSTART - 1); word = substr(rest, RSTART, RLENGTH); rest = substr(rest, RSTART + RLENGTH)
      if (last == "name" || word ~ /${structureWords}/) printf "%s", word
      else if (++words > 1000) { print "\n]"; exit }
      else { fflush(); printf "%s", word | hash; close(hash) }
      last = word }
    print rest }' <"$1"; }
masked_users() { awk 'BEGIN { for (i = 1; i < 128; i++) code[sprintf("%c", i)] = i }
  { sub(/^\357\273\277/, ""); sub(/[ \t\r]+$/, ""); colon = index($0, ":"); sum = 0 }
  colon > 1 && !/^[ \t]*#/ { for (i = colon; i <= length($0); i++) sum = (sum * 131 + code[substr($0, i, 1)]) % 16777213
    print sum, substr($0, 1, colon - 1) }' <"$1"; }`;

/** Does the same as the shell function `masked_keys`. */
export function maskKeys(text: string): string {
  let last = "";
  return text.replace(/^\uFEFF|#.*/g, "").replace(/[^\][{},:"' \t\r\n]+/g, (word) => {
    const isShown = last === "name" || new RegExp(structureWords).test(word);
    last = word;
    return isShown ? word : sha256Hex(word);
  });
}

const keySchema = z.object({ name: z.string(), secret: z.string().trim() });
const providerSchema = z.union([
  z.object({ keys: z.array(keySchema) }).transform(({ keys }) => keys),
  z.object({ name: z.string() }).transform(({ name }) => [{ name, secret: "" }]),
  z.strictObject({}).transform(() => [{ name: "", secret: "" }]),
]);
const encryptionSchema = z.object({
  resources: z.array(
    z.object({ resources: z.array(z.string()), providers: z.array(z.record(z.string(), providerSchema)) }),
  ),
});

const firstOfEach = <T>(items: readonly T[], keyOf: (item: T) => string): T[] =>
  [...groupBy(items, keyOf).values()].map(([first]) => first);

/**
 * Lists the keys that can decrypt, or returns undefined if the text cannot be parsed. For each resource, the API server
 * tries only the first provider of a type, and in it only the first key of a name.
 */
export function parseMaskedKeys(masked: string): SecretEntry[] | undefined {
  const yaml = tryOrUndefined(() => parseYamlValue(masked, { schema: "failsafe", logLevel: "silent" }));
  const config = encryptionSchema.safeParse(yaml).data;
  if (config === undefined) return undefined;
  const providers = config.resources.flatMap(({ resources, providers: list }) =>
    resources.flatMap((resource) =>
      list
        .flatMap((provider) => Object.entries(provider))
        .map(([type, keys]) => ({ keys, prefix: [resource, type, type === "kms" ? keys[0]?.name : ""].join() })),
    ),
  );
  return firstOfEach(providers, ({ prefix }) => prefix).flatMap(({ prefix, keys }) =>
    firstOfEach(keys, ({ name }) => name).map(({ name, secret }) => entryOf(name, [prefix, name, secret].join())),
  );
}

export const parseMaskedUsers = (lines: readonly string[]): SecretEntry[] =>
  lines.map((line) => entryOf(line.replace(/^\d+ /, ""), line));

const entryOf = (name: string, value: string): SecretEntry => ({ name: escapeControls(name.slice(0, 100)), value });
