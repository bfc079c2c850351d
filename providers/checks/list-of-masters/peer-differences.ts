/** Compares a returning master with the other masters, because its outdated keys could break them too. */
import { kubeletCertificatePaths } from "../../cluster/master/certificate-summary.ts";
import type { MasterFacts } from "../../cluster/master/facts.ts";
import type { MasterProfile } from "../../cluster/master/profile.ts";
import { returningHosts, stayingAs } from "../../engine/model/change-hosts.ts";
import type { PreflightResult } from "../../engine/model/check-result.ts";
import { pendingArchive } from "../../engine/model/returns.ts";
import type { Change, World } from "../../engine/model/world.ts";
import { mapValues } from "../../formats/collections.ts";
import { ifKnown } from "../../formats/facts.ts";
import { escapeControls } from "../../formats/text/quote.ts";
import { Refusal } from "../../formats/text/refusal.ts";
import { compareWithPeers, formatDifference, formatDifferenceFix } from "../master-comparison/compare.ts";
import { scaleUpAdvice } from "./new-machines.ts";

export function checkAgainstPeers(
  name: string,
  facts: MasterFacts,
  world: World,
  change: Change,
): Partial<PreflightResult> {
  const { profiles } = world;
  if (profiles === undefined) return {};
  // If the API of a half-retired master never stopped, its return changes nothing for the other masters.
  const willStartApi = returningHosts(change)[name]?.wasOut === true || !facts.readiness.ready;
  const ownProfile = ifKnown(profiles[name]);
  const peers = mapValues(stayingAs(change, "master"), (_address, peer) => ifKnown(profiles[peer]));
  if (ownProfile === undefined || Object.keys(peers).length === 0) {
    const reasons = Object.entries(profiles).flatMap(([host, profile]) =>
      "unknown" in profile ? `${host}: ${escapeControls(profile.unknown)}` : [],
    );
    const text = `${name} could not be compared with the other masters (${reasons.join("; ")})`;
    if (!willStartApi) return { notes: [text] };
    // Other checks report that the master's configuration is missing, and why it cannot be restored.
    if (facts.files.masterConfig === undefined && ifKnown(world.returnFacts?.credentials[name]) === undefined)
      return {};
    return { refusals: [new Refusal("comparison-failed", `${text}: fix that first`, { about: name })] };
  }
  const differences = compareWithPeers(name, ownProfile, peers, facts.identity.time);
  const isFromArchive = pendingArchive(name, world) !== undefined;
  const blockingDiffs = differences.filter(({ isHarmful }) => isHarmful && willStartApi);
  return {
    refusals: blockingDiffs.map((difference) => {
      const fix = isFromArchive
        ? `Its newest archive is older than that change: ${scaleUpAdvice}`
        : `To fix it, ${formatDifferenceFix(difference)}`;
      const text = `${name} cannot come back: ${formatDifference(difference, "it")}. ${fix}`;
      return new Refusal("return-keys-differ", text, { about: `${name} ${difference.item}` });
    }),
    notes: differences
      .filter((difference) => !blockingDiffs.includes(difference))
      .map((difference) => {
        const afterRunPrefix = isFromArchive && difference.files.length > 0 ? "after the run, " : "";
        return `${formatDifference(difference)}: ${afterRunPrefix}${formatDifferenceFix(difference)}`;
      }),
    left: expiredKubeletAdvice(name, ownProfile, facts.identity.time),
  };
}

/** Warns about an expired kubelet serving certificate. The Node still looks Ready, and renewal needs manual approval. */
function expiredKubeletAdvice(name: string, { certificates }: MasterProfile, now: number): string[] {
  const [servingCert] = certificates[kubeletCertificatePaths.server] ?? [];
  if (servingCert === undefined || servingCert.expires > now) return [];
  return [
    `the kubelet's serving certificate on ${name} has expired: after the run, approve its request (\`oc get csr\`), or logs, exec and metrics fail for its pods`,
  ];
}
