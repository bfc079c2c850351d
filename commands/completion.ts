/** Generates the script for `source <(npx openshift-masters completion)`. It starts no program, so Tab answers at once. */
import { commandStart } from "../providers/formats/text/own-command.ts";
import { escapeControls } from "../providers/formats/text/quote.ts";
import { Refusal } from "../providers/formats/text/refusal.ts";
import { helpByName } from "./help-texts.ts";
import { commandVerbs, wordsOfCommand } from "./help.ts";

export function completionScript([shell = "bash", ...more]: readonly string[]): string {
  if (!["bash", "zsh"].includes(shell) || more.length > 0)
    throw new Refusal("usage", {
      summary: `There is no completion for ${escapeControls([shell, ...more].join(" "))}.`,
      fix: `In bash or zsh, run: source <(${commandStart("completion")})`,
    });
  const cases = commandVerbs().map((verb) => `      ${verb}) choices="${wordsOfCommand(verb).join(" ")}" ;;`);
  const hostOptions = Object.values(helpByName).flatMap(({ options }) =>
    Object.keys(options).flatMap((term) => /^--\S+(?= <host>$)/.exec(term) ?? []),
  );
  // The host names are the keys that have an address, on their own line or on the next.
  return String.raw`if [ -n "$ZSH_VERSION" ]; then
  command -v compdef >/dev/null || { autoload -U compinit && compinit; }
  autoload -U bashcompinit && bashcompinit
fi
_openshift_masters() {
  local first=1 choices=
  if [ "${"${COMP_WORDS[0]}"}" = npx ]; then
    first=2
    [ "$COMP_CWORD" = 1 ] || [ "${"${COMP_WORDS[1]}"}" = openshift-masters ] || return 0
  fi
  if [ "$COMP_CWORD" -lt $first ]; then choices=openshift-masters
  elif [ "$COMP_CWORD" = $first ]; then choices="${[...commandVerbs(), "config", "completion", "help", "version"].join(" ")}"
  else case ${"${COMP_WORDS[COMP_CWORD - 1]}"} in
    -s | --stack) choices=$(command ls | sed -nE 's/^Pulumi\.([[:alnum:]_.-]+)\.ya?ml$/\1/p') ;;
    ${[...new Set(hostOptions)].join(" | ")})
      choices=$(find . -maxdepth 1 -name 'Pulumi.*.y*ml' -exec grep -h -B1 'address:' {} + |
        sed -nE 's/^ +([[:alnum:].-]+):[[:space:]]*(\{.*)?$/\1/p') ;;
    *) case ${"${COMP_WORDS[first]}"} in
${cases.join("\n")}
    esac ;;
  esac; fi
  COMPREPLY=($(compgen -W "$choices" -- "${"${COMP_WORDS[COMP_CWORD]}"}"))
}
complete -o default -F _openshift_masters openshift-masters npx
`;
}
