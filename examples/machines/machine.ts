// Stands in for your provider's virtual machine. `<command> create <host>` must print the machine's id and its
// address, and `<command> delete <id>` must destroy it.
import * as pulumi from "@pulumi/pulumi";

interface MachineArgs {
  readonly command: string;
  readonly host: string;
}

async function run(command: string, ...args: string[]): Promise<string> {
  const { execFileSync } = await import("node:child_process");
  return execFileSync(command, args, { encoding: "utf8" });
}

const provider: pulumi.dynamic.ResourceProvider<MachineArgs, MachineArgs & { address: string }> = {
  diff: async () => ({ changes: false }),
  create: async (args) => {
    const [id, address] = (await run(args.command, "create", args.host)).trim().split(" ");
    return { id, outs: { ...args, address } };
  },
  delete: async (id, { command }) => {
    await run(command, "delete", id);
  },
};

export class Machine extends pulumi.dynamic.Resource {
  declare readonly address: pulumi.Output<string>;

  constructor(name: string, args: MachineArgs, options?: pulumi.CustomResourceOptions) {
    super(provider, name, { ...args, address: undefined }, options);
  }
}
