import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { dropEndpoint } from "../../providers/formats/flanneld.ts";
import { fc } from "../support/fast-check.ts";
import { samples } from "../support/samples.ts";

const stock = readFileSync(new URL("../fixtures/flanneld", import.meta.url), "utf8");
const host = { name: "master-3.example.com", addresses: ["192.168.55.21", "fd00::21"] };

test("removes the host from both keys, by name and by address", () => {
  const { text, dropped } = dropEndpoint(stock, host);
  assert.deepEqual(dropped, ["https://192.168.55.21:2379", "https://master-3.example.com:2379"]);
  assert.equal(
    text,
    stock.replace(",https://192.168.55.21:2379", "").replace(",https://master-3.example.com:2379", ""),
  );
  assert.deepEqual(dropEndpoint(text, host), { text, dropped: [] });
});

test("matches a bracketed IPv6 address in any notation, and keeps similar hosts", () => {
  const conf =
    "FLANNEL_ETCD_ENDPOINTS='https://[FD00:0::21]:2379,https://[fd00::211]:2379,https://192.168.55.210:2379,https://xmaster-3.example.com:2379'\r\n";
  assert.equal(dropEndpoint(conf, host).text, conf.replace("https://[FD00:0::21]:2379,", ""));
});

test("refuses to leave a key empty, and reports the line", () => {
  const conf =
    "FLANNEL_ETCD_ENDPOINTS=https://a:2379,https://192.168.55.21:2379\n\nFLANNEL_ETCD=https://192.168.55.21:2379\n";
  assert.throws(() => dropEndpoint(conf, host), {
    name: "Refusal",
    message: /line 3: Removing \S+ would leave FLANNEL_ETCD empty/,
  });
});

test("refuses an assignment that it cannot parse", () => {
  assert.throws(() => dropEndpoint("FLANNEL_ETCD=$FLANNEL_ETCD_ENDPOINTS\n", host), {
    name: "Refusal",
    message: /line 1: .*value of FLANNEL_ETCD\. /,
  });
});

test("does not change a file that lacks the keys", () => {
  for (const conf of ["", "#FLANNEL_ETCD=https://192.168.55.21:2379\n", 'FLANNEL_ETCD_PREFIX="/x"']) {
    assert.deepEqual(dropEndpoint(conf, host), { text: conf, dropped: [] });
  }
});

test("removes exactly the host's URLs, for every combination of the two keys", () => {
  const url = fc.nat(30).map((n) => `https://192.168.55.${n}:2379`);
  fc.assert(
    fc.property(
      fc.array(url, { maxLength: 5 }),
      fc.array(url, { maxLength: 5 }),
      fc.constantFrom("\n", "\r\n"),
      (first, two, eol) => {
        const file = (a: string[], b: string[]): string =>
          `# x${eol}FLANNEL_ETCD="${["https://a:1", ...a].join(",")}"${eol}FLANNEL_ETCD_ENDPOINTS=${["https://b:1", ...b].join(",")}`;
        const stays = (each: string): boolean => each !== "https://192.168.55.21:2379";
        assert.equal(dropEndpoint(file(first, two), host).text, file(first.filter(stays), two.filter(stays)));
      },
    ),
    { numRuns: samples(1000) },
  );
});
