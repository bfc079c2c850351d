/** Formats seconds as `0.4 s`, `12 s` or `4 min 27 s`. An estimate is rounded to one unit: `95 s`, `3 min`. */
export function formatDuration(seconds: number, precision: "measured" | "estimate" = "measured"): string {
  const rounded = Math.round(seconds);
  if (precision === "estimate") return rounded < 100 ? `${Math.max(1, rounded)} s` : `${Math.round(seconds / 60)} min`;
  if (seconds < 9.95) return `${seconds.toFixed(1)} s`;
  return rounded < 60 ? `${rounded} s` : `${Math.floor(rounded / 60)} min ${rounded % 60} s`;
}
