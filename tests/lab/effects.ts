/**
 * What a run does to the hosts, as they tell it themselves, against its plan: every file below /etc, and every command
 * that changes something.
 */
import type { PlanDocument, StepDocument } from "../../providers/engine/pages/document.ts";
import { fingerprintOf, runScriptOn } from "./stack.ts";

/** Where a host writes down which programs were run on it. */
const commandsLog = "/run/commands-of-the-test";

/**
 * Each program that can change a host or the cluster gets one in front of it that writes its words down. What is below
 * /usr/bin may be a mount; /usr/local/bin is looked at first. A line is one write: commands run side by side.
 */
const recordCommandsScript = `: >${commandsLog}; chmod 666 ${commandsLog}
[ ! -e /opt/recorded ] || exit 0
mkdir -p /opt/recorded
for name in systemctl oc etcdctl master-restart; do
  there=$(command -v "$name") || continue
  case $there in /usr/local/*) cp -p "$there" /opt/recorded/; real=/opt/recorded/$name ;; *) real=$there there=/usr/local/bin/$name ;; esac
  printf '#!/bin/sh\\nprintf "%%s\\\\n" "$(printf "%%s " %s "$@" | tr "\\\\n" " ")" >>${commandsLog}\\nexec %s "$@"\\n' "$name" "$real" >"$there.new"
  chmod 755 "$there.new"; mv "$there.new" "$there"
done`;

const changingVerbs = {
  systemctl: "start|stop|restart|reload|enable|disable|kill|mask",
  oc: "cordon|uncordon|drain|delete|patch|create|apply|replace|label|annotate|scale",
  etcdctl: "member (?:remove|add|update)|move-leader|del|put",
  "master-restart": "api|controllers|etcd",
};
/** A verb and what follows it, up to the next option. */
const changePatterns = Object.entries(changingVerbs).map(
  ([program, some]) => [program, new RegExp(`^${program} (?:.* )?((?:${some})(?: [^-' ]\\S*)*)`)] as const,
);

/** What a command line changes: `oc delete node master-3.example.com`. */
const changesIn = (command: string): string[] =>
  changePatterns.flatMap(([program, pattern]) => {
    const [, what] = pattern.exec(command.trim()) ?? [];
    return what === undefined ? [] : [`${program} ${what.replaceAll(".service", "")}`];
  });

/**
 * Changes that the cluster also makes by itself, each with the question that the step asks first. On a busy machine the
 * answer may always be that it is so already.
 */
const unlessAlreadySo = new Map([["oc patch endpoints kubernetes", "jsonpath={range .subsets[0].addresses[*]}"]]);

/** A restart tells in words what it does on a load balancer whose socket cannot take a server out. */
const takenOutByEdit = /^(\S+): `disabled` on its server lines, reload$/;

/** Without what explains them. */
const commandsOf = (steps: readonly StepDocument[]): string[] =>
  steps.flatMap(({ commands }) =>
    commands.flatMap((line) =>
      line
        .replace(takenOutByEdit, "systemctl reload haproxy")
        .replace(/(?:^| )#.*/, "")
        .split("; "),
    ),
  );

export class ObservedEffects {
  readonly #before: ReadonlyMap<string, ReadonlySet<string>>;

  private constructor(before: ReadonlyMap<string, ReadonlySet<string>>) {
    this.#before = before;
  }

  /** From now on, on these hosts of the lab. */
  static async on(hosts: readonly string[]): Promise<ObservedEffects> {
    const seen = hosts.map(async (host) => {
      const { code, output } = await runScriptOn(host, recordCommandsScript);
      if (code !== 0) throw new Error(`${host}: ${output}`);
      return [host, new Set(await fingerprintOf(host))] as const;
    });
    return new ObservedEffects(new Map(await Promise.all(seen)));
  }

  /** What was done and not planned, and what was planned and not done. */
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
      const question = unlessAlreadySo.get(action);
      return done.has(action) || (question !== undefined && commands.some((line) => line.includes(question)));
    };
    return [
      ...wrong,
      ...[...done].filter((action) => !planned.has(action)).map((action) => `not planned: ${action}`),
      ...[...expected].filter((action) => !wasTried(action)).map((action) => `not done: ${action}`),
    ];
  }
}

/** Files below /etc. */
const changedOn = (before: ReadonlySet<string>, now: readonly string[]): string[] => {
  const paths = now
    .filter((line) => line.startsWith("/etc/") && !before.has(line))
    .map((line) => line.split(" ")[0] ?? "");
  return paths.filter((path) => !paths.some((location) => location.startsWith(`${path}/`)));
};

/** @param besides files that steps of other hosts edit there */
function fileDifferences(
  host: string,
  changed: readonly string[],
  steps: readonly StepDocument[],
  besides: readonly string[],
): string[] {
  const kept = changed.filter((path) => path.includes(".before-"));
  const edited = new Set(steps.flatMap(({ files }) => files.map(({ path }) => path)));
  const commands = commandsOf(steps).filter((command) => !command.startsWith("tar -c"));
  const words = new Set(commands.flatMap((command) => command.split(" ").map((word) => word.replace(/^\/?/, "/"))));
  // a folder that a command names, with all that is in it
  const isNamed = (path: string): boolean => path !== "" && (words.has(path) || isNamed(path.replace(/\/[^/]*$/, "")));
  // the folder that a file is moved out of
  const isLeft = (path: string): boolean => commands.some((command) => new RegExp(`^mv ${path}/[^/ ]+ `).test(command));
  // a service that is disabled loses its link
  const isLink = (path: string) => path.endsWith(".target.wants") && words.has("/disable");
  return [
    ...changed
      .filter((path) => !kept.includes(path) && !edited.has(path) && !besides.includes(path))
      .filter((path) => !isNamed(path) && !isLeft(path) && !isLink(path))
      .map((path) => `${host}: not planned: ${path}`),
    ...[...edited].filter((path) => !changed.includes(path)).map((path) => `${host}: not edited: ${path}`),
    ...[...edited]
      .filter((path) => !kept.some((name) => name.startsWith(`${path}.before-`)))
      .map((path) => `${host}: ${path}: the old one is not beside it`),
  ];
}
