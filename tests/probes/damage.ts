/** The ways in which a probe's answer can be damaged. */
import { framesOf } from "../../providers/cluster/host/sections.ts";
import type { CommandResult } from "../../providers/remote/host/host.ts";

export const hostMessage = "Structure needs cleaning";

export interface Damage {
  readonly title: string;
  /** Whether the damaged answer contains `hostMessage`. */
  readonly hasMessage?: true;
  apply(stdout: string): Pick<CommandResult, "code" | "stdout" | "stderr">;
}

const succeeded = (stdout: string) => ({ code: 0, stdout, stderr: "" });

const wholeAnswerDamages: readonly Damage[] = [
  { title: "empty", apply: () => succeeded("") },
  { title: "cut off", apply: (stdout) => succeeded(stdout.slice(0, stdout.length / 2)) },
  { title: "cut off near its end", apply: (stdout) => succeeded(stdout.slice(0, -12)) },
  { title: "an error status", hasMessage: true, apply: () => ({ code: 1, stdout: "", stderr: hostMessage }) },
  {
    title: "complete, with an error status",
    hasMessage: true,
    apply: (stdout) => ({ code: 1, stdout, stderr: hostMessage }),
  },
];

const framesIn = (line: string): string[] => framesOf(line).map((frame) => frame.toString("latin1"));
const nameOf = (frame: string): string => frame.split(" ", 1)[0] ?? "";

/** Replaces the first frame with this name, in each line of the answer. */
const editFrame =
  (name: string, edit: (frame: string) => string[]): Damage["apply"] =>
  (stdout) =>
    succeeded(
      stdout.replace(/^.+$/gm, (line) => {
        const [frames, marker] = [framesIn(line), atob(line.slice(0, 48))];
        const at = frames.findIndex((frame) => nameOf(frame) === name);
        return btoa(
          [`${marker}\n`, ...frames.flatMap((frame, index) => (index === at ? edit(frame) : frame))].join(
            `\n${marker} `,
          ),
        );
      }),
    );

export function damagesOf(stdout: string): Damage[] {
  const names = new Set(stdout.split("\n").flatMap((line) => framesIn(line).slice(0, -1).map(nameOf)));
  return [
    ...wholeAnswerDamages,
    ...[...names].flatMap((name): Damage[] => [
      { title: `${name} is missing`, apply: editFrame(name, () => []) },
      {
        title: `${name} failed`,
        hasMessage: true,
        apply: editFrame(name, (frame) => [frame, `${name} failed\n${hostMessage}::1`]),
      },
    ]),
  ];
}
