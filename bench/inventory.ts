/**
 * `npm run bench:inventory`: times editing and verifying an inventory of 5,000 hosts, and compares that with Ansible's
 * parser and with `ansible-inventory --list`. Prints the best of several runs in milliseconds. The target is to edit an
 * INI file in under 100 ms. For YAML, the parser alone takes longer than that.
 */
import { spawnSync } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseDocument } from "yaml";
import { largeInventory, largeYamlInventory } from "../tests/formats/inventory/large.ts";
import { dropFromInventory, editInventory } from "../tests/formats/inventory/one-file.ts";
import { readWithAnsible, withoutAnsible } from "../tests/resources/ansible-inventory/ansible.ts";
import { cpuMilliseconds } from "../tests/support/cpu-time.ts";
import { main, showProgress } from "../tools/progress.ts";

const maxMilliseconds = 100;
const shapes = ["ini", "yaml", "yaml with aliases"];

function bestTime(runs: number, work: () => unknown): number {
  const times = Array.from({ length: runs }, () => {
    const started = performance.now();
    work();
    return performance.now() - started;
  });
  return Math.min(...times);
}

function measure(): number {
  const { text, gone } = largeInventory(5000);
  const host = { name: "master-1.example.com", addresses: ["10.255.0.1"] };
  const first = bestTime(1, () => dropFromInventory(text, host, "ini"));
  const edit = bestTime(20, () => dropFromInventory(text, host, "ini"));
  const printTime = (what: string, ms: number): void =>
    showProgress(`${what.padEnd(58)} ${ms.toFixed(0).padStart(6)} ms`);
  showProgress(`5,000 hosts, ${text.split("\n").length - 1} lines, ${gone.length} of them go`);
  printTime("edited, the first time in a process", first);
  printTime("edited", edit);
  const yaml = largeYamlInventory(5000);
  printTime(
    "as YAML: its parser alone, as lean as it can be",
    bestTime(5, () =>
      parseDocument(yaml, { logLevel: "silent", prettyErrors: false, strict: false, uniqueKeys: false }),
    ),
  );
  printTime(
    "as YAML: edited",
    bestTime(5, () => dropFromInventory(yaml, host, "yaml")),
  );
  for (const hosts of [5000, 50_000])
    for (const form of shapes) {
      const { stdout } = spawnSync(process.execPath, [...process.execArgv, import.meta.filename, form, String(hosts)], {
        encoding: "utf8",
      });
      showProgress(`a whole run's edit and proof of ${hosts} hosts as ${form}: ${stdout.trim()}`);
    }
  const folder = mkdtempSync(join(tmpdir(), "bench-inventory-"));
  try {
    const path = join(folder, "hosts.ini");
    writeFileSync(path, text);
    if (withoutAnsible === false) {
      const single = bestTime(1, () => readWithAnsible([{ files: [["hosts.ini", "[all]\n"]] }]));
      printTime(
        "Ansible's library: parsed, without starting Python",
        bestTime(3, () => readWithAnsible([{ files: [["hosts.ini", text]] }])) - single,
      );
      printTime(
        "ansible-inventory --list",
        bestTime(3, () => spawnSync("ansible-inventory", ["-i", path, "--list"], { maxBuffer: 2 ** 30 })),
      );
    } else showProgress(withoutAnsible);
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
  return edit < maxMilliseconds ? 0 : 1;
}

/** Times everything that a run does with an inventory. It is called in a separate process, to measure the memory. */
function wholeRun(form: string, hosts: number): number {
  const text =
    form === "ini" ? largeInventory(hosts).text : largeYamlInventory(hosts, form === "yaml" ? undefined : "aliases");
  const before = process.memoryUsage().rss;
  const took = cpuMilliseconds(Number.MAX_VALUE, () =>
    editInventory(text, form === "ini" ? "ini" : "yaml", [{ name: "master-1.example.com", addresses: ["10.255.0.1"] }]),
  );
  const grown = process.resourceUsage().maxRSS / 1024 - before / 2 ** 20;
  console.log(
    `${took.toFixed(0)} ms of CPU, ${grown.toFixed(0)} MiB of memory for ${(text.length / 2 ** 20).toFixed(1)} MiB of text`,
  );
  return 0;
}

const [form = "", hosts] = process.argv.slice(2);
await main(() => Promise.resolve(shapes.includes(form) ? wholeRun(form, Number(hosts)) : measure()));
