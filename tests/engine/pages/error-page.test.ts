import assert from "node:assert/strict";
import { test } from "node:test";
import {
  renderError,
  renderExplanation,
  renderFailure,
  renderRefusals,
} from "../../../providers/engine/pages/error-page.ts";
import { ExplainedError, verbatim, withoutQuotedOutput } from "../../../providers/formats/text/explained-error.ts";
import { manualPath } from "../../../providers/formats/text/own-command.ts";
import { Refusal } from "../../../providers/formats/text/refusal.ts";
import { RemoteError } from "../../../providers/remote/host/errors.ts";
import { fc } from "../../support/fast-check.ts";

const errorsPage = manualPath("docs/reference/errors.md");
const command = verbatim("oc --config=/etc/origin/master/admin.kubeconfig get node master-1.example.com -o yaml");
const changedMachine = new Refusal(
  "machine-changed",
  {
    summary: "master-1 is a different machine now.",
    details: [
      "Its machine id is 152f9ea9bda8, but the last run saw 7c01be3355a2.",
      "- It has no master-config.yaml and no static pod manifests",
    ],
    fix: ["Check which machine this is:", command, "Then acknowledge `machine-changed:master-1`"],
  },
  { risks: ["machine-changed:master-1"] },
);

test("an error has a summary, details and a fix; prose is wrapped, and commands are not", () => {
  assert.equal(
    renderExplanation(changedMachine.explanation, { columns: 50 }),
    `Error: master-1 is a different machine now.

  Its machine id is 152f9ea9bda8, but the last run
  saw 7c01be3355a2.
  - It has no master-config.yaml and no static
    pod manifests

  Check which machine this is:

  ${command}

  Then acknowledge \`machine-changed:master-1\`.`,
  );
});

test("wrapping loses no word, and only a single word can exceed the width", () => {
  const sentence = fc
    .array(fc.stringMatching(/^[a-z]{1,45}$/), { minLength: 1, maxLength: 30 })
    .map((words) => `${words.join(" ")}.`);
  const property = fc.property(
    sentence,
    sentence,
    sentence,
    fc.integer({ min: 36, max: 100 }),
    (summary, details, fix, columns) => {
      const page = renderExplanation({ summary, details, fix }, { columns });
      assert.equal(page.replace(/\s+/g, " "), `Error: ${summary} ${details} ${fix}`);
      for (const line of page.split("\n")) assert.ok(line.length <= columns || !line.trim().includes(" "), line);
    },
  );
  fc.assert(property, { seed: 1 });
});

test("a refusal ends with its code, and with the line that accepts its risk in this stack's file", () => {
  const page = renderRefusals([changedMachine], { columns: Infinity, acceptedRisks: ["even-members"], stack: "prod" });
  assert.ok(page.includes(`\n  Error code: machine-changed\n  See ${errorsPage}#reaching-the-hosts\n`), page);
  assert.match(
    page,
    /in Pulumi\.prod\.yaml.*\n\n {2}openshift-masters:acknowledge: \[even-members, machine-changed:master-1\]\n/,
  );
});

test("a failed command shows its output before the fix, and a record can leave the output out", () => {
  const error = new RemoteError({
    host: "lb-0",
    what: "reloading haproxy",
    outcome: "unknown",
    seen: "the connection was lost",
    output: "token hunter2\n",
    secrets: ["hunter2"],
    remedy: "Check the network.",
  });
  assert.equal(
    renderError(error, 80),
    `Error: Reloading haproxy on lb-0 failed: the connection was lost.

  The command may have run completely, partly or not at all.
  Last lines of output:

    | token [secret]

  Check the network.`,
  );
  assert.match(withoutQuotedOutput(error.message), /^Reloading haproxy .* Check the network\.$/);
});

test("each failure of parallel steps is an error of its own, followed by the state of the run", () => {
  const failures = new AggregateError([new ExplainedError({ summary: "lb-0 is down." }), new Error("a bug\nmore")]);
  assert.equal(
    renderFailure(failures, ["Cluster status: 3 of 3 masters ready"], 80),
    "The run stopped.\n\nError: lb-0 is down.\n\nError: a bug.\n\n  more.\n\nCluster status: 3 of 3 masters ready.",
  );
});
