/** Reads what Pulumi's mocks do not pass on. */
import { getMonitor } from "@pulumi/pulumi/runtime/settings.js";

interface OutputsRequest {
  getOutputs(): { toJavaScript(): Record<string, unknown> };
}

/** Call this after `setMocks`. A component registers its outputs last, so its program is then finished. */
export const registeredOutputs = (): Promise<Record<string, unknown>> =>
  new Promise((resolve) => {
    Object.assign(getMonitor() ?? {}, {
      registerResourceOutputs: (request: OutputsRequest, answer: (error: null, response: object) => void) => {
        answer(null, {});
        resolve(request.getOutputs().toJavaScript());
      },
    });
  });
