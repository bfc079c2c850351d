/** A resource looks at the hosts while the step of another one ends. */
import assert from "node:assert/strict";
import { EventEmitter, once } from "node:events";
import { it } from "node:test";
import type { LookAccess } from "../../providers/change/look-access.ts";
import { CachedLooks } from "../../providers/lifecycle/look.ts";
import type { RemoteHost } from "../../providers/remote/host/host.ts";
import { changeWithout, master } from "../change/world.ts";

it("a look that began before a step ended leaves no old facts to those that begin after it", async () => {
  const change = changeWithout(4, [3]);
  const balancers = new EventEmitter();
  const balancersAnswer = once(balancers, "answer");
  let standing = "before the step";
  const access: LookAccess = {
    settings: change.settings,
    archive: "/nonexistent",
    encryption: () => Promise.resolve(undefined),
    hosts: (hosts) => looks.hosts(hosts),
    // a host's facts are the reason for which it fails
    host: (name, address) =>
      ({
        name,
        address,
        ask: async () => {
          const seen = standing;
          if (name in change.settings.loadBalancers) await balancersAnswer;
          throw new Error(seen);
        },
      }) as unknown as RemoteHost,
  };
  const looks = new CachedLooks(access);
  const leaverIn = async (look: ReturnType<CachedLooks["at"]>): Promise<string> =>
    JSON.stringify((await look).world.hosts[master(3)]);

  const beside = looks.at(change);
  standing = "after the step";
  looks.forget("host", master(3));
  balancers.emit("answer");
  assert.match(await leaverIn(beside), /before the step/);
  assert.match(await leaverIn(looks.at(change)), /after the step/);
});
