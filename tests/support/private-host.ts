/**
 * A host for scripts that use the real ps, ss, ip, curl and getent. It has its own network, processes, /etc and /run, so
 * it can use the cluster's ports, and neither sees nor reaches anything on this machine. It needs root.
 */
import assert from "node:assert/strict";
import { type ChildProcessWithoutNullStreams, execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { isAbsolute } from "node:path";
import type { TestContext } from "node:test";
import { sh } from "../../providers/formats/text/quote.ts";
import { type FakeHostResult, FakeShellHost, findTool } from "./fake-host.ts";
import { machineTool } from "./machine-tool.ts";

/** Returns the absolute path of this machine's own version of a program, because the host's PATH is private. */
export const fixtureTool = (name: string): string =>
  isAbsolute(machineTool(name)) ? machineTool(name) : (findTool(name) ?? name);

/** The host has the addresses that end in 5 and 6. Those that end in 7, 11 and 12 are on the other end of its link. */
const setupScript = (): string => sh`ip=${fixtureTool("ip")}
mount -t tmpfs none /run; mkdir /run/etc /run/work
mount -t overlay -o lowerdir=/etc,upperdir=/run/etc,workdir=/run/work none /etc
rm -rf /etc/hosts /etc/resolv.conf /etc/nsswitch.conf /etc/host.conf /etc/origin /etc/haproxy
echo 'hosts: files' >/etc/nsswitch.conf; echo 'multi on' >/etc/host.conf; echo '127.0.0.1 localhost' >/etc/hosts
$ip netns add others; $ip link add eth0 type veth peer name eth0 netns others
for n in 5 6; do echo "address add 192.0.2.$n/24 dev eth0"; echo "address add fd00::$n/64 dev eth0 nodad"; done | $ip -b -
for n in 7 11 12; do echo "address add 192.0.2.$n/24 dev eth0"; echo "address add fd00::$n/64 dev eth0 nodad"; done | $ip -n others -b -
for link in lo eth0; do $ip link set $link up; $ip -n others link set $link up; done
echo ready; read -r _`;

/** Answers each path as the file `answers` says, or with 404. Prints a line when all its sockets listen. */
const apiProgram = `const [folder, ...endpoints] = process.argv.slice(1);
const read = (name) => fs.readFileSync(folder + "/" + name, "utf8");
const answer = ({ url }, response) => {
  const [status, body] = JSON.parse(read("answers"))[url] ?? [404, "not found"];
  response.writeHead(status).end(body);
};
Promise.all(endpoints.map((endpoint) => {
  const [, host, port] = /^\\[?(.*?)\\]?:(\\d+)$/.exec(endpoint);
  return events.once(https.createServer({ key: read("api.pem"), cert: read("api.pem") }, answer).listen(port, host), "listening");
})).then(() => console.log("listening"));`;

let keyAndCertificate: string | undefined;
const createCertificate = (): string =>
  execFileSync(
    fixtureTool("openssl"),
    "req -x509 -subj /CN=api -days 2 -nodes -newkey ec -pkeyopt ec_paramgen_curve:P-256 -keyout -".split(" "),
    { encoding: "utf8", stdio: "pipe" },
  );

export type ApiAnswers = Readonly<Record<string, readonly [status: number, body: string]>>;

export class PrivateHost extends FakeShellHost {
  /** Process 1 of the host. It exits when its input closes, and the kernel then kills the others. */
  readonly #init: ChildProcessWithoutNullStreams = spawn(fixtureTool("unshare"), [
    ...["--net", "--mount", "--pid", "--fork", "--mount-proc", "--kill-child"],
    ...["bash", "-ec", setupScript()],
  ]);

  /** Starts a host that lasts until the end of the test. @param extraTools real tools to add to its PATH */
  static async start(t: TestContext, extraTools: readonly string[] = []): Promise<PrivateHost> {
    const host = new PrivateHost("bash ps pgrep ss ip curl getent mkdir mkfifo dirname".split(" ").concat(extraTools));
    const init = host.#init;
    const closed = once(init, "close");
    t.after(async () => {
      init.stdin.end();
      await closed;
      host.remove();
    });
    let errors = "";
    init.stderr.on("data", (text: Buffer) => (errors += text.toString()));
    const isReady = await Promise.race([once(init.stdout, "data").then(() => true), closed.then(() => false)]);
    assert.ok(isReady, `could not create the namespaces: ${errors}`);
    return host;
  }

  /** Returns a command that runs the script on this host. */
  command(script: string): string {
    const at = `/proc/${this.#init.pid}/ns`;
    const namespaces = [`--net=${at}/net`, `--mount=${at}/mnt`, `--pid=${at}/pid_for_children`];
    return sh`exec ${fixtureTool("nsenter")} ${namespaces} sh -c ${script}`;
  }

  override run(script: string): Promise<FakeHostResult> {
    return super.run(this.command(script), "sh");
  }

  /** Runs a script that must succeed without any error message, and returns its output. */
  async output(script: string): Promise<string> {
    const { code, stdout, stderr } = await this.run(script);
    assert.deepEqual({ code, stderr }, { code: 0, stderr: "" }, `${code}: ${stdout}${stderr}`);
    return stdout;
  }

  /** Writes a file that only this host sees. The path must be below /etc or /run. */
  async write(path: string, text: string): Promise<void> {
    await this.output(sh`mkdir -p "$(dirname ${path})" && printf %s ${text} >${path}`);
  }

  /** Starts a command in the background, and waits for its first line. Returns its process ID on this host. */
  async background(command: string): Promise<number> {
    const script = `mkfifo /run/up.$$; ${command} >/run/up.$$ 2>&1 & read -r line </run/up.$$ && echo "$! $line"`;
    const [pid = "", ...line] = (await this.output(script)).trim().split(" ");
    assert.equal(line.join(" "), "listening");
    return Number(pid);
  }

  /** Starts a ready API server on each `address:port`, on this host or at the other end of its link. */
  startApi(where: "here" | "elsewhere", ...endpoints: string[]): Promise<number> {
    this.file("api.pem", (keyAndCertificate ??= createCertificate()));
    this.apiAnswers({ "/healthz/ready": [200, "ok"] });
    const enter = where === "here" ? [] : [fixtureTool("nsenter"), "--net=/run/netns/others"];
    return this.background(sh`${[...enter, process.execPath, "-e", apiProgram, this.folder, ...endpoints]}`);
  }

  apiAnswers(answers: ApiAnswers): void {
    this.file("answers", JSON.stringify(answers));
  }
}
