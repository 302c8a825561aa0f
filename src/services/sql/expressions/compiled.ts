/** An expression after type checking, and what it is compiled in. */
import { SqlError } from '../errors.ts'
import type { FunctionLibrary } from '../functions/library.ts'
import type { Expression } from '../syntax/ast.ts'
import { castOf, unchanged } from '../types/casts.ts'
import { printType, type Row, type SqlType, type SqlValue } from '../types/sql-types.ts'
import type { RowBudget } from './budget.ts'

export type Evaluator = (row: Row) => SqlValue

export interface Compiled {
  readonly type: SqlType
  /** It may throw. */
  readonly evaluate: Evaluator
}

/** A column of the rows between two steps of a plan. */
export interface Column {
  /** The alias of its stream or table. Null for a computed column. */
  readonly source: string | null
  readonly name: string
  readonly type: SqlType
}

export interface Scope {
  readonly columns: readonly Column[]
  readonly functions: FunctionLibrary
  readonly budget: RowBudget
  /** Otherwise a statement is being planned, and constant arguments are checked. */
  readonly isRunning?: boolean
  /** If set, a function that fails gives null, so that COALESCE can fall back. Otherwise the failure is thrown. */
  readonly report?: ((message: string) => void) | undefined
  /** An operation on finite DOUBLEs may give an infinity or NaN, as in ksqlDB. */
  readonly allowsNonFinite?: boolean
  /** The parameters of the enclosing lambdas. */
  readonly variables?: ReadonlyMap<string, Compiled>
}

/** Passed to the parts of the compiler, which would otherwise import each other. */
export type Compile = (expression: Expression, scope: Scope) => Compiled

export function constant(type: SqlType, value: SqlValue): Compiled {
  return { type, evaluate: () => value }
}

/** Its values are charged to the row. */
export function metered({ type, evaluate }: Compiled, { budget }: Scope, rate: number): Compiled {
  return { type, evaluate: (row) => budget.spendOn(evaluate(row), rate) }
}

export function cast({ type: from, evaluate }: Compiled, type: SqlType): Compiled {
  const convert = castOf(from, type)
  if (convert === null) throw new SqlError(`Cannot cast ${printType(from)} to ${printType(type)}`)
  return { type, evaluate: convert === unchanged ? evaluate : (row) => convert(evaluate(row)) }
}
