/**
 * `npm run bench:flannel [hosts]`: times the update of flannel's endpoints on 200 hosts. Run it as root on Linux.
 *
 * These parts are real: FlannelNetwork's check and update, the collection of facts before and after, one SSH connection
 * per host, the file replacement, and every script. The hosts are fake: one sshd serves all addresses, each session
 * sees its host's own /etc (a mount namespace), systemctl is a script whose restart takes 0.2 to 1.0 s, and there is no
 * docker. The target is at most 1.5 times the duration that the hosts' steps would need with no idle time.
 */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { sshDriver } from "../providers/actions/apply-over-ssh.ts";
import { engineProvider } from "../providers/engine/lifecycle/provider.ts";
import { Session } from "../providers/engine/lifecycle/session.ts";
import { checkSettings } from "../providers/formats/check-settings.ts";
import { retirementChain } from "../providers/resources/chain.ts";
import { flannelNetwork } from "../providers/resources/flannel-network/resource.ts";
import { main, showProgress } from "../tools/progress.ts";
import { fakeNodeAddresses, startFakeSshHosts } from "./fake-hosts.ts";

const maxRatio = 1.5;
const count = Number(process.argv[2] ?? 200);
const atOnce = 10;

const fourMasterHosts = Object.fromEntries([1, 2, 3, 4].map((n) => [`master-${n}.example.com`, `127.1.0.${n}`]));
const { "master-4.example.com": leaving = "", ...stayingAddresses } = fourMasterHosts;
const manyNodes = fakeNodeAddresses(count);
const flannelEndpoints = (hosts: object) =>
  Object.values(hosts)
    .map((address) => `https://${String(address)}:2379`)
    .join(",");
const confOf = (hosts: object) =>
  `FLANNEL_ETCD_ENDPOINTS="${flannelEndpoints(hosts)}"\nFLANNEL_ETCD_PREFIX="/openshift.com/network"\n`;

await main(async () => {
  const addresses = [...Object.values(fourMasterHosts), ...Object.values(manyNodes)];
  const fakeHosts = await startFakeSshHosts({ ...fourMasterHosts, ...manyNodes }, confOf(fourMasterHosts));
  const { sshd, folder: hostsFolder } = fakeHosts;
  writeFileSync(join(hostsFolder, "hosts"), "[masters]\n");
  const declared = (hosts: Readonly<Record<string, string>>) =>
    Object.fromEntries(Object.entries(hosts).map(([name, address]) => [name, { address }]));
  const session = new Session(
    retirementChain,
    checkSettings({
      ssh: { ...sshd.settings(), knownHosts: sshd.knownHosts(...fakeHosts.knownHosts) },
      masters: declared(stayingAddresses),
      nodes: declared(manyNodes),
      inventory: { path: join(hostsFolder, "hosts") },
      backup: { archive: join(hostsFolder, "backups") },
      flannel: { atOnce },
    }),
    sshDriver,
  );
  const chains = new Map<string, { from: number; to: number }>();
  const step = session.step.bind(session);
  session.step = async (work, host) => {
    const from = chains.get(host)?.from ?? performance.now();
    const done = await step(work, host);
    chains.set(host, { from, to: performance.now() });
    return done;
  };
  try {
    const provider = engineProvider(flannelNetwork, () => session);
    const olds = { masters: fourMasterHosts, nodes: manyNodes };
    const originalLog = console.log;
    // Print only the summary lines, because the plan for 200 hosts is very long.
    console.log = (line: string) =>
      /\d hosts|postponed|verified that the steps/.test(line) ? originalLog(line) : undefined;
    const shown = performance.now();
    const found = await provider.check?.(olds, { masters: stayingAddresses, nodes: manyNodes });
    const began = performance.now();
    const result = await provider.update?.("flannel", olds, found?.inputs ?? {});
    const ended = performance.now();
    console.log = originalLog;
    const outs = result?.outs as { pending: string[] };
    const undone = addresses.filter(
      (address) => address !== leaving && readFileSync(fakeHosts.confAt(address), "utf8") !== confOf(stayingAddresses),
    );
    const nodeChains = Object.keys(manyNodes).flatMap((name) => chains.get(name) ?? []);
    const took = nodeChains.map(({ from, to }) => (to - from) / 1000);
    const sum = took.reduce((all, time) => all + time, 0);
    const slowest = Math.max(...took);
    const wall = (Math.max(...nodeChains.map(({ to }) => to)) - Math.min(...nodeChains.map(({ from }) => from))) / 1000;
    const ideal = Math.max(slowest, sum / atOnce);
    const s = (seconds: number) => `${seconds.toFixed(1)} s`;
    console.log(
      `${count} nodes, ${atOnce} at once: ${s(wall)}; slowest chain ${s(slowest)}, all chains ${s(sum)}, that by ${atOnce} ${s(sum / atOnce)}; ratio ${(wall / ideal).toFixed(2)} (at most ${maxRatio})`,
    );
    console.log(
      `with the masters and the proof ${s((ended - began) / 1000)}; preview, which connects to all, ${s((began - shown) / 1000)}; ${session.connections.stats.connections} connections, ${session.connections.stats.commands} commands`,
    );
    if (undone.length > 0 || outs.pending.length > 0)
      showProgress(`undone: ${[...undone, ...outs.pending].join(", ")}`);
    return undone.length === 0 && outs.pending.length === 0 && wall <= maxRatio * ideal ? 0 : 1;
  } finally {
    await session.close();
    await fakeHosts.stop();
  }
});
