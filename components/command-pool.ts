/**
 * The masters in the pool of a load balancer that the administrator's own commands set (`kind: command`). create and
 * update run `set`, then `verify`; there is no delete, and no `triggers`: they would replace it, which deletes.
 */
import { local } from "@pulumi/command";
import * as pulumi from "@pulumi/pulumi";
import type { CommandSettings } from "../providers/formats/settings.ts";
import { poolCommand, poolEnvironment } from "./pool-command.ts";

export interface CommandPoolArgs extends CommandSettings {
  /** Host name → `address:port` of its API. */
  readonly servers: Readonly<Record<string, string>>;
}

export class CommandPool extends local.Command {
  /** What was set and verified: `{ pool: { name: "address:port" } }`. */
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
        // the pool stays readable in a preview: only the administrator's values are secret
        environment: { ...Object.fromEntries(secrets), ...poolEnvironment(name, args.servers) },
        // the commands' output may hold secrets, so it is shown only when they fail
        logging: local.Logging.None,
        addPreviousOutputInEnv: false,
      },
      {
        ...options,
        additionalSecretOutputs: ["stdout", "stderr"],
        // the engine's to keep: a command of one's own should bound its waits itself
        customTimeouts: { create: "30m", update: "30m" },
      },
    );
    this.pools = pulumi.output<Record<string, Record<string, string>>>({ pool: { ...args.servers } });
  }
}
