/** Reads keepalived's configuration with real shells. */
import assert from "node:assert/strict";
import { after, it } from "node:test";
import { withFramedOutput } from "../../../providers/cluster/host/framed-output.ts";
import { keepalivedShell, parseKeepalived } from "../../../providers/cluster/host/keepalived.ts";
import { framesOf, parseFramedOutput } from "../../../providers/cluster/host/sections.ts";
import { FakeShellHost, shells } from "../../support/fake-host.ts";

const host = new FakeShellHost(["dirname"]);
after(() => host.remove());
host.unit({ ActiveState: "inactive", UnitFileState: "enabled" });

const instance = `vrrp_instance api {
  authentication { auth_pass 12.34 }
  unicast_peer {
    10.0.0.2 ! master-1
  }
  virtual_ipaddress
  {
    # 10.0.0.99
\t10.0.0.100/24 brd 10.0.0.255 dev eth0
  }
  virtual_ipaddress_excluded { "fd00::1/64" }
}`;

for (const shell of shells) {
  const probe = async (path: string) => {
    const { stdout } = await host.run(withFramedOutput(keepalivedShell(path)), shell);
    assert.doesNotMatch(framesOf(stdout).join(), /12\.34/);
    const sections = parseFramedOutput(stdout);
    return { ...parseKeepalived(sections), ...sections.notChecked };
  };

  it(`${shell}: finds the addresses and peers, also in included files`, async () => {
    host.file("conf.d/the api.conf", instance.replaceAll("\n", "\r\n"));
    const expected = { addresses: ["10.0.0.100", "fd00::1"], peers: ["10.0.0.2"], active: false, enabled: true };
    for (const text of [instance, "\uFEFFinclude conf.d/*.conf\r\ninclude none/*"])
      assert.deepEqual(await probe(host.file("main.conf", text)), expected);
    assert.deepEqual(await probe(host.at("missing")), {});
  });

  it(`${shell}: reports a configuration that it cannot follow`, async () => {
    for (const text of ["include main.conf", "virtual_ipaddress { $VIP }"])
      assert.match(
        String((await probe(host.file("main.conf", text))).notChecked),
        /nested includes|not a plain address/,
      );
  });
}
