/** Creates real self-signed certificates with openssl. */
import { execFileSync } from "node:child_process";
import { machineTool } from "../../support/machine-tool.ts";

export function selfSignedPem(name: string, days: number): { key: string; certificate: string } {
  const newKey = ["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1", "-nodes", "-keyout", "-"];
  const args = ["req", "-x509", ...newKey, "-days", String(days), "-subj", `/CN=${name}`];
  const [key = "", certificate = ""] = execFileSync(machineTool("openssl"), args, { stdio: "pipe" })
    .toString()
    .split(/(?=-----BEGIN CERTIFICATE)/);
  return { key, certificate };
}
