/** Why the result of a push or pull query may lack rows or values. */
import type { ReportKind } from '../execution/rows.ts'

export interface ResultWarning {
  /** A later warning replaces an earlier one of its kind. */
  readonly kind: ReportKind | 'behind' | 'incomplete'
  readonly count: number
  readonly message: string
}

export const countOf = (count: number, noun: string): string =>
  `${count.toLocaleString('en-US')} ${noun}${count === 1 ? '' : 's'}`

const SUMMARIES: Readonly<Record<ReportKind, (count: number) => string>> = {
  unreadable: (count) => `${countOf(count, 'record')} could not be read`,
  failed: (count) => `${countOf(count, 'expression')} failed`,
  budget: (count) => `The budget of a row ended ${countOf(count, 'evaluation')}`,
  input: (count) => `The input had ${countOf(count, 'problem')}`,
}

export class ResultWarnings {
  readonly #reported = new Map<ReportKind, { count: number; readonly first: string }>()
  readonly #fixed: ResultWarning[] = []

  get all(): ResultWarning[] {
    const reported = [...this.#reported].map(([kind, { count, first }]) => ({
      kind,
      count,
      message: `${SUMMARIES[kind](count)}${count === 1 ? '' : '; the first'}: ${first}`,
    }))
    return [...this.#fixed, ...reported]
  }

  report(message: string, kind: ReportKind = 'failed'): void {
    const entry = this.#reported.get(kind) ?? { count: 0, first: message }
    entry.count++
    this.#reported.set(kind, entry)
  }

  add(warning: ResultWarning): void {
    this.#fixed.push(warning)
  }
}
