/** Returns e.g. `0.4 s`, `12 s` or `4 min 27 s`. An estimate has one unit and no decimals: `95 s`, `3 min`. */
export function formatDuration(seconds: number, precision: "measured" | "estimate" = "measured"): string {
  const whole = Math.round(seconds);
  if (precision === "estimate") return whole < 100 ? `${Math.max(1, whole)} s` : `${Math.round(seconds / 60)} min`;
  if (seconds < 9.95) return `${seconds.toFixed(1)} s`;
  return whole < 60 ? `${whole} s` : `${Math.floor(whole / 60)} min ${whole % 60} s`;
}
