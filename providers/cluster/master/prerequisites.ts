/** What a new machine must have before it becomes a master: packages and images. Nothing of it is installed here. */
import { sh } from "../../formats/text/quote.ts";
import { Refusal } from "../../formats/text/refusal.ts";
import { partLines, partWord } from "../host/facts.ts";
import { parseFramedOutput, withFramedOutput } from "../host/framed-output.ts";
import { type ImageTool, imageShell, isImageName } from "./images.ts";

export interface MachineLacks {
  /** The commands that bring what it needs. */
  readonly packages: string | undefined;
  readonly images: readonly string[];
  /** Missing images that are pulled by their tag, since no remaining master knows a digest. */
  readonly withoutDigest?: readonly string[];
  /** Names of the other packages that the old machine had. */
  readonly otherPackages: readonly string[];
}

interface MissingSoftware extends Pick<MachineLacks, "packages" | "otherPackages"> {
  readonly tool: ImageTool;
  /** Names, not commands. */
  readonly images: readonly string[];
}

/** These must have the version of the old machine. */
const ofOpenShift = /^(?:atomic-openshift|origin)(?:-(?:clients|hyperkube|node|sdn-ovs))?$/;
/** What node, network and volumes call, in any version. */
const calledPackages = new Set([
  ...["docker", "cri-o", "cri-tools", "containerd", "conntrack", "conntrack-tools", "dnsmasq", "flannel"],
  ...["iptables-services", "ceph-common", "glusterfs-fuse", "iscsi-initiator-utils", "nfs-utils"],
  ...["device-mapper-multipath", "tuned"],
]);

/**
 * Lists the packages as a backup does, and the images that are there. Reads only.
 * @param pod the kubelet's image for pod sandboxes; CRI-O ignores it, and uses the one in its own configuration
 */
export const machineProbe = (images: readonly string[], pod = ""): string =>
  withFramedOutput(`rpms=$(rpm -qa 2>/dev/null)
if [ -n "$rpms" ]; then value packages "$rpms"; else part packages dpkg-query -W; fi
${imageShell}
${sh`sandbox=${pod}; set -- ${images}`}
[ $runtime = docker ] || sandbox=$(sed -n 's/^ *pause_image *= *"\\(.*\\)".*/\\1/p' /etc/crio/crio.conf 2>/dev/null | tail -n 1)
value runtime $runtime; value sandbox "$sandbox"
there() { for image; do [ -z "$image" ] || ! inspect "$image" >/dev/null 2>&1 || echo "$image"; done; }
part images there "$@" "$sandbox"`);

interface InstalledPackage {
  readonly name: string;
  /** As the installer takes it in this very version. */
  readonly exact: string;
  readonly installer: "yum" | "apt-get";
}

/** Lines of `rpm -qa` or `dpkg-query -W`; other lines are left out. */
const packagesIn = (lines: readonly string[]): InstalledPackage[] =>
  lines.flatMap((line): InstalledPackage[] => {
    const [, deb, version = ""] = /^(\w[\w+.-]{0,200})(?::\w+)?\t([\w+.:~-]{1,200})\s*$/.exec(line) ?? [];
    if (deb !== undefined) return [{ name: deb, exact: `${deb}=${version}`, installer: "apt-get" }];
    const [exact = ""] = /^\w[\w+.~^-]{0,400}(?=\s*$)/.exec(line) ?? [];
    const name = exact.split("-").slice(0, -2).join("-");
    return name === "" ? [] : [{ name, exact, installer: "yum" }];
  });

/**
 * @param listed packages.txt of the archive
 * @throws Refusal when the answer to `machineProbe` is not whole
 */
export function parseMissing(stdout: string, listed: string, images: readonly string[]): MissingSoftware {
  const parts = parseFramedOutput(stdout);
  if (!parts.has("images")) throw new Refusal("answer-not-understood", "it did not list its packages and images");
  const there = new Set(packagesIn(partLines(parts.get("packages"))).flatMap(({ name, exact }) => [name, exact]));
  const wanted = ({ name, exact }: InstalledPackage): string => (ofOpenShift.test(name) ? exact : name);
  const missing = packagesIn(listed.split("\n")).filter((entry) => !there.has(wanted(entry)));
  const isNeeded = ({ name }: InstalledPackage): boolean => ofOpenShift.test(name) || calledPackages.has(name);
  const needed = missing.filter(isNeeded);
  const sandbox = partLines(parts.get("sandbox")).filter(isImageName).slice(0, 1);
  return {
    packages: needed[0] && sh`${needed[0].installer} install ${[...new Set(needed.map(wanted))]}`,
    tool: partWord(parts.get("runtime")) === "crictl" ? "crictl" : "docker",
    images: [...new Set([...images, ...sandbox])].filter((image) => !partLines(parts.get("images")).includes(image)),
    otherPackages: [...new Set(missing.filter((entry) => !isNeeded(entry)).map(({ name }) => name))],
  };
}
