/** Realistic variants of haproxy.cfg (in `fixtures/haproxy/forms`), and the expected result of each edit. */
import { readFileSync } from "node:fs";
import type { HostIdentity } from "../../../providers/formats/addresses.ts";

/** A test case with one file and one leaving host (`who`). Line numbers are 1-based. */
export interface HaproxyVariant {
  readonly file: string;
  readonly who: HostIdentity;
  /** The files, or the folder, that haproxy is started with (`-f`), in order. The default is only `file`. */
  readonly started?: readonly string[];
  /** The lines that `dropServers` removes, or the line and wording of the expected refusal. */
  readonly drop: readonly number[] | ExpectedRefusal;
  /** The expected refusal of `setDisabled(…, true)`, if any. */
  readonly disabling?: ExpectedRefusal;
  /** The lines whose removal would stop haproxy from starting. This shows that the refusal is needed. */
  readonly without?: readonly number[];
  /** Set if haproxy 1.5 accepts the file but 2.6 rejects it. */
  readonly only15?: true;
}

export interface ExpectedRefusal {
  readonly line: number;
  readonly words: RegExp;
}

const formsFolder = new URL("../../fixtures/haproxy/forms/", import.meta.url);
export const formText = (file: string): string => readFileSync(new URL(file, formsFolder), "utf8");

const host = (name: string, ...addresses: string[]): HostIdentity => ({ name, addresses });
const candidate = host("master-1.example.com", "192.0.2.11");
const two = host("master-2.example.com", "192.0.2.12");
const three = host("master-3.example.com", "192.0.2.13");

export const forms: readonly HaproxyVariant[] = [
  { file: "per-port.cfg", who: two, drop: [36, 43, 49] },
  { file: "per-port.cfg", who: host("MASTER-3.example.com"), drop: [37, 44, 50] },
  { file: "commented.cfg", who: two, drop: [22] },
  { file: "commented.cfg", who: three, drop: [25] },
  { file: "conditional.cfg", who: two, drop: [34] },
  { file: "quoted.cfg", who: candidate, drop: [22] },
  { file: "quoted.cfg", who: two, drop: [23] },
  { file: "quoted.cfg", who: three, drop: [24] },
  { file: "quoted.cfg", who: host("master-4.example.com", "192.0.2.14"), drop: [25] },
  { file: "options.cfg", who: candidate, drop: [29, 39] },
  { file: "options.cfg", who: two, drop: [30, 40] },
  { file: "options.cfg", who: three, drop: [31, 41] },
  { file: "many-backends.cfg", who: host("master-2.example.com", "192.0.2.2"), drop: [30, 35, 55, 60] },
  { file: "many-backends.cfg", who: host("infra-3.example.com", "192.0.2.32"), drop: [43, 48] },
  { file: "ipv6.cfg", who: host("master-2.example.com", "2001:db8::12"), drop: [14, 21] },
  { file: "ipv6.cfg", who: host("master-3.example.com", "2001:DB8::13"), drop: [15, 22] },
  { file: "sni.cfg", who: two, drop: [35, 44] },
  { file: "sni.cfg", who: three, drop: [36, 40, 45] },
  { file: "stick.cfg", who: host("lb-1", "192.0.2.11"), drop: [24, 31] },
  { file: "keepalived.cfg", who: host("lb-b", "192.0.2.12"), drop: [22] },
  { file: "healthz.cfg", who: two, drop: [26, 35] },
  { file: "threads.cfg", who: candidate, drop: [40, 46] },
  {
    file: "threads.cfg",
    who: three,
    drop: [42, 48],
  },
  { file: "rhel7.cfg", who: two, drop: [56] },
  { file: "ansible-additional.cfg", who: two, drop: [65, 71] },
  { file: "short-names.cfg", who: host("ose-m2.example.com", "192.0.2.12", "ose-m2"), drop: [15] },
  { file: "short-names.cfg", who: host("ose-m3.example.com", "192.0.2.13", "ose-m3"), drop: [16] },
  { file: "no-newline.cfg", who: three, drop: [13], only15: true },
  { file: "no-newline.cfg", who: two, drop: [12], only15: true },
  { file: "split/masters.cfg", who: two, started: ["split/haproxy.cfg", "split/masters.cfg"], drop: [4] },
  { file: "split/haproxy.cfg", who: two, started: ["split/haproxy.cfg", "split/masters.cfg"], drop: [] },
  { file: "conf.d/20-masters.cfg", who: three, started: ["conf.d"], drop: [5] },
  { file: "default-disabled.cfg", who: three, drop: [16] },
  {
    file: "rooted-names.cfg",
    who: host("ose-m2.example.com", "192.0.2.12"),
    drop: [16],
  },
  {
    file: "two-defaults.cfg",
    who: two,
    drop: [24],
  },
  { file: "named-defaults.cfg", who: two, drop: [15] },
  {
    file: "refused-use-server.cfg",
    who: three,
    drop: {
      line: 17,
      words: /In `backend api`, .* server master-3 \(line 15\).* refers to that server:\n.*use-server master-3 if/,
    },
    without: [15],
  },
  {
    file: "refused-track.cfg",
    who: three,
    drop: {
      line: 19,
      words:
        /\(backend console\)\. In `backend api`, .* server master-3 .* refers to that server:\n.*track api\/master-3/,
    },
    without: [15],
  },
  {
    file: "refused-srv-is-up.cfg",
    who: three,
    drop: {
      line: 10,
      words:
        /\(frontend api\)\. In `backend api`, .* server master-3 .* refers to that server:\n.*srv_is_up\(api\/master-3\)/,
    },
    without: [17],
  },
  {
    file: "refused-srv-in-condition.cfg",
    who: three,
    drop: {
      line: 21,
      words: /\(frontend probe\)\. In `backend api`, .* server master-3 .* refers to that server:\n.*srv_conn/,
    },
    without: [15],
  },
  {
    file: "refused-template.cfg",
    who: three,
    drop: { line: 18, words: /is a template for servers .*:\n {2}server-template m3- 1/ },
  },
  // Only DNS can show whether the template includes the host, so the plan checks that on the load balancer.
  { file: "template-of-all.cfg", who: three, drop: [] },
  {
    file: "refused-last-server.cfg",
    who: three,
    drop: {
      line: 21,
      words: /last active server of haproxy's `backend etcd-proxy`.* no active server to receive traffic/,
    },
    disabling: { line: 21, words: /the last enabled server of haproxy's `backend etcd-proxy`/ },
  },
  {
    file: "refused-own-pool.cfg",
    who: three,
    drop: { line: 14, words: /Add or enable another server .* acknowledge `lone-server:master-3-alone`/ },
    disabling: { line: 14, words: /the last enabled server of haproxy's `listen master-3-alone`/ },
  },
  { file: "environment-elsewhere.cfg", who: three, drop: [15] },
  {
    file: "refused-only-backups.cfg",
    who: three,
    drop: { line: 12, words: /Not active in that backend: master-1 \(backup server\), master-2 \(backup server\)/ },
  },
  {
    file: "refused-only-drained.cfg",
    who: three,
    drop: { line: 14, words: /Not active in that backend: master-1 \(disabled\), master-2 \(weight 0\)/ },
    disabling: { line: 14, words: /the last enabled server of haproxy's `backend api`/ },
  },
  {
    file: "refused-conditional.cfg",
    who: three,
    drop: { line: 16, words: /between `\.if` and `\.endif`/ },
    disabling: { line: 16, words: /between `\.if` and `\.endif`/ },
  },
  {
    file: "refused-conditional-else.cfg",
    who: three,
    drop: { line: 15, words: /between `\.if` and `\.endif`/ },
    disabling: { line: 15, words: /between `\.if` and `\.endif`/ },
  },
  {
    file: "refused-environment.cfg",
    who: three,
    drop: { line: 17, words: /\$\{MASTER_1\}:8443, which depends on an environment variable/ },
    disabling: { line: 17, words: /\$\{MASTER_1\}:8443, which depends on an environment variable/ },
  },
  {
    file: "refused-swapped-names.cfg",
    who: three,
    drop: {
      line: 14,
      words:
        /named master-3\.example\.com .* has the address 192\.0\.2\.12:8443, but .* is 192\.0\.2\.13:8443\. Line 15 \(server master-2\S+ already points to master-3\.example\.com/,
    },
    disabling: {
      line: 14,
      words: /Line 15 \(server master-2\.example\.com\) already points to master-3\.example\.com/,
    },
  },
];
