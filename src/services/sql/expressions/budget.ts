/** Bounds the work and the memory of one row. The arguments of functions come from records, so any producer decides them. */
import { EvaluationError } from '../errors.ts'
import { ROW_BUDGET } from '../limits.ts'
import type { SqlValue } from '../types/sql-types.ts'

/** A character or a byte costs 1. This is the cost of any value. */
export const VALUE_COST = 8

/** It fails the whole expression, because what encloses the call could only fail again. */
export class BudgetError extends EvaluationError {}

export class RowBudget {
  readonly #size: number
  #left: number
  /** One instance, because a stack trace for each of a million rows would itself take seconds. */
  #exhausted: BudgetError | undefined

  constructor(size = ROW_BUDGET) {
    this.#size = size
    this.#left = size
  }

  get isExhausted(): boolean {
    return this.#left < 0
  }

  refill(): void {
    this.#left = this.#size
  }

  spend(cost: number): void {
    this.#left -= cost
    if (this.#left >= 0) return
    this.#exhausted ??= new BudgetError(
      `The row takes more work than its budget, a ksql.query.row.budget of ${this.#size}, allows`,
    )
    throw this.#exhausted
  }

  /** A part that occurs several times counts each time, as it will when the value is written. */
  spendOn(value: SqlValue, rate = 1): SqlValue {
    const isText = typeof value === 'string' || value instanceof Buffer
    this.spend(rate * (isText ? VALUE_COST + value.length : VALUE_COST))
    if (isText || typeof value !== 'object' || value === null) return value

    const parts = Array.isArray(value)
      ? value
      : value instanceof Map
        ? [...value].flat()
        : Object.values(value)
    for (const part of parts) this.spendOn(part, rate)
    return value
  }
}
