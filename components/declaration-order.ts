/** Tracks what a program has declared so far. */
import * as pulumi from "@pulumi/pulumi";
import { settingsError } from "./stack-settings.ts";

interface Declarations {
  controlPlane?: string;
  lastLockUser?: pulumi.Resource;
}

/** With the Automation API, one process runs the programs of several stacks. */
const declarationsByStack = new WeakMap<object, Declarations>();

function declarations(): Declarations {
  // Pulumi's mocks have no stack, so a unit test may declare what it likes.
  const stack = pulumi.runtime.getStackResource() ?? {};
  const declared = declarationsByStack.get(stack) ?? {};
  declarationsByStack.set(stack, declared);
  return declared;
}

/** @throws RunError if the stack has a ControlPlane already */
export function claimControlPlane(name: string): void {
  const { controlPlane } = declarations();
  if (controlPlane !== undefined)
    throw settingsError({
      summary: `The program declares a second ControlPlane, "${name}", beside "${controlPlane}".`,
      details: "A stack has one cluster, because its state, backups, plan and commands refer to only one.",
      fix: "Use a separate stack for each cluster.",
    });
  declarations().controlPlane = name;
}

/** The resources that take the cluster's lock run in the order of their declaration, so they never refuse each other. */
export function afterEarlierLockUsers<Options extends pulumi.CustomResourceOptions>(options: Options): Options {
  const { lastLockUser } = declarations();
  return lastLockUser ? (pulumi.mergeOptions(options, { dependsOn: lastLockUser }) as Options) : options;
}

export function addLockUser(resource: pulumi.Resource): void {
  declarations().lastLockUser = resource;
}
