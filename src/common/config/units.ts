/** Durations and sizes as people write them. Flags, config files and `sluice apply` all read them here. */

const UNIT_MS = { ms: 1, s: 1_000, m: 60_000, h: 3_600_000, d: 86_400_000, w: 604_800_000 } as const
const SIZE_PREFIXES = ['', 'k', 'm', 'g', 't']

export const DURATION_HELP = 'a duration such as 30s or 1h30m, with the units ms, s, m, h, d and w'
export const SIZE_HELP =
  'a size such as 10MB or 1GiB, with the units B, kB, MB, GB and TB, or KiB, MiB, GiB and TiB'

/** The last word of a config's name, and the unit that it states. */
const CONFIG_UNIT_MS: ReadonlyMap<string, number> = new Map([
  ['ms', UNIT_MS.ms],
  ['secs', UNIT_MS.s],
  ['seconds', UNIT_MS.s],
  ['minutes', UNIT_MS.m],
  ['hours', UNIT_MS.h],
])
const SIZE_CONFIG =
  /\.bytes(\.|$)|\.throttled\.rate$|(^|\.)(buffer|receive|request|batch|part)\.(size|memory)$/

/** Parses `7d` or `1h30m`. Returns null for any other text, such as a number without a unit. */
export function exactDurationMs(text: string): number | null {
  if (!/^(\d{1,15}(\.\d+)?(ms|[smhdw]))+$/.test(text)) return null
  let sum = 0
  for (const [, amount, unit] of text.matchAll(/([\d.]+)([a-z]+)/g))
    sum += Number(amount) * UNIT_MS[unit as keyof typeof UNIT_MS]
  return sum
}

/** Like `exactDurationMs`, in whole milliseconds. */
export function durationMs(text: string): number | null {
  const ms = exactDurationMs(text)
  return ms === null ? null : Math.round(ms)
}

/**
 * Parses `10MB` or `10M` (powers of 1000), and `1GiB` or `1Gi` (powers of 1024). A rate may end in `/s`. Returns null for any other
 * text, such as a number without a unit.
 */
export function sizeBytes(text: string): number | null {
  const match = /^(\d{1,15}(?:\.\d+)?) ?(?:([kmgt])(i?)b?|b)(?:\/s)?$/i.exec(text)
  if (match === null) return null
  const [, amount, prefix = '', binary] = match
  return Math.round(Number(amount) * (binary ? 1_024 : 1_000) ** SIZE_PREFIXES.indexOf(prefix.toLowerCase()))
}

function lastWord(name: string): string {
  return name.slice(name.lastIndexOf('.') + 1)
}

/**
 * Converts the value of `retention.ms=7d` or `segment.bytes=1GiB` to a number in the unit that the config's name states. Returns any other
 * value unchanged, also a duration that would have to be rounded: `log.retention.hours=20m` must not become 0.
 */
export function resolveUnit(name: string, value: string): string {
  const unitMs = CONFIG_UNIT_MS.get(lastWord(name))
  const ms = durationMs(value.trim())
  if (unitMs !== undefined) return ms !== null && ms % unitMs === 0 ? String(ms / unitMs) : value
  // `retention.bytes=30m` may be meant for `retention.ms`, and would delete all but 30 MB.
  return SIZE_CONFIG.test(name) && ms === null ? String(sizeBytes(value.trim()) ?? value) : value
}

/** Explains a number with a unit that `resolveUnit` cannot convert. Returns null for any other value. */
export function unitProblem(name: string, value: string): string | null {
  if (!/^\d[\d.,]* ?[a-z]+$/i.test(resolveUnit(name, value))) return null
  if (CONFIG_UNIT_MS.has(lastWord(name)))
    return `${name}: "${value}" is not a whole number of ${lastWord(name)}; write a number, or ${DURATION_HELP}`
  return SIZE_CONFIG.test(name) ? `${name}: "${value}" is neither a number of bytes nor ${SIZE_HELP}` : null
}

export class UnitError extends Error {}

/** Resolves units such as `retention.ms=7d` and `segment.bytes=1GiB`, because brokers accept only numbers. */
export function withoutUnits(configs: Readonly<Record<string, string>> = {}): Record<string, string> {
  return Object.fromEntries(
    Object.entries(configs).map(([name, value]) => {
      const problem = unitProblem(name, value)
      if (problem !== null) throw new UnitError(problem)
      return [name, resolveUnit(name, value)]
    }),
  )
}
