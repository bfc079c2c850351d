/** Parts for fake sessions, which write no audit record and no journal. */
import { sshDriver } from "../../../providers/actions/apply-over-ssh.ts";
import { type SharedFacts, noSharedFacts } from "../../../providers/engine/model/shared-facts.ts";
import type { RunRecord } from "../../../providers/remote/record/run-record.ts";

export type FakeAuditRecord = Pick<RunRecord, "step" | "ended" | "leftBehind" | "readBack" | "require">;

export const silentRecord: FakeAuditRecord = {
  step: (_place, _step, work) => work(),
  ended: () => undefined,
  leftBehind: () => undefined,
  readBack: () => undefined,
  require: () => undefined,
};

/** Returns a fake audit record that appends one line to `messages` for each call. */
export function loggingRecord(messages: string[]): FakeAuditRecord {
  return {
    ...silentRecord,
    step: (place, { host }, work) => {
      messages.push(`${place.resource} ${place.number}/${place.of} ${host}`);
      return work();
    },
    ended: (resource, error) => messages.push(`${resource} ${error instanceof Error ? error.message : "done"}`),
    leftBehind: (resource, host, why) => messages.push(`${resource} left ${host}: ${why}`),
    readBack: (resource, { host }) => messages.push(`${resource} read back ${host}`),
  };
}

/** A base class that stores shared facts as a real session does. */
export class SharedFactsHolder {
  readonly driver = sshDriver;
  sharedFacts: SharedFacts = noSharedFacts;
  shareFacts(more: Partial<SharedFacts>): void {
    this.sharedFacts = { ...this.sharedFacts, ...more };
  }
}

export const noConnections = () => ({
  stats: { connections: 2, commands: 7 },
  sentTo: new Map<string, number>(),
  flushJournals: () => Promise.resolve(),
});
