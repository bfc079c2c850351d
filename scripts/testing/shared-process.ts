/**
 * Runs the test files in its arguments one after the other, in this process. Loading the program takes longer than
 * most files' tests, so a group of files loads it once. Each file is a suite, which confines its hooks to it.
 */
import { resolve } from "node:path";
import { suite } from "node:test";
import { pathToFileURL } from "node:url";

for (const file of process.argv.slice(2))
  await suite(file, async () => {
    await import(pathToFileURL(resolve(file)).href);
  });
