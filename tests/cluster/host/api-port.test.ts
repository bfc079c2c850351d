/** Tests reading the API's address and port from master-config.yaml, in each YAML style that users and OpenShift write. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, describe, it } from "node:test";
import { apiSocketShell } from "../../../providers/cluster/host/probe.ts";
import { masterPaths } from "../../../providers/cluster/paths.ts";

const folder = mkdtempSync(join(tmpdir(), "api-port-"));
after(() => rmSync(folder, { recursive: true }));
const path = join(folder, "master-config.yaml");

function portIn(shell: string, text?: string, command = "api_port"): string {
  rmSync(path, { force: true });
  if (text !== undefined) writeFileSync(path, text);
  return execFileSync(shell, ["-c", `${apiSocketShell.replaceAll(masterPaths.masterConfig, path)}${command}`], {
    encoding: "utf8",
  });
}

const dns = "dnsConfig:\n  bindAddress: 0.0.0.0:8053\n  bindNetwork: tcp4\n";
const configurations: Readonly<Record<string, readonly [text: string, port: number]>> = {
  "as openshift-ansible writes it": [`${dns}servingInfo:\n  bindAddress: 0.0.0.0:443\n  bindNetwork: tcp4\n`, 443],
  "quoted, behind other keys": [`servingInfo:\n  certFile: a\n  bindAddress: "0.0.0.0:6443"\n${dns}`, 6443],
  "an IPv6 address": [`servingInfo:\n    bindAddress: '[::]:443'\n`, 443],
  "on one line": [`servingInfo: {bindNetwork: tcp, bindAddress: 0.0.0.0:443}\n${dns}`, 443],
  "with comments, and Windows' line ends": [`servingInfo:\r\n# ours\r\n  bindAddress: 0.0.0.0:443 # the port\r\n`, 443],
  "that of another section only": [`${dns}servingInfo:\n  certFile: a\n`, 8443],
  nothing: ["", 8443],
};
for (const shell of ["dash", "bash"])
  describe(shell, () => {
    for (const [what, [text, port]] of Object.entries(configurations))
      it(what, () => assert.equal(portIn(shell, text), `${port}\n`));
    it("uses 8443 if the file is missing", () => assert.equal(portIn(shell), "8443\n"));
    it("fails if the file cannot be read", () => {
      assert.equal(portIn(shell, "", "awk() { return 2; }; api_port || echo guessed"), "8443\nguessed\n");
      mkdirSync(`${path}.d`, { recursive: true });
      assert.equal(
        portIn(shell, undefined, `ln -s ${path}.d ${path}; api_port || echo guessed; rm ${path}`),
        "8443\nguessed\n",
      );
    });
  });
