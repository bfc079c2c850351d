/** `backup --host` saves the files of one host before it is powered off. Only SSH has to work on that host. */
import { z } from "zod";
import type { BackupRecord } from "../../providers/backup/apply-archive.ts";
import type { ArchivedCa } from "../../providers/cluster/archive/archived-ca.ts";
import type { SavedHostFacts } from "../../providers/cluster/archive/collect.ts";
import { configuredContentOf, otherEtcdFiles } from "../../providers/cluster/archive/configured-content.ts";
import { masterPaths } from "../../providers/cluster/paths.ts";
import { applyStep } from "../../providers/engine/lifecycle/apply-steps.ts";
import type { Session } from "../../providers/engine/lifecycle/session.ts";
import type { Step } from "../../providers/engine/model/step.ts";
import type { Change } from "../../providers/engine/model/world.ts";
import {
  type LogInSettings,
  type Settings,
  hostLoginSettings,
  isAddress,
  isHostName,
  loginFields,
} from "../../providers/formats/settings.ts";
import { parseConfigValue } from "../../providers/formats/check-settings.ts";
import { ExplainedError, messageOf } from "../../providers/formats/text/explained-error.ts";
import { escapeControls, truncatedList } from "../../providers/formats/text/quote.ts";
import { Refusal } from "../../providers/formats/text/refusal.ts";
import { masterBackup } from "../../providers/resources/master-backup/resource.ts";

export interface HostToSave {
  readonly name: string;
  readonly address: string;
  readonly login?: LogInSettings;
}

export function parseHostToSave({ host, login }: Record<"host" | "login", string | undefined>): HostToSave | undefined {
  if (host === undefined && login === undefined) return undefined;
  const [, name = "", address = ""] = /^([^=]*)=(.*)$/.exec(host ?? "") ?? [];
  if (!isHostName(name) || !isAddress(address))
    throw new Error("Pass the host's name and address, as in --host master-0.example.com=192.0.2.1.");
  if (login === undefined) return { name, address };
  const { data } = z.strictObject(loginFields).safeParse(parseConfigValue(login));
  if (data === undefined)
    throw new Error(
      `The value of --login must be a JSON object with a host's SSH settings (${Object.keys(loginFields).join(", ")}).`,
    );
  return { name, address, login: data };
}

/** The host stands in for all masters, so that only its lock is taken, and no other host has to be reachable. */
export function settingsForHost(stackSettings: Settings, host: HostToSave): Settings {
  const { name, address, login = hostLoginSettings(stackSettings, name) } = host;
  return { ...stackSettings, masters: { [name]: { address, ...login } } };
}

/** @returns the report for the user @throws ExplainedError if some files were not saved, after saving the others */
export async function saveHost(session: Session, stackSettings: Settings, host: HostToSave): Promise<string> {
  const { name, address } = host;
  const change: Change = { settings: session.settings, hosts: { [name]: { keeps: { address, roles: ["master"] } } } };
  await session.encryption();
  const { probes } = session.driver;
  const facts = await probes.savedHost(session.host(name, address));
  refuseOtherHost(stackSettings, host, facts.hostname);
  const steps = planHostBackups(name, facts);
  await session.requirePermission(change);
  const context = { session, change, sharedFacts: session.sharedFacts, log: () => undefined };
  const [records, errors]: [BackupRecord[], string[]] = [[], []];
  for (const [index, step] of steps.entries())
    await applyStep(context, step, { resource: masterBackup.type, number: index + 1, of: steps.length }).then(
      (record) => records.push(record as BackupRecord),
      (error: unknown) => errors.push(messageOf(error)),
    );
  const unreadable = [...new Set(records.flatMap((record) => record.unreadable ?? []))];
  if (unreadable.length > 0) errors.push(`Could not read ${truncatedList(unreadable, 20)}.`);
  session.record.ended(masterBackup.type, errors[0]);
  const saved = describeArchives(
    records,
    await Promise.all(records.map(({ archive }) => probes.caArchive(archive, name))),
  );
  if (errors.length === 0) return saved.join("\n");
  throw new ExplainedError({
    summary: `The backup of ${name} is incomplete.`,
    details: [...errors, ...saved],
    fix: "Try again. If the files remain unreadable, the host can still be retired: continue with the steps that the refused or failed run printed. A CA that was not saved then comes from an older backup, if there is one.",
  });
}

/** Another host's files must not be stored under this name, because a later restore would use them. */
function refuseOtherHost({ masters, etcd }: Settings, { name, address }: HostToSave, hostname: string): void {
  for (const [other, entry] of Object.entries({ ...masters, ...etcd.hosts }))
    if (other !== name && (entry.address === address || other === hostname))
      throw new Refusal("usage", {
        summary: `${address} leads to ${other}, not to ${name}.`,
        fix: "Correct the value of --host.",
      });
}

function planHostBackups(host: string, facts: SavedHostFacts): Step<"backup">[] {
  const [content, mounted] = [configuredContentOf(facts), otherEtcdFiles(facts)];
  const step = { do: "backup", host, noHostCopy: "--host writes nothing to its disks", skipsUnreadable: true } as const;
  const steps: Step<"backup">[] = [];
  if (facts.mayHave.etcd)
    steps.push({ ...step, what: "etcd-config", mounted, title: `save ${masterPaths.etcdFolder}` });
  if (facts.mayHave.master) steps.push({ ...step, what: "master", ...content, title: "save the master's files" });
  if (steps.length > 0) return steps;
  throw new Refusal("usage", {
    summary: `${host} has neither ${masterPaths.masterConfig} nor ${masterPaths.etcdFolder}, so nothing was saved.`,
    fix: "Check the address in --host.",
  });
}

function describeArchives(records: readonly BackupRecord[], archives: readonly (ArchivedCa | undefined)[]): string[] {
  const cas = archives.flatMap((archive) => [
    ...(archive?.places ?? []).map(({ path, serial }) => `${path} (${escapeControls(serial)})`),
    ...(archive?.signers ?? []),
  ]);
  return [
    ...records.map(({ archive }) => `Saved and verified ${archive}`),
    `Saved CAs: ${[...new Set(cas)].join(", ") || "none"}.`,
  ];
}
