/** Creates the temporary CAs and key pairs with which the scripts for a new master are tested. */
import { execFileSync } from "node:child_process";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { machineTool } from "../../support/machine-tool.ts";

const config = `[req]\ndistinguished_name=dn\n[dn]
[authority]\nbasicConstraints=critical,CA:TRUE\nsubjectKeyIdentifier=none\nauthorityKeyIdentifier=none\n`;

/** Writes `stem`.crt and `stem`.key: a CA without a key identifier, as OpenShift's, or with `names` a host's pair. */
export function createPair(stem: string, { issuer, names }: { issuer?: string; names?: string } = {}): string {
  mkdirSync(join(stem, ".."), { recursive: true });
  writeFileSync(`${stem}.cnf`, config);
  const args = [
    ..."req -x509 -days 2 -nodes -newkey ec -pkeyopt ec_paramgen_curve:P-256".split(" "),
    ...["-config", `${stem}.cnf`, "-keyout", `${stem}.key`, "-out", `${stem}.crt`],
    ...["-subj", `/CN=${stem.split("/").slice(-2).join("-")}`],
    ...(names === undefined ? ["-extensions", "authority"] : ["-addext", `subjectAltName=${names}`]),
    ...(issuer === undefined ? [] : ["-CA", `${issuer}.crt`, "-CAkey", `${issuer}.key`]),
  ];
  execFileSync(machineTool("openssl"), args, { stdio: "pipe" });
  return stem;
}
