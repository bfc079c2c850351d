/** Tests which pools lead to a master's API, and which would be unavailable while that API restarts. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { sectionsServedOnlyBy } from "../../../providers/cluster/haproxy/server-state.ts";
import type { HostIdentity } from "../../../providers/formats/addresses.ts";
import { sniNamesOfHosts } from "../../../providers/formats/haproxy/binds.ts";
import { HaproxyConfig } from "../../../providers/formats/haproxy/config.ts";
import { apiLines, dropHostServers } from "../../../providers/formats/haproxy/edit.ts";

const [host, two, three] = [1, 2, 3].map((n): HostIdentity => ({
  name: `master-${n}`,
  addresses: [`192.0.2.1${n}`],
})) as [HostIdentity, HostIdentity, HostIdentity];
const api = `listen api
    bind *:8443
    server master-1 192.0.2.11:8443 check
    server master-2 192.0.2.12:8443 check
    server master-3 192.0.2.13:8443 check
`;
const configOf = (text: string) => new HaproxyConfig([{ path: "/etc/haproxy/haproxy.cfg", text }]);

describe("a server line without a port uses the port that the client connected to", () => {
  const config = (ports: readonly number[]) =>
    configOf(
      `${api}listen apps\n${ports.map((port) => `    bind *:${port}\n`).join("")}    server master-1 192.0.2.11 check port 80\n`,
    );
  it("the router's pool is not an API pool", () => {
    assert.deepEqual(sectionsServedOnlyBy(config([80, 443]), host, [three]), []);
    assert.equal(apiLines(config([80, 443]), host).length, 1);
  });
  it("a pool that binds the API's port is an API pool", () =>
    assert.deepEqual(sectionsServedOnlyBy(config([8443]), host, [three]), ["listen apps"]));
});

it("two lines with the same name are two servers", () => {
  const config = configOf(api.replace("server master-3", "server master-2"));
  assert.deepEqual(sectionsServedOnlyBy(config, host, [three]), []);
  assert.deepEqual(
    dropHostServers(config, three).dropped.map(({ line }) => line),
    [5],
  );
});

it("a pool that only the retired master served is left empty if that is acknowledged", () => {
  const section = "listen master-3-alone\n    bind *:18443\n    server master-3 192.0.2.13:8443 check\n";
  assert.throws(() => dropHostServers(configOf(api + section), three, []), /acknowledge `lone-server:master-3-alone`/);
  const { config, dropped } = dropHostServers(configOf(api + section), three, ["lone-server:master-3-alone"]);
  assert.deepEqual(
    dropped.map(({ section }) => section),
    ["listen api", "listen master-3-alone"],
  );
  assert.match(config.files[0]?.text ?? "", /listen master-3-alone\n {4}bind \*:18443\n$/);
});

it("finds the SNI names that are routed to the API on a shared port", () => {
  const frontend = (rule: string) => `frontend https
    bind *:443
    tcp-request content accept if { req_ssl_hello_type 1 }
    ${rule}
    default_backend apps
backend api
    server master-1 192.0.2.11:8443 check
backend apps
    server infra-1 192.0.2.21:443 check
`;
  const names = (rule: string) => sniNamesOfHosts(configOf(frontend(rule)), [host, two]);
  assert.deepEqual(names("use_backend api if { req_ssl_sni -i openshift.example.com }"), ["openshift.example.com"]);
  assert.deepEqual(names("use_backend api if { req.ssl_sni -m str a.example.com b.example.com }"), [
    "a.example.com",
    "b.example.com",
  ]);
  assert.deepEqual(names("use_backend other if { req_ssl_sni -i openshift.example.com }"), []);
});
