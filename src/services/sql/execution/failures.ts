/**
 * What a query does when it cannot read a record or compute a value.
 *
 * A persistent query halts the task, and SKIP names the failure to go on without. A push or pull query, and a query that has
 * asked for it, skips the record or gives null, and reports that.
 */

import { hash } from 'node:crypto'
import { FutureTimestampError, RecordError, RefusedWriteError } from '../../../streams/errors.ts'
import type { FailureAction } from '../../../streams/tasks/failures.ts'
import type { RecordSource } from '../../../streams/topology/graph.ts'
import type { Config } from '../catalog/config.ts'
import { propertyOf } from '../catalog/config.ts'
import { EvaluationError } from '../errors.ts'
import { type Step, stepsOf } from '../planner/plan.ts'
import type { SqlValue } from '../types/sql-types.ts'
import { identityOf } from '../types/values.ts'

/** A record that was skipped or probably `misread`, an expression or a write that `failed`, a row beyond its `budget`, or something else that affects the result. */
export type ReportKind = 'unreadable' | 'misread' | 'failed' | 'budget' | 'input'

export interface FailureEnvironment {
  readonly config: Config
  /** The ids of the failures that SKIP has named. Only a persistent query has this. */
  readonly skipped?: ReadonlySet<string> | undefined
  /** Receives each entry of the processing log. The kind defaults to `failed`. */
  report(message: string, kind?: ReportKind): void
}

export const FAIL_ON_ERROR = 'ksql.fail.on.error'

export class TimestampError extends EvaluationError {}

/** A value that no single record is to blame for. Leaving out the record that is being processed would lose a valid one. */
class ValueError extends EvaluationError {
  readonly id: string

  constructor(message: string, id: string) {
    super(message)
    this.id = id
  }
}

class SkippedError extends EvaluationError {}

export function asksForNulls(config: Config): boolean {
  return !propertyOf(config, FAIL_ON_ERROR)
}

export function haltsOnError({ config, skipped }: FailureEnvironment): boolean {
  return skipped !== undefined && !asksForNulls(config)
}

export function throwsOnInvalidTimestamps(environment: FailureEnvironment): boolean {
  return isOn('ksql.timestamp.throw.on.invalid', environment)
}

function isOn(property: string, environment: FailureEnvironment): boolean {
  const value = environment.config.get(property)
  return value === undefined ? haltsOnError(environment) : value === 'true'
}

/** Whether a step's rows may have been stored or held back, and so are evaluated again, or later than their records. */
export function hasStoredRows(step: Step): boolean {
  if (step.isTable) return true
  if (step.kind === 'join') return step.within !== null || hasStoredRows(step.left)
  return 'input' in step && step.kind !== 'repartition' && hasStoredRows(step.input)
}

/** For a failure that `storedRow` is to blame for, and not the current record. */
export function haltUnlessSkipped(
  { skipped }: FailureEnvironment,
  message: string,
  storedRow: SqlValue,
): void {
  const id = `value-${hash('sha1', message + identityOf(storedRow)).slice(0, 12)}`
  if (!skipped?.has(id)) throw new ValueError(message, id)
}

/**
 * Throws if the task must halt. Otherwise the caller goes on with null. `storedRow` is what the value was computed from, unless the
 * current record is to blame.
 */
export function failValue(
  environment: FailureEnvironment,
  message: string,
  storedRow: SqlValue | undefined,
  kind: 'failed' | 'budget' | 'aggregate',
): null {
  // As in ksqlDB, an aggregate halts even a query that has asked for nulls. Its group would otherwise be null for ever.
  if (kind === 'aggregate' ? environment.skipped !== undefined : haltsOnError(environment)) {
    if (storedRow === undefined) throw new EvaluationError(message)
    haltUnlessSkipped(environment, message, storedRow)
  }
  environment.report(message, kind === 'budget' ? kind : 'failed')
  return null
}

type Stamped = RecordSource & { readonly timestampMs: number }

/** The timestamp tells the record from one at the same offset of a topic that was created again. */
const idOfRecord = ({ topic, partition, offset, timestampMs }: Stamped): string =>
  `${topic}-${partition}@${offset}/${timestampMs}`

/** What SKIP does about a failure. */
export interface Skip {
  readonly id: string
  /** Either the record is left out, or the value becomes null. */
  readonly of: 'record' | 'value'
}

/** Undefined unless SKIP would let the task go on. */
export function skipFor(error: unknown, root: Step): Skip | undefined {
  if (!(error instanceof RecordError) || error.action !== 'halt') return undefined
  const { cause, stage } = error
  if (cause instanceof ValueError) return { id: cause.id, of: 'value' }

  // The record that closes a window is not to blame if the window's result cannot be serialized.
  const holdsResults = stepsOf(root).some((step) => step.kind === 'aggregate' && step.emitsFinal)
  const isAttributed =
    stage === 'decode' || cause instanceof EvaluationError || cause instanceof RefusedWriteError
  return holdsResults && !isAttributed ? undefined : { id: idOfRecord(error), of: 'record' }
}

/**
 * Fails a record that SKIP has named before any step sees it, so that it leaves nothing in the state. A table's change still reaches its
 * aggregate, because the row's next change takes its value back. Only its result is left out.
 */
export function rejectionOf(
  { skipped }: FailureEnvironment,
  root: Step,
): ((record: Stamped) => Error | null) | undefined {
  if (!skipped?.size) return undefined
  const offsets = new Set([...skipped].map((id) => Number(/@(\d+)\//.exec(id)?.[1])))
  const isChange = ({ topic }: Stamped): boolean =>
    stepsOf(root).some(
      (step) =>
        step.kind === 'aggregate' && step.input.isTable && topic.endsWith(`-${step.name}-repartition`),
    )
  return (record) =>
    offsets.has(record.offset) && skipped.has(idOfRecord(record)) && !isChange(record)
      ? new SkippedError('SKIP has left it out')
      : null
}

function maySkip(error: RecordError, environment: FailureEnvironment): boolean {
  const { stage, cause } = error
  const { config, skipped } = environment
  if (skipped?.has(idOfRecord(error))) return true
  if (cause instanceof RefusedWriteError) return !propertyOf(config, 'ksql.fail.on.production.error')
  if (stage !== 'decode') return false
  // Setting the bound is the request to leave such records out.
  if (cause instanceof FutureTimestampError) return config.get('ksql.timestamp.throw.on.invalid') !== 'true'
  if (cause instanceof TimestampError) return !throwsOnInvalidTimestamps(environment)
  return !isOn('ksql.fail.on.deserialization.error', environment)
}

/** For a record that is at fault. */
export function failurePolicy(environment: FailureEnvironment): (error: RecordError) => FailureAction {
  return (error) => {
    if (!maySkip(error, environment)) return 'halt'
    environment.report(error.message, error.stage === 'decode' ? 'unreadable' : 'failed')
    return 'skip'
  }
}
