import { test } from "node:test";
import { runMachinesExample } from "./machines.ts";
import { simulatedSite } from "./simulated-site.ts";

test("machines with their control plane, on simulated hosts", (story) => runMachinesExample(story, simulatedSite()));
