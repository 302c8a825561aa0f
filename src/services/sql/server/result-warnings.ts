/** Why the result of a push or pull query may lack rows or values. */
import { DropLedger, describeDrops, type LossReason } from '../../../streams/tasks/drops.ts'
import type { ReportKind } from '../execution/failures.ts'

export interface ResultWarning {
  /** A later warning replaces an earlier one of its kind. */
  readonly kind: ReportKind | LossReason | 'behind' | 'incomplete' | 'misplaced-key'
  readonly count: number
  readonly message: string
}

const countOf = (count: number, noun: string): string =>
  `${count.toLocaleString('en-US')} ${noun}${count === 1 ? '' : 's'}`

const SUMMARIES: Readonly<Record<ReportKind, (count: number) => string>> = {
  unreadable: (count) => `${countOf(count, 'record')} could not be read`,
  misread: (count) => `${countOf(count, 'record')} may have been misread`,
  failed: (count) => `${countOf(count, 'expression')} failed`,
  budget: (count) => `The budget of a row ended ${countOf(count, 'evaluation')}`,
  input: (count) => `The input had ${countOf(count, 'problem')}`,
}

export class ResultWarnings {
  readonly drops = new DropLedger()
  /** Removes what the query's caller may not know. */
  redact = (message: string): string => message
  readonly #reported = new Map<ReportKind, { count: number; readonly first: string }>()
  readonly #fixed: ResultWarning[] = []

  get all(): ResultWarning[] {
    const reported = [...this.#reported].map(([kind, { count, first }]) => ({
      kind,
      count,
      message: `${SUMMARIES[kind](count)}${count === 1 ? '' : '; the first'}: ${first}`,
    }))
    // A record that has failed is reported with its error.
    const dropped = this.drops.all
      .filter(({ reason }) => reason !== 'undecodable' && reason !== 'unprocessable')
      .map((drops) => ({ kind: drops.reason, count: drops.count, message: describeDrops(drops) }))
    return [...this.#fixed, ...reported, ...dropped].map((one) => ({
      ...one,
      message: this.redact(one.message),
    }))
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
