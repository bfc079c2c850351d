# An example to copy: the vendor's cluster of four masters. Deleting the line of a master retires it:
#   npm run pulumi -- -s prod preview --diff    shows what will happen on every host and touches nothing
#   npm run pulumi -- -s prod up                does it
config:
  # How the hosts are reached. Host keys are always verified.
  openshift-masters:ssh:
    user: root # or an unprivileged user, with `become: true` (sudo -n)
    become: false
    privateKeyPath: ~/.ssh/id_ed25519 # or `agent: true`; a passphrase is a secret:
    # npm run pulumi -- -s prod config set --secret --path ssh.sshPassphrase
    knownHosts: ~/.ssh/known_hosts
    port: 22
    # bastion: { host: bastion.example.com, user: ops }

  # The names are those of the Ansible inventory. `etcd: false` in a line takes only that master's member out of etcd.
  openshift-masters:masters:
    master-0.example.com: { address: 192.168.55.8 }
    master-1.example.com: { address: 192.168.55.12 }
    master-2.example.com: { address: 192.168.55.13 }
    master-3.example.com: { address: 192.168.55.21 }

  # None, one or several.
  openshift-masters:loadBalancers:
    lb-0.example.com: { address: 192.168.55.5, config: /etc/haproxy/haproxy.cfg, service: haproxy }
    lb-1.example.com: { address: 192.168.55.6, config: /etc/haproxy/haproxy.cfg, service: haproxy }
    # any other load balancer, by your own commands (docs/how-to/use-another-load-balancer.md):
    # f5: { kind: command, set: ./f5.sh set, verify: ./f5.sh verify, environment: { F5_POOL: openshift-api } }

  # The other hosts of the cluster: flannel knows the masters by address on every one of them.
  openshift-masters:nodes:
    node-0.example.com: { address: 192.168.55.31 }

  # With this, a line fewer above drains and retires that node (docs/how-to/retire-nodes.md):
  # openshift-masters:retireNodes: true

  # A file or folder on this machine, or { host: admin.example.com, address: 192.168.55.2, path: /etc/ansible/hosts }; {}: the one
  # that Ansible takes on this machine. `commit: true` commits the edit where it is in git; `moveHostVars: true` moves
  # host_vars of a retired host aside.
  openshift-masters:inventory: { path: ./hosts }

  openshift-masters:backup:
    directory: /backup # on each master
    archive: ./backups # on this machine: the off-host copy
    keep: 7 # complete verified sets kept per host, there and here
    stamp: "2026-11-23" # change it and the next `up` takes a fresh set
    # encrypt: ./backup.pub # an age public key: the copies here are encrypted to it
    # drill: true # every set is booted on this machine before anything is changed (docs/how-to/back-up-and-test-backups.md)
    # rehearsal: { host: etcd.example.com, address: 192.168.55.40 } # where a snapshot is restored on trial, if not here

  # Seconds a drain may take, and what becomes of the load balancers when it is blocked, leave or put-back (docs/concepts/drain.md):
  # openshift-masters:drain: { timeout: 300, blocked: leave }

  # Nodes whose flannel is done at the same time:
  # openshift-masters:flannel: { atOnce: 10 }

  # true: etcd's data of a removed member is renamed on its host (member.removed-<run>); false: it stays. It is never deleted:
  # openshift-masters:etcd: { purge: false }

  # Deletes the entries of retired hosts from /etc/hosts on the declared hosts (docs/how-to/finish-a-retirement.md):
  # openshift-masters:etcHosts: clean

  # Risks accepted by name, e.g. [below-three-masters, even-members]; preview names those that a change needs.
  openshift-masters:acknowledge: []
