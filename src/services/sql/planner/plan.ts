/**
 * A plan: a tree of steps whose names are resolved and whose decisions are made. It is stored in the command topic, and a query is
 * always started from there. So a later planner cannot change the stores and topics of an existing query.
 */

import type { AsOf } from '../../../streams/state/history-store.ts'
import { propertyOf } from '../catalog/config.ts'
import type { KeyWindow, Source } from '../catalog/source.ts'
import type { Column } from '../expressions/compiled.ts'
import type { Format } from '../formats/format.ts'
import type { Call, Expression, JoinKind, JoinWindow, WindowClause } from '../syntax/ast.ts'
import type { SqlType } from '../types/sql-types.ts'

/** What a step emits. The columns include copies of the key. */
export interface Output {
  readonly columns: readonly Column[]
  readonly keyTypes: readonly SqlType[]
  readonly window: KeyWindow | null
  readonly isTable: boolean
}

interface Unary extends Output {
  readonly input: Step
}

interface Binary extends Output {
  /** Starts the names of its stores and topics. */
  readonly name: string
  readonly left: Step
  readonly right: Step
  readonly type: JoinKind
}

export type Step =
  | (Output & { readonly kind: 'source'; readonly name: string; readonly source: Source })
  | (Unary & { readonly kind: 'filter'; readonly predicate: Expression })
  | (Unary & { readonly kind: 'project'; readonly values: readonly Expression[] })
  /** Appends one column per call. */
  | (Unary & { readonly kind: 'flatten'; readonly calls: readonly Call[] })
  /** A record without a value gets its new key from `oldKeys`, the columns of its old one. */
  | (Unary & {
      readonly kind: 'rekey'
      readonly keys: readonly Expression[]
      readonly oldKeys: readonly (Expression | null)[]
    })
  /** A null format is that of `sluice/streams`. */
  | (Unary & { readonly kind: 'repartition'; readonly name: string; readonly format: Format | null })
  /** A column after those of both sides holds the key. `asOf` is for a stream and a table, and absent up to release 0.4.0. */
  | (Binary & { readonly kind: 'join'; readonly within: JoinWindow | null; readonly asOf?: AsOf })
  | (Binary & { readonly kind: 'foreign-key-join'; readonly foreignKey: Expression })
  /** Its columns are the key, one per call, and the window's bounds. */
  | (Unary & {
      readonly kind: 'aggregate'
      readonly name: string
      readonly groupBy: readonly Expression[]
      /** The input is grouped by its own key, and needs no repartitioning. */
      readonly keepsKey: boolean
      readonly calls: readonly Call[]
      readonly windows: (WindowClause & { readonly graceMs: number }) | null
      readonly emitsFinal: boolean
      /** A sum of INTs is a BIGINT. Absent up to release 0.6.0. */
      readonly hasWideSums?: true
      /** NULL is a group. Absent up to release 0.7.0, whose state lacks those rows. */
      readonly hasNullGroups?: true
      /** Each update has the value of its timestamp, as a join needs. Absent up to release 0.6.0. */
      readonly inTimeOrder?: boolean
    })

export type StepOf<Kind extends Step['kind']> = Extract<Step, { kind: Kind }>

export interface Plan {
  readonly root: Step
  /** Null if it only holds a table for pull queries. */
  readonly sink: Source | null
}

export function outputOf({ columns, keyTypes, window, isTable }: Output): Output {
  return { columns, keyTypes, window, isTable }
}

/** A table is incomplete without its old records, so it starts at the earliest unless the user chose. */
export function startOf({ isTable }: Step, config: ReadonlyMap<string, string>): 'earliest' | 'latest' {
  return isTable && !config.has('auto.offset.reset') ? 'earliest' : propertyOf(config, 'auto.offset.reset')
}

export function inputsOf(step: Step): Step[] {
  return 'input' in step ? [step.input] : 'left' in step ? [step.left, step.right] : []
}

/** Each step follows its inputs. */
export function stepsOf(step: Step): Step[] {
  return [...inputsOf(step).flatMap(stepsOf), step]
}

export function isOrderedAggregate(step: Step): boolean {
  return step.kind === 'aggregate' && step.inTimeOrder === true
}
