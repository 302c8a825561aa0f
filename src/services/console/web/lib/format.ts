/** Numbers, times and names as text. */
import type { Payload } from '../../api/records.ts'
import type { RetentionView, TopicPartition } from '../../api/views.ts'

export const UNKNOWN = '–'

const BYTE_UNITS = ['B', 'KiB', 'MiB', 'GiB', 'TiB', 'PiB']
const DURATION_UNITS = [
  ['d', 86_400_000],
  ['h', 3_600_000],
  ['min', 60_000],
  ['s', 1_000],
] as const
const exact = new Intl.NumberFormat('en-US', { maximumFractionDigits: 1 })
const short = new Intl.NumberFormat('en-US', { notation: 'compact', maximumSignificantDigits: 3 })
const JSON_TOKEN = /"[^"\\]*(?:\\.[^"\\]*)*"|\{\s*\}|\[\s*\]|[{}[\],:]|\s+/g
const INDENT_MAX = 40

export const count = (value: number | null): string => (value === null ? UNKNOWN : exact.format(value))

export const compact = (value: number | null): string =>
  value === null ? UNKNOWN : (value < 1_000 ? exact : short).format(value)

export const perSecond = (value: number | null): string => (value === null ? UNKNOWN : `${compact(value)}/s`)

export const countOf = (value: number, noun: string): string =>
  `${count(value)} ${noun}${value === 1 ? '' : 's'}`

export const partitionName = ({ topic, partition }: TopicPartition): string => `${topic}-${partition}`

export function bytes(value: number | null): string {
  if (value === null) return UNKNOWN
  const power = Math.min(BYTE_UNITS.length - 1, Math.floor(Math.log2(Math.max(1, value)) / 10))
  return `${exact.format(value / 1024 ** power)} ${BYTE_UNITS[power]}`
}

export function duration(ms: number): string {
  const [unit, unitMs] = DURATION_UNITS.find(([, size]) => ms >= size) ?? ['ms', 1]
  return `${exact.format(Math.max(0, ms) / unitMs)} ${unit}`
}

/** In the browser's time zone, as `2026-03-15 08:00:00.000`. */
export function localTime(ms: number): string {
  const shifted = new Date(ms - new Date(ms).getTimezoneOffset() * 60_000)
  return ms < 0 ? UNKNOWN : (shifted.toJSON()?.slice(0, -1).replace('T', ' ') ?? String(ms))
}

/** Shows control characters as escapes, so that a name can neither hide a part of itself nor reorder its row. */
export function visible(text: string): string {
  return text.replace(
    /[\p{Cc}\p{Bidi_Control}]/gu,
    (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`,
  )
}

/** Indents valid JSON without parsing it, which would round its numbers. */
export function indentJson(text: string): string {
  let depth = 0
  const lineBreak = (): string => `\n${'  '.repeat(Math.max(0, Math.min(INDENT_MAX, depth)))}`
  return text.replace(JSON_TOKEN, (token) => {
    if (token === '{' || token === '[') depth++
    if (token === '}' || token === ']') depth--
    if (token === '{' || token === '[' || token === ',') return token + lineBreak()
    if (token === '}' || token === ']') return lineBreak() + token
    return token === ':' ? ': ' : token.startsWith('"') ? token : token.replace(/\s/g, '')
  })
}

export function sumOf<Row>(rows: readonly Row[], value: (row: Row) => number | null): number | null {
  const values = rows.map(value).filter((one) => one !== null)
  return values.length === 0 ? null : values.reduce((total, one) => total + one, 0)
}

export function retentionText(retention: RetentionView | null | undefined): string {
  if (!retention) return UNKNOWN
  const policies = retention.cleanupPolicy.split(/\s*,\s*/)
  const limits = policies.includes('delete')
    ? [retention.ms >= 0 && duration(retention.ms), retention.bytes >= 0 && bytes(retention.bytes)]
    : []
  return [policies.includes('compact') && 'Compacted', ...limits].filter(Boolean).join(', ') || 'Forever'
}

/** Only a session's key has its end. */
export function windowText({ startMs, endMs }: NonNullable<Payload['window']>): string {
  const bounds = endMs === undefined ? [startMs] : [startMs, endMs]
  return bounds.map((ms) => localTime(ms).replace(/\.000$/, '')).join(' to ')
}
