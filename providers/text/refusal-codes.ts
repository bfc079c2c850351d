/** Why something is refused: a code for each reason, in the order of `docs/refusals.md`. */
export type RefusalCode =
  | ReachingCode
  | EtcdCode
  | MasterListCode
  | LeavingAskedCode
  | LoadBalancerCode
  | DrainCode
  | LeavingNodeCode
  | AuthorityCode
  | InventoryCode
  | BackupCode
  | EditedFileCode
  | RunCode;

/** Reaching the hosts, and whether they are those that are meant. */
type ReachingCode =
  | "nobody-answers"
  | "host-unreachable"
  | "leaving-unreachable"
  | "known-hosts"
  | "private-key"
  | "ssh-config"
  | "address-of-another"
  | "address-unknown"
  | "one-machine"
  | "addresses-mixed-up"
  | "machine-changed"
  | "node-ambiguous"
  | "node-name-unlearnt"
  | "clock-wrong"
  /** Told by another refusal, in its words. */
  | "unanswered"
  /** What a program on a host printed. */
  | "answer-not-understood";

type EtcdCode =
  | "quorum-lost"
  | "quorum-lost-by-removal"
  | "below-three-masters"
  | "even-members"
  | "last-member"
  | "better-order"
  | "removal-unsafe"
  | "member-kept"
  | "second-member"
  | "join-not-alone"
  | "join-unsafe"
  | "join-no-manifest"
  | "join-distrusted"
  | "join-unfinished"
  | "member-ill"
  | "member-silent"
  | "member-unstarted"
  | "member-undeclared"
  | "member-missing"
  | "member-ambiguous"
  | "member-named-twice"
  | "member-alarm"
  | "member-changed"
  | "members-disagree"
  | "survivor-ill"
  | "survivor-unstarted"
  | "survivor-learner"
  | "survivor-behind"
  | "etcd-alarm"
  | "etcd-down"
  | "etcd-leaves-whole"
  | "etcd-undeclared"
  | "versions-differ"
  | "data-differs"
  | "survey-unanswered"
  | "etcd-certificate-ends"
  | "api-certificate-ends"
  | "cluster-unanswered"
  | "manifest-invalid"
  | "manifest-names-others";

type MasterListCode =
  | "master-renamed"
  | "master-moved"
  | "master-replaced"
  | "master-again"
  | "declared-again"
  | "return-not-alone"
  | "return-unreachable"
  | "return-other-machine"
  | "return-incomplete"
  | "return-outdated"
  | "return-occupied"
  | "return-no-credentials"
  | "return-no-archive"
  | "return-not-installed"
  | "return-still-alive"
  | "return-firewall"
  | "machine-empty"
  | "state-old"
  | "taken-from-declared"
  | "address-changed"
  | "node-missing"
  | "endpoint-missing"
  | "master-undeclared"
  | "undeclared-working"
  | "undeclared-unreachable"
  | "undeclared-unclear"
  | "scale-up-unfinished"
  | "retirement-unplanned"
  | "api-not-ready"
  | "master-config-missing"
  | "etcd-conf-missing";

/** Who still asks a leaving master. */
type LeavingAskedCode = "oc-asks-leaving" | "controllers-ask-leaving" | "kubelet-asks-leaving";

type LoadBalancerCode =
  | "balancer-unreachable"
  | "balancer-forgotten"
  | "balancer-stopped"
  | "not-haproxy"
  | "haproxy-unread"
  | "haproxy-invalid"
  | "api-not-through"
  | "api-port-wrong"
  | "server-down"
  | "server-line-needed"
  | "server-line-missing"
  | "server-line-incomplete"
  | "pool-emptied"
  | "pool-disabled"
  | "server-referred-to"
  | "server-numbered"
  | "other-route"
  | "line-conditional"
  | "line-continued"
  | "quote-open"
  | "server-misnamed"
  | "server-named-twice"
  | "server-address-hidden"
  | "server-name-shared"
  | "server-name-unresolved";

type DrainCode =
  | "drain-blocked"
  | "drain-blocked-for-ever"
  | "jobs-repeated"
  | "budgets-unanswered"
  | "labels-unseen"
  | "replicas-stored"
  | "volumes-unanswered"
  | "node-service-stopped"
  | "bare-pods"
  | "local-data";

/** Nodes that leave. */
type LeavingNodeCode =
  | "node-unlearnt"
  | "node-replaced"
  | "node-not-alone"
  | "nodes-too-many"
  | "node-runs-etcd"
  | "pool-unserved"
  | "room-unanswered"
  | "no-host-left";

/** Certificate authorities. */
type AuthorityCode =
  | "authority-lost"
  | "archive-encrypted"
  | "authority-doubled"
  | "authority-distrusted"
  | "authority-torn"
  | "authority-serial"
  | "authority-uncopied"
  | "authority-kept"
  | "openssl-missing";

type InventoryCode =
  | "inventory-unread"
  | "inventory-line"
  | "inventory-encrypted"
  | "inventory-plugin"
  /** A line that is understood, and that a host cannot be taken out of. */
  | "inventory-line-fixed"
  | "master-not-listed"
  | "group-undeclared"
  | "group-cycle"
  | "group-shared"
  | "group-priority"
  | "host-named-as-group"
  | "host-address-shared"
  | "first-in-other-file"
  | "first-in-other-group"
  | "first-shares-lines"
  | "edit-changes-others"
  | "ansible-disagrees"
  | "inventory-uncommitted"
  | "stray-files"
  | "ansible-cfg";

/** Backups, room for them, and the record. */
type BackupCode =
  | "no-room"
  | "backup-encrypt"
  | "backup-identity"
  | "backup-altered"
  | "backup-misnamed"
  | "no-backup"
  | "backup-foreign"
  | "backup-authority"
  | "drill-failed"
  | "drill-impossible"
  | "snapshot-unsafe"
  | "restore-unsafe"
  | "record-unwritable";

/** Other files that are edited. */
type EditedFileCode =
  | "file-unreadable"
  | "file-changed"
  | "encoding"
  /** Lines that were taken out have no place any more. */
  | "no-way-back"
  | "assignment-not-plain"
  | "last-initial-member"
  | "initial-member-elsewhere"
  | "initial-member-invalid"
  | "last-endpoint"
  | "last-url"
  | "url-invalid"
  | "url-not-plain"
  | "url-anchored"
  | "urls-not-listed"
  | "urls-beside-others"
  | "urls-with-comments"
  | "master-count-impossible"
  | "master-count-no-number"
  | "key-not-mapping"
  | "key-twice"
  | "key-merged"
  | "key-aliased"
  | "yaml-invalid"
  | "yaml-several"
  | "yaml-no-mapping";

/** A run, its configuration, and the commands. */
type RunCode =
  | "settings"
  | "usage"
  | "change-refused"
  | "not-approved"
  | "run-partial"
  | "lock-held"
  | "command-unsafe"
  | "credentials-kept"
  | "fault-injection"
  | "release";
