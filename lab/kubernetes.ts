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
/** 1.23 is the last Kubernetes whose kubelet runs docker. This is its newest release on conda-forge. */
const version = "1.23.6";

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
  const [official, ready] = [`kubernetes-${version}-official`, `kubernetes-${version}-conda-forge`];
  return [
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

/** The official release. The hash is from CHANGELOG-1.23.md in kubernetes/kubernetes. */
const officialRelease = {
  url: `https://dl.k8s.io/v${version}/kubernetes-server-linux-amd64.tar.gz`,
  checksum: {
    sha512:
      "a33fd6a01b9a10e00fd6cea33c0e621fc96c83ed434564ec3c36d1c2589d5466413b3c2993dacf5d4d40560ea3f99afff03e126b4707f1aa0816324d3595af24",
  },
  files: kubernetesPrograms.map((name) => `kubernetes/server/bin/${name}`),
};

const condaPackages: readonly CondaPackage[] = [
  {
    name: "kubernetes-server",
    sha256: "deaecd2b04e94991ce6a327d77f3de584e75df4266534a2714321ca26c3575aa",
    programs: ["kube-apiserver", "kube-controller-manager", "kube-scheduler"],
  },
  {
    name: "kubernetes-node",
    sha256: "1ff0f058dc3cb67b0db55fdd16e6ce885d744507fbb88f73f5fb67dcff734a39",
    programs: ["kubelet"],
  },
  {
    name: "kubernetes-client",
    sha256: "2c9616bc094e528802c4dd0fd4cd3516a8695c5c2335ed26d1fc6da671fd12c2",
    programs: ["kubectl"],
  },
].map((pinned) => ({ ...pinned, version, build: "h77c71de_0" }));

/** Builds upstream Kubernetes with the module versions pinned in `modules/`, which are known to compile. */
async function buildFromSource(): Promise<void> {
  // The source of 1.23 lacks the generated OpenAPI code. An API server may be one version ahead of the other programs.
  await buildModule("kube-apiserver", "1.24.17", ["kube-apiserver"]);
  await buildModule("kubernetes", version, kubernetesPrograms);
}

function buildModule(module: string, release: string, names: readonly string[]): Promise<string> {
  const values = [`gitVersion=v${release}`, "gitMajor=1", `gitMinor=${release.split(".")[1] ?? ""}`];
  const stamp = ["k8s.io/component-base/version", "k8s.io/client-go/pkg/version"].flatMap((path) =>
    values.map((value) => `-X ${path}.${value}`),
  );
  return goBuild({
    modules: join(import.meta.dirname, "modules", module),
    into: `kubernetes-${version}-built`,
    programs: names.map((name) => ({ name, package: `k8s.io/kubernetes/cmd/${name}` })),
    ldflags: stamp.join(" "),
    diskGiB: setupParts.kubernetes.build.GiB,
  });
}
