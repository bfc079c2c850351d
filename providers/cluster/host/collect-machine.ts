/** Finds out which machine answers at an address, before anything else is run there. */
import type { MachineAnswer } from "../../checks/follow-up/facts.ts";
import { messageOf } from "../../formats/text/refusal.ts";
import type { RemoteHost } from "../../remote/host/host.ts";
import { OtherHostKey } from "../../remote/ssh/connect.ts";
import { readIdentity } from "./facts.ts";
import { answerParts, scriptInParts } from "./framed-output.ts";
import { identityProbe } from "./probe.ts";

export async function probeMachine(host: RemoteHost): Promise<MachineAnswer> {
  try {
    const options = { what: "reading the machine id", deadline: 30, limit: 2 ** 16, ok: "any" } as const;
    const parts = answerParts((await host.ask(scriptInParts(identityProbe), options)).stdout);
    return parts.size === 0 ? { unreachable: "its answer was cut off" } : { machineId: readIdentity(parts).machineId };
  } catch (error) {
    const hasOtherHostKey = error instanceof Error && error.cause instanceof OtherHostKey;
    return hasOtherHostKey ? { hasOtherHostKey } : { unreachable: messageOf(error) };
  }
}
