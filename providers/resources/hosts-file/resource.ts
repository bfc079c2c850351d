/**
 * Deletes the entries of retired hosts from /etc/hosts on the declared hosts, once for each retirement. If a host
 * fails, the next `pulumi up` retries it. The resource only exists with `etcHosts: clean`, so the entries of a
 * returning master are restored by MasterReturn instead.
 */
import { recordOnMasters, sshRecordWriter } from "../../actions/apply-record-end.ts";
import type { ResourceDefinition } from "../../engine/lifecycle/resource-definition.ts";
import { everyRole } from "../../engine/model/nodes.ts";
import { pluralize } from "../../engine/pages/layout.ts";
import { formatHosts } from "../../engine/pages/outline.ts";
import type { Settings } from "../../formats/settings.ts";
import { planHostsCleanup, planHostsRestore } from "./plan.ts";

export const hostsFile = {
  type: "HostsFile",
  name: "hosts-file",
  /** The /etc/hosts cleanup may be waiting for the API restarts, so changing `restart` must trigger an update. */
  inputs: ({ restart }) => ({ restart }),
  list: "masters",
  updateOn: ["restart"],
  roles: everyRole,
  extraFacts: ["hostsCleanup"],
  plan: (world, change, _inputs, plans) => planHostsCleanup(world, change, plans),
  restores: { "/etc/hosts": planHostsRestore },
  summarize: (steps, _world, change) => {
    const edits = steps.filter((step) => step.do === "edit");
    const names = [...new Set(edits.flatMap(({ takesOut = [] }) => takesOut))];
    const retiredHostList = names.length > 2 ? `${names.length} retired hosts` : formatHosts(names, change);
    const summary = `delete the entries for ${retiredHostList} on ${pluralize(edits.length, "host")}`;
    return { what: "/etc/hosts", on: edits.length === 0 ? "no entries need to be deleted" : summary };
  },
  actions: {
    "record-cleanup": {
      apply: (context, { lines }) => recordOnMasters(context, lines, sshRecordWriter(context)),
      changes: "members",
    },
  },
} satisfies ResourceDefinition<Pick<Settings, "restart">>;
