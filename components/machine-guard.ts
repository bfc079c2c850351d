/** The resource that keeps a host's machine until the host is retired. */
import * as pulumi from "@pulumi/pulumi";
import { isReleased } from "../providers/resources/machine-guard/collect.ts";
import { refuseOtherMachine } from "../providers/resources/machine-guard/refusals.ts";
import { machineGuardType } from "../providers/resources/machine-guard/resource.ts";
import { DynamicResource } from "./chain-resource.ts";
import { ControlPlane, providerOptionOf } from "./control-plane.ts";
import { asRunError, settingsError } from "./stack-settings.ts";

export interface MachineGuardArgs {
  readonly controlPlane: ControlPlane;
  /** The host's name in `masters`, `etcd.hosts` or `nodes`. */
  readonly host: string;
  /** The resource to protect, such as a virtual machine. Give other resources, such as disks, a guard of their own. */
  readonly machine: pulumi.CustomResource;
}

/**
 * Stops Pulumi from deleting or replacing a machine until the cluster confirms that its host is retired. To tear
 * everything down, run `OPENSHIFT_MASTERS_RELEASE=all pulumi destroy`.
 */
export class MachineGuard extends DynamicResource {
  constructor(name: string, args: MachineGuardArgs, options: pulumi.CustomResourceOptions = {}) {
    const { controlPlane, host, machine } = checkArgs(name, args);
    // Because the guard depends on the control plane, a refused `destroy` stops before it deletes any state.
    const ownOptions = { dependsOn: [controlPlane, machine], ...providerOptionOf(controlPlane) };
    super(machineGuardType, name, { host, machine: machine.id }, pulumi.mergeOptions(options, ownOptions));
    // Pulumi skips the provider's `diff` with --target, or while a setting is unknown. An error in the program still
    // stops the run before any deletion.
    void Promise.all([this.id, machine.id].map(valueOrUnknown)).then(([guarded, current]) => {
      if (guarded && guarded !== pulumi.runtime.unknownValue && guarded !== current && !isReleased(host))
        throw asRunError(refuseOtherMachine(host));
    });
  }
}

const valueOrUnknown = (id: pulumi.Output<string>): Promise<unknown> => pulumi.runtime.serializeProperty("id", id);

/** A program in JavaScript has no compiler to catch these mistakes, and they would leave the machine unguarded. */
function checkArgs(name: string, { controlPlane, host, machine }: Partial<MachineGuardArgs> = {}): MachineGuardArgs {
  if (controlPlane instanceof ControlPlane && typeof host === "string" && pulumi.CustomResource.isInstance(machine))
    return { controlPlane, host, machine };
  throw settingsError({
    summary: `The MachineGuard "${name}" has invalid arguments.`,
    fix: "Pass the ControlPlane as `controlPlane`, a plain name as `host`, and as `machine` the machine's own resource, not a component.",
  });
}
