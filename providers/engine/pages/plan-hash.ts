/** Computes the hash that identifies a plan when the user approves it. */
import { sha256Hex } from "../../formats/text/sha256.ts";
import type { Step } from "../model/step.ts";
import type { Outline, OutlineRow } from "./outline.ts";
import { editsOfStep } from "./steps.ts";

/** Returns a hash like `7f3a-91c2-0b5d` of the steps and their order. Values that vary between runs are omitted. */
export const planHash = ({ title, parts, accepted }: Pick<Outline, "title" | "parts" | "accepted">): string => {
  const hash = sha256Hex(JSON.stringify([title, accepted, parts.map(hashInputOf)]));
  return [0, 4, 8].map((offset) => hash.slice(offset, offset + 4)).join("-");
};

function hashInputOf({ steps, open }: OutlineRow): object {
  const stepKeys = steps.map((step) =>
    JSON.stringify([
      step.host,
      withoutRevision(step, step.title),
      (step.commands ?? []).map((command) => withoutRevision(step, command)),
      editsOfStep(step).map(({ before, after }) => [before.path, before.sha256, sha256Hex(after)]),
    ]),
  );
  // The order of API restarts is not hashed, because it depends on which master is the controllers' current leader.
  return [open, steps.some((step) => step.do === "restart-master") ? stepKeys.toSorted() : stepKeys];
}

/** Hides etcd's revision in a snapshot step's text, because the revision changes with every write. */
const withoutRevision = (step: Step, text: string): string =>
  step.do === "snapshot" ? text.replaceAll(step.revision, "…") : text;
