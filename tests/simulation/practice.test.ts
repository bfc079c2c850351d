/** Nothing that a simulated project suggests can act on a real machine. */
import assert from "node:assert/strict";
import { afterEach, beforeEach, test } from "node:test";
import { diagnosisText } from "../../commands/doctor/page.ts";
import { reportHtml, reportText } from "../../commands/documents/report-page.ts";
import { invocation, setInvocation } from "../../providers/formats/text/invocation.ts";
import { makeSick } from "../../simulator/model/sickness.ts";
import { sicknesses } from "../../simulator/model/sicknesses.ts";
import { Stack } from "../harness/stack.ts";
import { sampleOf } from "../support/samples.ts";

const standard = invocation;
beforeEach(() => setInvocation({ ...standard, isSimulated: true }));
afterEach(() => setInvocation(standard));

const live = /(?:`|^ +(?:\$ )?|<pre>|<code>)(?:ssh|oc|shred|mv|sed|systemctl|journalctl|umount|df|master-logs) .*/m;
const adopt = (): Promise<Stack> => Stack.adopt({ network: "192.0.2", hostsFiles: true });

for (const sickness of sampleOf([...sicknesses], 1))
  test(`[slow] doctor and a refusal, for a master with ${sickness}`, async () => {
    const stack = await adopt();
    makeSick(stack.cluster, stack.cluster.machine("master-2.example.com"), sickness);
    const doctor = diagnosisText(await stack.doctor());
    const { refusal, plan, summary } = await stack.deleteLine("master-2.example.com").up();
    const text = [doctor, refusal, plan, summary].join("\n");
    assert.doesNotMatch(text, live);
    assert.doesNotMatch(text, /192\.168\./);
  });

test("[slow] the report on a retired master", async () => {
  const stack = await adopt();
  await stack.deleteLine("master-3.example.com").mustUp();
  const report = await stack.report();
  assert.match(reportText(report), /^ +# simulated: shred -u /m);
  assert.doesNotMatch(reportText(report) + reportHtml(report), live);
});
