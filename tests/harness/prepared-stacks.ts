/** Stacks that many scenarios start from. Each is prepared once per process, and then copied. */
import type { StackConfig } from "../../simulator/config.ts";
import type { ClusterShape } from "../../simulator/model/install.ts";
import { Stack } from "./stack.ts";

const preparedStacks = new Map<string, Promise<Stack>>();

/** @param key the cache key, which must be unique within this process */
export async function preparedOnce(key: string, prepare: () => Promise<Stack>): Promise<Stack> {
  const stack = preparedStacks.get(key) ?? prepare();
  preparedStacks.set(key, stack);
  return (await stack).copy();
}

export const adoptedStack = (shape: ClusterShape = {}, config: Partial<StackConfig> = {}): Promise<Stack> =>
  preparedOnce(JSON.stringify([shape, config]), () => Stack.adopt(shape, config));
