/** Formats durations for messages. */

const UNITS = [
  ['d', 86_400_000],
  ['h', 3_600_000],
  ['min', 60_000],
  ['s', 1_000],
] as const

/** Rounds to the largest unit that the duration contains twice: `90 s`, `5 min`, `7 d`. */
export function durationText(ms: number): string {
  const [unit, unitMs] = UNITS.find(([, size]) => ms >= 2 * size) ?? ['ms', 1]
  return `${Math.round(ms / unitMs)} ${unit}`
}
