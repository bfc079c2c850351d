/** Simulates the steps that only a new master needs. */
import type { CaName } from "../../providers/cluster/archive/archived-ca.ts";
import { authorityOf, certificateLifetime, serialPaths } from "../model/install.ts";
import { isStarted } from "../model/machine.ts";
import type { SimulatedSteps } from "./step-scope.ts";

export const additionSteps: SimulatedSteps<"issue-certificates" | "verify-tls"> = {
  "issue-certificates": (scope, { host, orders, signers }) => {
    const sign = (ca: CaName): void => {
      const holder = scope.connect(signers[ca].host);
      const authority = holder.pki.authority.map((place) => {
        const next = (Number.parseInt(place.serial, 16) + 1).toString(16).toUpperCase();
        return place.path === serialPaths[ca] ? authorityOf(ca, next) : place;
      });
      holder.pki = { ...holder.pki, authority };
    };
    for (const { ca, stem, names } of orders) {
      sign(ca);
      if (stem === orders.at(-1)?.stem) scope.checkpoint();
      const [machine, path] = [scope.connect(host), `${stem}.crt`];
      const others = machine.pki.certificates.filter((each) => each.path !== path);
      const issued = { path, ends: scope.cluster.now + certificateLifetime, ...(ca === "openshift" && { names }) };
      machine.pki = { ...machine.pki, certificates: [...others, issued] };
    }
  },
  "verify-tls": (scope, { host, handshakes }) => {
    const machine = scope.connect(host);
    for (const { from } of handshakes) scope.connect(from);
    if (isStarted(machine, "etcd.yaml") || isStarted(machine, "apiserver.yaml"))
      throw new Error(`${host}: the ports for the TLS test are in use`);
    if (machine.isFirewalled) throw new Error(`${host} and the other hosts cannot connect to each other with TLS`);
  },
};
