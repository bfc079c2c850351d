/** A host's file tree in a temporary folder, with its own mount table and accounts, for running the real scripts. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { join } from "node:path";
import {
  type CredentialFacts,
  parseCredentialFacts,
  credentialsScript,
} from "../../../providers/cluster/credentials/facts.ts";
import { type CredentialPaths, type RetiredRole, credentialsOf } from "../../../providers/cluster/credentials/table.ts";
import type { CommandOptions, RemoteHost } from "../../../providers/remote/host/host.ts";
import { FakeShellHost, findTool } from "../../support/fake-host.ts";

export const listingTools = ["find", "id", "xargs", "sha256sum", "shred"];
export const localMounts = "rootfs / rootfs rw 0 0\nproc /proc proc rw 0 0\n/dev/vda1 / xfs rw 0 0\n";

export const pemOf = (kind: string, body: string): string =>
  `-----BEGIN ${kind}-----\n${body}\n-----END ${kind}-----\n`;
export const privateKeyText = pemOf("RSA PRIVATE KEY", "LABCANARYkey");
export const ownAuthority = pemOf("CERTIFICATE", "b3du\nIENB");
export const otherAuthority = pemOf("CERTIFICATE", "b3RoZXIgQ0E=");

/** @param clusters the server of each entry, and its CA if it has one */
export const kubeconfigText = (...clusters: readonly (readonly [server: string, authority?: string])[]): string =>
  [
    "apiVersion: v1\nclusters:",
    ...clusters.flatMap(([server, authority], n) => [
      "- cluster:",
      ...(authority ? [`    certificate-authority-data: ${Buffer.from(authority).toString("base64")}`] : []),
      `    server: https://${server}:8443\n  name: ${server}-${n}:8443`,
    ]),
    "contexts:\n- context:\n    cluster: first\n    user: admin\n  name: default",
    "users:\n- name: admin\n  user:\n    token: LABCANARYtoken\n",
  ].join("\n");

export const stockKubeconfig = kubeconfigText(
  ["internal.example.com", ownAuthority],
  ["public.example.com", otherAuthority + ownAuthority],
);

export class CredentialTree extends FakeShellHost {
  readonly root = this.at("root");

  constructor(files: Readonly<Record<string, string>> = {}) {
    super(listingTools);
    this.put({ "/proc/mounts": localMounts, "/etc/origin/master/ca.crt": ownAuthority, ...files });
  }

  path(path: string): string {
    return join(this.root, path);
  }
  put(files: Readonly<Record<string, string>>): void {
    for (const [path, text] of Object.entries(files)) this.file(this.path(path), text);
  }

  async list(
    options: { shell?: string; as?: RetiredRole; paths?: CredentialPaths | undefined } = {},
  ): Promise<CredentialFacts> {
    const table = credentialsOf("master-3", "/backup", options.as, options.paths);
    const { stdout } = await this.run(credentialsScript(table, this.root), options.shell);
    assert.doesNotMatch(Buffer.from(stdout, "base64").toString(), /LABCANARY/);
    return parseCredentialFacts(stdout, table);
  }

  /** Returns a host that accepts standard input, and only runs scripts that are confined to the tree. */
  remote(shell = "dash"): RemoteHost {
    const run = async (script: string, { stdin = "", ok }: CommandOptions) => {
      assert.ok(script.includes(this.root), script);
      const input =
        typeof stdin === "function" ? Buffer.concat((await stdin().toArray()) as Buffer[]) : Buffer.from(stdin);
      const env = { PATH: `${this.at("bin")}:${process.env["PATH"] ?? ""}`, LC_ALL: "C", HERE: this.folder };
      const ran = spawnSync(findTool(shell) ?? shell, ["-c", script], { argv0: "sh", env, input, encoding: "utf8" });
      if (ok !== "any" && ran.status !== 0) throw new Error(ran.stderr);
      return { code: ran.status, stdout: ran.stdout, stderr: ran.stderr };
    };
    return { name: "master-3", ask: run, run } as unknown as RemoteHost;
  }
}
