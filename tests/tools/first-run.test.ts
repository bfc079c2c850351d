/** Tests the messages that are shown before the first run, and after a failed one. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { suite, test } from "node:test";
import { Failed } from "../../tools/command.ts";
import { minSetupCost, setupAnnouncement, setupParts, withResumeHint } from "../../tools/first-run.ts";
import { MissingRequirement } from "../../tools/requirements.ts";

suite("before the first run", () => {
  test("lists everything that is missing, with the cost with and without downloads", () => {
    const all = Object.values(setupParts);
    assert.match(
      setupAnnouncement(all),
      /setup of the lab's hosts \(.*\), Kubernetes, the Pulumi CLI, etcd 3\.2\. This needs about 5 min and 7 GiB of disk space, or about 21 min and 15 GiB of disk space if downloads are blocked\. .* cached in \S+openshift-masters\.$/,
    );
    assert.deepEqual(minSetupCost(all), { minutes: 5, GiB: 7 });
  });
  test("omits parts that already exist from the list and from the total", () => {
    assert.match(
      setupAnnouncement([setupParts.system]),
      /setup of the lab's hosts \([^)]*\)\. This needs about 2 min and 4 GiB of disk space\. /,
    );
    assert.match(
      setupAnnouncement([setupParts.engine]),
      /setup of the Pulumi CLI\. This needs about 1 min and 1 GiB .* about 5 min and 3 GiB/,
    );
  });
});

suite("after a failure", () => {
  const messageFrom = (env: Record<string, string | undefined>, ...words: string[]) => {
    const module = new URL("../../tools/first-run.ts", import.meta.url).href;
    const command = new URL("../../tools/command.ts", import.meta.url).href;
    const program = `import { withResumeHint } from ${JSON.stringify(module)}; import { Failed } from ${JSON.stringify(command)};
      console.log(withResumeHint(new Failed("compiling a failed")).message)`;
    const args = ["--disable-warning=ExperimentalWarning", "--input-type=module", "--eval", program, "--", ...words];
    return spawnSync(process.execPath, args, { encoding: "utf8", env: { ...process.env, ...env } }).stdout;
  };
  test("[slow] suggests resuming with the command that the user typed", () => {
    const kept = "compiling a failed\nThe finished parts of the setup are cached. To continue, run: ";
    // With --eval there is no script argument, so the first argument takes its place.
    assert.equal(messageFrom({ npm_lifecycle_event: "demo" }, "script"), `${kept}npm run demo\n`);
    assert.equal(
      messageFrom({ npm_lifecycle_event: "lab" }, "script", "up", "--masters", "5"),
      `${kept}npm run lab -- up --masters 5\n`,
    );
    assert.equal(messageFrom({ npm_lifecycle_event: undefined }, "lab.ts", "up"), `${kept}node lab.ts up\n`);
  });
  test("keeps the command's output, adds the hint once, and leaves other errors unchanged", () => {
    const failed = withResumeHint(new Failed("a", "all of the output"));
    assert.ok(failed instanceof Failed && failed.output === "all of the output");
    assert.equal(withResumeHint(failed), failed);
    const missing = new MissingRequirement("Go is not installed. Install it, then try again.");
    assert.equal(withResumeHint(missing), missing);
  });
});
