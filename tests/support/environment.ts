/** Variables for the programs that tests start. */

/** Keeps each paragraph of an error on one line, so that a pattern need not allow for line breaks. */
export const unwrappedErrors = { COLUMNS: "9999" } as const;
