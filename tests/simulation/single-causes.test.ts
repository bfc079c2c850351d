/** Tests that one cause gives one error, whatever change is requested beside it. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { site } from "../../simulator/model/install.ts";
import { adoptedStack } from "../harness/prepared-stacks.ts";
import type { Stack } from "../harness/stack.ts";
import { declareNewMaster, etcdName, masterName, powerOff } from "./support.ts";

type Edit = (stack: Stack) => unknown;
const [m0, m1, m3, m4, lb] = [masterName(0), masterName(1), masterName(3), masterName(4), site.balancer(0).name];
const [unused, ofNode] = [{ address: "192.168.55.99" }, { address: site.node(0).address }];

/** A login fails in the same way for a changed host key as for a wrong SSH key. */
const refuseLogin = (stack: Stack, name: string): unknown => (stack.cluster.machine(name).ssh = false);

const changes: Record<string, Edit> = {
  "no change": () => undefined,
  "a retirement": (stack) => stack.deleteLine(m3),
  "an addition": (stack) => declareNewMaster(stack, 4),
  "a move": (stack) => declareNewMaster(stack, 4).deleteLine(m3),
};

const causes: Record<string, readonly [code: string, Edit]> = {
  "the first master is off": ["host-unreachable", (stack) => powerOff(stack, m0)],
  "a master refuses the login": ["host-unreachable", (stack) => refuseLogin(stack, m1)],
  "a load balancer is off": ["balancer-unreachable", (stack) => powerOff(stack, lb)],
  "a master has an unused address": ["address-unknown", (stack) => stack.putLine(m1, unused)],
  "a master has the address of an undeclared node": [
    "address-of-other-host",
    (stack) => stack.deleteLine(site.node(0).name).putLine(m1, ofNode),
  ],
  "a new master is unreachable": ["host-unreachable", (stack) => stack.putLine(m4, unused, "masters")],
};
const causesOnEtcdHosts: typeof causes = {
  "the holder of etcd's CA is off": ["host-unreachable", (stack) => powerOff(stack, etcdName(0))],
  "an etcd host refuses the login": ["host-unreachable", (stack) => refuseLogin(stack, etcdName(1))],
  "a new etcd host is unreachable": ["host-unreachable", (stack) => stack.putLine(etcdName(5), unused, "etcd")],
};

for (const [where, shape, own] of [
  ["on the masters", {}, causes],
  ["on its own hosts", { members: [0, 1, 2].map(site.etcd) }, { ...causes, ...causesOnEtcdHosts }],
] as const)
  describe(`with etcd ${where}, there is one error if`, () => {
    for (const [cause, [code, happen]] of Object.entries(own))
      it(cause, async () => {
        for (const [name, request] of Object.entries(changes)) {
          const stack = await adoptedStack(shape);
          request(stack);
          happen(stack);
          const codes = (await stack.preflight()).reasons.map((reason) => reason.code);
          assert.deepEqual(codes, [code], name);
        }
      });
  });

it("an unreachable new master does not hide a second cause", async () => {
  const stack = powerOff(await adoptedStack(), lb).putLine(m4, unused, "masters");
  const { reasons } = await stack.preflight();
  assert.deepEqual(
    reasons.map(({ host }) => host),
    [m4, lb],
  );
  assert.match(reasons[0]?.message ?? "", /A new master must be reachable/);
});
