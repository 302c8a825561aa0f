/** A duration: `'500ms'`, `'90s'`, `'15m'`, `'36h'`, `'7d'`, or a number of milliseconds. */

import { exactDurationMs } from '../common/config/units.ts'

export type Duration = number | `${number}${'ms' | 's' | 'm' | 'h' | 'd' | 'w'}`

/** Throws a RangeError for an invalid duration. */
export function toMilliseconds(duration: Duration): number {
  const ms = typeof duration === 'number' ? duration : (exactDurationMs(duration) ?? Number.NaN)
  if (!Number.isFinite(ms) || ms < 0)
    throw new RangeError(
      `"${duration}" is not a duration; use a form such as '500ms', '90s', '15m', '36h' or '7d'`,
    )
  return ms
}
