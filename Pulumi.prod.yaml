# yaml-language-server: $schema=./docs/reference/stack.schema.json
# An example to copy: a cluster with four masters. To retire a master, delete its entry and run:
#   npm run pulumi -- -s prod preview --diff    shows what will happen on every host, without changing anything
#   npm run pulumi -- -s prod up                applies the change
config:
  # How to connect to the hosts over SSH. Host keys are always verified.
  openshift-masters:ssh:
    user: root # or an unprivileged user, with `become: true` (sudo -n)
    become: false
    privateKeyPath: ~/.ssh/id_ed25519 # or `agent: true`. If the key has a passphrase, store it as a secret:
    # npm run pulumi -- -s prod config set --secret --path ssh.sshPassphrase
    knownHosts: ~/.ssh/known_hosts
    port: 22
    # bastion: { host: bastion.example.com, user: ops }

  # Use the same names as in the Ansible inventory. To remove only a master's etcd member, add `etcd: false` to its entry.
  openshift-masters:masters:
    master-0.example.com: { address: 192.168.55.8 }
    master-1.example.com: { address: 192.168.55.12 }
    master-2.example.com: { address: 192.168.55.13 }
    master-3.example.com: { address: 192.168.55.21 }

  # The load balancers in front of the masters, if there are any.
  openshift-masters:loadBalancers:
    lb-0.example.com: { address: 192.168.55.5, config: /etc/haproxy/haproxy.cfg, service: haproxy }
    lb-1.example.com: { address: 192.168.55.6, config: /etc/haproxy/haproxy.cfg, service: haproxy }
    # For a load balancer other than haproxy, provide your own commands (docs/load-balancers.md#another-load-balancer):
    # f5: { kind: command, set: ./f5.sh set, verify: ./f5.sh verify, environment: { F5_POOL: openshift-api } }

  # The other hosts of the cluster. They are listed because flannel's configuration on each has the masters' addresses.
  openshift-masters:nodes:
    node-0.example.com: { address: 192.168.55.31 }

  # To drain and retire a node when you delete its entry above (docs/retire.md#retire-nodes):
  # openshift-masters:retireNodes: true

  # The Ansible inventory: a file or folder on this machine, or `{}` for Ansible's default inventory on this machine.
  # For an inventory on another host, use { host: admin.example.com, address: 192.168.55.2, path: /etc/ansible/hosts }.
  # `commit: true` commits the edit if the inventory is in git. `moveHostVars: true` moves a retired host's host_vars aside.
  openshift-masters:inventory: { path: ./hosts }

  openshift-masters:backup:
    directory: /backup # on each master
    archive: ./backups # the folder on this machine that holds a copy of each backup
    keep: 7 # how many complete, verified backup sets to keep per host, in both places
    stamp: "2026-11-23" # change this value to make the next run take a new backup set
    # encrypt: ./backup.pub # an age public key, used to encrypt the copies on this machine
    # drill: true # test-boot each backup set on this machine before any change (docs/back-up.md)
    # rehearsal: { host: etcd.example.com, address: 192.168.55.40 } # test-restore snapshots on this host instead of locally

  # The drain timeout in seconds, and what to do if a drain is blocked: `leave` keeps the master out of the load
  # balancers, and `put-back` adds it again (docs/dependents.md#blocked-drains):
  # openshift-masters:drain: { timeout: 300, blocked: leave }

  # How many nodes have their flannel configuration updated at the same time:
  # openshift-masters:flannel: { atOnce: 10 }

  # If true, a removed etcd member's data is renamed to member.removed-<run> on its host. The data is never deleted:
  # openshift-masters:etcd: { purge: false }

  # To delete retired hosts from /etc/hosts on all hosts in this file (docs/finish-a-retirement.md):
  # openshift-masters:etcHosts: clean

  # The risks that you accept, such as [below-three-masters, even-members]. A preview lists those that a change needs.
  openshift-masters:acknowledge: []
