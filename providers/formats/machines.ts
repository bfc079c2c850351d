/** Decides whether two sets of facts describe one machine. No single fact does: clones share their machine id. */
import { z } from "zod";
import { mayBeSameHost } from "./addresses.ts";

export const machineIdPath = "/etc/machine-id";
export const systemUuidPath = "/sys/class/dmi/id/product_uuid";

const uuidSchema = z.string().regex(/^[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}$/);
const hostnameSchema = z.string().regex(/^(?!localhost\b)[\w.-]{1,253}$/i);
const hexIdPattern = /^[0-9a-f]{1,64}$/;

export const machineSchema = z.object({
  /** Identifies an installation. Empty if it is unknown. */
  machineId: z.string(),
  /** Identifies the hardware or the VM. Undefined if it is unknown, or the platform has none. */
  systemUuid: uuidSchema.optional(),
  hostname: z.string().optional(),
});

export type MachineIdentity = Readonly<z.infer<typeof machineSchema>>;

/** Builds an identity from what a host or its kubelet reports. A kubelet without a system UUID reports another id. */
export function machineOf(machineId: string, uuid = ""): Omit<MachineIdentity, "hostname"> {
  const systemUuid = uuidSchema.safeParse(uuid.trim().toLowerCase()).data;
  return { machineId: machineId.trim(), ...(systemUuid !== undefined && { systemUuid }) };
}

/** Keeps only well-formed facts, so that the result can be stored and printed. Undefined without a machine id. */
export function wellFormedMachine(facts: MachineIdentity | undefined): MachineIdentity | undefined {
  if (facts === undefined || !hexIdPattern.test(facts.machineId)) return undefined;
  const hostname = hostnameSchema.safeParse(facts.hostname).data;
  return { ...withoutHostname(facts), ...(hostname !== undefined && { hostname }) };
}

export const withoutHostname = ({ machineId, systemUuid }: MachineIdentity): MachineIdentity =>
  machineOf(machineId, systemUuid);

/** The byte order of the first three fields depends on the SMBIOS version, which a VM's upgrade can change. */
const isSameUuid = (a: string, b: string): boolean =>
  a === b ||
  a ===
    b.replaceAll(/\w+/g, (field, at: number) =>
      at < 18 ? Buffer.from(field, "hex").reverse().toString("hex") : field,
    );

/** Describes the first fact that proves two machines to be different. A fact that either lacks proves nothing. */
export function describeMachineChange(
  seen: MachineIdentity | undefined,
  known: MachineIdentity | undefined,
): string | undefined {
  const [now, before] = [wellFormedMachine(seen), wellFormedMachine(known)];
  const describe = (fact: keyof MachineIdentity, label: string, isEqual: (a: string, b: string) => boolean) => {
    const [a, b] = [now?.[fact], before?.[fact]];
    return a === undefined || b === undefined || isEqual(a, b) ? undefined : `its ${label} is ${a} instead of ${b}`;
  };
  return (
    describe("machineId", "machine id", (a, b) => a === b) ??
    describe("systemUuid", "system UUID", isSameUuid) ??
    describe("hostname", "host name", mayBeSameHost)
  );
}

/** Says why a machine cannot be confirmed as the known one: it differs, or does not show an id that is known. */
export function whyNotSameMachine(
  seen: MachineIdentity | undefined,
  known: MachineIdentity | undefined,
): string | undefined {
  const difference = describeMachineChange(seen, known);
  if (difference !== undefined) return difference;
  if (!seen?.machineId || seen.machineId !== known?.machineId) return "its machine id cannot be compared";
  return known.systemUuid !== undefined && seen.systemUuid === undefined
    ? `its ${systemUuidPath} cannot be read`
    : undefined;
}

export const isSameMachine = (seen: MachineIdentity | undefined, known: MachineIdentity | undefined): boolean =>
  whyNotSameMachine(seen, known) === undefined;

/** For guards that must hold when in doubt. If a machine id is unknown, the host names decide. */
export const mayBeSameMachine = (a: MachineIdentity, b: MachineIdentity): boolean =>
  a.machineId === "" || b.machineId === ""
    ? mayBeSameHost(a.hostname ?? "", b.hostname ?? "")
    : a.machineId === b.machineId && describeMachineChange(a, b) === undefined;

export const isCloneOf = (machine: MachineIdentity, other: MachineIdentity | undefined): boolean =>
  machine.machineId === other?.machineId && describeMachineChange(machine, other) !== undefined;

/** Returns what follows `machine-changed:<host>:` in an acknowledgement of exactly this machine. */
export const machineConfirmation = ({ machineId, systemUuid }: MachineIdentity, idLength = 12): string =>
  [machineId.slice(0, idLength), systemUuid ?? []].flat().join(":");

/** @param others if the machine is a clone of one of these, the confirmation must include its system UUID, if any */
export function confirmsMachine(
  confirmation: string,
  machine: MachineIdentity,
  others: readonly (MachineIdentity | undefined)[] = [],
): boolean {
  const [idPrefix = "", uuid] = confirmation.toLowerCase().split(":");
  if (!machine.machineId.startsWith(idPrefix)) return false;
  if (machine.systemUuid === undefined) return uuid === undefined;
  return uuid === undefined ? !others.some((other) => isCloneOf(machine, other)) : isSameUuid(machine.systemUuid, uuid);
}
