name: snapshot
description: Take a verified etcd snapshot before each upgrade
runtime: nodejs
options:
  refresh: always # If the snapshot's file is lost, the next update takes a new one.
