/** The errors of statements and of expressions. */
import { SerdeError } from '../../serde/schema.ts'

/** A mistake in a statement. The API responds with status 400. */
export class SqlError extends Error {
  override readonly name: string = 'SqlError'
}

/** An expression cannot be evaluated for one row. Its result is null, and the processing log gets an entry. */
export class EvaluationError extends Error {
  override readonly name = 'EvaluationError'
}

const EXCERPT_LENGTH_MAX = 100

/** User data for a message: quoted, escaped and short. */
export function excerpt(text: string): string {
  return JSON.stringify(text.length > EXCERPT_LENGTH_MAX ? `${text.slice(0, EXCERPT_LENGTH_MAX)}…` : text)
}

/** An expression can also fail while its statement is planned, if it is a constant. */
export function isUserError(error: unknown): error is Error {
  return error instanceof SqlError || error instanceof EvaluationError || error instanceof SerdeError
}
