import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { apiThroughBalancer } from "../../providers/cluster/haproxy/server-state.ts";
import { checkSettings, findMisspelledKeys } from "../../providers/formats/check-settings.ts";
import { settingKeys } from "../../providers/formats/settings.ts";
import { Refusal } from "../../providers/formats/text/refusal.ts";
import { fc } from "../support/fast-check.ts";
import { mastersOf, settingsWith } from "../support/world.ts";

type RawSettings = Record<string, unknown>;
const base = (): RawSettings => settingsWith(mastersOf(4));
const withKey = (key: string, value: unknown): RawSettings => ({ ...base(), [key]: value });

/** Returns the lines of the refusal, or an empty list if the settings are valid. */
function problemsOf(raw: RawSettings): string[] {
  try {
    checkSettings(raw);
    return [];
  } catch (error) {
    assert.ok(error instanceof Refusal, String(error));
    const [head, ...lines] = error.message.split("\n");
    assert.equal(head, "The stack configuration is not valid.");
    const fix = lines.pop();
    assert.equal(fix, `Correct ${lines.length === 1 ? "this key" : "these keys"} in \`Pulumi.<stack>.yaml\`.`);
    return lines.map((line) => {
      assert.match(line, /^- openshift-masters:/);
      return line.slice("- openshift-masters:".length);
    });
  }
}

const name = "master-0.example.com";
const oneMaster = (key: string, value: unknown): RawSettings => withKey("masters", { [key]: value });
const lb = (entry: unknown): RawSettings => withKey("loadBalancers", { "lb-0.example.com": entry });

const command = (more: RawSettings): RawSettings =>
  lb({ kind: "command", set: "./set.sh", verify: "./verify.sh", ...more });
const commandWithEnvironment = (variables: unknown): RawSettings => command({ environment: variables });

describe("an invalid value is reported with the key's path, the expected form and the actual value", () => {
  const cases: [what: string, raw: RawSettings, line: RegExp][] = [
    ["an unknown key of the stack", withKey("mastres", {}), /^mastres: unknown key\. Did you mean `masters`\?$/],
    ["an unknown key of ssh", withKey("ssh", { hostKeyCheck: false }), /^ssh\.hostKeyCheck: unknown key$/],
    [
      "an unknown key of a master",
      oneMaster(name, { address: "10.0.0.1", ip: "10.0.0.1" }),
      /^masters\.master-0\.example\.com\.ip: unknown key$/,
    ],
    [
      "an unknown key of a load balancer",
      lb({ address: "10.0.0.9", file: "/a" }),
      /^loadBalancers\.lb-0\.example\.com\.file: unknown key$/,
    ],
    [
      "an unknown key of the bastion",
      withKey("ssh", { bastion: { host: "b", user: "u", key: "k" } }),
      /^ssh\.bastion\.key: unknown key$/,
    ],
    ["no masters", withKey("masters", undefined), /^masters: this key is required, but is not set$/],
    ["an empty list of masters", withKey("masters", {}), /^masters: expected at least one master, but found \{\}$/],
    ["an array of masters", withKey("masters", [name]), /^masters: expected a mapping, but found \["master-0/],
    ["no inventory", withKey("inventory", undefined), /^inventory: this key is required, but is not set$/],
    [
      "an upper-case host name",
      oneMaster("Master-0.example.com", { address: "10.0.0.1" }),
      /^masters\.Master-0\.example\.com: expected a lower-case host name \(RFC 1123\), but found "Master-0\.example\.com"$/,
    ],
    [
      "a host name with an underscore",
      oneMaster("master_0", { address: "10.0.0.1" }),
      /^masters\.master_0: expected a lower-case host name/,
    ],
    [
      "a host name that begins with a dash",
      oneMaster("-rf", { address: "10.0.0.1" }),
      /^masters\.-rf: expected a lower-case host name/,
    ],
    ["a label of 64 letters", oneMaster("a".repeat(64), { address: "10.0.0.1" }), /: expected a lower-case host name/],
    ["an empty label", oneMaster("master..com", { address: "10.0.0.1" }), /: expected a lower-case host name/],
    [
      "a master that is only its address",
      oneMaster(name, "10.0.0.1"),
      /^masters\.master-0\.example\.com: expected a mapping, but found "10\.0\.0\.1"$/,
    ],
    [
      "a master without its address",
      oneMaster(name, {}),
      /^masters\.master-0\.example\.com\.address: this key is required, but is not set$/,
    ],
    [
      "an address out of range",
      oneMaster(name, { address: "10.0.0.256" }),
      /^masters\.master-0\.example\.com\.address: expected an IP address or a host name, but found "10\.0\.0\.256"$/,
    ],
    [
      "an address of three numbers",
      oneMaster(name, { address: "10.0.1" }),
      /address: expected an IP address or a host name, but found "10\.0\.1"$/,
    ],
    ["an address with a port", oneMaster(name, { address: "10.0.0.1:22" }), /address: expected an IP address/],
    [
      "an address with an option in front",
      oneMaster(name, { address: "-oProxyCommand=x" }),
      /address: expected an IP address/,
    ],
    [
      "an address that ends with a newline",
      oneMaster(name, { address: "10.0.0.1\n" }),
      /address: expected an IP address or a host name, but found "10\.0\.0\.1\\n"$/,
    ],
    ["a port of 0", withKey("ssh", { port: 0 }), /^ssh\.port: .*>=1, but found 0$/],
    ["a port above 65535", withKey("ssh", { port: 65536 }), /^ssh\.port: .*<=65535, but found 65536$/],
    ["a port in quotes", withKey("ssh", { port: "22" }), /^ssh\.port: expected a number, but found "22"$/],
    ["become in quotes", withKey("ssh", { become: "yes" }), /^ssh\.become: expected true or false, but found "yes"$/],
    [
      "a user of two lines",
      withKey("ssh", { user: "root\nops" }),
      /^ssh\.user: expected one line of text, but found "root\\nops"$/,
    ],
    [
      "a bastion without its user",
      withKey("ssh", { bastion: { host: "b" } }),
      /^ssh\.bastion\.user: this key is required, but is not set$/,
    ],
    [
      "a relative configuration file",
      lb({ address: "10.0.0.9", config: "haproxy.cfg" }),
      /^loadBalancers\.lb-0\.example\.com\.config: expected an absolute path, but found "haproxy\.cfg"$/,
    ],
    [
      "a unit with a space",
      lb({ address: "10.0.0.9", service: "haproxy; reboot" }),
      /service: expected the name of a systemd unit, without \.service, but found "haproxy; reboot"$/,
    ],
    ["a unit with its suffix", lb({ address: "10.0.0.9", service: "haproxy.service" }), /without \.service, but found/],
    ["a unit that begins with a dash", lb({ address: "10.0.0.9", service: "-now" }), /without \.service, but found/],
    [
      "a negative drain time",
      lb({ address: "10.0.0.9", drain: -1 }),
      /^loadBalancers\.lb-0\.example\.com\.drain: .*>=0, but found -1$/,
    ],
    [
      "a drain time of more than an hour",
      lb({ address: "10.0.0.9", drain: 3601 }),
      /\.drain: .*<=3600, but found 3601$/,
    ],
    [
      "a drain time of half a second",
      lb({ address: "10.0.0.9", drain: 0.5 }),
      /\.drain: expected a whole number, but found 0\.5$/,
    ],
    [
      "a drain time with a unit",
      lb({ address: "10.0.0.9", drain: "60s" }),
      /\.drain: expected a number, but found "60s"$/,
    ],
    [
      "restart in quotes",
      lb({ address: "10.0.0.9", restart: "no" }),
      /\.restart: expected true or false, but found "no"$/,
    ],
    ...[
      "10.0.0.9",
      "10.0.0.9:",
      "10.0.0.9:0",
      "10.0.0.9:65536",
      "10.0.0.256:8443",
      "fd00::5:8443",
      "[fd00::5]",
      "[10.0.0.9]:8443",
      "[]:8443",
      ":8443",
      "https://api.example.com:8443",
      "api.example.com:8443/healthz",
      "API.example.com:8443",
      "api.example.com:8443\n",
      "-k:8443",
      "*:8443",
    ].map((api): [string, RawSettings, RegExp] => [
      `an API at ${JSON.stringify(api)}`,
      lb({ address: "10.0.0.9", api }),
      new RegExp(
        `^loadBalancers\\.lb-0\\.example\\.com\\.api: expected <address>:<port>, but found ${JSON.stringify(api).replace(/[[\]\\.*/]/g, "\\$&")}$`,
      ),
    ]),
    ["an API that is a port", lb({ address: "10.0.0.9", api: 8443 }), /\.api: expected a string, but found 8443$/],
    [
      "an unknown kind of load balancer",
      lb({ kind: "nginx", address: "10.0.0.9" }),
      /^loadBalancers\.lb-0\.example\.com\.kind: .*"haproxy".*but found "nginx"$/,
    ],
    [
      "a command without verify",
      lb({ kind: "command", set: "./set.sh" }),
      /^loadBalancers\.lb-0\.example\.com\.verify: this key is required, but is not set$/,
    ],
    [
      "a load balancer's address",
      lb({ address: 10 }),
      /^loadBalancers\.lb-0\.example\.com\.address: expected a string, but found 10$/,
    ],
    [
      "a relative folder for backups",
      withKey("backup", { directory: "backup" }),
      /^backup\.directory: expected an absolute path, but found "backup"$/,
    ],
    ["a drain that lasts for ever", withKey("drain", { timeout: 0 }), /^drain\.timeout: .*>=10, but found 0$/],
    [
      "a drain of more than a day",
      withKey("drain", { timeout: 86_401 }),
      /^drain\.timeout: .*<=86400, but found 86401$/,
    ],
    ["a drain in minutes", withKey("drain", { timeout: "5m" }), /^drain\.timeout: expected a number, but found "5m"$/],
    [
      "an unknown value of drain.blocked",
      withKey("drain", { blocked: "back" }),
      /^drain\.blocked: .*expected one of "leave"\|"put-back".*but found "back"$/,
    ],
    ["flannel.atOnce of 0", withKey("flannel", { atOnce: 0 }), /^flannel\.atOnce: .*>=1, but found 0$/],
    ["flannel.atOnce above 100", withKey("flannel", { atOnce: 101 }), /^flannel\.atOnce: .*<=100, but found 101$/],
    [
      "a fractional flannel.atOnce",
      withKey("flannel", { atOnce: 2.5 }),
      /^flannel\.atOnce: expected a whole number, but found 2\.5$/,
    ],
    ["an unknown key of flannel", withKey("flannel", { batch: 5 }), /^flannel\.batch: unknown key$/],
    ["an unknown key of the drain", withKey("drain", { force: true }), /^drain\.force: unknown key$/],
    ["keeping no backups", withKey("backup", { keep: 0 }), /^backup\.keep: .*>=1, but found 0$/],
    [
      "keeping a fractional number of backups",
      withKey("backup", { keep: 1.5 }),
      /^backup\.keep: expected a whole number, but found 1\.5$/,
    ],
    [
      "a stamp that is not a string",
      withKey("backup", { stamp: 20261123 }),
      /^backup\.stamp: expected a string, but found 20261123$/,
    ],
    [
      "a backup.rehearsal that is neither a boolean nor a host",
      withKey("backup", { rehearsal: "yes" }),
      /^backup\.rehearsal: expected true, false, or a mapping with the keys host and address, but found "yes"$/,
    ],
    [
      "a test restore host without its address",
      withKey("backup", { rehearsal: { host: "etcd.example.com" } }),
      /^backup\.rehearsal\.address: this key is required, but is not set$/,
    ],
    [
      "a test restore host that looks like an option",
      withKey("backup", { rehearsal: { host: "-x", address: "10.0.0.5" } }),
      /^backup\.rehearsal\.host: expected a lower-case host name/,
    ],
    [
      "an unknown key of backup.rehearsal",
      withKey("backup", { rehearsal: { host: "e", address: "10.0.0.5", port: 2 } }),
      /^backup\.rehearsal\.port: unknown key$/,
    ],
    [
      "a master's name at another address",
      withKey("backup", { rehearsal: { host: name, address: "10.0.0.5" } }),
      /^backup\.rehearsal\.address: master-0\.example\.com has the address 192\.168\.55\.8 in openshift-masters:masters\. Use the same address here\.$/,
    ],
    [
      "a risk that does not exist",
      withKey("acknowledge", ["losing-quorum"]),
      /^acknowledge\[0\]: expected the name of a risk \(below-three-masters, even-members, .*host-gone:<name>.*, but found "losing-quorum"$/,
    ],
    [
      "a risk without its host",
      withKey("acknowledge", ["even-members", "host-gone"]),
      /^acknowledge\[1\]: expected the form host-gone:<name>, but found "host-gone"$/,
    ],
    [
      "risks that are not a list",
      withKey("acknowledge", "even-members"),
      /^acknowledge: expected a list, but found "even-members"$/,
    ],
    [
      "an unknown key of a command",
      command({ triggers: [] }),
      /^loadBalancers\.lb-0\.example\.com\.triggers: unknown key$/,
    ],
    ["a command of two lines", command({ set: "a\nb" }), /\.set: expected one line of text, but found "a\\nb"$/],
    [
      "an environment variable with a dash",
      commandWithEnvironment({ "F5-TOKEN": "x" }),
      /\.environment\.F5-TOKEN: expected a variable name.*, but found "F5-TOKEN"$/,
    ],
    [
      "an environment variable that begins with a digit",
      commandWithEnvironment({ "5F": "x" }),
      /\.environment\.5F: expected a variable name/,
    ],
    [
      "a reserved environment variable",
      commandWithEnvironment({ OPENSHIFT_MASTERS_POOL: "{}" }),
      /\.environment\.OPENSHIFT_MASTERS_POOL: expected a variable name .*does not start with OPENSHIFT_MASTERS_, but found/,
    ],
    ["a number in the environment", commandWithEnvironment({ PORT: 443 }), /\.environment\.PORT: expected a string$/],
    [
      "a NUL in the environment",
      commandWithEnvironment({ A: "x\0y" }),
      /\.environment\.A: expected a string without NUL characters$/,
    ],
    [
      "a backup.encrypt that is not a file name",
      withKey("backup", { encrypt: true }),
      /^backup\.encrypt: expected a string, but found true$/,
    ],
    [
      "a remote inventory without its address",
      withKey("inventory", { path: "/etc/ansible/hosts", host: "admin.example.com" }),
      /^inventory\.address: this key is required when inventory\.host is set$/,
    ],
    [
      "a login for no inventory host",
      withKey("inventory", { user: "ops" }),
      /^inventory\.user: this key needs inventory\.host$/,
    ],
    [
      "commit with a remote inventory",
      withKey("inventory", { path: "/h", host: "admin.example.com", address: "10.0.0.4", commit: true }),
      /^inventory\.commit: cannot be used with inventory\.host, because only an inventory on this machine can be committed to git$/,
    ],
    [
      "a remote inventory without its path",
      withKey("inventory", { host: "admin.example.com", address: "10.0.0.4" }),
      /^inventory\.path: this key is required when inventory\.host is set$/,
    ],
    [
      "one address twice",
      withKey("masters", { a: { address: "10.0.0.1" }, b: { address: "10.0.0.1" } }),
      /^masters\.b: the address 10\.0\.0\.1 is already used by openshift-masters:masters\.a\. Each host needs its own name and address\.$/,
    ],
    [
      "a master's address at a node",
      withKey("nodes", { n: { address: "192.168.55.8" } }),
      /^nodes\.n: the address 192\.168\.55\.8 is already used by openshift-masters:masters\.master-0\.example\.com\. /,
    ],
    [
      "a master's address at a load balancer",
      lb({ address: "192.168.55.8" }),
      /^loadBalancers\.lb-0\.example\.com: the address 192\.168\.55\.8 is already used by openshift-masters:masters/,
    ],
    [
      "a master's name at a load balancer with another address",
      withKey("loadBalancers", { [name]: { address: "10.0.0.77" } }),
      /^loadBalancers\.master-0\.example\.com: the name is already .* use the same name and address in both entries\.$/,
    ],
    [
      "different logins for a master and its haproxy",
      withKey("loadBalancers", { [name]: { address: "192.168.55.8", port: 2222 } }),
      /^loadBalancers\.master-0\.example\.com\.port: differs from .* give them the same SSH settings\.$/,
    ],
    [
      "a master with a haproxy among the hosts of etcd",
      {
        ...withKey("loadBalancers", { [name]: { address: "192.168.55.8" } }),
        etcd: { hosts: { [name]: { address: "10.0.0.77" } } },
      },
      /^etcd\.hosts\.master-0\.example\.com: the name is already used by openshift-masters:masters/,
    ],
    [
      "a master's name at a node",
      withKey("nodes", { [name]: { address: "10.0.0.77" } }),
      /^nodes\.master-0\.example\.com: the name is already used by openshift-masters:masters\.master-0\.example\.com\. /,
    ],
  ];
  for (const [what, raw, line] of cases)
    it(what, () => {
      const lines = problemsOf(raw);
      assert.equal(lines.length, 1, lines.join("\n"));
      assert.match(lines[0] ?? "", line);
    });

  it("the same address in two notations", () => {
    const lines = problemsOf(withKey("masters", { a: { address: "fd00::1" }, b: { address: "FD00:0::1" } }));
    assert.equal(lines.length, 1, lines.join("\n"));
    assert.match(
      lines[0] ?? "",
      /^masters\.b: the address fd00:0:0:0:0:0:0:1 is already used by openshift-masters:masters\.a\. /,
    );
  });
});

describe("the refusal", () => {
  it("lists all problems at once, in the order of the keys", () => {
    const lines = problemsOf({
      masters: { Big: { address: "10.0.0.1" }, ok: { address: "?" } },
      inventory: { path: "" },
      backup: { keep: 0 },
      acknowledge: ["x"],
      extra: 1,
    });
    assert.deepEqual(lines.map((line) => line.split(": ")[0]).toSorted(), [
      "acknowledge[0]",
      "backup.keep",
      "extra",
      "inventory.path",
      "masters.Big",
      "masters.ok.address",
    ]);
  });

  it("never shows a passphrase", () => {
    const lines = problemsOf(withKey("ssh", { sshPassphrase: ["hunter2"] }));
    assert.match(lines.join("\n"), /^ssh\.sshPassphrase: expected a string/);
    assert.doesNotMatch(lines.join("\n"), /hunter2/);
  });

  it("never shows the value of an environment variable, wherever the mistake is", () => {
    const right = { kind: "command", set: "s", verify: "v", environment: { F5_TOKEN: "hunter2" } };
    const raws = {
      "no text": commandWithEnvironment({ F5_TOKEN: ["hunter2"] }),
      NUL: commandWithEnvironment({ F5_TOKEN: "hunter2\0" }),
      "a list of assignments": commandWithEnvironment(["F5_TOKEN=hunter2"]),
      "one text": commandWithEnvironment("F5_TOKEN=hunter2"),
      "no kind": lb({ ...right, kind: undefined }),
      "another kind": lb({ ...right, kind: "f5" }),
      "a list for an entry": lb([right]),
      "a list of entries": withKey("loadBalancers", [right]),
      "a wrong name of the entry": withKey("loadBalancers", { F5: right }),
    };
    for (const [what, raw] of Object.entries(raws)) {
      const lines = problemsOf(raw);
      assert.notEqual(lines.length, 0, what);
      assert.doesNotMatch(lines.join("\n"), /hunter/, what);
    }
    assert.doesNotMatch(problemsOf(withKey("ssh", [{ sshPassphrase: "hunter2" }])).join("\n"), /hunter/);
  });

  it("truncates a long value", () => {
    const [line = ""] = problemsOf(withKey("acknowledge", ["x".repeat(1000)]));
    assert.doesNotMatch(line, /x{100}/);
    assert.match(line, /…$/);
  });
});

describe("valid settings", () => {
  it("etcd.hosts may be empty after its last entry was deleted", () => {
    for (const hosts of [null, ""]) assert.deepEqual(checkSettings(withKey("etcd", { hosts })).etcd.hosts, {});
  });

  it("the smallest configuration gets the defaults", () => {
    assert.deepEqual(checkSettings({ masters: { m: { address: "10.0.0.1" } }, inventory: { path: "./hosts" } }), {
      ssh: { become: false },
      masters: { m: { address: "10.0.0.1" } },
      loadBalancers: {},
      nodes: {},
      retireNodes: false,
      inventory: { path: "./hosts", moveHostVars: false, commit: false },
      backup: { directory: "/backup", archive: "./backups", keep: 7, stamp: "", rehearsal: true, drill: false },
      drain: { timeout: 300, atOnce: 1, blocked: "leave" },
      etcd: { hosts: {}, purge: false },
      flannel: { atOnce: 10 },
      lab: false,
      restart: "now",
      credentials: "keep",
      etcHosts: "keep",
      acknowledge: [],
    });
  });

  it("each drain setting has its own default", () => {
    assert.deepEqual(checkSettings(withKey("drain", { timeout: 60 })).drain, {
      timeout: 60,
      atOnce: 1,
      blocked: "leave",
    });
    assert.deepEqual(checkSettings(withKey("drain", { blocked: "put-back" })).drain, {
      timeout: 300,
      atOnce: 1,
      blocked: "put-back",
    });
  });
  it("an undefined key counts as absent", () =>
    assert.deepEqual(
      checkSettings({ ...base(), ssh: undefined, backup: undefined, acknowledge: undefined }),
      checkSettings(base()),
    ));

  it("a load balancer without a kind is a haproxy", () =>
    assert.deepEqual(checkSettings(lb({ address: "lb.example.com" })).loadBalancers["lb-0.example.com"], {
      kind: "haproxy",
      address: "lb.example.com",
      config: "/etc/haproxy/haproxy.cfg",
      service: "haproxy",
      restart: false,
    }));

  it("a load balancer of kind command may have an environment or not", () => {
    const given = { kind: "command", set: "./f5.sh set", verify: "./f5.sh verify" };
    assert.deepEqual(checkSettings(lb(given)).loadBalancers["lb-0.example.com"], {
      ...given,
      apiPort: 8443,
      environment: {},
    });
    const variables = { F5_TOKEN: "a\nb", _x9: "" };
    assert.deepEqual(checkSettings(commandWithEnvironment(variables)).loadBalancers["lb-0.example.com"], {
      ...given,
      set: "./set.sh",
      verify: "./verify.sh",
      apiPort: 8443,
      environment: variables,
    });
  });
  it("a host may have its own SSH settings", () => {
    const logIn = {
      sshAddress: "10.99.0.1",
      user: "ops",
      port: 2222,
      become: true,
      privateKeyPath: "/k",
      bastion: false,
    };
    const { masters, loadBalancers } = checkSettings({
      ...oneMaster(name, { address: "10.0.0.1", ...logIn }),
      loadBalancers: { "lb-0.example.com": { address: "10.0.0.9", user: "haproxy-admin" } },
    });
    assert.deepEqual(masters[name], { address: "10.0.0.1", ...logIn });
    assert.equal((loadBalancers["lb-0.example.com"] as { user?: string }).user, "haproxy-admin");
  });

  describe("the API endpoint of a haproxy", () => {
    const of = (entry: object): string => {
      const found = checkSettings(lb(entry)).loadBalancers["lb-0.example.com"];
      return found?.kind === "haproxy" ? apiThroughBalancer(found) : assert.fail();
    };
    for (const [address, api] of [
      ["192.168.55.5", "192.168.55.5:8443"],
      ["fd00::5", "[fd00::5]:8443"],
      ["lb.example.com", "lb.example.com:8443"],
    ] as const)
      it(`defaults to the load balancer's own address ${address}`, () => assert.equal(of({ address }), api));
    for (const api of ["10.0.0.9:443", "[fd00::5]:443", "api.example.com:65535", "api:1"])
      it(`can be set to ${api}`, () => assert.equal(of({ address: "10.0.0.9", api }), api));
  });
  it("the drain time may be 0 seconds or one hour", () => {
    for (const drain of [0, 3600]) assert.deepEqual(problemsOf(lb({ address: "10.0.0.9", drain })), []);
  });

  it("every key that was given is kept", () => {
    const given = {
      ssh: {
        user: "ops",
        become: true,
        privateKeyPath: "~/k",
        agent: true,
        sshPassphrase: "p",
        knownHosts: "./kh",
        port: 2222,
        bastion: { host: "b.example.com", user: "ops", port: 22 },
      },
      masters: { "master-0": { address: "fd00::1" }, "master-1": { address: "m1.example.com" } },
      loadBalancers: {
        lb: {
          kind: "haproxy",
          address: "10.0.0.9",
          config: "/a b",
          service: "rh-haproxy18@x.y",
          drain: 0,
          restart: true,
          api: "[fd00::5]:443",
        },
      },
      nodes: { n: { address: "10.0.0.3" } },
      retireNodes: true,
      inventory: { path: "/etc/ansible/hosts", host: "admin", address: "10.0.0.4", moveHostVars: true, commit: false },
      backup: {
        directory: "/b",
        archive: "./a",
        keep: 1,
        stamp: "2026-11-23",
        rehearsal: { host: "etcd.example.com", address: "10.0.0.5" },
        drill: true,
        programs: "./programs",
      },
      drain: { atOnce: 4, timeout: 1800, blocked: "put-back" },
      etcd: { purge: true, hosts: { "etcd-0": { address: "10.0.0.6" } } },
      flannel: { atOnce: 100 },
      lab: true,
      restart: "later",
      credentials: "destroy",
      etcHosts: "clean",
      acknowledge: [
        "below-three-masters",
        "even-members",
        "host-gone:master-3.example.com",
        "evict-bare-pods:m",
        "local-data:m",
      ],
    };
    assert.deepEqual(checkSettings(given), given);
  });

  it("settingKeys lists exactly the keys of the public interface", () =>
    assert.deepEqual(
      [...settingKeys],
      [
        "ssh",
        "masters",
        "loadBalancers",
        "nodes",
        "retireNodes",
        "inventory",
        "backup",
        "drain",
        "etcd",
        "flannel",
        "restart",
        "credentials",
        "etcHosts",
        "acknowledge",
        "lab",
      ],
    ));
});

it("validation never throws anything other than a Refusal", () =>
  fc.assert(
    fc.property(fc.constantFrom(...settingKeys), fc.jsonValue(), (key, value) => {
      problemsOf(withKey(key, value));
    }),
  ));
it("accepts every IPv4 address, and none with a number above 255", () =>
  fc.assert(
    fc.property(fc.ipV4(), fc.integer({ min: 256, max: 999 }), (address, much) => {
      assert.deepEqual(problemsOf(oneMaster(name, { address })), []);
      assert.equal(problemsOf(oneMaster(name, { address: address.replace(/\d+$/, String(much)) })).length, 1);
    }),
  ));

it("finds a valid key under a misspelled namespace", () => {
  const keys = ["openshift-master:backup", "openshiftMasters:masters", "openshift-masters:masters", "aws:region"];
  assert.deepEqual(findMisspelledKeys(keys), keys.slice(0, 2));
});
