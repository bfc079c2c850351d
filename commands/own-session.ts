/** Runs steps outside pulumi, for `backup` and `recover`. */
import { Session, type SessionOptions, withSession } from "../providers/engine/lifecycle/session.ts";
import type { Settings } from "../providers/formats/settings.ts";
import { retirementChain } from "../providers/resources/chain.ts";
import { projectDriver } from "./project.ts";

export const inSession = async <T>(
  settings: Settings,
  only: SessionOptions["only"],
  work: (session: Session) => Promise<T>,
): Promise<T> => withSession(new Session(retirementChain, settings, await projectDriver(), { only }), work);
