/** Writes a new master's files, has its certificates issued, and tests its TLS connections. */
import { PassThrough } from "node:stream";
import { unpackFiles } from "../../backup/new-machine/apply.ts";
import { readDerivedArchive, textsOf } from "../../backup/new-machine/collect-sibling.ts";
import { diffAgainstHost } from "../../backup/new-machine/collect.ts";
import { bulletList, entriesToRestore } from "../../backup/restore/compare.ts";
import { packAsTar, readListedFiles } from "../../backup/store/master-archives.ts";
import { pathsToInspect } from "../../cluster/archive/master-files.ts";
import {
  etcdCaOfMaster,
  installCertificateScript,
  requestCertificateScript,
  signCertificateScript,
} from "../../cluster/new-master/certificates.ts";
import { handshakesScript, maxListenSeconds, testListenersScript } from "../../cluster/new-master/network.ts";
import { masterPaths } from "../../cluster/paths.ts";
import type { StepContext } from "../../engine/lifecycle/session.ts";
import { pollUntilDone, remoteHostOf, requireChangeAllowed } from "../../engine/lifecycle/step-context.ts";
import type { Step } from "../../engine/model/step.ts";
import { groupBy } from "../../formats/collections.ts";
import { cliCommand } from "../../formats/text/own-command.ts";
import { escapeAsOneLine, escapeControls } from "../../formats/text/quote.ts";
import { Refusal } from "../../formats/text/refusal.ts";

export async function copyMaster(context: StepContext, step: Step<"copy-master">): Promise<void> {
  const { source, derivation, machine, paths, privateFolders } = step;
  const { settings } = context.change;
  const { backup, files: inspected } = await readListedFiles(source, pathsToInspect, settings);
  const { sources, files, entries, problems } = await readDerivedArchive(
    backup,
    textsOf(inspected),
    derivation,
    settings,
  );
  const { differences } = await diffAgainstHost(remoteHostOf(context, derivation.sibling), {
    folders: [],
    files: sources,
  });
  const changed = differences.filter(({ state, in: what }) => state === "new" || what.includes("content"));
  if (changed.length + problems.length > 0)
    throw new Refusal("addition-outdated", {
      summary: `The newest backup of ${derivation.sibling} does not have its current files.`,
      details: bulletList(
        [...changed.map(({ entry }) => `/${entry.path} has changed.`), ...problems].map((line) => escapeControls(line)),
      ),
      fix: `Take a new backup with \`${cliCommand("backup")}\`, then try again.`,
    });
  const unpacked = {
    backup,
    entries: entriesToRestore(entries, paths, privateFolders),
    files,
    tarBuffer: await packAsTar(files),
  };
  await unpackFiles(remoteHostOf(context, step.host), unpacked, { settings, machine, run: context.session.set });
}

/** A killed run wastes a serial number at most, because the next one starts with a new key. */
export async function issueCertificates(context: StepContext, { host, orders, signers }: Step<"issue-certificates">) {
  for (const order of orders) {
    const run = async (on: string, script: string, what: string, stdin = ""): Promise<string> => {
      await requireChangeAllowed(context);
      const options = { what: `${what} ${order.stem}.crt`, deadline: 60, stdin };
      const { stdout } = await remoteHostOf(context, on).run(script, options);
      return /-----BEGIN CERTIFICATE[^]*-----\n/.exec(stdout)?.[0] ?? "";
    };
    const signer = signers[order.ca];
    const request = await run(host, requestCertificateScript(order), "requesting");
    const certificate = await run(signer.host, signCertificateScript(order, signer.folder), "signing", request);
    const trusted = order.ca === "etcd" ? etcdCaOfMaster : masterPaths.masterCa;
    await run(host, installCertificateScript(order, trusted), "installing", certificate);
  }
}

/** The kubelet must get its client certificate from the controllers before it listens. */
const handshakeSeconds = maxListenSeconds / 2;

export async function verifyTls(context: StepContext, { host, listeners, handshakes }: Step<"verify-tls">) {
  await requireChangeAllowed(context);
  const untilVerified = new PassThrough();
  const listening = remoteHostOf(context, host).run(testListenersScript(listeners, etcdCaOfMaster), {
    what: "listening for the TLS test",
    deadline: maxListenSeconds,
    stdin: () => untilVerified,
  });
  const pending = groupBy(handshakes, ({ from }) => from);
  listening.catch(() => pending.clear());
  const condition = {
    what: `${host} and the other hosts can connect to each other with TLS`,
    fix: `${host} is not in service yet. Check the firewalls, the routes and the clocks of both hosts, and for port 10250 the node service on ${host}. Then try again.`,
  };
  const verifying = pollUntilDone(context, condition, handshakeSeconds, async () => {
    for (const [from, own] of pending) {
      const options = { what: "testing TLS connections", deadline: 30 + 5 * own.length };
      const { stdout } = await remoteHostOf(context, from).ask(handshakesScript(own), options);
      if (!/^verified$/m.test(stdout)) return { seen: `from ${from} to ${escapeAsOneLine(stdout).slice(0, 300)}` };
      pending.delete(from);
    }
    return { done: true };
  }).finally(() => untilVerified.end());
  // The ports must be free again before the step ends, whatever its result.
  await Promise.allSettled([listening, verifying]);
  await listening;
  await verifying;
}
