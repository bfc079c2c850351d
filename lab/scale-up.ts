/** Adds a master in the same way as openshift-ansible's master scale-up (without `[lb]`) and etcd scale-up. */
import { appendFileSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { Failed } from "../tools/command.ts";
import { type LabHosts, everyHost, isMasterName, qualifiedName, stateFolder } from "./cluster.ts";
import { hostExists, runInHost, startHosts, waitForLab, writeTrees } from "./hosts.ts";
import { publishName, waitForBalancerState } from "./new-machine.ts";
import {
  editLabFile,
  knownHostsText,
  labHostsSoFar,
  labKindOf,
  saveAddedMaster,
  savedOptions,
  stackFiles,
  withLineInGroup,
} from "./stack.ts";

interface Member {
  readonly name: string;
  readonly peerUrl: string;
}

const labMasterConfigPath = "/etc/origin/master/master-config.yaml";
const addressOf = (host: string): string => everyHost[host] ?? "";
const memberUrl = (name: string): string => `https://${name}:2379`;

const etcdctlOn = (host: string, ...args: string[]): Promise<string> =>
  runInHost(
    host,
    'ETCDCTL_API=3 etcdctl --cacert /etc/etcd/ca.crt --cert /etc/etcd/peer.crt --key /etc/etcd/peer.key "$@"',
    `--endpoints=${memberUrl(addressOf(host))}`,
    ...args,
  );
const ocOn = (host: string, ...args: string[]): Promise<string> =>
  runInHost(host, 'KUBECONFIG=/etc/origin/master/admin.kubeconfig oc --request-timeout=5s "$@"', ...args);

async function hostsWhere(hosts: readonly string[], condition: (host: string) => Promise<boolean>): Promise<string[]> {
  const answers = await Promise.all(hosts.map(condition));
  return hosts.filter((_, place) => answers[place]);
}

const hasManifest = async (host: string, name: string): Promise<boolean> =>
  (await runInHost(host, '[ ! -e "/etc/origin/node/pods/$1.yaml" ] || echo yes', name)).includes("yes");

async function membersSeenBy(host: string): Promise<Member[]> {
  const lines = (await etcdctlOn(host, "member", "list")).trim().split("\n");
  return lines
    .map((line) => line.split(", "))
    .map(([, , name = "", peerUrl = ""]) => ({ name, peerUrl }))
    .toSorted((left, right) => left.name.localeCompare(right.name));
}

/** Sets masterCount in a master-config.yaml, and applies `change` to its etcdClientInfo.urls. */
function scaledConfig(text: string, masterCount: number, change: (urls: string[]) => string[]): string {
  const list = /^(etcdClientInfo:\n(?: .*\n)*? +urls:\n)((?:( +- ).*\n)+)/m;
  if (!list.test(text)) throw new Failed(`${labMasterConfigPath} has no list etcdClientInfo.urls.`);
  return text
    .replace(list, (_all, head: string, items: string, dash: string) => {
      const urls = items
        .trimEnd()
        .split("\n")
        .map((item) => item.slice(dash.length));
      return (
        head +
        change(urls)
          .map((url) => `${dash}${url}\n`)
          .join("")
      );
    })
    .replace(/^( +masterCount:).*/m, `$1 ${masterCount}`);
}

/** Adapts the new host's file tree so that it joins a running cluster with these members. */
function adaptTree(tree: string, members: readonly Member[], own: Member, masterCount: number): void {
  const all = [...members, own];
  const cluster = all.map(({ name, peerUrl }) => `${name}=${peerUrl}`).join();
  editLabFile(join(tree, "etc/etcd/etcd.conf"), (text) =>
    text
      .replace(/^(ETCD_INITIAL_CLUSTER=).*/m, `$1${cluster}`)
      .replace(/^(ETCD_INITIAL_CLUSTER_STATE=).*/m, "$1existing"),
  );
  // The playbooks set up flannel before the host joins etcd, so its own member is not listed.
  editLabFile(join(tree, "etc/sysconfig/flanneld"), (text) =>
    text.replace(/^(FLANNEL_ETCD_ENDPOINTS=).*/m, `$1${members.map(({ name }) => memberUrl(name)).join()}`),
  );
  editLabFile(join(tree, labMasterConfigPath), (text) =>
    scaledConfig(text, masterCount, () => all.map(({ name }) => memberUrl(name))),
  );
}

/** etcd refuses a new member until the others have been connected for some seconds. */
const addMember = (through: string, { name, peerUrl }: Member): Promise<void> =>
  waitForLab(`etcd has a member for ${name}`, async () => {
    if (!(await membersSeenBy(through)).some((member) => member.peerUrl === peerUrl))
      await etcdctlOn(through, "member", "add", name, `--peer-urls=${peerUrl}`);
    return true;
  });

const untilApiIsReady = (host: string): Promise<void> =>
  waitForLab(`the API of ${host} is ready`, async () => {
    const url = `https://${addressOf(host)}:8443/healthz/ready`;
    return (await runInHost(host, 'curl -sk --max-time 3 "$1"', url)).trim() === "ok";
  });

/** Restarts the API over a second after its configuration was written, so timestamps in seconds show the order. */
async function restartApi(host: string): Promise<void> {
  await runInHost(
    host,
    'until [ "$(date +%s)" -ge $(($(stat -c %Y "$1") + 2)) ]; do sleep 0.2; done',
    labMasterConfigPath,
  );
  // A master on a new machine may lack the script, so send its text.
  await runInHost(host, readFileSync(join(import.meta.dirname, "files/master-restart"), "utf8"), "api");
  await untilApiIsReady(host);
  await waitForBalancerState(host, "UP");
}

async function untilClusterHas(added: string, masters: readonly string[]): Promise<void> {
  await waitForLab(`the Node of ${added} is ready`, async () => {
    const ready = 'jsonpath={.status.conditions[?(@.type=="Ready")].status}';
    return (await ocOn(added, "get", "node", qualifiedName(added), "-o", ready)).trim() === "True";
  });
  await waitForLab("the Endpoints `kubernetes` have every master", async () => {
    const addresses = "jsonpath={.subsets[*].addresses[*].ip}";
    const listed = (await ocOn(added, "-n", "default", "get", "endpoints", "kubernetes", "-o", addresses)).split(/\s+/);
    return masters.every((host) => listed.includes(addressOf(host)));
  });
}

/** Adds a new master to the administrator's known_hosts and inventory. */
function announceMaster(host: string): void {
  const name = qualifiedName(host);
  appendFileSync(stackFiles.knownHosts, knownHostsText({ [host]: addressOf(host) }));
  const lines = { masters: name, etcd: name, nodes: `${name} openshift_node_group_name='node-config-master'` };
  for (const [group, line] of Object.entries(lines))
    editLabFile(stackFiles.inventory, (text) => withLineInGroup(text, group, line));
}

/**
 * Adds the next master and its etcd member to the running lab. Load balancers and stacks are not updated.
 * @returns the new master's short name
 * @throws Failed if the lab has a non-default shape, has already had seven masters, or is not running
 */
export async function scaleUpMaster(): Promise<string> {
  const kind = labKindOf(savedOptions());
  if (kind.shape.length > 0) throw new Failed(`Only the stock shape can be scaled up, not ${kind.shape.join()}.`);
  const before = Object.keys(labHostsSoFar());
  const added = Object.keys(everyHost).find((host) => isMasterName(host) && !before.includes(host));
  if (added === undefined) throw new Failed("The lab has used the addresses of all its masters.");
  const running = await hostsWhere(before, hostExists);
  const masters = await hostsWhere(running.filter(isMasterName), (host) => hasManifest(host, "apiserver"));
  const [through] = await hostsWhere(masters, (host) => hasManifest(host, "etcd"));
  if (through === undefined) throw new Failed("No master of the lab runs etcd: run `npm run lab -- reset`.");
  const members = await membersSeenBy(through);
  const gone = members.find(({ name }) => !masters.map(qualifiedName).includes(name));
  if (gone !== undefined) throw new Failed(`etcd takes no new member while the one at ${gone.peerUrl} is away.`);

  const [name, address] = [qualifiedName(added), addressOf(added)];
  const own: Member = { name, peerUrl: `https://${address}:2380` };
  const masterCount = masters.length + 1;
  const kept = Object.entries(labHostsSoFar()).filter(([host]) => !isMasterName(host) || masters.includes(host));
  const hosts: LabHosts = { ...Object.fromEntries(kept), [added]: address };
  const trees = join(stateFolder, added, "trees");
  await writeTrees(trees, hosts, kind);
  adaptTree(join(trees, added), members, own, masterCount);
  await publishName(added);
  writeFileSync(join(trees, added, "etc/hosts"), await runInHost(through, "cat /etc/hosts"));
  saveAddedMaster(added);
  announceMaster(added);

  await addMember(through, own);
  await startHosts({ [added]: address }, kind.programs, trees);
  await waitForLab(`the member of ${added} is healthy`, () => etcdctlOn(added, "endpoint", "health").then(() => true));
  await untilApiIsReady(added);
  for (const host of masters) {
    const text = await runInHost(host, 'cat "$1"', labMasterConfigPath);
    const scaled = scaledConfig(text, masterCount, (urls) => [...urls, memberUrl(name)]);
    await runInHost(host, 'printf %s "$2" >"$1"', labMasterConfigPath, scaled);
  }
  for (const host of masters) await restartApi(host);
  await untilClusterHas(added, [...masters, added]);
  return added;
}
