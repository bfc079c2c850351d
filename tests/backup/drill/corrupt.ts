/** Corrupts local backups in ways that their manifests do not reveal. */
import { execFileSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { sha256Hex } from "../../../providers/formats/text/sha256.ts";
import { machineTool } from "../../support/machine-tool.ts";

/** Updates the manifest to match the modified file, as if the backup had been created that way. */
export function updateManifest(archive: string): void {
  const bytes = readFileSync(archive);
  const manifest = JSON.parse(readFileSync(`${archive}.json`, "utf8")) as object;
  writeFileSync(`${archive}.json`, JSON.stringify({ ...manifest, sha256: sha256Hex(bytes), bytes: bytes.length }));
}

/** Runs a script in the unpacked archive, and packs it again. */
export function repackBackup(archive: string, script: string): void {
  const folder = mkdtempSync(join(tmpdir(), "repacked-"));
  try {
    execFileSync("sh", ["-ec", `tar -xzf "$1"\n${script}\ntar -czf "$1" -- *`, "sh", archive], {
      cwd: folder,
      stdio: "pipe",
    });
    updateManifest(archive);
  } finally {
    rmSync(folder, { recursive: true });
  }
}

/** Returns shell code that creates a CA as `<stem>.crt` and `<stem>.key`. */
export const newCaShell = (stem: string, name: string): string =>
  `${machineTool("openssl")} req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -keyout ${stem}.key -out ${stem}.crt -subj /CN=${name} -days 900`;

export function flipByteIn(path: string, at: number): void {
  const bytes = readFileSync(path);
  bytes.writeUInt8(bytes.readUInt8(at) ^ 1, at);
  writeFileSync(path, bytes);
}
