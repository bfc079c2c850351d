/**
 * Restarts only flanneld. Its unit is `RequiredBy=docker.service`, so a plain restart also restarts docker and every
 * container; `--job-mode=ignore-dependencies` does not (systemd 219, transaction_add_job_and_dependencies). A retry by
 * Restart=on-failure would also restart docker (service_enter_restart), so retries are temporarily disabled.
 */
import { QueryFailed } from "../formats/facts.ts";
import type { Explanation } from "../formats/text/explained-error.ts";
import { pulumiCli } from "../formats/text/own-command.ts";
import { escapeControls, lastLines, quote } from "../formats/text/quote.ts";
import { cleanupOnExit } from "../formats/text/shell-cleanup.ts";
import { type UnitProperties, parseUnitProperties } from "../formats/unit-properties.ts";
import { withFramedOutput } from "./host/framed-output.ts";
import { type Sections, parseFramedOutput, printedBy } from "./host/sections.ts";

export const flannelRestartCommand = "systemctl --job-mode=ignore-dependencies restart flanneld.service";

/** Allows 30 seconds to stop, 60 to start, 30 to abort a hanging start, and some time for systemd itself. */
export const flannelRestartTimeout = 150;

/**
 * Restarts flanneld, and prints the state of flanneld and its dependent units before and after the restart. It asks only
 * for properties that every type of unit has, because RHEL 7's systemctl fails at a unit that lacks one, such as MainPID.
 */
export const flannelRestartScript = (units: readonly string[]): string =>
  withFramedOutput(`drop=/run/systemd/system/flanneld.service.d
once() { mkdir -p $drop && printf '[Service]\\nRestart=no\\nTimeoutStartSec=60\\nTimeoutStopSec=15\\n' >$drop/zz-once.conf && systemctl daemon-reload; }
as_before() { rm -f $drop/zz-once.conf; rmdir $drop 2>/dev/null; systemctl daemon-reload; }
units() { systemctl show -p Id -p ActiveState -p ActiveEnterTimestampMonotonic flanneld.service ${units.map(quote).join(" ")}; }
subnet() { if_present sed -n 's/^FLANNEL_SUBNET=//p' /run/flannel/subnet.env; }
${cleanupOnExit("as_before")}
part before units
part subnet:before subnet
checked once once
case $(systemctl show -p Restart flanneld.service) in
  Restart=no) checked restart ${flannelRestartCommand} ;;
  *) frame restart absent ;;
esac
part after units
part subnet:after subnet`);

/** The result of restarting flanneld. If both fields are undefined, it succeeded and nothing else was affected. */
export interface RestartVerdict {
  /** Set if flanneld is down or was not restarted, but all other units kept running. */
  readonly failed?: Omit<Explanation, "summary">;
  /** Set if the host's containers may have been disrupted. The run then stops before the next host. */
  readonly harm?: Omit<Explanation, "summary">;
}

export function evaluateFlannelRestart(stdout: string, units: readonly string[]): RestartVerdict {
  try {
    return judgeRestart(parseFramedOutput(stdout), units);
  } catch (error) {
    if (!(error instanceof QueryFailed)) throw error;
    return unknownEffect(units, [error.message]);
  }
}

const adviceToContinue = (): string => `Then run \`${pulumiCli("up")}\` again to continue with the other hosts.`;

const unknownEffect = (units: readonly string[], output?: readonly string[]): RestartVerdict => ({
  harm: {
    details: `flanneld was restarted, but systemd did not report whether ${units.join(", ")} kept running.`,
    ...(output && { output }),
    fix: `Run \`systemctl status ${units.map(quote).join(" ")}\` on this host, and check that its containers are running. ${adviceToContinue()}`,
  },
});

function judgeRestart(sections: Sections, units: readonly string[]): RestartVerdict {
  const [unitsBefore, unitsAfter] = [parseUnitStates(sections.text("before")), parseUnitStates(sections.text("after"))];
  const missingUnits = units.filter((unit) => !unitsBefore.has(unit) || !unitsAfter.has(unit));
  if (missingUnits.length > 0) return unknownEffect(missingUnits);
  const hasChanged = (unit: string) => !hasSameProperties(unitsBefore.get(unit), unitsAfter.get(unit));
  const restartedUnits = units.filter(hasChanged);
  if (restartedUnits.length > 0)
    return {
      harm: {
        details: `${restartedUnits.join(", ")} stopped unexpectedly while flanneld was restarted, so the host's containers were stopped too.`,
        fix: `Find the cause with \`journalctl -u flanneld -u ${restartedUnits.map(quote).join(" -u ")}\`. ${adviceToContinue()}`,
      },
    };
  const [oldSubnet, newSubnet] = [sections.text("subnet:before").trim(), sections.text("subnet:after").trim()];
  if (oldSubnet !== "" && newSubnet !== "" && oldSubnet !== newSubnet)
    return {
      harm: {
        details: `flannel changed this host's subnet from ${escapeControls(oldSubnet)} to ${escapeControls(newSubnet)}. Other hosts cannot reach the containers on this host until docker is restarted.`,
        fix: `Find out why the subnet changed. Restart docker on this host manually. Restarting docker stops all containers on the host. ${adviceToContinue()}`,
      },
    };
  const restartResult = sections.get("restart");
  const outputOf = (name: string) => lastLines(printedBy(sections.get(name)), 3).map((line) => escapeControls(line));
  if (restartResult.state === "absent")
    return {
      failed: {
        details:
          "A temporary setting (Restart=no) could not be added to flanneld's systemd unit. The setting keeps docker running during the restart. flanneld was not touched.",
        output: outputOf("once"),
        fix: `Check that /run/systemd/system on this host is writable and that \`systemctl daemon-reload\` works. Then run \`${pulumiCli("up")}\` again.`,
      },
    };
  const flannelState = unitsAfter.get("flanneld.service")?.get("ActiveState") ?? "unknown";
  if (restartResult.state === "present" && hasChanged("flanneld.service") && flannelState === "active") return {};
  const unaffectedText = `${units.join(", ")} and all containers are still running.`;
  if (flannelState === "active")
    return {
      failed: {
        details: `flanneld is running, but systemd did not confirm the restart. flanneld may still use its old settings. ${unaffectedText}`,
        output: outputOf("restart"),
        fix: `Run \`journalctl -u flanneld\` on this host, and fix any errors that it shows. Do not restart docker until those errors are fixed. Then run \`${pulumiCli("up")}\` again.`,
      },
    };
  return {
    failed: {
      details: `The state of flanneld is now "${escapeControls(flannelState)}". ${unaffectedText}`,
      output: outputOf("restart"),
      fix: `Do not restart docker on this host yet: docker cannot start without flanneld. Find the cause with \`journalctl -u flanneld\`, and repair flanneld. Then run \`${pulumiCli("up")}\` again.`,
    },
  };
}

/** Parses the output of `systemctl show` for several units, which are separated by empty lines. */
const parseUnitStates = (output: string): ReadonlyMap<string, UnitProperties> =>
  new Map(
    output.split(/\n{2,}/).flatMap((block) => {
      const properties = parseUnitProperties(block.trim());
      const id = properties.get("Id");
      return id === undefined ? [] : [[id, properties] as const];
    }),
  );

const hasSameProperties = (a: UnitProperties = new Map(), b: UnitProperties = new Map()): boolean =>
  a.size === b.size && [...a].every(([name, value]) => b.get(name) === value);
