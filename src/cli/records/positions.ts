/** Parses a position in a partition. `consume` and `group reset` share it. */
import { EARLIEST, LATEST, type Position } from '../../admin-tools/records/positions.ts'
import { durationMs } from '../../common/config/units.ts'
import { parseTime } from '../grammar/values.ts'

const ISO_DATE = /^\d{4}-\d\d-\d\d/

export const POSITION_HELP =
  'an offset, -N before the end, +N after the start, earliest, latest, an age such as 10m, or @TIME'

export function timePosition(text: string, nowMs: number): Position {
  return { kind: 'time', timeMs: Number(parseTime(text, nowMs)) }
}

/** Accepts the words of kcat and rpk too. Returns null for any other text. */
export function parsePosition(text: string, nowMs: number): Position | null {
  if (['earliest', 'beginning', 'start', 'oldest'].includes(text)) return EARLIEST
  if (['latest', 'end', 'newest'].includes(text)) return LATEST
  if (/^s?@/.test(text)) return timePosition(text.slice(text.indexOf('@') + 1), nowMs)
  if (ISO_DATE.test(text) || durationMs(text.replace(/^-/, '')) !== null) return timePosition(text, nowMs)
  if (!/^[+-]?\d+$/.test(text) || !Number.isSafeInteger(Number(text))) return null
  if (/^\d/.test(text)) return { kind: 'offset', offset: Number(text) }
  return { kind: text.startsWith('+') ? 'earliest' : 'latest', distance: Number(text) }
}

/** Splits rpk's `START:END`, of which either may be empty. A time has colons too, so `@` or a word must follow it. */
export function splitRange(text: string): [start: string, end: string | undefined] {
  const isTime = /^s?@/.test(text) || ISO_DATE.test(text)
  const [, start = text, end] = (isTime ? /^(.*?):([@a-z].*|)$/ : /^(.*?):(.*)$/).exec(text) ?? []
  return end === undefined ? [start, end] : [start || 'earliest', end || undefined]
}
