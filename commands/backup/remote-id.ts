/** Gives a stack its ID on the remote. It is kept in the stack file, which outlives the backup folder and the state. */
import { randomBytes } from "node:crypto";
import {
  accessSync,
  chmodSync,
  chownSync,
  constants,
  readFileSync,
  realpathSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { isMap, isScalar } from "yaml";
import { parseYamlDocument } from "../../providers/formats/parse-yaml.ts";
import type { Settings } from "../../providers/formats/settings.ts";
import { decodeText, encodeText } from "../../providers/formats/text/encoding.ts";
import { messageOf, verbatim } from "../../providers/formats/text/explained-error.ts";
import { Refusal } from "../../providers/formats/text/refusal.ts";
import { readProject } from "../../providers/remote/machine/project-files.ts";
import { projectFolder } from "../project.ts";
import { chooseStack, type StackChoice } from "../stack-file.ts";

/** Like pulumi, this accepts a carriage return alone as a line break. All offsets stay the same. */
const parseStackText = (text: string) => parseYamlDocument(text.replaceAll(/\r(?!\n)/g, "\n"));

/** Inserts `remoteId` before `remote`, and changes no other byte. Returns undefined if the file has no place for it. */
export function withRemoteId(text: string, id: string): string | undefined {
  const document = parseStackText(text);
  const backup = ["openshift-masters:backup", "backup"].map((key) => document.getIn(["config", key])).find(isMap);
  const key = backup?.items
    .map((pair) => pair.key)
    .filter(isScalar)
    .find(({ value }) => value === "remote");
  if (!backup || backup.has("remoteId") || !key?.range) return undefined;
  const before = text.slice(0, key.range[0]);
  const entry = key.type === "QUOTE_DOUBLE" ? `"remoteId": "${id}"` : `remoteId: ${id}`;
  const separator = backup.flow ? ", " : (/(?:\r\n|\r|\n) *$/.exec(before)?.[0] ?? "\n");
  const edited = `${before}${entry}${separator}${text.slice(before.length)}`;
  return parseStackText(edited).errors.length === 0 ? edited : undefined;
}

function writeRemoteId(file: string, id: string): void {
  const stats = statSync(file);
  const edited = stats.isFile() ? withRemoteId(decodeText(readFileSync(file)), id) : undefined;
  if (edited === undefined) throw new Error("It is not a regular file that sets `backup.remote` itself.");
  accessSync(file, constants.W_OK);
  const part = `${file}.${id}.part`;
  try {
    writeFileSync(part, encodeText(edited), { mode: 0o600, flag: "wx", flush: true });
    chownSync(part, stats.uid, stats.gid);
    chmodSync(part, stats.mode);
    renameSync(part, file);
  } finally {
    rmSync(part, { force: true });
  }
}

export const newRemoteId = (): string => `cluster-${randomBytes(6).toString("hex")}`;

/** @throws Refusal with the line to add, if the stack file cannot be edited */
export function ensureRemoteId(settings: Settings, choice: StackChoice, notify: (text: string) => void): Settings {
  if (settings.backup.remote === undefined || settings.backup.remoteId !== undefined) return settings;
  const remoteId = newRemoteId();
  const { file } = chooseStack(readProject(projectFolder()), choice, process.env["PULUMI_STACK"]);
  try {
    writeRemoteId(realpathSync(file), remoteId);
  } catch (error) {
    throw new Refusal("off-site-failed", {
      summary: `Nothing was uploaded, because \`backup.remoteId\` could not be added to ${file}.`,
      details: messageOf(error),
      fix: ["Add this setting beside `backup.remote`:", verbatim(`remoteId: ${remoteId}`)],
    });
  }
  notify(
    `Added \`remoteId: ${remoteId}\` to ${file}. Commit this change, because the ID names this stack's folder on the remote.`,
  );
  return { ...settings, backup: { ...settings.backup, remoteId } };
}
