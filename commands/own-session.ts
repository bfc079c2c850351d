/** Runs steps outside pulumi, for `backup` and `recover`. */
import { sshDriver } from "../providers/actions/apply-over-ssh.ts";
import { Session, type SessionOptions, withSession } from "../providers/engine/lifecycle/session.ts";
import type { Settings } from "../providers/formats/settings.ts";
import { retirementChain } from "../providers/resources/chain.ts";

export const inSession = <T>(
  settings: Settings,
  only: SessionOptions["only"],
  work: (session: Session) => Promise<T>,
): Promise<T> => withSession(new Session(retirementChain, settings, sshDriver, { only }), work);
