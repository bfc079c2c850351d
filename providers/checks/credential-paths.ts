/** Records where the hosts that are being retired keep their credentials, before any of them is destroyed. */
import { findCredentialPaths } from "../cluster/credentials/configured.ts";
import { type Ledger, updateOperations } from "../engine/ledger/ledger.ts";
import type { World } from "../engine/model/world.ts";
import { ifReachable } from "../formats/facts.ts";

export const withCredentialPaths = (ledger: Ledger, world: World): Ledger =>
  updateOperations(ledger, ({ name, operation }) =>
    operation.direction === "out" && operation.state === "open"
      ? { credentialPaths: findCredentialPaths(ifReachable(world.hosts[name]), operation.credentialPaths) }
      : undefined,
  );
