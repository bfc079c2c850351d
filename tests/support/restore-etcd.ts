/** Runs examples/restore-etcd.sh against masters that are folders. Its ssh is a fake that runs the command here. */
import { spawnSync } from "node:child_process";
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { sha256Hex } from "../../providers/formats/text/sha256.ts";
import { FakeShellHost, findTool } from "./fake-host.ts";

export const restoreEtcdScript = join(import.meta.dirname, "../../examples/restore-etcd.sh");

/** The body of the fake ssh. It moves a master's paths to `$HERE/<host>`, which it exports as `$ROOT`. */
export const fakeSsh = String.raw`while [ "$1" != -- ]; do echo "$1" >>"$HERE/ssh-options"; shift; done
export ROOT="$HERE/$2"
[ -d "$ROOT" ] || { echo "ssh: connect to host $2: No route to host" >&2; exit 255; }
exec bash -c "$(printf %s "$3" | sed -E "s#/(etc/etcd|etc/origin|root/etcd-rebuild|proc/)#$ROOT&#g")"`;

/** The control plane listens while its manifest is there. etcd's answers are files in `$HERE`. */
const fakes = {
  ssh: fakeSsh,
  id: "echo 0",
  sync: ":",
  etcd: ":",
  curl: 'echo "$*" >>"$ROOT/curl"; [ ! -e "$ROOT/etc/origin/node/pods/apiserver.yaml" ] || echo ok',
  df: "echo; echo disk 0 0 9000000",
  ss: '[ ! -e "$ROOT/etc/origin/node/pods/etcd.yaml" ] || echo "LISTEN *:2379 *:*"',
  flock: '[ "$1" != -n ]',
  systemctl: `case $* in
  *restart*) echo "$*" >>"$ROOT/restarted" ;;
  *--quiet*atomic*) exit 3 ;;
  *) echo active ;; esac`,
  // Each reading of the clock is 100 s later, so a wait gives up after a few tries.
  date: 'echo $(($(cat "$HERE/clock") + 100)) >"$HERE/clock"; cat "$HERE/clock"',
  sleep: ":",
  etcdctl: `[ -z "$ETCDCTL_ENDPOINTS" ] || exit 1
[ ! -e "$ROOT/fault" ] || . "$ROOT/fault"
name=\${ROOT##*/}
case $* in
  "snapshot restore"*) mkdir -p "$5/member/snap" "$5/member/wal" && cp "$3" "$5/member/snap/db"
    echo "1, started, $name, https://$name:2380, https://$name:2379" >"$HERE/members" ;;
  *" status "*) echo '{"revision":7}' ;;
  *"member list") cat "$HERE/members" ;;
  *"member add"*) echo "2, started, $name, https://$name:2380, " >>"$HERE/members"
    mkdir -p "$ROOT/data/member/snap" && echo joined >"$ROOT/data/member/snap/db"
    [ ! -e "$ROOT/lose-answer" ] ;;
esac`,
};

const realTools = "bash wc sha256sum mkdir rmdir cp touch chown dirname tar gzip diff".split(" ");

export class FakeMasters extends FakeShellHost {
  readonly #names: readonly string[];
  /** Its name has characters that a shell would interpret. */
  readonly snapshot = "it's a $(snapshot) *.db";

  constructor(names: readonly string[]) {
    super(realTools);
    this.#names = names;
    for (const [name, script] of Object.entries(fakes)) this.fake(name, script);
    this.file("clock", "0");
    this.file(this.snapshot, "saved");
    this.file(`${this.snapshot}.json`, JSON.stringify({ sha256: sha256Hex("saved") }, null, 2));
    for (const name of names) this.#addMaster(name);
  }

  #addMaster(name: string): void {
    const files = {
      "root/.profile": "",
      "data/member/snap/db": "original",
      "etc/etcd/ca.crt": "ca",
      "etc/etcd/peer.crt": "certificate",
      "etc/etcd/peer.key": "key",
      "etc/etcd/etcd.conf": `ETCD_NAME=${name}
ETCD_DATA_DIR=${this.at(name, "data")}/
ETCD_INITIAL_ADVERTISE_PEER_URLS=https://${name}:2380
ETCD_ADVERTISE_CLIENT_URLS=https://${name}:2379
ETCD_INITIAL_CLUSTER=old
export ETCD_FORCE_NEW_CLUSTER=true
`,
      "etc/origin/master/master-config.yaml": `dnsConfig:\n  bindAddress: 0.0.0.0:8053
etcdClientInfo:\n  urls:\n${this.#names.map((each) => `  - https://${each}:2379\n`).join("")}servingInfo:\n  bindAddress: 0.0.0.0:443\n`,
      "etc/origin/node/pods/apiserver.yaml": "name: master-api\n",
      "etc/origin/node/pods/controller.yaml": "name: master-controllers\n",
      "etc/origin/node/pods/etcd.yaml": `name: master-etcd\npath: ${this.at(name, "data")}\n`,
    };
    for (const [path, text] of Object.entries(files)) this.file(`${name}/${path}`, text);
  }

  list(folder: string, pattern = /./): string[] {
    return readdirSync(this.at(folder)).filter((name) => pattern.test(name));
  }

  /** Runs the script with the snapshot, and types `answer` at its prompt. */
  restore({ args = this.#names, answer = "restore" }: { args?: readonly string[]; answer?: string } = {}) {
    const command = [restoreEtcdScript, "--snapshot", this.snapshot, ...args];
    const { status, stdout, stderr } = spawnSync(findTool("sh") ?? "sh", command, {
      cwd: this.folder,
      env: { PATH: this.at("bin"), HERE: this.folder, ETCDCTL_ENDPOINTS: "from a profile" },
      input: `${answer}\n`,
      encoding: "utf8",
      timeout: 120_000,
    });
    return { code: status, output: stdout + stderr };
  }
}
