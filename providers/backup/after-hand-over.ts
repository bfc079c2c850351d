/** For each session, the hosts that it has backed up after a hand-over of the CAs. */
const backedUp = new WeakMap<object, readonly string[]>();

export function noteBackupAfterHandOver(session: object, host: string): void {
  backedUp.set(session, [...(backedUp.get(session) ?? []), host]);
}

export const isBackedUpAfterHandOver = (session: object, host: string): boolean =>
  backedUp.get(session)?.includes(host) === true;
