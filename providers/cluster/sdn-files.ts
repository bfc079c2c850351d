/** State of OpenShift SDN that is valid only while its pods run. openshift-ansible deletes it at each boot. */

/** The `sdn` pod deletes this file when it starts, and writes it once the network works. */
export const sdnCniFile = "/etc/cni/net.d/80-openshift-network.conf";

export const sdnStateFiles: readonly string[] = [sdnCniFile, "/etc/origin/openvswitch/conf.db"];
