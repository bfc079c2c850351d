/** Runs the probes of `doctor` in a real shell, with the lab's kubectl against a fake API. */
import assert from "node:assert/strict";
import { symlinkSync } from "node:fs";
import { after, it } from "node:test";
import { sshDriver } from "../../../providers/actions/apply-over-ssh.ts";
import type { CertificateList } from "../../../providers/cluster/host/certificates.ts";
import type { Unknown } from "../../../providers/formats/facts.ts";
import type { RemoteHost } from "../../../providers/remote/host/host.ts";
import { type ApiObject, type FakeApiOptions, kubectlScript, withFakeApi } from "../../checks/dependents/fake-api.ts";
import { FakeShellHost } from "../../support/fake-host.ts";
import { selfSignedPem } from "../master/self-signed.ts";

const { probes } = sshDriver;
const fakeHost = new FakeShellHost(["mktemp", "python", "python3"]);
after(() => fakeHost.remove());

/** A host whose /etc is redirected into the fake host's folder. */
const host = {
  ask: (script: string) => fakeHost.run(script.replaceAll(" /etc/", ` ${fakeHost.at("etc")}/`)),
} as unknown as RemoteHost;

const throughApi = <T>(objects: readonly object[], probe: () => Promise<T>, options: FakeApiOptions = {}): Promise<T> =>
  withFakeApi(objects as ApiObject[], options, (url) => {
    fakeHost.fake("oc", kubectlScript(url));
    return probe();
  });

const pemWithKey = (name: string): string => Object.values(selfSignedPem(name, 30)).join("");
const base64 = (text: string): string => Buffer.from(text).toString("base64");

const subjectsIn = (list: CertificateList | Unknown): string[] =>
  "unknown" in list
    ? assert.fail(list.unknown)
    : list.certificates.map(({ path, subject }) => `${path.replace(fakeHost.folder, "")} ${subject}`);

it("finds a host's certificates in files, behind the kubelet's links and in kubeconfigs", async () => {
  const bundle = fakeHost.file("etc/origin/master/ca-bundle.crt", pemWithKey("old") + pemWithKey("new"));
  fakeHost.file("etc/origin/master/empty.crt", "");
  fakeHost.file("etc/origin/node/certificates/dated.pem", pemWithKey("kubelet"));
  symlinkSync("dated.pem", fakeHost.at("etc/origin/node/certificates/kubelet-server-current.pem"));
  const user = `users:\r\n- user:\r\n    client-certificate-data: ${base64(pemWithKey("admin"))}\r\n`;
  fakeHost.file("etc/origin/master/admin.kubeconfig", user);
  const named = fakeHost.file("srv/a b.pem", pemWithKey("named"));
  assert.deepEqual(subjectsIn(await probes.hostCertificates(host, [named, bundle])), [
    "/etc/origin/master/ca-bundle.crt CN=old",
    "/etc/origin/master/ca-bundle.crt CN=new",
    "/etc/origin/node/certificates/kubelet-server-current.pem CN=kubelet",
    "/srv/a b.pem CN=named",
    "/etc/origin/master/admin.kubeconfig CN=admin",
  ]);
});

it("reads the router's certificate, skips a Secret that does not exist, and reports one that is denied", async () => {
  const metadata = { name: "router-certs", namespace: "default" };
  const secrets = [{ kind: "Secret", metadata, data: { "tls.crt": base64(pemWithKey("apps")) } }];
  const read = () => probes.secretCertificates(host);
  assert.deepEqual(subjectsIn(await throughApi(secrets, read)), ["default/router-certs CN=apps"]);
  const denied = await throughApi(secrets, read, { failing: "/api/v1/namespaces/default/secrets/router-certs" });
  assert.match(JSON.stringify(denied), /"unknown":.*denied/);
});

it("lists the requests that are neither approved nor denied", async () => {
  const created = "2026-01-01T00:00:00Z";
  const requests = [[], ["Approved"], ["Denied"]].map((types, at) => ({
    kind: "CertificateSigningRequest",
    metadata: { name: `csr-${at}`, creationTimestamp: created },
    spec: { username: "system:node:a" },
    status: at === 0 ? {} : { conditions: types.map((type) => ({ type })) },
  }));
  assert.deepEqual(await throughApi(requests, () => probes.pendingRequests(host)), {
    requests: [{ name: "csr-0", requestor: "system:node:a", created }],
  });
});

it("lists the sdn pods that are not being deleted", async () => {
  const pod = (name: string, status: string | undefined, more = {}) => ({
    kind: "Pod",
    metadata: { name, namespace: "openshift-sdn", ...more },
    spec: { nodeName: `node-of-${name}` },
    status: status && {
      conditions: [
        { type: "Initialized", status: "True" },
        { type: "Ready", status },
      ],
    },
  });
  const pods = [
    pod("a", "True"),
    pod("b", "False"),
    pod("c", undefined),
    pod("d", "True", { deletionTimestamp: "2026-01-01T00:00:00Z" }),
  ];
  assert.deepEqual(await throughApi(pods, () => probes.sdn(host)), {
    pods: ["a", "b", "c"].map((name) => ({ name, node: `node-of-${name}`, ready: name === "a" })),
  });
});
