/** Provides the Kubernetes binaries for the lab's masters, from the fastest source that is available. */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { Failed } from "../tools/command.ts";
import { type CondaPackage, condaTool, installFromConda } from "../tools/conda.ts";
import { downloadRelease } from "../tools/download.ts";
import { firstThatWorks } from "../tools/fallback.ts";
import { setupParts } from "../tools/first-run.ts";
import { goBuild } from "../tools/go-build.ts";
import { withProgress } from "../tools/progress.ts";
import { cacheFolder } from "../tools/requirements.ts";

const kubernetesPrograms = ["kube-apiserver", "kube-controller-manager", "kube-scheduler", "kubectl", "kubelet"];
const version = "1.24.17";

interface KubernetesSource {
  /** The origin, as `lab status` shows it. */
  from: string;
  /** Relative to the cache folder. */
  folder: string;
  /** Undefined if this source is not available on this machine. */
  get: (() => Promise<unknown>) | undefined;
}

/** The sources, in the order in which they are tried. */
const sources = (): readonly KubernetesSource[] => {
  const tool = condaTool();
  const [official, ready] = [`kubernetes-${version}-official`, "kubernetes-1.24.3-conda-forge"];
  return [
    // Releases up to 0.4 cached their downloads and builds in this folder.
    { from: "kept by an earlier release", folder: `kubernetes-${version}`, get: undefined },
    {
      from: "downloaded",
      folder: official,
      get:
        process.arch === "x64"
          ? () =>
              withProgress(`downloading Kubernetes ${version}`, () =>
                downloadRelease(officialRelease, join(cacheFolder(), official)),
              )
          : undefined,
    },
    {
      from: "conda-forge",
      folder: ready,
      get: tool === undefined ? undefined : () => installFromConda(condaPackages, join(cacheFolder(), ready), tool),
    },
    { from: "built here", folder: `kubernetes-${version}-built`, get: buildFromSource },
  ];
};

const isInstalled = ({ folder }: KubernetesSource): boolean =>
  kubernetesPrograms.every((name) => existsSync(join(cacheFolder(), folder, name)));

/** Returns the folder with the binaries and their origin, or undefined if `makeKubernetes` has not run yet. */
export function kubernetes(): { folder: string; from: string } | undefined {
  const found = sources().find(isInstalled);
  return found && { folder: join(cacheFolder(), found.folder), from: found.from };
}

/** Returns the folder with the binaries. Throws Failed if they are not installed. */
export function kubernetesFolder(): string {
  const found = kubernetes();
  if (found === undefined) throw new Failed("Kubernetes is not there yet: npm run lab -- up makes it.");
  return found.folder;
}

/** Installs Kubernetes from the first source that works. If none works, throws the last source's error. */
export async function makeKubernetes(): Promise<void> {
  if (kubernetes() !== undefined) return;
  await firstThatWorks(
    "Kubernetes",
    sources().flatMap(({ get }) => (get === undefined ? [] : [get])),
  );
}

/** The official release. The hash is from CHANGELOG-1.24.md in kubernetes/kubernetes. */
const officialRelease = {
  url: `https://dl.k8s.io/v${version}/kubernetes-server-linux-amd64.tar.gz`,
  checksum: {
    sha512:
      "617aae6612a3eccf39dec4132cfb84cedbb0a39120551b34ff4680b33ad08912ac5d952442d19c1e8679d8a9ab0e77f3e286543f119710f88fab5839cc476e8b",
  },
  files: kubernetesPrograms.map((name) => `kubernetes/server/bin/${name}`),
};

/** The newest Kubernetes 1.24 on conda-forge. */
const condaPackages: readonly CondaPackage[] = [
  {
    name: "kubernetes-server",
    sha256: "f4cdd0e63210d630d5d5e1591039154c4f178c6543edb4d14e904298e3a6294d",
    programs: ["kube-apiserver", "kube-controller-manager", "kube-scheduler"],
  },
  {
    name: "kubernetes-node",
    sha256: "0e76f5b6d9ee2176fea188412091b6366cb4240c6754979cb65271b12fc0cace",
    programs: ["kubelet"],
  },
  {
    name: "kubernetes-client",
    sha256: "6614135bec4d21c1c8749774345b15cda1c3ec8bb0e54eed15880d674e21d067",
    programs: ["kubectl"],
  },
].map((pinned) => ({ ...pinned, version: "1.24.3", build: "h889fc20_0" }));

/** Builds upstream Kubernetes with the module versions pinned in `modules/`, which are known to compile. */
function buildFromSource(): Promise<string> {
  const stamp = ["k8s.io/component-base/version", "k8s.io/client-go/pkg/version"].flatMap((path) =>
    [`gitVersion=v${version}`, "gitMajor=1", "gitMinor=24"].map((value) => `-X ${path}.${value}`),
  );
  return goBuild({
    modules: join(import.meta.dirname, "modules", "kubernetes"),
    into: `kubernetes-${version}-built`,
    programs: kubernetesPrograms.map((name) => ({ name, package: `k8s.io/kubernetes/cmd/${name}` })),
    ldflags: stamp.join(" "),
    diskGiB: setupParts.kubernetes.build.GiB,
  });
}
