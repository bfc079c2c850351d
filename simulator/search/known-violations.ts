/**
 * The classes of violations that the search is known to find, each with a seed that shows it. They are faults of the
 * product. A test fails for any other class, and for a seed here that no longer shows its class.
 */
export const knownViolations: Readonly<Record<string, { readonly seed: number; readonly fault: string }>> = {
  "2: somebody else's host loses its scheduling": {
    seed: 1097,
    fault: "A stale node line is bound to another Node at its address, and deleting the line retires that Node.",
  },
  "3: a host that is declared without it gets its etcd back": {
    seed: 201,
    fault: "A master on a new machine gets a member although its line has `etcd: false`.",
  },
  "3: a host that is declared without it gets its etcd group back": {
    seed: 306,
    fault: "A master that returns with `etcd: false` is put into [etcd].",
  },
  "3: a host that nobody changed gets its traffic back": {
    seed: 513,
    fault: "A finished return acts again, and undoes a later manual change.",
  },
  "4: prove-cluster was not in the plan": {
    seed: 1169,
    fault: "After a failure in the report, the plan says that there is nothing to do, but the report is repeated.",
  },
  "4: report was not in the plan": {
    seed: 58,
    fault: "The report of an earlier, interrupted retirement is made without being shown.",
  },
  "5: a declared master is left without its controllers": {
    seed: 276,
    fault: "A half-retired master whose line is put back beside another change is adopted instead of restored.",
  },
  "5: a declared master is left without its etcd group": {
    seed: 64,
    fault: "A master that was retired with `etcd: false` and returns with a member is not put into [etcd].",
  },
  "5: a declared master is left without its server line": {
    seed: 547,
    fault: "An interrupted return is dropped when another master returns.",
  },
  "5: a second up has backups or reports to make": {
    seed: 717,
    fault: "A replacement on an old state leaves its `etcd: false` to the next run.",
  },
  "5: a second up has changes to make": {
    seed: 12,
    fault: "An adoption or an API restart is put off without a word when a master returns in the same run.",
  },
  "6: MasterReturn fails in every run": {
    seed: 73,
    fault: "The third replacement in a row starts etcd under the dead member's id.",
  },
  "6: the refusals lead in a circle": {
    seed: 66,
    fault: "With two lost machines, each refusal asks for the other operation first.",
  },
};
