import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { afterEach, test } from "node:test";
import { prose } from "../../../commands/documents/html.ts";
import { renderExplanation } from "../../../providers/engine/pages/error-page.ts";
import { verbatim } from "../../../providers/formats/text/explained-error.ts";
import { type Invocation, disarm, invocation, setInvocation } from "../../../providers/formats/text/invocation.ts";
import { cliCommand, programRoot, pulumiCli, withPlainCommands } from "../../../providers/formats/text/own-command.ts";
import { quote } from "../../../providers/formats/text/quote.ts";

const standard = invocation;
const typed = (how: Partial<Invocation>): void => setInvocation({ ...standard, ...how });
afterEach(() => setInvocation(standard));

test("a message shows pulumi's command as the user started the program", () => {
  assert.equal(pulumiCli("up"), "pulumi up");
  typed({ isOwnCli: true });
  assert.equal(pulumiCli("up"), "npm run pulumi -- up");
  typed({ isOwnCli: true, isInstalled: false });
  assert.equal(pulumiCli("up"), `npm --prefix ${quote(programRoot)} run pulumi -- up`);
});

test("a command gets each of this run's options that it accepts, once", () => {
  typed({ stack: "s", "config-file": "f", cwd: "d" });
  for (const [command, expected] of [
    [cliCommand("lock", "show"), "npm run lock -- show --stack s --config-file f --cwd d"],
    [cliCommand("init"), "npm run -s cli -- init --stack s --cwd d"],
    [cliCommand("demo", "reset"), "npm run demo -- reset --cwd d"],
    [cliCommand("pulumi", "plugin", "ls"), "npm run pulumi -- plugin ls --cwd d"],
    [pulumiCli("up"), "pulumi up --stack s --config-file f --cwd d"],
    [pulumiCli("cancel"), "pulumi cancel --stack s --cwd d"],
    [pulumiCli("stack", "import"), "pulumi stack import --stack s --cwd d"],
    [pulumiCli("config", "--stack", "t"), "pulumi config --stack t --config-file f --cwd d"],
  ])
    assert.equal(command, expected);
});

test("a shell reads every value as it was given", () => {
  const values = ["a b", "it's", "$(echo x)", "`echo x`", "a;b", "*", "~", "", "=x", "m=fd00::5", '{"a":"b=c"}'];
  typed({ cwd: "my $HOME" });
  const script = `pulumi() { printf '%s\\n' "$@"; }; ${pulumiCli(...values)}`;
  const words = execFileSync("bash", ["-c", script], { encoding: "utf8" }).split("\n");
  assert.deepEqual(words, [...values, "--cwd", "my $HOME", ""]);
});

test("what is stored does not depend on how the run was typed", () => {
  for (const how of [{}, { isOwnCli: true, isInstalled: false, stack: "s", cwd: "$& `d`" }]) {
    typed(how);
    const stored = withPlainCommands(`Run \`${pulumiCli("up")}\`, \`${cliCommand("report")}\` and \`oc get nodes\`.`);
    assert.equal(stored, "Run `openshift-masters up`, `openshift-masters report` and `oc get nodes`.");
  }
});

test("in a simulated project, only the commands of other programs become comments", () => {
  const foreign = [
    "ssh 192.0.2.8",
    "/usr/local/bin/master-restart api",
    "A=https://b etcdctl x",
    "{ rm a; }",
    "a b\nc",
  ];
  for (const command of foreign) assert.equal(disarm(command), command);
  typed({ isSimulated: true });
  for (const command of foreign) assert.match(disarm(command), /^(?:# simulated: .*\n?)+$/);
  const own = [
    cliCommand("doctor"),
    pulumiCli("up"),
    "demo reset",
    "plan --json",

    "--gone m0",
    "etcd: false",
    "host-gone:<host name>",
  ];
  for (const text of [...own, "acknowledge", disarm("rm a")]) assert.equal(disarm(text), text);

  const page = renderExplanation({ summary: "A", fix: ["Run `rm a`:", verbatim("rm b")] }, { columns: 80 });
  assert.match(page, /Run `# simulated: rm a`:\s+# simulated: rm b$/);
  assert.equal(String(prose("`rm a`")), "<code># simulated: rm a</code>");
});
