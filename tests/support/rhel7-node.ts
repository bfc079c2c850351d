/** Prepares conda-forge's Node on glibc 2.17, which is what a RHEL 7 machine runs. */
import { existsSync, renameSync } from "node:fs";
import { join } from "node:path";
import { sha256Hex } from "../../providers/formats/text/sha256.ts";
import { pin } from "../../scripts/testing/old-tools.ts";
import { runCommand } from "../../tools/command.ts";
import { installCondaEnvironment } from "../../tools/conda.ts";
import { cacheFolder } from "../../tools/requirements.ts";

const packages = [
  pin("nodejs", "20.20.2", "h44b80ee_0", "9a4af21d212e0b4aa8ed2b8c14786560a2923554d7ae1a8cd77ba9952e81b3af"),
  pin("sysroot_linux-64", "2.17", "h0157908_18", "69ab5804bdd2e8e493d5709eebff382a72fab3e9af6adf93a237ccf8f7dbd624"),
  pin("libzlib", "1.3.2", "h25fd6f3_3", "eb8a0db0aa570124f7d2a93d7c7f596e3390df5e047818d873baad32985fc736"),
  pin("libgcc", "16.2.0", "ha9f2e26_7", "e031634c3a928f9594eba868bc46ef5230d6571a364a0c63215b06c4563bfcea"),
  pin("openssl", "3.6.5", "h781a0a9_0", "9c1533f1cf784f0e250919c0c9762d0b0e6bc727a79290ffb7cea1ceca1d038c"),
  pin("libuv", "1.52.1", "h280c20c_1", "67761d0206f84140047a367eaf9befe03a7e157a29ee25aee0047b40801cc6b6"),
  pin("libstdcxx", "16.2.0", "h934c35e_7", "fa7018298629fc429971fffd6ecba3d27a7b02e4e890d6a93ea01ffebe8cb745"),
  pin("icu", "78.3", "py310h44b86e0_2", "9f07834f0c546ab14d885ce0366285f61f44e326c0edd1fc63b8294e113ae432"),
  pin("patchelf", "0.19.2", "hee9eb32_0", "74ba13a7cd793cae441317d1963f824b1c45f49adde34f9801b3c766986592c5"),
];

/** Returns a folder for PATH. Its `node` is linked to the old glibc, so every child process uses that one too. */
export async function rhel7Node(tool: string): Promise<string> {
  const prefix = join(cacheFolder(), `rhel7-node-${sha256Hex(JSON.stringify(packages)).slice(0, 12)}`);
  await installCondaEnvironment(packages, prefix, tool);
  const [glibc, folder] = [join(prefix, "x86_64-conda-linux-gnu/sysroot/lib64"), join(prefix, "old-glibc")];
  if (existsSync(folder)) return folder;
  await runCommand("mkdir", ["-p", `${folder}.part`]);
  await runCommand(join(prefix, "bin/patchelf"), [
    ...["--set-interpreter", join(glibc, "ld-linux-x86-64.so.2"), "--force-rpath"],
    ...["--set-rpath", `${glibc}:${prefix}/lib`, "--output", `${folder}.part/node`, join(prefix, "bin/node")],
  ]);
  renameSync(`${folder}.part`, folder);
  return folder;
}
