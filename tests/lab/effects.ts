/** Compares a run's plan with what the hosts observed: every changed file below /etc, and every mutating command. */
import type { PlanDocument } from "../../providers/engine/pages/document.ts";
import type { StepDocument } from "../../providers/engine/pages/steps.ts";
import { fingerprintOf, runScriptOn } from "./stack.ts";

/** The file in which a host logs the commands that were run on it. */
const commandsLog = "/run/commands-of-the-test";

/**
 * Wraps each program that can change a host or the cluster in a script that logs its arguments. The wrappers are in
 * /usr/local/bin, because files in /usr/bin may be mounts. If the program there is a mount too, as 3.11's own `oc` is,
 * they are in /usr/local/sbin. Each line is logged with one write, because commands run concurrently.
 */
const recordCommandsScript = `: >${commandsLog}; chmod 666 ${commandsLog}
[ ! -e /opt/recorded ] || exit 0
mkdir -p /opt/recorded
for name in systemctl oc etcdctl master-restart; do
  there=$(command -v "$name") || continue
  if grep -qF " /usr/local/bin/$name " /proc/self/mountinfo; then real=$there there=/usr/local/sbin/$name
  else case $there in /usr/local/*) cp -p "$there" /opt/recorded/; real=/opt/recorded/$name ;; *) real=$there there=/usr/local/bin/$name ;; esac; fi
  printf '#!/bin/sh\\nprintf "%%s\\\\n" "$(printf "%%s " %s "$@" | tr "\\\\n" " ")" >>${commandsLog}\\nexec %s "$@"\\n' "$name" "$real" >"$there.new"
  chmod 755 "$there.new"; mv "$there.new" "$there" || exit
done`;

const changingVerbs = {
  systemctl: "start|stop|restart|reload|enable|disable|kill|mask",
  oc: "cordon|uncordon|drain|delete|patch|create|apply|replace|label|annotate|scale",
  etcdctl: "member (?:remove|add|update)|move-leader|del|put",
  "master-restart": "api|controllers|etcd",
};
/** Each pattern matches a verb and its arguments, up to the next option. */
const changePatterns = Object.entries(changingVerbs).map(
  ([program, verbs]) => [program, new RegExp(`^${program} (?:.* )?((?:${verbs})(?: [^-' ]\\S*)*)`)] as const,
);

/** Extracts the changes from a command line, such as `oc delete node master-3.example.com`. */
const changesIn = (command: string): string[] =>
  changePatterns.flatMap(([program, pattern]) => {
    const [, what] = pattern.exec(command.trim()) ?? [];
    return what === undefined ? [] : [`${program} ${what.replaceAll(".service", "")}`];
  });

/**
 * Changes that the cluster also makes on its own, each with the query that the step runs first. On a busy machine, that
 * query may always find the change already made.
 */
const optionalChanges = new Map([["oc patch endpoints kubernetes", "jsonpath={range .subsets[0].addresses[*]}"]]);

/** Matches a restart's comment for a load balancer whose runtime socket cannot disable a server. */
const takenOutByEdit = /^(\S+): +# add `disabled` to the master's server lines, then reload haproxy$/;

/** Matches a restart's comment on the manifest, which is the only place where the plan mentions that file. */
const manifestEdit = /^# (set the annotation \S+ in \S+), .*/;

/** Returns the steps' commands without their explanatory comments. */
const commandsOf = (steps: readonly StepDocument[]): string[] =>
  steps.flatMap(({ commands }) =>
    commands.flatMap((line) =>
      line
        .replace(takenOutByEdit, "systemctl reload haproxy")
        .replace(manifestEdit, "$1")
        .replace(/(?:^| )#.*/, "")
        .split("; "),
    ),
  );

export class ObservedEffects {
  readonly #before: ReadonlyMap<string, ReadonlySet<string>>;

  private constructor(before: ReadonlyMap<string, ReadonlySet<string>>) {
    this.#before = before;
  }

  /** Starts observing these lab hosts. */
  static async on(hosts: readonly string[]): Promise<ObservedEffects> {
    const seen = hosts.map(async (host) => {
      const { code, output } = await runScriptOn(host, recordCommandsScript);
      if (code !== 0) throw new Error(`${host}: ${output}`);
      return [host, new Set(await fingerprintOf(host))] as const;
    });
    return new ObservedEffects(new Map(await Promise.all(seen)));
  }

  /** Lists what was done but not planned, and what was planned but not done. */
  async against(plan: PlanDocument): Promise<string[]> {
    const steps = plan.parts.flatMap((part) => part.steps);
    const commands: string[] = [];
    const wrong: string[] = [];
    for (const [host, before] of this.#before) {
      const { output } = await runScriptOn(host, `cat ${commandsLog}`);
      commands.push(...output.split("\n"));
      const hostSteps = steps.filter((step) => step.host.startsWith(`${host}.`));
      const isSwitched = steps.some((step) =>
        step.commands.some((line) => takenOutByEdit.exec(line)?.[1]?.startsWith(`${host}.`)),
      );
      const changed = changedOn(before, await fingerprintOf(host));
      wrong.push(...fileDifferences(host, changed, hostSteps, isSwitched ? ["/etc/haproxy/haproxy.cfg"] : []));
    }
    const [done, planned] = [new Set(commands.flatMap(changesIn)), new Set(commandsOf(steps).flatMap(changesIn))];
    const watched = steps.filter((step) => this.#before.has(step.host.split(".")[0] ?? ""));
    const expected = new Set(commandsOf(watched).flatMap(changesIn));
    const wasTried = (action: string): boolean => {
      const question = optionalChanges.get(action);
      return done.has(action) || (question !== undefined && commands.some((line) => line.includes(question)));
    };
    return [
      ...wrong,
      ...[...done].filter((action) => !planned.has(action)).map((action) => `not planned: ${action}`),
      ...[...expected].filter((action) => !wasTried(action)).map((action) => `not done: ${action}`),
    ];
  }
}

/** Returns the files below /etc that have changed. */
const changedOn = (before: ReadonlySet<string>, now: readonly string[]): string[] => {
  const paths = now
    .filter((line) => line.startsWith("/etc/") && !before.has(line))
    .map((line) => line.split(" ")[0] ?? "");
  return paths.filter((path) => !paths.some((location) => location.startsWith(`${path}/`)));
};

/** @param alsoEdited files on this host that the steps of other hosts edit */
function fileDifferences(
  host: string,
  changed: readonly string[],
  steps: readonly StepDocument[],
  alsoEdited: readonly string[],
): string[] {
  const kept = changed.filter((path) => path.includes(".before-"));
  const edited = new Set(steps.flatMap(({ files }) => files.map(({ path }) => path)));
  const commands = commandsOf(steps).filter((command) => !command.startsWith("tar -c"));
  const words = new Set(commands.flatMap((command) => command.split(" ").map((word) => word.replace(/^\/?/, "/"))));
  // A folder that a command mentions covers everything in it.
  const isNamed = (path: string): boolean => path !== "" && (words.has(path) || isNamed(path.replace(/\/[^/]*$/, "")));
  // The folder that a file is moved out of changes too.
  const isLeft = (path: string): boolean =>
    commands.some((command) => new RegExp(`^mv (-n )?${path}/[^/ ]+ `).test(command));
  // Disabling a service removes its symlink.
  const isLink = (path: string) => path.endsWith(".target.wants") && words.has("/disable");
  return [
    ...changed
      .filter((path) => !kept.includes(path) && !edited.has(path) && !alsoEdited.includes(path))
      .filter((path) => !isNamed(path) && !isLeft(path) && !isLink(path))
      .map((path) => `${host}: not planned: ${path}`),
    ...[...edited].filter((path) => !changed.includes(path)).map((path) => `${host}: not edited: ${path}`),
    ...[...edited]
      .filter((path) => !kept.some((name) => name.startsWith(`${path}.before-`)))
      .map((path) => `${host}: ${path}: the old one is not beside it`),
  ];
}
