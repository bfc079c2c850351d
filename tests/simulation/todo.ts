/** Stories with a known fault. */
import assert from "node:assert/strict";
import { it } from "node:test";

export function story(title: string, play: () => Promise<void>): void {
  void it(title, play);
}

/**
 * The story has to fail at one of its own assertions. Any other error means that it no longer gets as far as its fault,
 * and fails the test.
 */
export function todoStory(title: string, play: () => Promise<void>): void {
  void it(title, async (t) => {
    const fault: unknown = await play().catch((error: unknown) => error);
    assert.ok(fault !== undefined, "the story passes now: change todoStory to story");
    assert.ok(fault instanceof assert.AssertionError, fault as Error);
    t.todo(fault.message.split("\n", 1)[0]);
  });
}
