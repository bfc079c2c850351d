/** A lock that allows one user of the lab at a time. A second user would replace the hosts of the first. */
import { runExclusively } from "../tools/run-exclusively.ts";

/** Holds the lock while `work` runs. */
export const useLab = <T>(work: () => Promise<T>): Promise<T> => runExclusively("lab", "using the lab", work);

let taken: Promise<void> | undefined;

/** Waits for the lock, and holds it until this process exits. */
export const takeLab = (): Promise<void> =>
  (taken ??= new Promise((resolve, reject) => {
    const holdForever = () => {
      resolve();
      return new Promise<never>(() => undefined);
    };
    useLab(holdForever).catch(reject);
  }));
