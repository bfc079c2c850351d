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
import { escapeAsOneLine } from "../../formats/text/quote.ts";
import { Refusal } from "../../formats/text/refusal.ts";
import { compareWithPeers, formatDifference, formatDifferenceFix } from "../master-comparison/compare.ts";
import { explanationAsNote, scaleUpAdvice } from "./advice.ts";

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
      "unknown" in profile ? `${host}: ${escapeAsOneLine(profile.unknown)}` : [],
    );
    const summary = `Could not compare the keys and certificates of ${name} with those of the other masters.`;
    if (!willStartApi)
      return { notes: [explanationAsNote({ summary, details: ["This does not stop the run. Cause:", ...reasons] })] };
    // Other checks report that the master's configuration is missing, and why it cannot be restored.
    if (facts.files.masterConfig === undefined && ifKnown(world.returnFacts?.credentials[name]) === undefined)
      return {};
    const explanation = {
      summary,
      details: [
        "Outdated keys could break the other masters too. The restore cannot start without this comparison.",
        "Cause:",
        ...reasons.map((reason) => `- ${reason}`),
      ],
      fix: "Fix the cause and try again.",
    };
    return { refusals: [new Refusal("comparison-failed", explanation, { about: name })] };
  }
  const differences = compareWithPeers(name, ownProfile, peers, facts.identity.time);
  const isFromArchive = pendingArchive(name, world) !== undefined;
  const blockingDiffs = differences.filter(({ isHarmful }) => isHarmful && willStartApi);
  return {
    refusals: blockingDiffs.map((difference) => {
      const isEncryption = difference.item === "encryption-config" && !isFromArchive;
      const ifUnused =
        isEncryption && difference.hasOwnContent
          ? ` If the other masters have stopped using the keys of ${name}, and \`oc get secrets --all-namespaces\` works, you can instead keep its file under another name, and give it their configuration.`
          : "";
      const explanation = {
        summary: `${name} cannot be restored, because it differs from the other masters.`,
        details: [
          `${formatDifference(difference)}.`,
          ...(isFromArchive
            ? [
                `${name} would get its files from its newest backup archive. The files on the other masters have changed since that backup was taken.`,
              ]
            : []),
        ],
        fix: isFromArchive ? scaleUpAdvice(name) : `To fix this, ${formatDifferenceFix(difference)}.${ifUnused}`,
      };
      return new Refusal("restore-keys-differ", explanation, {
        about: `${name} ${difference.item}`,
        remedies: isEncryption ? [{ do: "merge-keys", hosts: [name] }] : [],
      });
    }),
    notes: differences
      .filter((difference) => !blockingDiffs.includes(difference))
      .map((difference) => {
        const lead = isFromArchive && difference.files.length > 0 ? "After the run" : "To fix this";
        return `${formatDifference(difference)}. ${lead}, ${formatDifferenceFix(difference)}.`;
      }),
    left: expiredKubeletAdvice(name, ownProfile, facts.identity.time),
  };
}

/** Warns about an expired kubelet serving certificate. The Node still looks Ready, and renewal needs manual approval. */
function expiredKubeletAdvice(name: string, { certificates }: MasterProfile, now: number): string[] {
  const [servingCert] = certificates[kubeletCertificatePaths.server] ?? [];
  if (servingCert === undefined || servingCert.expires > now) return [];
  return [
    `After the run, approve the certificate signing request of ${name} (see \`oc get csr\`). Its kubelet serving certificate has expired, so logs, exec and metrics fail for its pods until you approve the request.`,
  ];
}
