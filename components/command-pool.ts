/**
 * Sets the pool of a load balancer of `kind: command` with the administrator's own commands. Create and update run
 * `set`, then `verify`. There is no delete command. `triggers` is not used, because it would replace the resource.
 */
import { local } from "@pulumi/command";
import * as pulumi from "@pulumi/pulumi";
import type { CommandSettings } from "../providers/formats/settings.ts";
import { poolCommand, poolEnvironment } from "./pool-command.ts";

export interface CommandPoolArgs extends CommandSettings {
  /** Maps each host name to the `address:port` of its API. */
  readonly servers: Readonly<Record<string, string>>;
}

export class CommandPool extends local.Command {
  /** The pool that was set and verified: `{ pool: { name: "address:port" } }`. */
  readonly pools: pulumi.Output<Record<string, Record<string, string>>>;

  constructor(name: string, args: CommandPoolArgs, options: pulumi.CustomResourceOptions) {
    const command = poolCommand(name, args);
    const secrets = Object.entries(args.environment).map(
      ([variable, value]) => [variable, pulumi.secret(value)] as const,
    );
    super(
      name,
      {
        create: command,
        update: command,
        // Only the administrator's values are secret, so the pool stays readable in a preview.
        environment: { ...Object.fromEntries(secrets), ...poolEnvironment(name, args.servers) },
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
    this.pools = pulumi.output<Record<string, Record<string, string>>>({ pool: { ...args.servers } });
  }
}
