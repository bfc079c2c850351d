/**
 * `npm run simulate -- [--from SEED] [--seconds N]` searches for random scenarios (stories) that violate an invariant,
 * and prints the shortest one for each kind of violation. `--seed SEED` prints a single scenario.
 * `--outages` selects the stories of `recover`.
 */
import { parseArgs } from "node:util";
import { describeFinding, playSeed, searchStories } from "../tests/harness/search/search.ts";
import { Failed } from "../tools/command.ts";
import { main } from "../tools/progress.ts";

const usage = "usage: npm run simulate -- [--outages] ([--from SEED] [--seconds N] | --seed SEED)";

function parseOptions(): { from: number; seconds: number; seed: number | undefined; outages: boolean } {
  const text = { type: "string" } as const;
  try {
    const { values } = parseArgs({ options: { from: text, seconds: text, seed: text, outages: { type: "boolean" } } });
    const { from = "1", seconds = "60", seed, outages = false } = values;
    if ([from, seconds, seed ?? "0"].every((value) => /^\d{1,9}$/.test(value)))
      return {
        outages,
        from: Number(from),
        seconds: Number(seconds),
        seed: seed === undefined ? undefined : Number(seed),
      };
  } catch {
    // An unknown option gets the same usage message as an invalid number.
  }
  throw new Failed(usage);
}

await main(async () => {
  const { from, seconds, seed, outages } = parseOptions();
  if (seed !== undefined) {
    const { lines, violation } = await playSeed(seed, outages);
    console.log(lines.join("\n"));
    return violation === undefined ? 0 : 1;
  }
  const { stories, runs, found, unfollowed } = await searchStories({ firstSeed: from, seconds, outages });
  for (const [name, [first = from]] of found) console.log(`${await describeFinding(first, name, outages)}\n`);
  console.log(`${stories} stories with ${runs} runs, from seed ${from}`);
  for (const [name, seeds] of [...found].sort())
    console.log(`${String(seeds.length).padStart(5)} ${name} (seeds ${seeds.slice(0, 4).join(", ")})`);
  if (unfollowed.size > 0) console.log("Remedies that the simulator could not follow:");
  for (const [remedy, count] of [...unfollowed].sort()) console.log(`${String(count).padStart(5)} ${remedy}`);
  return found.size > 0 ? 1 : 0;
});
