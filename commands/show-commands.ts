/** Implements `--show-commands`. Pulumi holds back what its providers print, so the commands travel through a file. */
import { openSync, readFileSync } from "node:fs";
import { StringDecoder } from "node:string_decoder";
import { commandLogVariable } from "../providers/remote/ssh/command-log.ts";
import { sharedFile } from "./shared-file.ts";

const toStderr = (text: string): void => void process.stderr.write(text);
let output = toStderr;
let isShowing = false;

export const showsCommands = (): boolean => isShowing;

/** Lets a display that redraws the screen print the commands, until this is called without one. */
export function printCommandsWith(display = toStderr): void {
  output = display;
}

/** Prints the remote commands of this process and its children, until this process exits. */
export function showCommands(): void {
  const { path, remove } = sharedFile("commands.log");
  process.env[commandLogVariable] = path;
  const [descriptor, decoder] = [openSync(path, "a+", 0o600), new StringDecoder()];
  const printNew = (): void => {
    const text = decoder.write(readFileSync(descriptor));
    if (text !== "") output(text);
  };
  isShowing = true;
  setInterval(printNew, 100).unref();
  process.once("exit", printNew).once("exit", remove);
}
