/** Decides whose fault it is that the server has refused a document. */
import { DataError, RetriableError } from '../../api/index.ts'
import type { Action } from './actions.ts'
import { describeError, type ItemResult, isTransientStatus, type ServerError } from './search-client.ts'

/** Not `illegal_argument_exception` as a whole, which also reports a missing pipeline, a bad alias or a full cluster. */
const MALFORMED_TYPES = new Set([
  'content_too_large',
  'document_parsing_exception',
  'mapper_parsing_exception',
  'strict_dynamic_mapping_exception',
])
const MALFORMED_REASONS =
  /^(Document contains at least one immense term|mapper \[.*\] cannot be changed from type|can't merge a non object mapping)/

function isMalformed({ type, reason = '' }: ServerError): boolean {
  // The index is full, and refuses every document with a new field. Elasticsearch reports that as a parsing error.
  if (reason.includes('Limit of total fields')) return false
  return (
    MALFORMED_TYPES.has(type) || (type === 'illegal_argument_exception' && MALFORMED_REASONS.test(reason))
  )
}

/** The index has a higher version of the document. */
export interface Conflict {
  readonly action: Action
  readonly version: bigint
}

/** Null if the action is done. */
export function outcomeOf(action: Action, { status, error }: ItemResult): Error | Conflict | null {
  if (error === undefined) return null
  if (action.verb === 'delete' && error.type === 'index_not_found_exception') return null

  if (status === 409 && action.versionedBy === 'header') return null
  const version = /current version \[(\d+)\] is higher [^[]*\[\d+\]$/.exec(error.reason ?? '')?.[1]
  if (status === 409 && action.versionedBy === 'offset' && version)
    return { action, version: BigInt(version) }

  const isContended = status === 409 && action.versionedBy === null
  if (isTransientStatus(status) || isContended || error.type === 'cluster_block_exception')
    return new RetriableError(`Index ${action.index} is not accepting documents: ${describeError(error)}`)
  const message = `Index ${action.index} refused the document: ${describeError(error)}`
  return isMalformed(error) ? new DataError(message) : new Error(message)
}
