/** Tests what a new machine needs besides its files: the package excluders, no swap, and a persistent journal. */
import assert from "node:assert/strict";
import { it } from "node:test";
import { firstStartCommands, firstStartScript } from "../../../providers/cluster/master/first-start.ts";
import { parseMissingSoftware } from "../../../providers/cluster/master/prerequisites.ts";
import { FakeShellHost, shells } from "../../support/fake-host.ts";
import { probeOutput } from "../../support/world.ts";

it("requires the excluders that the old machine had", () => {
  const stdout = probeOutput({ packages: ["", 0], runtime: "docker", sandbox: "", images: "" });
  const oldPackages = "origin-excluder-3.11.0-1.el7.noarch\norigin-docker-excluder-3.11.0-1.el7.noarch\n";
  assert.equal(
    parseMissingSoftware(stdout, oldPackages, []).packages,
    "yum install origin-excluder origin-docker-excluder",
  );
});

for (const shell of shells)
  it(`enables the excluders, and reports swap and the journal until they are set up (${shell})`, async (t) => {
    const host = new FakeShellHost([]);
    t.after(() => host.remove());
    const commands = firstStartCommands(false).filter((command) => /excluder|swap|journal/.test(command));
    const script = firstStartScript(commands).replaceAll(/ (?=\/(?:proc|var|etc)\/)/g, ` ${host.folder}`);
    const notes = async () => (await host.run(script, shell)).stdout.match(/(?<=^note: )[^,]*/gm);
    host.fake("origin-excluder", "exit 1");
    host.file("proc/swaps", "Filename Type\n/dev/dm-1 partition\n");
    host.file("etc/systemd/journald.conf", "[Journal]\n#RateLimitBurst=1000\n");
    host.file("var/log/journal/id", "");
    assert.deepEqual(await notes(), ["the package excluder failed", "swap is on", "the journal is not persistent"]);
    host.fake("origin-excluder", 'echo "$*" >"$HERE/called"');
    host.file("proc/swaps", "Filename Type\n");
    host.file("etc/systemd/journald.conf", "[Journal]\nRateLimitBurst=10000\n");
    assert.deepEqual([await notes(), host.read("called")], [null, "exclude\n"]);
  });

it("disables the networks of the package cri-o before the runtime restarts, and keeps the SDN's", async (t) => {
  const host = new FakeShellHost([]);
  t.after(() => host.remove());
  for (const name of ["100-crio-bridge.conf", "80-openshift-network.conf"]) host.file(`etc/cni/net.d/${name}`, "");
  host.fake("systemctl", 'ls "$HERE/etc/cni/net.d" >"$HERE/seen"');
  const commands = firstStartCommands(false).filter((command) => /crio/.test(command));
  assert.equal((await host.run(firstStartScript(commands).replaceAll(" /etc/", ` ${host.folder}/etc/`))).code, 0);
  assert.equal(host.read("seen"), "100-crio-bridge.conf.disabled\n80-openshift-network.conf\n");
});
