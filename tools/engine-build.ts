// Builds the Pulumi engine from source. The package leaves this file out, because it has no Go modules.
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { runTogether } from "./command.ts";
import { ENGINE_VERSION, builtEngineFolder, withDynamicProvider } from "./engine-sources.ts";
import { goBuild } from "./go-build.ts";
import { cacheFolder } from "./requirements.ts";

/**
 * Builds from two Go module graphs. The language host is built from 3.68.0, the last release that has it in the SDK's
 * own module, while the engine needs the current SDK. Its older protocol lacks only policy packs. Shared dependencies
 * have the same version in both graphs, so that they are compiled only once.
 */
export async function buildEngine(): Promise<string> {
  const modules = fileURLToPath(new URL("modules", import.meta.url));
  const bin = join(cacheFolder(), builtEngineFolder);
  await runTogether(
    () =>
      goBuild({
        modules: join(modules, "pulumi"),
        into: builtEngineFolder,
        diskGiB: 3,
        programs: [{ name: "pulumi", package: "github.com/pulumi/pulumi/pkg/v3/cmd/pulumi" }],
        // Without this flag, `pulumi version` prints nothing.
        ldflags: `-X github.com/pulumi/pulumi/sdk/v3/go/common/version.Version=v${ENGINE_VERSION}`,
      }),
    () =>
      goBuild({
        modules: join(modules, "language-nodejs"),
        into: builtEngineFolder,
        diskGiB: 1,
        programs: [
          {
            name: "pulumi-language-nodejs",
            package: "github.com/pulumi/pulumi/sdk/v3/nodejs/cmd/pulumi-language-nodejs",
          },
        ],
      }),
  );
  return withDynamicProvider(bin);
}
