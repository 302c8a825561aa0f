/**
 * The one classification of failures, for everything that may skip a record or repeat a call.
 *
 * Skipping is right only if the next record would succeed. So an error must claim that a record is at fault, and an error that
 * claims nothing stops the work.
 */

import { toError } from './errors.ts'

/**
 * - `record`: this record can never succeed, and others can. Only then does the user's error policy apply.
 * - `transient`: the same call may succeed later, so it is retried.
 * - `setup`: a login, a right, a config or something unknown. The work stops with the reason.
 */
export type Blame = 'record' | 'transient' | 'setup'

const CAUSE_DEPTH_MAX = 8

/** A plugin may have its own copy of this package, and a signal's timeout has no class. */
const BLAME_BY_NAME = new Map<unknown, Blame>([
  ['DataError', 'record'],
  ['RetriableError', 'transient'],
  ['TimeoutError', 'transient'],
])

const TRANSIENT_SYSTEM_CODES = new Set<unknown>([
  'EAI_AGAIN',
  'ECONNABORTED',
  'ECONNREFUSED',
  'ECONNRESET',
  'EHOSTUNREACH',
  'EMFILE',
  'ENETUNREACH',
  'ENOSPC',
  'EPIPE',
  'ETIMEDOUT',
])

interface Claims extends Error {
  readonly blame?: unknown
  readonly retriable?: unknown
  readonly code?: unknown
  /** The arguments of the call are wrong, such as a topic's name. */
  readonly blamesArguments?: unknown
}

/** An error from another realm, such as a test runner's `vm` context, fails `instanceof`. */
function isError(value: unknown): value is Claims {
  return value instanceof Error || Object.prototype.toString.call(value) === '[object Error]'
}

function explicitClaimOf({ blame }: Claims): Blame | undefined {
  return blame === 'record' || blame === 'transient' || blame === 'setup' ? blame : undefined
}

/** A handler derives the arguments of its calls from its record. */
function handlerClaimOf(error: Claims): Blame | undefined {
  return error.blamesArguments === true ? 'record' : explicitClaimOf(error)
}

/** What one error claims, without its causes. */
function claimOf(error: Claims): Blame | undefined {
  const isTransient = error.retriable === true || TRANSIENT_SYSTEM_CODES.has(error.code)
  return explicitClaimOf(error) ?? (isTransient ? 'transient' : BLAME_BY_NAME.get(error.name))
}

function judge(error: unknown, unclaimed: Blame, readClaim: typeof claimOf): Blame {
  let blame = unclaimed
  let current = error
  for (let depth = 0; depth < CAUSE_DEPTH_MAX && isError(current); depth++) {
    const claim = readClaim(current)
    if (claim === 'transient' || claim === 'setup') return claim
    blame = claim ?? blame
    current = current.cause
  }
  return blame
}

/**
 * An error claims its cause with a `blame` property. A claim against the record counts only if none of the error's causes has
 * another one, because a wrapper such as "cannot decode the value" does not know why it could not.
 *
 * Pass `unclaimed: 'record'` only for what a user's own function has thrown about one record.
 */
export function blameOf(error: unknown, unclaimed: 'record' | 'setup' = 'setup'): Blame {
  return judge(error, unclaimed, claimOf)
}

/**
 * For what a user's handler has thrown. Its retry topics and dead letters are often meant for a server that is down, so only a
 * `blame` property overrides them, and not a system's error code.
 */
export function blameOfHandler(error: unknown): Blame {
  return judge(error, 'record', handlerClaimOf)
}

/** For a caller that knows the cause better than the error does. The error keeps its class. */
export function withBlame(error: unknown, blame: Blame): Error {
  return Object.defineProperty(toError(error), 'blame', { value: blame, configurable: true })
}

/** Rethrows the failure of a lookup for a record. A record causes it only if the error says so, as for an unknown schema id. */
export function rethrowClaimed(error: unknown): never {
  throw withBlame(error, blameOf(error))
}
