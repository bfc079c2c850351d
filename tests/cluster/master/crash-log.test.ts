/** Tests which log lines are shown for an API that does not start. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { isNewLogMessage, lastErrorIn } from "../../../providers/cluster/master/crash-log.ts";

const info = "I1224 00:13:12.914289      21 controller.go:611] quota admission added evaluator for: endpoints";
const errorLine =
  "E1224 00:13:14.000000      21 reflector.go:136] Failed to list *v1.Pod: dial tcp 172.30.0.1:443: i/o timeout";
const fatalLine =
  "F1224 00:13:15.000000      21 start_api.go:68] open /etc/origin/master/master.server.crt: no such file or directory";
const invalid = `Invalid MasterConfig /etc/origin/master/master-config.yaml
  etcdClientInfo.urls: Required value
`;

describe("the last error in the API's log", () => {
  const cases: [what: string, log: string, words: string][] = [
    ["the fatal line, whatever follows it", `${info}\n${fatalLine}\n${info}\n`, fatalLine],
    ["a fatal line is preferred to an error line", `${fatalLine}\n${errorLine}\n`, fatalLine],
    ["an error line is preferred to other lines", `${errorLine}\n${info}\n`, errorLine],
    ["a continuation line is included", `${info}\n${invalid}`, invalid.trim().replace(/\n\s*/, " / ")],
    ["the last line, if there is no error", `${info}\nbye\n\n`, "bye"],
    ["nothing", "\n", ""],
    ["terminal control characters are escaped", "error: \x1b[2J", "error: \\x1b[2J"],
    ["passwords are masked", "error: bindPassword: hunter2", "error: bindPassword: [masked]"],
  ];
  for (const [what, log, expected] of cases) it(what, () => assert.equal(lastErrorIn(log), expected));
  it("is truncated if it is very long", () => assert.ok(lastErrorIn(`error: ${"no ".repeat(5000)}`).length < 500));
});

describe("a log message", () => {
  it("is reported if it is the first, or if more than its timestamp has changed", () => {
    assert.ok(isNewLogMessage(info, ""));
    assert.ok(isNewLogMessage(fatalLine, info));
    assert.ok(!isNewLogMessage(fatalLine.replace("00:13:15.000000      21", "00:13:55.700000      77"), fatalLine));
  });
  it("is not reported if the API is only slow", () => assert.ok(!isNewLogMessage("I1224 serving", info)));
});
