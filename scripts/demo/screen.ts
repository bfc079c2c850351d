/** Output functions that both demos use. */

export const print = (text: string): boolean => process.stdout.write(text);

export const printTitle = (text: string): boolean => print(`\n== ${text}\n\n`);
