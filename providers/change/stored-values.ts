/** Parses values of a stack state. An absent or invalid value counts as none. */
import { z } from "zod";

/** Most keys are absent, and zod is slow to fail, so absent values do not reach it. */
export const parseStored = <T>(schema: z.ZodType<T>, value: unknown): T | undefined =>
  value === undefined ? undefined : schema.safeParse(value).data;

const namesSchema = z.array(z.string());

export const storedNames = (value: unknown): string[] => parseStored(namesSchema, value) ?? [];
