/** The samples of a run, and how its figures are written. */
import type { Row, Variant } from './scenario.ts'
import type { Estimate, Sample } from './statistics.ts'

export const FLOOR = 'Floor'

/** One row of one variant on one product. */
export interface Series extends Row {
  readonly product: string
  readonly variant: Variant
  /** One for each round. */
  readonly samples: readonly Sample[]
}

export const isRate = ({ unit }: Row): boolean => unit.endsWith('/s')

export function formatNumber(value: number): string {
  if (value >= 99.95) return Number(value.toPrecision(3)).toLocaleString('en-US')
  return value.toFixed(value >= 9.995 ? 1 : 2)
}

export const formatRange = ({ value, low, high }: Estimate): string =>
  `${formatNumber(value)} (${formatNumber(low)}–${formatNumber(high)})`
