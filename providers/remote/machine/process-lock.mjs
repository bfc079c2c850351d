import { mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";
import { setTimeout as pause } from "node:timers/promises";

// This is JavaScript because run.mjs needs it even on a Node that cannot run TypeScript. See process-lock.d.mts.

/**
 * Runs `work` under a machine-wide lock, which is a folder. If another process holds it, calls `waiting` once and waits.
 * Aborting `signal` makes the wait throw. A lock left by a killed process is taken over.
 */
export async function locked(folder, work, waiting = () => {}, signal) {
  mkdirSync(dirname(folder), { recursive: true });
  for (let told = false; !take(folder); told = true) {
    if (!told) waiting();
    await pause(200, undefined, { signal });
  }
  try {
    return await work();
  } finally {
    // Rename the folder first. If it were emptied in place, another process could take the lock during the deletion.
    const aside = `${folder}.released.${process.pid}`;
    if (renamed(folder, aside)) rmSync(aside, { recursive: true, force: true });
  }
}

/** Prepares the lock folder under a temporary name and renames it, so that a lock always has its owner file. */
function take(folder) {
  const mine = `${folder}.${process.pid}`;
  rmSync(mine, { recursive: true, force: true });
  mkdirSync(mine);
  writeFileSync(`${mine}/owner`, identity(process.pid) ?? `${process.pid}`);
  // rename() replaces only an empty folder, so it fails if another lock, with its owner file, exists.
  if (renamed(mine, folder)) return true;
  rmSync(mine, { recursive: true, force: true });
  return dropAbandoned(folder) && take(folder);
}

/** Removes the lock if its owner has exited, and returns whether it did. */
function dropAbandoned(folder) {
  const owner = read(`${folder}/owner`);
  if (owner === undefined || isRunning(owner)) return false;
  const aside = `${folder}.abandoned.${process.pid}`;
  if (!renamed(folder, aside)) return false;
  // Another process may have taken the lock just before the rename. In that case, move its lock back.
  if (read(`${aside}/owner`) !== owner && renamed(aside, folder)) return false;
  rmSync(aside, { recursive: true, force: true });
  return true;
}

const isRunning = (owner) => identity(Number(owner.split(" ")[0])) === owner;

/** Identifies a process by its PID and start time (if /proc provides it), because PIDs are reused. */
function identity(pid) {
  try {
    process.kill(pid, 0);
  } catch (error) {
    if (error.code !== "EPERM") return undefined;
  }
  const stat = read(`/proc/${pid}/stat`);
  return stat === undefined ? `${pid}` : `${pid} ${stat.slice(stat.lastIndexOf(")") + 2).split(" ")[19]}`;
}

function renamed(from, to) {
  try {
    renameSync(from, to);
    return true;
  } catch (error) {
    if (["ENOTEMPTY", "EEXIST", "ENOENT", "EPERM"].includes(error.code)) return false;
    throw error;
  }
}

function read(path) {
  try {
    return readFileSync(path, "utf8");
  } catch {
    return undefined;
  }
}
