/** The options of `recover`. */
import assert from "node:assert/strict";
import { it } from "node:test";
import { withErrorPage } from "../../commands/help.ts";
import { recoverOptions } from "../../commands/recover.ts";
import { recoveryFailure } from "../../commands/recover/pages.ts";
import { recoverCommandLine } from "../../providers/formats/recovery-record.ts";
import { ExplainedError } from "../../providers/formats/text/explained-error.ts";
import { combinedError } from "../../providers/remote/machine/concurrently.ts";

const set = "20261123-101500-abc123";
const requestOf = (line: string) => recoverOptions(line.split(" ")).request;

it("a request is the same in any order of its options, so that a repeated command continues the recovery", () => {
  const request = { source: { set }, gone: ["a", "b"], leaveOut: ["c"], rollBack: true };
  assert.deepEqual(
    requestOf(`--gone b --roll-back --gone a --gone b --leave-out c --from m/etcd-snapshot-m-${set}.db`),
    request,
  );
  assert.deepEqual(requestOf(recoverCommandLine(request).replace(/.* -- /, "")), request);
});

it("an ambiguous or incomplete request is refused", () => {
  const messages = {
    [`--from ${set} --from-member a`]: /only one source/,
    "--from-member a --from-member b": /only one source/,
    "--from latest": /name of a backup set/,
    "--from-member a --roll-back": /--roll-back needs --from/,
    "--gone a": /Specify the source/,
  };
  for (const [line, message] of Object.entries(messages)) assert.throws(() => requestOf(line), message);
});

it("shows each of several steps that failed together, and then how to continue", async (t) => {
  const failures = ["a", "b"].map((host) => new ExplainedError({ summary: `${host} failed.`, fix: "Repair it." }));
  const write = t.mock.method(process.stderr, "write", () => true);
  const code = await withErrorPage("recover", () => {
    throw recoveryFailure(combinedError(failures), "recover --from set");
  });
  assert.equal(code, 1);
  assert.match(
    String(write.mock.calls[0]?.arguments[0]).replaceAll(/\s+/g, " "),
    /^Error: a failed\. Repair it\. Error: b failed\..* To continue, run: recover --from set /,
  );
});
