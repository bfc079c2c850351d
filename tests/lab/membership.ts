/** Tests states of etcd that forbid a removal. Each state is created temporarily on the running lab. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { labHosts } from "../../lab/cluster.ts";
import { connectToEtcd, setSpaceAlarm } from "../../lab/etcd-grpc.ts";
import { labEtcdctl, eventually, runScriptOn } from "./stack.ts";

const hosts = labHosts(4);

const listMembers = async (): Promise<string[]> =>
  (await labEtcdctl("master-0", "member list")).output.trim().split("\n");
const idAt = async (url: string): Promise<string> =>
  (await listMembers()).find((line) => line.includes(url))?.split(",")[0] ?? "none";

/** Adds a member manually, runs `check`, and removes the member even if the check fails. */
async function withMember(words: string, url: string, check: (id: string) => Promise<void>): Promise<void> {
  await eventually("the member is added", 60, async () => {
    const { output } = await labEtcdctl("master-0", `member add ${words} --peer-urls=${url}`);
    return output.includes("added to cluster") ? undefined : output;
  });
  const id = await idAt(url);
  try {
    await check(id);
  } finally {
    await eventually("the member is removed again", 60, async () => {
      await labEtcdctl("master-0", `member remove ${id}`);
      return (await idAt(url)) === "none" ? undefined : id;
    });
  }
}

/** Declares the tests. The stack must be adopted, with the line of master-3 deleted. */
export function membershipTests(refused: (...sentences: RegExp[]) => Promise<void>): void {
  test("two members with the same name and host are refused as ambiguous", () =>
    withMember("master-3.example.com", "https://192.168.55.21:22380", async (id) => {
      const listed = (await listMembers()).map((line) => line.split(", "));
      const cluster = listed.map(([, , name, url]) => `${name === "" ? "twin" : name}=${url}`).join();
      // A restarted member that calls elections sooner than the others do can keep the cluster leaderless forever.
      const start = async (name: string) => {
        await runScriptOn(
          "master-3",
          `systemctl stop twin; systemd-run --unit=twin --setenv=ETCD_ENABLE_V2=true /usr/bin/etcd --name ${name} --data-dir /var/twin \
          --listen-peer-urls https://192.168.55.21:22380 --initial-advertise-peer-urls https://192.168.55.21:22380 \
          --listen-client-urls https://192.168.55.21:22379 --advertise-client-urls https://192.168.55.21:22379 \
          --heartbeat-interval 500 --election-timeout 50000 --initial-election-tick-advance=false \
          --initial-cluster '${cluster}' --initial-cluster-state existing \
          --cert-file /etc/etcd/server.crt --key-file /etc/etcd/server.key --trusted-ca-file /etc/etcd/ca.crt --client-cert-auth \
          --peer-cert-file /etc/etcd/peer.crt --peer-key-file /etc/etcd/peer.key --peer-trusted-ca-file /etc/etcd/ca.crt --peer-client-cert-auth`,
        );
        await eventually(`the member is called ${name}`, 60, async () => {
          const now = await listMembers();
          return now.some((line) => line.startsWith(`${id}, started, ${name},`)) ? undefined : now.join("\n");
        });
      };
      try {
        // A member cannot join under a name that is taken, but it can take that name after joining.
        await start("twin");
        await start("master-3.example.com");
        await refused(new RegExp(`2 etcd members belong to master-3\\.example\\.com, .*\\s+Their ids are .*${id}`));
      } finally {
        await labEtcdctl("master-0", `member remove ${id}`);
        await runScriptOn("master-3", "systemctl stop twin; rm -rf /var/twin");
      }
    }));

  test("a NOSPACE alarm, a certificate that expires in three days and an undeclared, unstarted member are reported together", async () => {
    const session = connectToEtcd(hosts["master-0"] ?? "");
    const raised = BigInt(`0x${await idAt("https://192.168.55.12:2380")}`);
    await withMember("ghost", "https://192.168.55.99:2380", async (id) => {
      await setSpaceAlarm(session, "activate", raised);
      try {
        await withShortCertificate(() =>
          refused(
            /NOSPACE/,
            /\/etc\/etcd\/peer\.crt on master-1\.example\.com expires on .*, in (3|2) days/,
            new RegExp(
              `The etcd member ${id} is not in the stack configuration\\.\\s+This member has never started, and its peer URL is https://192\\.168\\.55\\.99:2380`,
            ),
          ),
        );
      } finally {
        await setSpaceAlarm(session, "deactivate", raised);
        session.destroy();
      }
    });
    assert.equal((await labEtcdctl("master-0", "alarm list")).output.trim(), "");
  });
}

/** Replaces master-1's peer certificate with one that is valid for three days, while `check` runs. */
async function withShortCertificate(check: () => Promise<void>): Promise<void> {
  const signed = await runScriptOn(
    "master-0",
    `cd /etc/etcd/ca && openssl x509 -x509toreq -in /etc/etcd/generated_certs/etcd-master-1.example.com/peer.crt \
      -signkey /etc/etcd/generated_certs/etcd-master-1.example.com/peer.key 2>/dev/null >/root/short.csr &&
    printf 'basicConstraints=CA:FALSE\nkeyUsage=digitalSignature,keyEncipherment\nextendedKeyUsage=serverAuth,clientAuth\nsubjectAltName=IP:192.168.55.12,DNS:master-1.example.com\n' >/root/short.ext &&
    openssl x509 -req -in /root/short.csr -CA ca.crt -CAkey ca.key -set_serial 0x7fff -days 3 -extfile /root/short.ext 2>/dev/null; rm -f /root/short.*`,
  );
  assert.match(signed.output, /BEGIN CERTIFICATE/);
  await runScriptOn(
    "master-1",
    `cp -p /etc/etcd/peer.crt /root/peer.crt && cat >/etc/etcd/peer.crt <<'X'\n${signed.output.trim()}\nX`,
  );
  try {
    await check();
  } finally {
    await runScriptOn("master-1", "mv /root/peer.crt /etc/etcd/peer.crt");
  }
}
