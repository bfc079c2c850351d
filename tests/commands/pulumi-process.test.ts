import assert from "node:assert/strict";
import type { ChildProcess } from "node:child_process";
import { EventEmitter } from "node:events";
import { test } from "node:test";
import { exitStatusOf } from "../../commands/pulumi-process.ts";

for (const [title, events, expected] of [
  ["a hang-up is one Ctrl-C, however often it arrives", ["SIGHUP", "later", "SIGHUP"], ["SIGINT"]],
  ["a closed output is one Ctrl-C", ["EPIPE", "later", "EPIPE"], ["SIGINT"]],
  ["a Ctrl-C that npm repeats, and that ends `tee`, counts once", ["SIGINT", "SIGINT", "later", "EPIPE"], ["SIGINT"]],
  ["a second Ctrl-C reaches pulumi", ["SIGINT", "later", "SIGINT"], ["SIGINT", "SIGINT"]],
] as const)
  test(title, async (t) => {
    let now = 0;
    const [listeners, sent] = [new EventEmitter(), [] as string[]];
    t.mock.timers.enable({ apis: ["setTimeout"] });
    t.mock.method(performance, "now", () => now);
    for (const emitter of [process, process.stdout] as NodeJS.EventEmitter[])
      t.mock.method(emitter, "on", listeners.on.bind(listeners));
    const child = Object.assign(new EventEmitter(), { kill: (signal: string) => sent.push(signal) });
    const status = exitStatusOf(child as unknown as ChildProcess);
    for (const event of events)
      if (event === "later") now += 1000;
      else if (event === "EPIPE") listeners.emit("error", { code: event });
      else listeners.emit(event, event);
    t.mock.timers.runAll();
    child.emit("close", 3);
    t.mock.reset();
    assert.deepEqual([await status, sent], [3, expected]);
  });
