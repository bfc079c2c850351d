/** Plans to add a returning master to master-config.yaml and master.env on the other masters, and any API restarts. */
import { masterPaths } from "../../cluster/paths.ts";
import { stayingHosts, stayingMasters } from "../../engine/model/change-hosts.ts";
import { identityOf } from "../../engine/model/identity.ts";
import { type ReturnListEditor, planListRestore, noProxyItems } from "../../engine/model/joining.ts";
import { requireMasterFacts } from "../../engine/model/planner.ts";
import { usesTooFewMembers } from "../../engine/model/restart-reasons.ts";
import { afterReturn, asRejoining } from "../../engine/model/returns.ts";
import type { Planner } from "../../engine/model/world.ts";
import { isAddressOf } from "../../formats/addresses.ts";
import { addNoProxy, withMasterCount } from "../../formats/master-config.ts";
import {
  clientUrlsEditor,
  withFileTimeKept,
  mastersInRestartOrder,
  noProxyEditor,
  restartStep,
} from "../../actions/plan-master-config.ts";

/** Plans the edits that add a returning master. No API is restarted, because it works without the new etcd endpoint. */
export const planMasterConfigReturn: Planner = (world, change) => {
  const rejoinChange = asRejoining(change);
  const { add, drop } = clientUrlsEditor(world, rejoinChange, () => Object.keys(stayingHosts(change)));
  const masterCount = stayingMasters(rejoinChange).length;
  const prepareTitle = `set masterCount to ${masterCount} (the API server is not restarted)`;
  const configEditor: ReturnListEditor = {
    listName: `etcdClientInfo.urls, and ${prepareTitle}`,
    prepareTitle,
    role: "etcd",
    prepare: (text) => withMasterCount(text, masterCount),
    drop,
    add: (text, name) => (drop(text, name).text === text ? add(text, name) : text),
  };
  const envEditor: ReturnListEditor = {
    listName: "NO_PROXY (the API server is not restarted)",
    role: "master",
    drop: noProxyEditor(change).drop,
    // Add nothing if NO_PROXY already has a name or address of the master, so that the list matches its original form.
    add: (text, name) =>
      addNoProxy(text, (items) =>
        items.some((item) => isAddressOf(identityOf(name, change), item)) ? [] : noProxyItems(items, name, change),
      ),
  };
  return stayingMasters(change).flatMap((host) => {
    const { masterConfig, masterEnv } = requireMasterFacts(world, host).files;
    const edits = [
      planListRestore(host, masterConfig, configEditor, world, change),
      planListRestore(host, masterEnv, envEditor, world, change),
    ];
    return edits.filter((step) => step !== undefined).map(withFileTimeKept);
  });
};

/** Plans to restart, as the last part of a return, each API that has too few etcd endpoints to survive a failure. */
export const planRestartsAfterReturn: Planner = (world, change) => {
  if (change.settings.restart !== "now") return [];
  const edits = planMasterConfigReturn(world, change).flatMap((step) =>
    step.do === "edit" && step.edit.before.path === masterPaths.masterConfig ? [step.host] : [],
  );
  return mastersInRestartOrder(world, change)
    .filter((host) => usesTooFewMembers(requireMasterFacts(world, host), change, edits.includes(host)))
    .map((host) => restartStep(host, world, afterReturn(change)));
};
