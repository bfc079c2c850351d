/** Finds the packages and images that a new machine needs before it can become a master. Nothing is installed here. */
import { sh } from "../../formats/text/quote.ts";
import { withFramedOutput } from "../host/framed-output.ts";
import { parseFramedOutput } from "../host/sections.ts";
import { type ImageTool, inspectImageShell, isImageName } from "./images.ts";

export interface MissingPrerequisites {
  /** The command that installs the missing packages, if any. `images` has the commands that pull the missing images. */
  readonly packages: string | undefined;
  readonly images: readonly string[];
  /** The missing images that are pulled by tag, because no remaining master knows their digest. */
  readonly withoutDigest?: readonly string[];
  /** The packages that the old machine had and the new one lacks, but that OpenShift does not require. */
  readonly optionalMissing: readonly string[];
}

interface MissingSoftware extends Pick<MissingPrerequisites, "packages" | "optionalMissing"> {
  readonly tool: ImageTool;
  /** The names of the missing images. */
  readonly images: readonly string[];
}

/** Matches OpenShift's own packages, which must have the same version as on the old machine. */
const openShiftPackagePattern = /^(?:atomic-openshift|origin)(?:-(?:clients|hyperkube|node|sdn-ovs))?$/;
/** Each package has a command of the same name, which keeps `yum update` from upgrading OpenShift or docker. */
export const excluders = ["atomic-openshift", "origin"].flatMap((name) => [
  `${name}-excluder`,
  `${name}-docker-excluder`,
]);
/** Packages that the node, its network and its volumes need, in any version. */
const requiredPackages = new Set([
  ...["docker", "cri-o", "cri-tools", "containerd", "conntrack", "conntrack-tools", "dnsmasq", "flannel"],
  ...["iptables-services", "ceph-common", "glusterfs-fuse", "iscsi-initiator-utils", "nfs-utils"],
  ...["device-mapper-multipath", "tuned"],
  ...excluders,
]);

/**
 * Lists the installed packages, in the format of a backup's packages.txt, and which of `images` the host has.
 * @param sandboxImage the kubelet's pod sandbox image; CRI-O ignores it, and uses the one in its own configuration
 */
export const prerequisitesProbe = (images: readonly string[], sandboxImage = ""): string =>
  withFramedOutput(`packages() { rpms=$(! command -v rpm >/dev/null || rpm -qa) || return
  if [ -n "$rpms" ]; then printf '%s\\n' "$rpms"; else dpkg-query -W; fi; }
checked packages packages
${inspectImageShell}
${sh`sandbox=${sandboxImage}; set -- ${images}`}
[ $runtime = docker ] || sandbox=$(if_present sed -n 's/^ *pause_image *= *"\\(.*\\)".*/\\1/p' /etc/crio/crio.conf | tail -n 1)
value runtime $runtime; value sandbox "$sandbox"
there() { for image; do [ -z "$image" ] || ! inspect "$image" >/dev/null || echo "$image"; done; }
part images there "$@" "$sandbox"`);

interface InstalledPackage {
  readonly name: string;
  /** The package name with its version, in the form that yum or apt-get accepts. */
  readonly versionedName: string;
  readonly installer: "yum" | "apt-get";
}

/** Parses the output of `rpm -qa` or `dpkg-query -W`. Other lines are ignored. */
const parsePackages = (lines: readonly string[]): InstalledPackage[] =>
  lines.flatMap((line): InstalledPackage[] => {
    const [, debName, version = ""] = /^(\w[\w+.-]{0,200})(?::\w+)?\t([\w+.:~-]{1,200})\s*$/.exec(line) ?? [];
    if (debName !== undefined) return [{ name: debName, versionedName: `${debName}=${version}`, installer: "apt-get" }];
    const [versionedName = ""] = /^\w[\w+.~^-]{0,400}(?=\s*$)/.exec(line) ?? [];
    const name = versionedName.split("-").slice(0, -2).join("-");
    return name === "" ? [] : [{ name, versionedName, installer: "yum" }];
  });

/** Lists the packages of `packageList` (packages.txt) and the images that the host lacks. @throws QueryFailed */
export function parseMissingSoftware(stdout: string, packageList: string, images: readonly string[]): MissingSoftware {
  const parts = parseFramedOutput(stdout);
  const installedNames = new Set(
    parsePackages(parts.lines("packages")).flatMap(({ name, versionedName }) => [name, versionedName]),
  );
  const nameToInstall = ({ name, versionedName }: InstalledPackage): string =>
    openShiftPackagePattern.test(name) ? versionedName : name;
  const missingPackages = parsePackages(packageList.split("\n")).filter(
    (entry) => !installedNames.has(nameToInstall(entry)),
  );
  const isNeeded = ({ name }: InstalledPackage): boolean =>
    openShiftPackagePattern.test(name) || requiredPackages.has(name);
  const neededPackages = missingPackages.filter(isNeeded);
  const sandbox = parts.lines("sandbox").filter(isImageName).slice(0, 1);
  return {
    packages:
      neededPackages[0] &&
      sh`${neededPackages[0].installer} install ${[...new Set(neededPackages.map(nameToInstall))]}`,
    tool: parts.trimmed("runtime") === "crictl" ? "crictl" : "docker",
    images: [...new Set([...images, ...sandbox])].filter((image) => !parts.lines("images").includes(image)),
    optionalMissing: [...new Set(missingPackages.filter((entry) => !isNeeded(entry)).map(({ name }) => name))],
  };
}
