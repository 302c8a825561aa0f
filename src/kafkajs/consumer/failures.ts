/** Decides what an error means for a running consumer. A handler may throw any value. */
import { isRebalancing } from '../error-translation.ts'
import { KafkaJSNonRetriableError } from '../errors.ts'

type Thrown = { name?: string; type?: string; retriable?: unknown; cause?: unknown }

/** They indicate a bug in the handler. */
const FATAL_NAMES = ['RangeError', 'ReferenceError', 'SyntaxError', 'TypeError']

function fieldsOf(error: unknown): Thrown {
  return Object(error)
}

function rootCauseOf(error: unknown): Thrown {
  const chain = new Set([fieldsOf(error)])
  for (const { cause } of chain) if (cause) chain.add(fieldsOf(cause))
  return [...chain].at(-1) as Thrown
}

/** Also true for the wrapped error of a `commitOffsets` that met a rebalance. */
export function needsRejoin(error: unknown): boolean {
  const cause = rootCauseOf(error)
  return isRebalancing(cause) || cause.type === 'UNKNOWN_MEMBER_ID'
}

export function isFatal(error: unknown): boolean {
  const { retriable, name = '' } = fieldsOf(error)
  return retriable === false || FATAL_NAMES.includes(name)
}

export function wrapFatal(error: unknown): Error {
  const { name, cause } = fieldsOf(error)
  if (name === 'KafkaJSNotImplemented') return error as Error
  return new KafkaJSNonRetriableError(error as Error, { cause: cause || error })
}

export function mayRestart(crash: Error): boolean {
  return crash.name === 'KafkaJSNumberOfRetriesExceeded' || rootCauseOf(crash).retriable === true
}
