/** Tests finding the files that master-config.yaml refers to. */
import assert from "node:assert/strict";
import { it } from "node:test";
import { allConfiguredFiles, findConfiguredFiles } from "../../../providers/cluster/master/configured-files.ts";

const config = `kubernetesMasterConfig:
  apiServerArguments:
    experimental-encryption-provider-config:
    - /etc/origin/master/encryption-config.yaml
oauthConfig:
  identityProviders:
  - provider: { kind: HTPasswdPasswordIdentityProvider, file: /etc/origin/htpasswd }
  - provider: { ca: ldap.crt, bindPassword: { file: bind.txt, keyFile: ../bind.key } }
  - provider: { ca: "", bindPassword: a-secret }
serviceAccountConfig:
  publicKeyFiles: [old.pub, new.pub]
servingInfo:
  namedCertificates:
  - { certFile: named_certificates/a b.pem, keyFile: named_certificates/a.pem }
`;

it("paths are resolved against the folder of the configuration, and inline secrets are not paths", () => {
  const { items } = findConfiguredFiles(config);
  assert.deepEqual(items["identity-files"], {
    certificates: ["/etc/origin/master/ldap.crt"],
    secrets: ["/etc/origin/htpasswd", "/etc/origin/master/bind.txt", "/etc/origin/bind.key"],
  });
  assert.deepEqual(
    items["service-account-keys"].secrets,
    ["serviceaccounts.private.key", "old.pub", "new.pub"].map((name) => `/etc/origin/master/${name}`),
  );
  assert.deepEqual(items["encryption-config"].secrets, ["/etc/origin/master/encryption-config.yaml"]);
  assert.deepEqual(items["named-certificates"].certificates, ["/etc/origin/master/named_certificates/a b.pem"]);
});

it("a byte order mark and CRLF make no difference", () => {
  assert.deepEqual(findConfiguredFiles(`\uFEFF${config.replaceAll("\n", "\r\n")}`), findConfiguredFiles(config));
});

it("a text that is not YAML still gives the files that every master has", () => {
  const { secrets } = allConfiguredFiles(findConfiguredFiles("a: [b"));
  assert.deepEqual(
    secrets.map((path) => path.replace("/etc/origin/master/", "")),
    ["service-signer.key", "serviceaccounts.private.key", "serviceaccounts.public.key"],
  );
});
