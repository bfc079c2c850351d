/** A client for the running lab's API. It connects as system:admin through the first load balancer. */
import { readFileSync } from "node:fs";
import type { IncomingMessage } from "node:http";
import { request } from "node:https";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { Failed } from "../tools/command.ts";
import { buildOutputs, everyHost } from "./cluster.ts";

interface Condition {
  readonly type: string;
  readonly status: string;
}

export interface LabNodeObject {
  readonly metadata: { readonly name: string };
  readonly spec: { readonly taints?: readonly object[]; readonly unschedulable?: boolean };
  readonly status: { readonly conditions?: readonly Condition[] };
}

export interface LabPodObject {
  readonly metadata: {
    readonly name: string;
    readonly namespace: string;
    readonly uid: string;
    readonly deletionTimestamp?: string;
  };
  readonly spec: { readonly nodeName?: string; readonly containers: readonly { name: string; image: string }[] };
  readonly status: { readonly phase: string; readonly conditions?: readonly Condition[] };
}

export const labApiHost: string = everyHost["lb-0"] ?? "";

export const hasReadyCondition = ({ status }: LabNodeObject | LabPodObject): boolean =>
  status.conditions?.some((condition) => condition.type === "Ready" && condition.status === "True") === true;

export const labPkiFile = (name: string): Buffer => readFileSync(join(buildOutputs.pki, name));

type Method = "GET" | "POST" | "PATCH" | "DELETE";

/** Sends a request, and returns when the response starts. `signal` aborts both the request and the response. */
export function openLabApi(method: Method, path: string, signal: AbortSignal, body?: object): Promise<IncomingMessage> {
  const content = body === undefined ? "" : JSON.stringify(body);
  const headers = {
    "content-type": method === "PATCH" ? "application/strategic-merge-patch+json" : "application/json",
    "content-length": Buffer.byteLength(content),
  };
  const tls = { ca: labPkiFile("ca.crt"), cert: labPkiFile("admin.crt"), key: labPkiFile("admin.key") };
  return new Promise((resolve, reject) => {
    request({ ...tls, servername: "kubernetes", host: labApiHost, port: 8443, method, path, headers, signal }, resolve)
      .on("error", reject)
      .end(content);
  });
}

/** @throws Failed if the API returns an error, or does not respond within 20 s */
export async function requestLabApi<T>(method: Method, path: string, body?: object): Promise<T> {
  try {
    const response = await openLabApi(method, path, AbortSignal.timeout(20_000), body);
    const content = await text(response);
    if ((response.statusCode ?? 0) >= 300) throw new Error(content);
    return JSON.parse(content) as T;
  } catch (error) {
    throw new Failed(`${method} ${path} failed: ${String(error)}`);
  }
}

export const listLabNodes = async (): Promise<LabNodeObject[]> =>
  (await requestLabApi<{ items: LabNodeObject[] }>("GET", "/api/v1/nodes")).items;

/** @param label a selector, such as `router=router` */
export async function listLabPods(namespace: string, label: string): Promise<LabPodObject[]> {
  const path = `/api/v1/namespaces/${namespace}/pods?labelSelector=${encodeURIComponent(label)}`;
  return (await requestLabApi<{ items: LabPodObject[] }>("GET", path)).items;
}
