/** Checks that the lab is isolated. The checks only read its configuration, and send nothing outside the lab. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { labNetwork } from "../../lab/cluster.ts";
import { podman, runInHost } from "../../lab/hosts.ts";

/** Prints the name servers, then the result of a lookup. `timeout` stops a resolver that waits for a response. */
const lookupScript = (lookup: string): string =>
  `awk '$1 == "nameserver" { print $2; if ($2 != "127.0.0.1") other = 1 } END { exit other }' /etc/resolv.conf || exit 0
  RES_OPTIONS="timeout:30 attempts:5" busybox timeout 60 ${lookup} 2>&1 || echo "exit $?"`;

export async function assertLabIsIsolated(hosts: readonly string[]): Promise<void> {
  const format = "{{.NetworkInterface}} internal={{.Internal}} dns={{.DNSEnabled}}";
  const network = await podman("network", "inspect", labNetwork.name, "--format", format);
  const [bridge = "", ...settings] = network.trim().split(" ");
  assert.deepEqual(settings, ["internal=true", "dns=false"]);
  assert.equal(readFileSync(`/proc/sys/net/ipv4/conf/${bridge}/forwarding`, "utf8"), "0\n");

  for (const host of hosts) {
    const routes = await runInHost(host, "ip -4 route show; ip -6 route show");
    for (const route of routes.trim().split("\n"))
      assert.match(route, /^(192\.168\.55\.0\/24|10\.128\.\d+\.0\/24|fe80::\/64) dev /, host);
    assert.equal(await runInHost(host, lookupScript("getent hosts lab.invalid")), "127.0.0.1\nexit 2\n", host);
  }

  const inPod = 'oc -n demo exec daemonset/agent -- sh -c "$1"';
  assert.equal(
    await runInHost("master-0", inPod, lookupScript("nc lab.invalid 1")),
    "127.0.0.1\nnc: bad address 'lab.invalid'\nexit 1\n",
  );
}
