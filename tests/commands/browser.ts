/** Controls a real headless browser through the DevTools protocol. */
import { spawn } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";

export interface BrowserPage {
  /** Evaluates a JavaScript expression in the page. */
  ask<T>(expression: string): Promise<T>;
  send<T>(method: string, params?: object): Promise<T>;
  /** Switches to the styles for printing, and waits until the page has been drawn with them. */
  emulatePrint(): Promise<void>;
}

/** A frame's callbacks run before it is drawn, so only the second callback follows a complete frame. */
const nextFrameDrawn = "new Promise((resolve) => requestAnimationFrame(() => requestAnimationFrame(resolve)))";

interface DevToolsReply {
  readonly id?: number;
  readonly result?: unknown;
  readonly error?: { readonly message: string };
}

/** Opens the HTML in a window of the given width, runs `work`, and closes the browser. */
export async function inBrowser(
  text: string,
  width: number,
  work: (page: BrowserPage) => Promise<void>,
): Promise<void> {
  const home = mkdtempSync(join(tmpdir(), "browser-"));
  const options = [
    "--headless",
    "--no-sandbox",
    "--disable-gpu",
    "--disable-dev-shm-usage",
    "--remote-debugging-port=0",
  ];
  const quiet = ["--no-first-run", "--disable-background-networking", "--disable-sync", "--disable-component-update"];
  const child = spawn("chromium", [...options, ...quiet, `--user-data-dir=${home}`, "about:blank"], {
    stdio: ["ignore", "ignore", "pipe"],
  });
  const ended = new Promise<void>((resolve) => child.once("close", () => resolve()));
  try {
    const address = await new Promise<string>((resolve, reject) => {
      let output = "";
      child.stderr.setEncoding("utf8").on("data", (part: string) => {
        const [, found] = /DevTools listening on (ws:\S+)/.exec((output += part)) ?? [];
        if (found !== undefined) resolve(found);
      });
      child.once("error", reject).once("close", () => reject(new Error(`chromium has ended:\n${output.slice(-2000)}`)));
    });
    const page = await connected(address);
    await page.send("Emulation.setDeviceMetricsOverride", { width, height: 800, deviceScaleFactor: 1, mobile: true });
    const { frameTree } = await page.send<{ frameTree: { frame: { id: string } } }>("Page.getFrameTree");
    await page.send("Page.setDocumentContent", { frameId: frameTree.frame.id, html: text });
    await work(page);
  } finally {
    child.kill("SIGKILL");
    await ended;
    rmSync(home, { recursive: true, force: true, maxRetries: 5 });
  }
}

async function connected(address: string): Promise<BrowserPage> {
  const socket = new WebSocket(address);
  await new Promise((resolve, reject) => {
    socket.addEventListener("open", resolve);
    socket.addEventListener("error", () => reject(new Error(`${address} does not answer`)));
  });
  const waiting = new Map<number, (answer: DevToolsReply) => void>();
  socket.addEventListener("message", ({ data }) => {
    const answer = JSON.parse(String(data)) as DevToolsReply;
    if (answer.id !== undefined) waiting.get(answer.id)?.(answer);
  });
  let last = 0;
  const call = (method: string, params: object, sessionId?: string): Promise<unknown> =>
    new Promise((resolve, reject) => {
      const id = ++last;
      waiting.set(id, ({ result, error }) =>
        error === undefined ? resolve(result) : reject(new Error(`${method}: ${error.message}`)),
      );
      socket.send(JSON.stringify({ id, method, params, sessionId }));
    });
  const { targetId } = (await call("Target.createTarget", { url: "about:blank" })) as { targetId: string };
  const { sessionId } = (await call("Target.attachToTarget", { targetId, flatten: true })) as { sessionId: string };
  const send = async <T>(method: string, params: object = {}): Promise<T> =>
    (await call(method, params, sessionId)) as T;
  return {
    send,
    ask: async <T>(expression: string): Promise<T> => {
      const { result } = await send<{ result: { value: T } }>("Runtime.evaluate", { expression, returnByValue: true });
      return result.value;
    },
    emulatePrint: async () => {
      await send("Emulation.setEmulatedMedia", { media: "print" });
      await send("Runtime.evaluate", { expression: nextFrameDrawn, awaitPromise: true });
    },
  };
}
