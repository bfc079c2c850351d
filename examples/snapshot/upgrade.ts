// Stands in for your own change. It runs `<command> <version>` whenever the version changes.
import * as pulumi from "@pulumi/pulumi";

interface UpgradeArgs {
  readonly command: string;
  readonly version: string;
}

async function upgrade(args: UpgradeArgs): Promise<{ id: string; outs: UpgradeArgs }> {
  const { execFileSync } = await import("node:child_process");
  execFileSync(args.command, [args.version], { stdio: "inherit" });
  return { id: "upgrade", outs: args };
}

const provider: pulumi.dynamic.ResourceProvider<UpgradeArgs, UpgradeArgs> = {
  diff: async (_id, olds, news) => ({ changes: olds.version !== news.version }),
  create: upgrade,
  update: (_id, _olds, news) => upgrade(news),
};

export class Upgrade extends pulumi.dynamic.Resource {
  constructor(name: string, args: UpgradeArgs, options?: pulumi.CustomResourceOptions) {
    super(provider, name, args, options);
  }
}
