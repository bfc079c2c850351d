/** Pulumi's entry point. It checks the Node version, because an old Node would fail with an error about file extensions. */
import * as pulumi from "@pulumi/pulumi";

const wanted = [22, 18];

/** Creates an error without a stack trace, because Pulumi would spend many seconds inspecting one. */
const refusal = (message) => Object.assign(new pulumi.RunError(message), { stack: "" });

export default async function program() {
  const [major = 0, minor = 0] = process.versions.node.split(".").map(Number);
  if (major < wanted[0] || (major === wanted[0] && minor < wanted[1]))
    throw refusal(
      `Node ${process.versions.node} is first on PATH, but this program needs ${wanted.join(".")} or newer. Nothing was changed.\n` +
        "Run `npm run pulumi -- …`, which installs a newer Node, or put this checkout's node_modules/.bin first on PATH.",
    );
  return { ...(await import("./index.ts")) };
}
