import { test } from "node:test";
import { simulatedSite } from "./simulated-site.ts";
import { runSnapshotExample } from "./snapshot.ts";

test("a snapshot before a change, on simulated hosts", (story) => runSnapshotExample(story, simulatedSite()));
