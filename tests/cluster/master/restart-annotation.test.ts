import assert from "node:assert/strict";
import { it } from "node:test";
import {
  restartRequestedAt,
  restartAnnotationValue,
  withRestartAnnotation,
} from "../../../providers/cluster/master/restart-annotation.ts";

const value = restartAnnotationValue(1_800_000_000, "120000-abcdef");
const line = `openshift-masters/restarted: "${value}"`;
const spec = "spec:\n  containers:\n  - args:\n    - |\n      #!/bin/bash\n      exec openshift  # as it is\n";
const stock = `kind: Pod\nmetadata:\n  annotations:\n    scheduler.alpha.kubernetes.io/critical-pod: ''\n  name: master-api\n${spec}`;

it("adds one line, and keeps every other byte", () => {
  const edited = stock.replace("    scheduler", `    ${line}\n$&`);
  assert.equal(withRestartAnnotation(stock, value), edited);
  const asOnWindows = (text: string): string => `\uFEFF${text.replaceAll("\n", "\r\n")}`;
  assert.equal(withRestartAnnotation(asOnWindows(stock), value), asOnWindows(edited));
  assert.deepEqual([restartRequestedAt(stock), restartRequestedAt(edited)], [0, 1_800_000_000]);
});

it("replaces the earlier value, also after a playbook has written the file in its own style", () => {
  const earlier = stock.replace("  name:", "    openshift-masters/restarted: 17-x # note\n$&");
  assert.equal(withRestartAnnotation(earlier, value), earlier.replace("17-x", `"${value}"`));
  assert.equal(restartRequestedAt(earlier), 17);
});

it("adds the annotations if there are none", () =>
  assert.equal(
    withRestartAnnotation(`metadata:\n    # the API\n    name: master-api\n${spec}`, value),
    `metadata:\n    # the API\n    annotations:\n      ${line}\n    name: master-api\n${spec}`,
  ));

for (const [what, text] of Object.entries({
  JSON: '{"metadata": {"name": "master-api"}}',
  "flow-style annotations": "metadata:\n  annotations: {a: b}\n",
  "annotations that the labels share": "metadata:\n  labels: &all\n    a: b\n  annotations: *all\n",
  "broken YAML": "metadata:\n  name: [\n",
  "an empty file": "",
}))
  it(`does not edit ${what}`, () => assert.equal(withRestartAnnotation(text, value), undefined));
