/** Tests which images a new machine needs, and the commands that pull them. */
import assert from "node:assert/strict";
import { it } from "node:test";
import { collectPrerequisites } from "../../../providers/backup/new-machine/collect-prerequisites.ts";
import type { CommandOptions, RemoteHost } from "../../../providers/remote/host/host.ts";
import { rowsPart } from "../../support/oc-output.ts";
import { probeOutput } from "../../support/world.ts";

const digest = `sha256:${"a".repeat(64)}`;
const archived = { packages: "", images: ["r:5000/cp:v3.11"] };

function hostWithOutput(answers: Record<string, string>): RemoteHost {
  const ask = (_script: string, { what }: CommandOptions) =>
    Promise.resolve({ stdout: Object.entries(answers).find(([key]) => what.includes(key))?.[1] ?? "" });
  return { name: "new", ask } as unknown as RemoteHost;
}

const machine = (runtime: string, sandbox: string, images = ""): RemoteHost =>
  hostWithOutput({ packages: probeOutput({ packages: "", runtime, sandbox, images }) });

const daemonSets = "row&name=sdn&image=openshift%2Fnode%3Av3.11\nrow&name=ovs&image=+\nrow&name=other&image=x\nend\n";
const peer = hostWithOutput({
  "listing images": probeOutput({
    sandbox: "row&image=r/pod:v3.11.0\nend\n",
    "openshift-sdn": [daemonSets, 0],
    "openshift-node": rowsPart(),
  }),
  digests: probeOutput({
    0: `mirror/cp@${digest}\nr:5000/cp@${digest}\n`,
    1: `docker.io/openshift/node@${digest}\n`,
    2: "",
  }),
});

it("the images of the static pods, DaemonSets and sandbox are pulled by digest if possible, otherwise by tag", async () => {
  const { lacks, notes } = await collectPrerequisites(
    machine("docker", "r/pod:v3.11.0"),
    [hostWithOutput({}), peer],
    archived,
  );
  assert.deepEqual(lacks.images, [
    `docker pull r:5000/cp@${digest} && docker tag r:5000/cp@${digest} r:5000/cp:v3.11`,
    `docker pull docker.io/openshift/node@${digest} && docker tag docker.io/openshift/node@${digest} openshift/node:v3.11`,
    "docker pull r/pod:v3.11.0",
  ]);
  assert.deepEqual([lacks.withoutDigest, notes], [["r/pod:v3.11.0"], []]);
});

it("CRI-O gets an image by digest through skopeo", async () => {
  const { lacks } = await collectPrerequisites(
    machine("crictl", "r/pause:1", "openshift/node:v3.11\n"),
    [peer],
    archived,
  );
  assert.deepEqual(lacks.images, [
    `skopeo copy docker://r:5000/cp@${digest} containers-storage:r:5000/cp:v3.11`,
    "crictl pull r/pause:1",
  ]);
});

it("adds a note if no master lists its images", async () => {
  const { lacks, notes } = await collectPrerequisites(
    machine("docker", "", "r:5000/cp:v3.11\n"),
    [hostWithOutput({})],
    archived,
  );
  assert.deepEqual(
    [lacks.images, notes],
    [
      [],
      [
        "Make sure that new has, or can pull, the container images that every node needs (such as ose-pod and ose-node). This run could not get the list of these images from another master. Cause: Listing images on new failed: the host's response was empty or cut off.",
      ],
    ],
  );
});
