/** What the first five lines of `doctor` must say about each sickness of master-1: its cause, and the next command. */
import assert from "node:assert/strict";
import type { Sickness } from "../../simulator/model/sicknesses.ts";

const hungRuntime = /container runtime on master-1\S+ does not respond.*`systemctl status docker/;

const openings: Record<Sickness | "lost quorum", RegExp> = {
  "commands-fail": /master-1\S+ accepts a login, but its commands fail\. .*`ssh \S+`.*password has expired/,
  "kubelet-stopped": /node service is not running on master-1.*`systemctl start origin-node`/,
  "kubelet-crashing": /node service on master-1\S+ is crash-looping.*`journalctl -u origin-node`/,
  "dockerd-hung": hungRuntime,
  "containerd-hung": hungRuntime,
  "disk-full": /disk of master-1\S+ has no free space.*`df -h`/,
  "disk-read-only": /files on master-1\S+ are read-only.*`dmesg`/,
  "etcd-damaged": /etcd on master-1\S+ does not start.*damaged.*`master-logs etcd etcd`/,
  "etcd-nospace": /^etcd accepts no writes: the database on .*master-1.* NOSPACE.* defrag`/,
  "api-down": /API server on master-1\S+ is not ready.*`master-logs api api`/,
  "etcd-cert-expired": /etcd certificates of master-1\S+ have expired.*openshift-etcd\/redeploy-certificates/,
  "mount-hung": /mount on master-1\S+ does not respond.*`umount -f -l /,
  "stray-manifest": /master-1\S+ has a second manifest.*`mv -bf \S+apiserver\.yaml\.bak/,
  partitioned: /master-1\S+ cannot reach any etcd member.*`iptables -S`/,
  "lost quorum": /^etcd has lost its quorum: 1 of 3 members is left\. First start .* do not answer: master-/,
};

export function assertDiagnosed(page: string, situation: keyof typeof openings): void {
  const lines = page
    .replace(/^Stack \S+: /, "")
    .trimEnd()
    .split("\n");
  assert.match(lines.slice(0, 5).join(" ").replaceAll(/ +/g, " "), openings[situation], page);
  // Starting the machines comes first. With a stack's options, the command after that needs a line of its own.
  if (situation === "lost quorum") assert.match(lines.slice(0, 6).join(" "), /Run +`[^`]*recover\b[^`]*`/, page);
  assert.ok(lines.length <= 40, page);
  assert.doesNotMatch(page, /^Other problems/m);
}
