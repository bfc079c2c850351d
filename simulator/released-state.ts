/** Today's state as the first releases would have written it. */
import { filterKeys, mapValues } from "../providers/collections.ts";
import type { Properties } from "../providers/lifecycle/provider.ts";
import type { StackState } from "./engine.ts";

/** The state without these inputs and outputs, whether or not they are stored with `__` in front. */
export function withoutProperties(state: StackState, keys: readonly string[]): StackState {
  const without = (properties: Properties): Properties =>
    filterKeys(properties, (key) => !keys.includes(key.replace(/^__/, "")));
  const resources = mapValues(state.resources, ({ inputs, outputs }) => ({
    inputs: without(inputs),
    outputs: without(outputs),
  }));
  return { ...state, resources };
}

/** Commits 3785390 and ede7d90 stored everybody who ever left, but not who is still leaving, nor when Nodes were created. */
export function asFirstRelease(state: StackState): StackState {
  const text = JSON.stringify(withoutProperties(state, ["leaving", "begun", "due"]), (key, value: unknown) =>
    key === "node" && typeof value === "string" && /^\d+$/.test(value) ? undefined : value,
  );
  return JSON.parse(text) as StackState;
}
