/** What a function consists of, and the shorthands that the built-in ones are written with. */
import type { ServiceWorld } from '../../common/world.ts'
import type { RowBudget } from '../expressions/budget.ts'
import type { SqlType, SqlValue } from '../types/sql-types.ts'

export type FunctionWorld = Pick<ServiceWorld, 'clock' | 'random'>

export interface CallSite {
  readonly world: FunctionWorld
  /** The result is charged after the call. A function spends for itself what can far exceed its arguments. */
  readonly budget: RowBudget
  /** The types of one call, after implicit conversion. */
  readonly types: readonly SqlType[]
  readonly result: SqlType
}

/** Its parameters have the types that its signature names. A table function returns an array. */
export type Implementation = (...values: never[]) => SqlValue

export interface ScalarOverload {
  readonly signature: string
  /** Replaces the signature's result, if that depends on the arguments in another way. */
  readonly resultOf?: (types: readonly SqlType[]) => SqlType
  /** Otherwise a null argument gives null, without a call. */
  readonly takesNulls?: boolean
  /** It evaluates its arguments itself: the implementation receives their evaluators and the row. */
  readonly isLazy?: boolean
  /** Throws for arguments with which every row would fail. It receives those that are constant and not null, by name. */
  readonly checkConstants?: ((constants: never) => void) | undefined
  create(site: CallSite): Implementation
}

/**
 * The state is plain data, because it is stored. The functions throw if they cannot be exact. A user's may modify the state and return
 * it. A built-in one must not, because the store may still hold that object.
 */
export interface Accumulator<State = never> {
  initial(): State
  add(state: State, ...values: never[]): State
  /** Reverts `add`. Only then can it aggregate a table. */
  remove?(state: State, ...values: never[]): State
  /** Combines two sessions. */
  merge(a: State, b: State): State
  result(state: State): SqlValue
}

export interface AggregateSite extends CallSite {
  /** The values of the CONSTANT parameters. `add` receives the others. */
  readonly constants: readonly SqlValue[]
  readonly config: ReadonlyMap<string, string>
}

export interface AggregateOverload extends Pick<ScalarOverload, 'signature' | 'resultOf'> {
  create(site: AggregateSite): Accumulator<unknown>
}

interface Described {
  readonly name: string
  readonly description: string
  /** The file of a user-defined function. */
  readonly path?: string
}

export interface ScalarFunction extends Described {
  readonly kind: 'SCALAR' | 'TABLE'
  readonly overloads: readonly ScalarOverload[]
  /** A failure in its arguments is thrown to it, and not reported. */
  readonly catchesFailures?: boolean
}

export interface AggregateFunction extends Described {
  readonly kind: 'AGGREGATE'
  readonly overloads: readonly AggregateOverload[]
}

export type SqlFunction = ScalarFunction | AggregateFunction

export function overload(
  signature: string,
  run: Implementation,
  options: Pick<ScalarOverload, 'resultOf' | 'takesNulls' | 'isLazy' | 'checkConstants'> = {},
): ScalarOverload {
  return { signature, create: () => run, ...options }
}

export function withNulls(signature: string, run: Implementation): ScalarOverload {
  return overload(signature, run, { takesNulls: true })
}

export function scalar(name: string, description: string, ...overloads: ScalarOverload[]): ScalarFunction {
  return { kind: 'SCALAR', name, description, overloads }
}

export function simple(
  name: string,
  signature: string,
  description: string,
  run: Implementation,
  checkConstants?: ScalarOverload['checkConstants'],
): ScalarFunction {
  return scalar(name, description, overload(signature, run, { checkConstants }))
}

export function aggregate(
  name: string,
  description: string,
  ...overloads: AggregateOverload[]
): AggregateFunction {
  return { kind: 'AGGREGATE', name, description, overloads }
}
