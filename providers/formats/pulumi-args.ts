/** Parses pulumi's command line by the rules of pflag, the library that pulumi uses. */

type Names = Readonly<Record<string, string | undefined>>;

const verbAliases: Names = { update: "up", pre: "preview", down: "destroy", dn: "destroy" };
export const isUpdateVerb = (verb: string): boolean => ["up", "preview", "refresh", "destroy"].includes(verb);

const commonLetters: Names = { C: "cwd", e: "emoji", h: "help", Q: "fully-qualify-stack-names", s: "stack" };
/** Other verbs give these letters other meanings. */
const updateLetters: Names = {
  ...{ c: "config", d: "debug", f: "skip-preview", j: "json", m: "message", p: "parallel" },
  ...{ r: "refresh", t: "target", v: "verbose", x: "exclude", y: "yes" },
};
/** The global options and those of the update verbs that require a value, and our own `--approved`. */
const valueOptions = `approved client color config config-file cwd event-log exclude exec-agent exec-kind import-file
  import-pending-creates memprofilerate message otel-traces output override-env parallel plan policy-pack
  policy-pack-config profiling replace save-plan secrets-provider stack target target-replace tracing tracing-header
  verbose`.split(/\s+/);

/** An option spans the arguments from `first` to `last`. In a cluster such as `-ys`, it starts at `offset`. */
type PulumiOption = Readonly<{ name: string; value: string; first: number; last: number; offset: number }>;

export class PulumiArgs {
  /** The command, with its alias resolved. If there is none, it is empty and its index is -1. */
  readonly verb: string = "";
  readonly verbIndex: number = -1;
  readonly options: PulumiOption[] = [];
  readonly #environment: Names;

  /** @param environment holds the `PULUMI_OPTION_*` variables, which apply to options that are not given */
  constructor(args: readonly string[], environment: Names = {}) {
    this.#environment = environment;
    for (let at = 0; at < args.length && args[at] !== "--"; at += 1) {
      const [first, arg = ""] = [at, args[at]];
      if (arg.startsWith("-"))
        for (const [name, offset, joined] of splitOptions(arg, this.verb === "" || isUpdateVerb(this.verb))) {
          const value = joined ?? (valueOptions.includes(name) ? (args[(at += 1)] ?? "") : "true");
          this.options.push({ name, value, first, last: at, offset });
        }
      else if (this.verb === "") [this.verb, this.verbIndex] = [verbAliases[arg] ?? arg, at];
    }
  }

  /** Returns the last value of the option with this long name. */
  value(name: string): string | undefined {
    const fallback = this.#environment[`PULUMI_OPTION_${name.toUpperCase().replaceAll("-", "_")}`] || undefined;
    return this.options.findLast((option) => option.name === name)?.value ?? fallback;
  }

  isOn(name: string): boolean {
    return isTrue(this.value(name));
  }

  /** Whether pulumi holds an `up` to the plan of its preview. */
  get isStrictUp(): boolean {
    return this.verb === "up" && (this.isOn("strict") || isTrue(this.#environment["PULUMI_EXPERIMENTAL"]));
  }
}

const isTrue = (value = ""): boolean => /^(?:1|t|true)$/i.test(value);

type SplitOption = readonly [name: string, offset: number, joinedValue: string | undefined];

function splitOptions(arg: string, isUpdate: boolean, offset = 1): SplitOption[] {
  const [, long, joined] = /^--([^=]*)(?:=(.*))?$/s.exec(arg) ?? [];
  if (long !== undefined) return [[long, 0, joined]];
  const [letter, rest] = [arg.charAt(offset), arg.slice(offset + 1)];
  const name = commonLetters[letter] ?? (isUpdate ? (updateLetters[letter] ?? letter) : "");
  // An unknown letter of another verb ends the cluster, because the rest may be its value.
  if (name === "") return [];
  if (/^=./s.test(rest)) return [[name, offset, rest.slice(1)]];
  if (rest !== "" && valueOptions.includes(name)) return [[name, offset, rest]];
  return [[name, offset, undefined], ...splitOptions(arg, isUpdate, offset + 1)];
}
