/**
 * Sets the pool of a load balancer of `kind: command` with the administrator's own commands. Create and update run
 * `set`, then `verify`. There is no delete command. `triggers` is not used, because it would replace the resource.
 */
import { local } from "@pulumi/command";
import * as pulumi from "@pulumi/pulumi";
import { endpointsAtPort } from "../providers/formats/addresses.ts";
import { mapValues } from "../providers/formats/collections.ts";
import { addressesOf } from "../providers/formats/roles.ts";
import type { CommandSettings, Settings } from "../providers/formats/settings.ts";
import { poolCommand, poolEnvironment } from "./pool-command.ts";
import type { ProgramSettings } from "./program-settings.ts";

type Pools = Record<string, Record<string, string>>;

export class CommandPool extends local.Command {
  /** The pool that was set and verified: `{ pool: { name: "address:port" } }`. */
  readonly pools: pulumi.Output<Pools>;

  constructor(name: string, settings: ProgramSettings, options: pulumi.CustomResourceOptions) {
    const entryIn = ({ loadBalancers }: Settings): CommandSettings => loadBalancers[name] as CommandSettings;
    const serversIn = (known: Settings): Record<string, string> =>
      endpointsAtPort(addressesOf(known.masters), entryIn(known).apiPort);
    const command = poolCommand(name, entryIn(settings.draft));
    const secrets = mapValues(
      settings.derive((known) => entryIn(known).environment),
      (value) => pulumi.secret(value),
    );
    super(
      name,
      {
        create: command,
        update: command,
        // Only the administrator's values are secret, so the pool stays readable in a preview.
        environment: { ...secrets, ...settings.derive((known) => poolEnvironment(name, serversIn(known))) },
        // The commands' output may contain secrets, so it is shown only if they fail.
        logging: local.Logging.None,
        addPreviousOutputInEnv: false,
      },
      {
        ...options,
        additionalSecretOutputs: ["stdout", "stderr"],
        // Pulumi enforces these limits. The commands should have their own, shorter timeouts.
        customTimeouts: { create: "30m", update: "30m" },
      },
    );
    this.pools = pulumi.all(settings.derive(serversIn)).apply((pool): Pools => ({ pool }));
  }
}
