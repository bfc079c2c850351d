/** What can be wrong with a master. */

export const healthParts = ["host", "api", "controllers", "member", "node", "pool", "endpoints", "sdn"] as const;
export type HealthPart = (typeof healthParts)[number];

export interface MasterFault {
  readonly master: string;
  readonly part: HealthPart;
  /** A sentence that names the master. */
  readonly problem: string;
  readonly fix: string;
}

export type PartFault = Pick<MasterFault, "problem" | "fix">;

export const formatFault = ({ problem, fix }: PartFault): string => `${problem}: ${fix}`;
