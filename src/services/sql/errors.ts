/** The errors of statements and of expressions. */
import type { Blame } from '../../common/failures.ts'
import { SerdeError } from '../../serde/schema.ts'
import { TimeError } from '../common/java/time-zone.ts'

/** A mistake in a statement. The API responds with status 400. */
export class SqlError extends Error {
  override readonly name: string = 'SqlError'

  get blame(): Blame {
    return 'setup'
  }
}

export const TOPIC_ADVICE =
  "To query a topic, first declare it with CREATE STREAM … WITH (KAFKA_TOPIC='…'), or use PRINT."

/** A value cannot be read or computed for one row. `execution/failures.ts` decides what follows. */
export class EvaluationError extends Error {
  override readonly name = 'EvaluationError'

  get blame(): Blame {
    return 'record'
  }
}

/** Adds the column or the field to the error about a value that cannot be read. */
export function inColumn(name: string, error: unknown): unknown {
  return isUserError(error) ? new EvaluationError(`${name}: ${error.message}`, { cause: error }) : error
}

/** An expression can also fail while its statement is planned, if it is a constant. */
export function isUserError(error: unknown): error is Error {
  return [SqlError, EvaluationError, TimeError, SerdeError].some((kind) => error instanceof kind)
}
