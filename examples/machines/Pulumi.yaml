name: machines
description: The machines of an OpenShift 3.11 cluster, and its control plane
runtime: nodejs
options:
  refresh: always # Every preview and update starts by reading the current state of the hosts.
