/** Runs a schema's patterns on RE2, whose time is linear in the text. A backtracking engine could stall on them. */
import { RE2JS } from 're2js'
import { PATTERN_LENGTH_MAX } from '../limits.ts'
import type { WorkBudget } from '../work-budget.ts'

/** How many character comparisons cost as much as one step of a `WorkBudget`. */
const COMPARISONS_PER_STEP = 100

export class Patterns {
  readonly #compiled = new Map<string, RE2JS | null>()

  /** Undefined if RE2 cannot run the pattern, as with lookahead and backreferences. */
  test(pattern: string, text: string, budget: WorkBudget): boolean | undefined {
    const compiled = this.compile(pattern, budget)
    budget.spend(1 + (text.length * (compiled?.programSize() ?? 0)) / COMPARISONS_PER_STEP)
    return compiled?.test(text)
  }

  compile(pattern: string, budget: WorkBudget): RE2JS | null {
    let compiled = this.#compiled.get(pattern)
    if (compiled !== undefined) return compiled
    try {
      compiled = pattern.length > PATTERN_LENGTH_MAX ? null : RE2JS.compile(RE2JS.translateRegExp(pattern))
    } catch {
      compiled = null
    }
    this.#compiled.set(pattern, compiled)
    budget.spend(100 + 30 * pattern.length + 2 * (compiled?.programSize() ?? 0))
    return compiled
  }
}
