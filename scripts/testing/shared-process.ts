/**
 * Runs the test files given as arguments one after another in this process. Loading the program takes longer than most
 * files' tests, so a group of files loads it only once. Each file is wrapped in a suite, which keeps its hooks local.
 */
import { resolve } from "node:path";
import { suite } from "node:test";
import { pathToFileURL } from "node:url";

for (const file of process.argv.slice(2))
  await suite(file, async () => {
    await import(pathToFileURL(resolve(file)).href);
  });
