/** The form of a typical request. */
import type { Fields, StructInput } from '../../../../src/protocol/schema/field.ts'
import type { Api } from '../../../../src/protocol/schema/message.ts'

/** The existing resources that the requests refer to. */
export interface Subject {
  readonly topic: string
  readonly topicId: string
  readonly group: string
}

export interface TypicalRequest {
  readonly api: Api
  /** Builds the body for a version. `unique` differs for every request. */
  readonly body: (version: number, subject: Subject, unique: string) => Record<string, unknown>
  /** The error codes in the response, if the request deliberately fails. */
  readonly errors: readonly number[]
}

/** Type-checks the body, then erases its type so that all requests fit in one list. */
export function typical<Q extends Fields, R extends Fields>(
  api: Api<Q, R>,
  body: (version: number, subject: Subject, unique: string) => StructInput<Q>,
  errors: readonly number[] = [],
): TypicalRequest {
  return { api: api as unknown as Api, body: body as TypicalRequest['body'], errors }
}
