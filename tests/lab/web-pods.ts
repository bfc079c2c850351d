/** The scheduler only prefers to spread the lab's web pods, so a story that needs one to evict must place it. */
import { qualifiedName } from "../../lab/cluster.ts";
import { assertSucceeded, eventually, outputOn, runScriptOn } from "./stack.ts";

/** Moves a web pod to the master, unless one runs there. No Node may be cordoned. */
export async function placeWebPodOn(master: string): Promise<void> {
  const [node, webPods] = [qualifiedName(master), "oc get pods -n demo -l app=web"];
  const isRunning = async (): Promise<boolean> =>
    (await outputOn(master, `${webPods} --field-selector spec.nodeName=${node}`)).includes(" Running ");
  if (await isRunning()) return;
  const setOthers = async (verb: string): Promise<void> => {
    const others = `oc get nodes -o name | cut -d/ -f2 | grep -vx ${node}`;
    assertSucceeded(await runScriptOn(master, `${others} | xargs -n 1 oc adm ${verb}`));
  };
  await setOthers("cordon");
  assertSucceeded(await runScriptOn(master, `oc delete -n demo $(${webPods} -o name | head -n 1)`));
  await eventually(`a web pod runs on ${master}`, 60, async () => ((await isRunning()) ? undefined : "none"));
  await setOthers("uncordon");
}
