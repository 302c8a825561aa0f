/** The vocabulary of the ACL matrix. */
import { CLUSTER_NAME } from '../../../../src/coordination/acls/acl.ts'
import type { Fields, StructInput, StructValue } from '../../../../src/protocol/schema/field.ts'
import type { Api } from '../../../../src/protocol/schema/message.ts'
import type { Right, Session } from './session.ts'

export const TOPIC = 'matrix'
/** No row grants anything on this topic. */
export const OTHER_TOPIC = 'matrix.other'
/** For topics that a request creates or deletes. */
export const FRESH_PREFIX = 'fresh-'
/** Has committed an offset for both topics. */
export const GROUP = 'matrix.group'
/** Has an open transaction with both topics. */
export const OPEN_TRANSACTION = 'matrix.open'
export const TRANSACTIONAL_ID = 'matrix.id'

export interface Fixture {
  readonly admin: Session
  readonly topicId: string
  readonly otherTopicId: string
  freshName(): string
}

/** An outcome is `allowed` or the kinds of authorization errors in the response, followed by what `shows` returns. */
export interface Need extends Right {
  /** The outcome if a DENY overrides this right, and the client has the others. */
  readonly denied: string
}

interface RowOf<Request, Response> {
  readonly title?: string
  readonly since?: number
  readonly until?: number
  readonly request: (version: number, fixture: Fixture) => Request | Promise<Request>
  readonly needs: readonly Need[]
  /** The outcome with exactly these rights. Default: `allowed`. */
  readonly allowed?: string
  /** The outcome without any rights. Default: that of denying the first one. */
  readonly withoutRights?: string
  /** The part of a response whose error codes count. Default: all of it. */
  readonly judges?: (response: Response) => unknown
  /** The API is part of the login, so the request goes to a new connection of its own. */
  readonly isLogin?: boolean
  /** The part of a response that depends on the client's rights. */
  readonly shows?: (response: Response, version: number) => unknown
}

export type Row = RowOf<unknown, unknown> & { readonly api: Api }

export function row<Q extends Fields, R extends Fields>(
  api: Api<Q, R>,
  rest: NoInfer<RowOf<StructInput<Q>, StructValue<R>>>,
): Row {
  return { api, ...rest } as unknown as Row
}

type Operation = Right['operation']

export function onTopic(operation: Operation, denied = 'TOPIC', name = TOPIC): Need {
  return { operation, resourceType: 'Topic', name, denied }
}

export function onGroup(operation: Operation, denied = 'GROUP', name = GROUP): Need {
  return { operation, resourceType: 'Group', name, denied }
}

export function onTransactionalId(
  operation: Operation,
  denied = 'TRANSACTIONAL_ID',
  name = TRANSACTIONAL_ID,
): Need {
  return { operation, resourceType: 'TransactionalId', name, denied }
}

export function onCluster(operation: Operation, denied = 'CLUSTER'): Need {
  return { operation, resourceType: 'Cluster', name: CLUSTER_NAME, denied }
}
