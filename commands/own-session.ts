/** Runs steps outside pulumi, for `backup` and `recover`. */
import { sshDriver } from "../providers/actions/apply-over-ssh.ts";
import { Session, type SessionOptions } from "../providers/engine/lifecycle/session.ts";
import type { Settings } from "../providers/formats/settings.ts";
import { retirementChain } from "../providers/resources/chain.ts";

/** Afterwards, the hosts' journals are complete and the lock is released, even if `work` fails. */
export async function inSession<T>(
  settings: Settings,
  only: SessionOptions["only"],
  work: (session: Session) => Promise<T>,
): Promise<T> {
  const session = new Session(retirementChain, settings, sshDriver, { only });
  try {
    return await work(session);
  } finally {
    await session.connections.flushJournals();
    await session.close();
  }
}
