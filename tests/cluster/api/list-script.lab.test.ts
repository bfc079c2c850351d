/** Runs the lister with this machine's Pythons, and an `oc` that prints prepared pages. */
import assert from "node:assert/strict";
import { after, describe, it } from "node:test";
import { listFunction, listSetupShell } from "../../../providers/cluster/api/list-script.ts";
import { parseRowsPart } from "../../../providers/cluster/api/rows.ts";
import { withFramedOutput } from "../../../providers/cluster/host/framed-output.ts";
import { parseFramedOutput } from "../../../providers/cluster/host/sections.ts";
import { FakeShellHost, findTool } from "../../support/fake-host.ts";
import { fc } from "../../support/fast-check.ts";

const page = (names: readonly string[], token?: string, more: object = {}): string =>
  JSON.stringify({ metadata: { continue: token }, items: names.map((name) => ({ metadata: { name }, ...more })) });
const notFound = 'echo "Error from server (NotFound): no such resource" >&2; exit 1';

for (const python of ["python3", "python"].filter(findTool))
  describe(`the lister on ${python}`, () => {
    const host = new FakeShellHost(["mktemp"]);
    after(() => host.remove());
    host.fake("python", `ulimit -d 65536; cd "$HERE"; exec ${findTool(python)} "$@"`);
    host.file("json.py", "raise Exception('a module of the working folder was loaded')");

    /** @param last shell code for the request that follows the pages */
    async function list(pages: readonly string[], last = "", urls = "/a"): Promise<unknown> {
      host.file("asked", "");
      pages.forEach((text, n) => host.file(`page-${n + 1}`, text));
      host.fake(
        "oc",
        `echo "$3" >>"$HERE/asked"; n=$(grep -c '' "$HERE/asked"); echo 'Warning: old' >&2
if [ $n -le ${pages.length} ]; then cat "$HERE/page-$n"; else :; ${last}\nfi`,
      );
      const script = `${listSetupShell}\n${listFunction("names", 'put("name", meta.name)')}\nchecked names names ${urls}`;
      const { stdout } = await host.run(withFramedOutput(script));
      return parseRowsPart(parseFramedOutput(stdout).get("names"), (row) => row.get("name"));
    }

    it("follows the pages, also past an empty one", async () => {
      assert.deepEqual(await list([page(["a", "b"], "t1"), page([], "t2"), page(["c"])]), ["a", "b", "c"]);
      assert.equal(host.read("asked"), "/a?limit=1000\n/a?limit=1000&continue=t1\n/a?limit=1000&continue=t2\n");
    });

    it("keeps any text as it is, wherever a read ends", async () => {
      const names = fc.sample(fc.string({ unit: "binary", minLength: 1 }), { seed: 1, numRuns: 9000 });
      names.push('"items":[]}', "a&name=b\nend\n", "100% + Zürich");
      assert.deepEqual(await list([page(names)]), names);
    });

    it("reads a page of 80 MB in 64 MiB of memory", async () => {
      const item = host.file("item", `${JSON.stringify({ metadata: { name: "a" }, data: "x".repeat(200_000) })},`);
      const names = await list([], `printf '{"items":['; cat ${`${item} `.repeat(400)}; echo '{}]}'`);
      assert.equal((names as string[]).length, 401);
    });

    it("reads a list whose items are null as empty", async () =>
      assert.deepEqual(await list(['{"metadata":{},"items":null}']), []));

    it("does not take a part of a list for the whole", async () => {
      const incomplete = { unknown: "oc did not print a complete list" };
      const whole = page(["a", "b"]);
      for (const text of ["", "<html>", '{"kind":"Status"}', whole.slice(0, -1), whole.slice(0, -9)])
        assert.deepEqual(await list([page(["z"], "t"), text]), incomplete, text);
      assert.deepEqual(await list([page(["a"], "t")], "echo 'token expired' >&2; exit 1"), {
        unknown: "Warning: old / token expired",
      });
    });

    it("tries the next URL only if the API lacks the first", async () => {
      assert.deepEqual(await list([], `[ $n = 2 ] || { ${notFound}; }; echo '${page(["b"])}'`, "/a /b"), ["b"]);
      assert.deepEqual(await list([], notFound, "/a ''"), []);
      assert.match(JSON.stringify(await list([], notFound)), /unknown.*NotFound/);
      assert.match(JSON.stringify(await list([page(["a"], "t")], notFound, "/a ''")), /unknown.*NotFound/);
      assert.match(JSON.stringify(await list([], "echo denied >&2; exit 1", "/a ''")), /unknown.*denied/);
    });
  });
