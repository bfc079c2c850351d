/** Finds the width to which errors are wrapped. */
import { closeSync, constants, openSync } from "node:fs";
import { WriteStream } from "node:tty";

const defaultColumns = 80;
/** Longer lines are hard to read, and shorter ones leave no room beside the indentation. */
const [minColumns, maxColumns] = [40, 100];

/** Returns `COLUMNS` if it is set, or else the width of the terminal. */
export function terminalColumns(): number {
  const wanted = Number(process.env["COLUMNS"]);
  return Math.max(
    minColumns,
    wanted > 0 ? wanted : Math.min(maxColumns, controllingTerminalColumns() || defaultColumns),
  );
}

/** A provider's output goes to Pulumi through pipes, so its own streams cannot tell. Returns 0 without a terminal. */
function controllingTerminalColumns(): number {
  try {
    const descriptor = openSync("/dev/tty", constants.O_WRONLY);
    const terminal = new WriteStream(descriptor);
    const { columns } = terminal;
    // The stream reopens the terminal, so it closes only its own descriptor.
    terminal.destroy();
    closeSync(descriptor);
    return columns;
  } catch {
    return 0;
  }
}
