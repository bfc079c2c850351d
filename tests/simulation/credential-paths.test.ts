/** Tests that a retirement remembers where the host's configuration keeps credentials. */
import assert from "node:assert/strict";
import { it } from "node:test";
import { masterPaths } from "../../providers/cluster/paths.ts";
import { killAt } from "../harness/interruption.ts";
import { site } from "../../simulator/model/install.ts";
import { textOf } from "../../simulator/model/machine.ts";
import { adoptedStack } from "../harness/prepared-stacks.ts";

it("the next run and the report still know the paths after master-config.yaml was destroyed", async () => {
  const stack = await adoptedStack({}, { credentials: "destroy" });
  const { cluster } = stack;
  const machine = cluster.machine(site.master(3).name);
  const append = (path: string, text: string) => cluster.write(machine, path, textOf(machine, path) + text);
  append(masterPaths.masterConfig, "auditConfig:\n  webHookKubeConfig: /srv/audit/login\n");
  append(masterPaths.etcdConf, "ETCD_WAL_DIR=/fast/wal/\n");
  await stack.deleteLine(machine.name).mustUp({ stop: killAt("destroy-credentials", "after") });
  assert.equal(textOf(machine, masterPaths.masterConfig), "");
  const { steps } = await stack.mustUp();
  assert.match(steps.find((step) => step.do === "destroy-credentials")?.commands?.[0] ?? "", / \/srv\/audit\/login$/);
  const searched: string[] = [];
  await stack.report([], (probes) => ({
    credentials: (host, table) => {
      searched.push(...table.flatMap(({ files = [], folders = [] }) => [...files, ...folders]));
      return probes.credentials(host, table);
    },
  }));
  for (const path of ["/srv/audit/login", "/fast/wal"]) assert.ok(searched.includes(path), path);
});
