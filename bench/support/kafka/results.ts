/** The samples of a run, how its figures are written, and how two runs are compared. */
import type { Row, Variant } from './scenario.ts'
import { type Estimate, estimate, type Sample } from './statistics.ts'

export const FLOOR = 'Floor'

/** One row of one variant on one product. */
export interface Series extends Row {
  readonly product: string
  readonly variant: Variant
  /** One for each round. */
  readonly samples: readonly Sample[]
}

/** A results file. */
export interface Run {
  readonly machine: string
  /** The median time of a small write and its sync. */
  readonly syncMs: number
  /** Set if a load had less than its full time. */
  readonly isTrial: boolean
  readonly series: readonly Series[]
}

/** Two runs agree if no figure is more than this multiple of the other's. */
const AGREEMENT_RATIO = 1.25

export const isRate = ({ unit }: Row): boolean => unit.endsWith('/s')

export function formatNumber(value: number): string {
  if (value >= 99.95) return Number(value.toPrecision(3)).toLocaleString('en-US')
  return value.toFixed(value >= 9.995 ? 1 : 2)
}

export const formatRange = ({ value, low, high }: Estimate): string =>
  `${formatNumber(value)} (${formatNumber(low)}–${formatNumber(high)})`

/** Replaces all series of the rows that were measured again, because a ratio pairs the rounds of one measurement. */
export function merge(run: Run, measured: readonly Series[]): Run {
  const kept = run.series.filter((old) => !measured.some(({ name }) => name === old.name))
  return { ...run, series: [...kept, ...measured] }
}

/** One line for each CPU time or rate on which the runs disagree, or that only one of them has. */
export function disagreements(first: Run, second: Run): string[] {
  const figuresOf = ({ series }: Run) =>
    new Map(
      series
        .filter((one) => isRate(one) || one.unit.startsWith('CPU'))
        .map((one) => [
          `${one.name} (${one.unit}), ${one.product}, ${one.variant}`,
          estimate(one.samples).value,
        ]),
    )
  const firstFigures = figuresOf(first)
  const secondFigures = figuresOf(second)

  return [...new Set([...firstFigures.keys(), ...secondFigures.keys()])].flatMap((label) => {
    const values = [firstFigures.get(label), secondFigures.get(label)]
    if (values.includes(undefined))
      return [`${label}: only in the ${firstFigures.has(label) ? 'first' : 'second'} run`]
    const ratio = Math.max(...values) / Math.min(...values)
    if (ratio <= AGREEMENT_RATIO) return []
    return [`${label}: ${values.map(formatNumber).join(' and ')}, ${Math.round((ratio - 1) * 100)} % apart`]
  })
}
