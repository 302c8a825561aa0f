/** Finds what a condition implies about a column. The result may admit more than the condition, which each row is still tested with. */
import type { Compiled, Scope } from '../expressions/compiled.ts'
import { compile } from '../expressions/compiler.ts'
import { comparedSides } from '../expressions/predicates.ts'
import type { Expression } from '../syntax/ast.ts'
import { columnsIn, operation, sameExpression } from '../syntax/expressions.ts'
import { castOf } from '../types/casts.ts'
import type { Row, SqlValue } from '../types/sql-types.ts'
import { compareValues, distinct, equalValues } from '../types/values.ts'

/** Inclusive. Null is no bound. */
export interface Bounds {
  readonly from: SqlValue
  readonly to: SqlValue
}

export const UNBOUNDED: Bounds = { from: null, to: null }
const LOOKUPS_MAX = 10_000
const MIRRORED: Readonly<Record<string, string>> = { '=': '=', '<': '>', '<=': '>=', '>': '<', '>=': '<=' }

export class Implications {
  readonly #target: Expression
  readonly #scope: Scope

  constructor(target: Expression, scope: Scope) {
    this.#target = target
    this.#scope = scope
  }

  /** The only values that the column can have, or null if there may be others. */
  values(condition: Expression): SqlValue[] | null {
    if (condition.kind !== 'operator') return null
    const [subject, ...others] = condition.operands as [Expression, ...Expression[]]
    if (condition.operator === 'AND')
      return condition.operands.map((part) => this.values(part)).find((values) => values !== null) ?? null
    if (condition.operator === 'OR' || condition.operator === 'IN') {
      const parts = (
        condition.operator === 'OR' ? condition.operands : others.map((item) => operation('=', subject, item))
      ).map((part) => this.values(part))
      return parts.includes(null) ? null : distinct(parts.flat())
    }
    const compared = this.#compared(condition)
    return compared?.operator === '=' ? [compared.value].filter((value) => value !== null) : null
  }

  bounds(condition: Expression | null): Bounds {
    if (condition?.kind !== 'operator') return UNBOUNDED
    const [subject, low, high] = condition.operands as [Expression, Expression, Expression]
    if (condition.operator === 'BETWEEN')
      return this.bounds(operation('AND', operation('>=', subject, low), operation('<=', subject, high)))
    if (condition.operator === 'AND') {
      const pick = (sign: number) => (a: SqlValue, b: SqlValue) =>
        a === null || (b !== null && sign * compareValues(b, a) > 0) ? b : a
      const parts = condition.operands.map((part) => this.bounds(part))
      return {
        from: parts.map(({ from }) => from).reduce(pick(1)),
        to: parts.map(({ to }) => to).reduce(pick(-1)),
      }
    }
    const { operator = '', value = null } = this.#compared(condition) ?? {}
    return { from: /^[>=]/.test(operator) ? value : null, to: /^[<=]/.test(operator) ? value : null }
  }

  /** For a comparison of the column with a constant that its type can hold. */
  #compared({
    operator,
    operands,
  }: Extract<Expression, { kind: 'operator' }>): { operator: string; value: SqlValue } | null {
    const position = operands.findIndex((side) => sameExpression(side, this.#target))
    const other = position < 0 ? undefined : operands[1 - position]
    if (MIRRORED[operator] === undefined || other === undefined || columnsIn(other).length > 0) return null
    const [, given] = comparedSides('=', [this.#target, other], this.#scope, compile)
    const value = this.#narrowed(given)
    return value === undefined
      ? null
      : { operator: position === 0 ? operator : (MIRRORED[operator] as string), value }
  }

  /** The constant in the type of the column. Undefined if that would change it. */
  #narrowed(given: Compiled): SqlValue | undefined {
    const { type } = compile(this.#target, this.#scope)
    const widened = given.evaluate([])
    try {
      const value = castOf(given.type, type)?.(widened) ?? null
      return equalValues(castOf(type, given.type)?.(value) ?? null, widened) ? value : undefined
    } catch {
      // It overflows the column's DECIMAL.
      return undefined
    }
  }
}

/** Null if the condition does not determine every column of the key. */
export function keysToLookUp(condition: Expression | null, keys: readonly Implications[]): Row[] | null {
  if (condition === null) return null
  if (condition.kind === 'operator' && condition.operator === 'OR') {
    const parts = condition.operands.map((part) => keysToLookUp(part, keys))
    return parts.includes(null) ? null : (distinct(parts.flat() as Row[]) as Row[])
  }
  return keys.reduce<Row[] | null>(
    (rows, key) => {
      const values = key.values(condition)
      return rows === null || values === null || rows.length * values.length > LOOKUPS_MAX
        ? null
        : rows.flatMap((row) => values.map((value) => [...row, value]))
    },
    [[]],
  )
}
