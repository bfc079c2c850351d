/** MasterConfig's part in a return: master-config.yaml and master.env, of the other masters and of the returning one. */
import { type ListReturn, type OwnLists, listReturnStep, urlDifferences } from "../change/joining.ts";
import { stayingMasterFacts } from "../change/planner.ts";
import { asJoining } from "../change/returns.ts";
import type { Step } from "../change/step.ts";
import type { Planner } from "../change/world.ts";
import { type HostIdentity, isAddressOf } from "../openshift/host/addresses.ts";
import { retiredMasters, stayingHosts, stayingMasters } from "../openshift/host/change-hosts.ts";
import { identityOf } from "../openshift/host/identity.ts";
import {
  addClientUrl,
  addNoProxy,
  clientUrls,
  dropMaster,
  dropNoProxy,
  withMasterCount,
} from "../openshift/master/config.ts";
import { clientUrlsEditor, noProxyEditor } from "./plan.ts";

/** Nothing is restarted: a running API works without the added endpoint. */
export const planMasterConfigIn: Planner = (world, change) => {
  const joining = asJoining(change);
  const { add, drop } = clientUrlsEditor(world, joining, () => Object.keys(stayingHosts(change)));
  const config: ListReturn = {
    where: "etcdClientInfo.urls and masterCount (the API is not restarted)",
    role: "etcd",
    prepare: (text) => withMasterCount(text, stayingMasters(joining).length),
    drop,
    add: (text, name) => (drop(text, name).text === text ? add(text, name) : text),
  };
  const env: ListReturn = { ...noProxyEditor(change), where: "NO_PROXY (the API is not restarted)", role: "master" };
  return stayingMasters(change).flatMap((host) => {
    const { masterConfig, masterEnv } = stayingMasterFacts(world, host).files;
    const edits = [
      listReturnStep(host, masterConfig, config, world, change),
      listReturnStep(host, masterEnv, env, world, change),
    ];
    return edits.filter((step) => step !== undefined).map(keepingFileTime);
  });
};

/** A file that is newer than its API would make the next plan restart that API. */
const keepingFileTime = (step: Step): Step =>
  step.do === "edit" ? { ...step, edit: { ...step.edit, keepsTime: true } } : step;

/** The returning master's own master-config.yaml. */
export function withCurrentClientUrls(text: string, lists: OwnLists): string {
  const theirs = clientUrls(stayingMasterFacts(lists.world, lists.peer).files.masterConfig?.text ?? text);
  const { lacking, stale } = urlDifferences(clientUrls(text), theirs, lists);
  const count = stayingMasters(lists.change).length;
  const added = lacking.reduce((now, url) => addClientUrl(now, url), withMasterCount(text, count));
  return stale.reduce((now, host) => dropMaster(now, host, count).text, added);
}

/** The returning master's own master.env. */
export function withCurrentNoProxy(text: string, { peer, world, change }: OwnLists): string {
  const theirs = stayingMasterFacts(world, peer).files.masterEnv?.text ?? "";
  const masters = stayingMasters(change).map((master) => identityOf(master, change));
  const added = addNoProxy(text, (items) =>
    masters
      .filter((master) => !items.some((item) => isAddressOf(master, item)))
      .flatMap((master) => [...new Set(dropNoProxy(theirs, master).dropped.map(({ value }) => value))]),
  );
  const isInUse = (host: HostIdentity): boolean => dropNoProxy(theirs, host).dropped.length > 0;
  return Object.entries(retiredMasters(change))
    .map(([retired, address]): HostIdentity => ({ name: retired, addresses: [address] }))
    .reduce((now, host) => (isInUse(host) ? now : dropNoProxy(now, host).text), added);
}
