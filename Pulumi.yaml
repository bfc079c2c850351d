name: openshift-masters
description: Retire an OpenShift Container Platform 3.11 master by deleting one line of configuration
main: start.mjs
runtime:
  name: nodejs
  options:
    typescript: false # Node strips the types itself
options:
  refresh: always # Every preview and update starts by reading the current state of the hosts.
