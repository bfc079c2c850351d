/** The real fact cache and collectors, on fake hosts. */
import { sshDriver } from "../../../providers/actions/apply-over-ssh.ts";
import type { FactSource } from "../../../providers/engine/lifecycle/fact-access.ts";
import { FactCache } from "../../../providers/engine/lifecycle/fact-cache.ts";
import type { Settings } from "../../../providers/formats/settings.ts";
import type { RemoteHost } from "../../../providers/remote/host/host.ts";
import { resourceChain, retirementChain } from "../../../providers/resources/chain.ts";

/** @param answer returns a host's output, or throws to make the host unreachable */
export function fakeFactCache(
  settings: Settings,
  answer: (question: { name: string; address: string; what: string; script: string }) => string | Promise<string>,
): { access: FactSource; looks: FactCache } {
  const access: FactSource = {
    pages: { log: { warn: () => undefined } },
    settings,
    driver: sshDriver,
    archive: `${import.meta.dirname}/no-backups`,
    encryption: () => Promise.resolve(undefined),
    once: (_name, work) => work(),
    hosts: (hosts) => looks.hosts(hosts),
    host: (name, address) =>
      ({
        name,
        address,
        ask: async (script: string, { what }: { what: string }) => ({
          code: 0,
          stdout: await answer({ name, address, what, script }),
          stderr: "",
          took: 1,
        }),
      }) as unknown as RemoteHost,
  };
  const looks = new FactCache(access, retirementChain.collectors, resourceChain);
  return { access, looks };
}
