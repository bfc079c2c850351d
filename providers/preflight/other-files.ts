/** Every edit of a file is tried beforehand, on masters and on nodes. */
import { type PreflightCheck, refusalsFrom } from "../change/judgement.ts";
import { clusterPlans } from "../change/planner.ts";
import { groupBy } from "../collections.ts";
import { ifReachable, isReachable } from "../openshift/host/facts.ts";
import { masterPaths } from "../openshift/host/paths.ts";
import { withRole } from "../openshift/host/roles.ts";
import { firstOfList } from "../text/quote.ts";
import { unmarkedNotes } from "../text/shell-assignments.ts";
import { acceptingLoneServers } from "./load-balancers.ts";

export const checkNodes: PreflightCheck = (world) => ({
  notes: Object.entries(world.nodes).flatMap(([name, facts]) =>
    isReachable(facts)
      ? []
      : [
          `the node ${name} cannot be reached (${facts.unreachable}): its flannel endpoints stay as they are until the next \`pulumi up\``,
        ],
  ),
});

/** Notes in etcd.conf that lack their `#`. Their text is not shown, since it may hold a secret. */
export const checkUnmarkedNotes: PreflightCheck = ({ hosts }, { stays }) => {
  const places = Object.keys(withRole(stays, "etcd")).flatMap((host) => {
    const notes = unmarkedNotes(ifReachable(hosts[host])?.files.etcdConf?.text ?? "");
    return [...groupBy(notes, (note) => note.isHarmless)].map(([isHarmless, some]) => {
      const lines = some.map(({ line }) => String(line));
      const effect = isHarmless ? "a shell tries it as a command and goes on" : "etcd's next start may fail on it";
      const text = `${masterPaths.etcdConf} line ${firstOfList(lines, 5)} is neither a setting nor a comment, and ${effect}; if it is a note, put a # before it`;
      return { host, text };
    });
  });
  return {
    notes: [...groupBy(places, ({ text }) => text)].map(
      ([text, some]) => `${some.map(({ host }) => host).join(", ")}: ${text}`,
    ),
  };
};

/** Every edit is tried now, on what the hosts hold: what cannot be edited is refused before anything is touched. */
export const checkEdits: PreflightCheck = (world, change) => {
  const accepting = acceptingLoneServers(world, change);
  // other checks report silent hosts, the quorum, and pools of one server
  return {
    refusals: clusterPlans(change)
      .flatMap((plan) => refusalsFrom(() => plan(world, accepting)))
      .filter(({ code }) => code !== "removal-unsafe"),
  };
};
