/** Unpacks the project in a backup set into this folder. Nothing from the set is used before the user has approved it. */
import { constants, existsSync, readFileSync } from "node:fs";
import { copyFile, mkdir, mkdtemp, rename, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { basename, dirname, join, resolve } from "node:path";
import { identityToRecipient } from "age-encryption";
import type { SavedProject } from "../../providers/backup/project/format.ts";
import { manifestPath } from "../../providers/backup/store/local-archive.ts";
import { readAgeKeys } from "../../providers/backup/store/open-archive.ts";
import { compareWithManifest } from "../../providers/backup/store/stored-sets.ts";
import { truncateItems } from "../../providers/engine/pages/layout.ts";
import { checkSettings } from "../../providers/formats/check-settings.ts";
import { filterKeys, mapValues, sortedKeysJson } from "../../providers/formats/collections.ts";
import { type Settings, declaredHosts, hostLoginSettings } from "../../providers/formats/settings.ts";
import { verbatim } from "../../providers/formats/text/explained-error.ts";
import { escapeControls } from "../../providers/formats/text/quote.ts";
import { Refusal, orRefusal } from "../../providers/formats/text/refusal.ts";
import { sha256Hex } from "../../providers/formats/text/sha256.ts";
import { runConcurrently } from "../../providers/remote/machine/concurrently.ts";
import { SshRoutes } from "../../providers/remote/ssh/route.ts";
import type { SshTarget } from "../../providers/remote/ssh/settings.ts";
import { newRemoteId } from "../backup/remote-id.ts";
import { promptToConfirm } from "../prompts.ts";
import { type BackupChoice, type FoundProject, findSavedProject } from "./backup-source.ts";
import { configTextOf, portablePath } from "./files.ts";
import { renewedKeys } from "./host-keys.ts";
import { initConcurrency } from "./hosts.ts";
import { ownKnownHosts } from "./setup.ts";
import type { LogInChoice } from "./ssh-settings.ts";

export const restoredPaths = { archive: "./backups", inventory: "./inventory", publicKey: "./backup.pub" } as const;

export interface OwnChoices extends Omit<LogInChoice, "inventory">, Pick<BackupChoice, "identity"> {
  readonly inventory: string | undefined;
}

/** Returns the secret settings as paths for `config set`. */
export const secretPathsOf = ({ ssh, loadBalancers }: Settings): string[] => [
  ...(ssh.sshPassphrase === undefined ? [] : ["ssh.sshPassphrase"]),
  ...Object.entries(loadBalancers).flatMap(([name, entry]) =>
    entry.kind === "command"
      ? Object.keys(entry.environment).map((key) => `loadBalancers["${name}"].environment.${key}`)
      : [],
  ),
];

/**
 * Adapts the settings in a backup to a new project. The set decides neither where this machine stores files, nor who
 * can decrypt later backups, nor which risks hold.
 */
function settingsForNewProject(
  saved: Settings,
  { project, origin }: FoundProject,
  { identity, inventory, user, key }: OwnChoices,
): Settings {
  const { remote, remoteId } = origin ?? saved.backup;
  const savedInventory = project.inventory && [restoredPaths.inventory, project.inventory.file ?? []].flat().join("/");
  const formerRemoteIds = [...new Set([remoteId ?? [], saved.backup.formerRemoteIds ?? []].flat())];
  const logIn = {
    ...(user !== undefined && { user }),
    ...(user === "root" && { become: false }),
    ...(key !== undefined && { privateKeyPath: key }),
  };
  // As with an inventory, --user and --key apply to every host.
  const withoutOwnLogIn = (entry: object) => filterKeys({ ...entry }, (name) => !(name in logIn));
  return checkSettings({
    ...saved,
    ssh: {
      ...saved.ssh,
      ...logIn,
      ...(key !== undefined && { agent: undefined }),
      sshPassphrase: undefined,
      knownHosts: ownKnownHosts,
    },
    masters: mapValues(saved.masters, withoutOwnLogIn),
    nodes: mapValues(saved.nodes, withoutOwnLogIn),
    etcd: { ...saved.etcd, hosts: mapValues(saved.etcd.hosts, withoutOwnLogIn) },
    loadBalancers: mapValues(saved.loadBalancers, (entry) =>
      entry.kind === "command" ? { ...entry, environment: {} } : withoutOwnLogIn(entry),
    ),
    inventory: {
      path: inventory ? portablePath(inventory) : savedInventory,
      moveHostVars: saved.inventory.moveHostVars,
    },
    backup: {
      ...saved.backup,
      archive: restoredPaths.archive,
      identity: identity && portablePath(identity),
      encrypt: identity && restoredPaths.publicKey,
      remote,
      remoteId: remote && newRemoteId(),
      formerRemoteIds: remote && formerRemoteIds,
    },
    acknowledge: [],
    lab: false,
  });
}

/** Returns every host to which a command may connect. */
export function sshTargetsOf(settings: Settings): SshTarget[] {
  const { rehearsal } = settings.backup;
  const hosts = { ...(typeof rehearsal === "object" && { [rehearsal.host]: rehearsal }), ...declaredHosts(settings) };
  return Object.entries(hosts).map(([name, { address }]) => ({
    name,
    address,
    logIn: hostLoginSettings(settings, name),
  }));
}

function describeCommandSettings({ ssh, loadBalancers, backup }: Settings): string[] {
  return [
    ...Object.entries(loadBalancers).flatMap(([name, entry]) =>
      entry.kind === "command"
        ? (["set", "verify"] as const).map((key) => `loadBalancers.${name}.${key} runs here: ${entry[key]}`)
        : entry.service !== "haproxy" &&
          `loadBalancers.${name}.service reloads or restarts the unit ${entry.service} on that host.`,
    ),
    ssh.config &&
      `ssh.config runs any ProxyCommand or Match exec in ${ssh.config === true ? "~/.ssh/config" : ssh.config} here.`,
    backup.programs !== undefined && `backup.programs runs the programs in ${backup.programs} here, in a drill.`,
    backup.drill && "backup.drill runs the cluster's programs here, in a sandbox, after every backup.",
    typeof backup.rehearsal === "object" &&
      `backup.rehearsal sends every snapshot to ${backup.rehearsal.host} (${backup.rehearsal.address}), and runs etcd there.`,
    backup.remote !== undefined && `backup.remote runs rclone here, with ${backup.remote}.`,
  ].filter((text) => typeof text === "string");
}

interface FromBackupOptions extends BackupChoice, OwnChoices {
  readonly approved: string | undefined;
  readonly yes: boolean;
  readonly checkMasters?: (masters: [string, { address: string }][]) => void;
}

/** Returns the text of the stack's file, and the secrets that it lacks. @throws Refusal */
export async function unpackProject(options: FromBackupOptions): Promise<{ text: string; secrets: string[] }> {
  const work = await mkdtemp(join(tmpdir(), "openshift-masters-init-"));
  try {
    const found = await findSavedProject(options, work);
    const { project } = found;
    const saved = readSavedSettings(found);
    options.checkMasters?.(Object.entries(saved.masters));
    const settings = settingsForNewProject(saved, found, options);
    const inventory = options.inventory === undefined ? project.inventory?.base64 : undefined;
    const files = new Map(
      Object.entries(inventory ?? {}).map(([path, base64]) => [
        join(restoredPaths.inventory, path),
        Buffer.from(base64, "base64"),
      ]),
    );
    const notes = [
      ...project.gaps.map((gap) => `The copy of the project is incomplete. ${gap}`),
      ...(inventory && saved.inventory.host !== undefined
        ? [`The inventory was on ${saved.inventory.host}. The new project uses a local copy.`]
        : []),
      ...(inventory
        ? [
            `An inventory can make Ansible run commands. Read ${restoredPaths.inventory} before the first \`preview\`, \`doctor\` or playbook.`,
          ]
        : []),
    ];
    if (options.identity !== undefined)
      files.set(restoredPaths.publicKey, Buffer.from(`${await publicKeyOf(options.identity, project)}\n`));
    requireFreePaths(files);
    await requireReview(found, settings, notes, options.approved);
    const routes = new SshRoutes(settings.ssh);
    const savedKeys = join(work, "known_hosts");
    await writeFile(savedKeys, project.knownHosts ?? "");
    const targets = await runConcurrently(sshTargetsOf(settings), initConcurrency, (target) => routes.routeTo(target));
    files.set(ownKnownHosts, Buffer.from(await renewedKeys(targets, savedKeys, options.yes)));
    requireFreePaths(files);
    for (const [path, bytes] of files) await createWhole(path, (part) => writeFile(part, bytes, { mode: 0o600 }));
    if (found.origin === undefined) await copyBackups(found);
    return { text: configTextOf(settings), secrets: secretPathsOf(saved) };
  } finally {
    await rm(work, { recursive: true });
  }
}

function readSavedSettings({ set, project }: FoundProject): Settings {
  const result = orRefusal(() => checkSettings(project.settings));
  if (!(result instanceof Refusal)) return result;
  throw new Refusal("settings", {
    summary: `The stack configuration in backup set ${set} is not valid.`,
    details: result.explanation.details,
    fix: "Use the release that took the backup or a later one, or choose another set with --set.",
  });
}

/** The set only chooses among the user's own keys. */
async function publicKeyOf(identity: string, { recipient }: SavedProject): Promise<string> {
  const secretKeys = await readAgeKeys(identity, identity);
  const keys = await Promise.all(secretKeys.map((key) => identityToRecipient(key))).catch(() => {
    // The error of age would quote the secret key.
    throw new Refusal("backup-identity", {
      summary: `A key in ${identity} is malformed.`,
      fix: "Check that it is complete and has no typos.",
    });
  });
  return keys.find((key) => key === recipient) ?? keys[0] ?? "";
}

async function requireReview(
  { set, project }: FoundProject,
  settings: Settings,
  notes: readonly string[],
  approved: string | undefined,
): Promise<void> {
  const commands = describeCommandSettings(settings);
  const lines = [
    `Backup set ${set} has this project. Anybody who can write to the backups could have forged it, so check every address and command.`,
    "",
    ...configTextOf({ ...settings, backup: { ...settings.backup, remoteId: undefined } })
      .split("\n")
      .filter((line) => line.startsWith(" ")),
    "",
    commands.length === 0 ? "No setting runs a command." : "These settings run commands:",
    ...commands.map((text) => `  - ${text}`),
    ...truncateItems(notes.map((note) => note.slice(0, 400)).toReversed(), 7, "more files are missing"),
  ];
  for (const line of lines) console.log(escapeControls(line));
  // The ID is long, so that nobody can prepare a second set that has the same one.
  const id = sha256Hex(sortedKeysJson([lines, project])).slice(0, 32);
  if (
    approved === undefined ? process.stdin.isTTY && (await promptToConfirm("Is this your project?")) : approved === id
  )
    return;
  throw new Refusal("not-approved", {
    summary: `${approved === undefined ? "The project was not approved" : "This is not the project that was approved"}. Nothing was written, and no host was contacted.`,
    fix: [
      "To use another set, pass it to --set. If this one is correct, run the command again with:",
      verbatim(`--approved ${id}`),
    ],
  });
}

/** A file that already has the right content is from an interrupted run. */
function requireFreePaths(files: ReadonlyMap<string, Buffer>): void {
  for (const [path, bytes] of files)
    if (existsSync(path) && !readFileSync(path).equals(bytes))
      throw new Refusal("usage", {
        summary: `${escapeControls(resolve(path))} already exists.`,
        details: "Existing files are never overwritten. Nothing was changed.",
        fix: "Move that file away, or run the command in another folder.",
      });
}

async function createWhole(path: string, write: (part: string) => Promise<void>): Promise<void> {
  if (existsSync(path)) return;
  await mkdir(dirname(path), { recursive: true, mode: 0o700 });
  await write(`${path}.part`);
  await rename(`${path}.part`, path);
}

/** The new project works on copies, because its retention must not delete from what may be the only backup. */
async function copyBackups({ localSets }: FoundProject): Promise<void> {
  console.log(`Copying the backups to ${restoredPaths.archive} …`);
  for (const file of localSets.flatMap(({ files }) => files)) {
    if (!(await compareWithManifest(file)).hasManifestSize)
      console.log(`Skipped ${file.archive}, which does not match its manifest.`);
    else
      for (const path of [file.archive, manifestPath(file.archive)])
        await createWhole(join(restoredPaths.archive, file.host, basename(path)), (part) =>
          copyFile(path, part, constants.COPYFILE_FICLONE),
        );
  }
}
