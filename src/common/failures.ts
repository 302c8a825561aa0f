/**
 * The one classification of failures, for everything that may skip a record or repeat a call.
 *
 * Skipping is right only if the next record would succeed. So an error must claim that a record is at fault, and an error that
 * claims nothing stops the work.
 */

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
}

/** An error from another realm, such as a test runner's `vm` context, fails `instanceof`. */
function isError(value: unknown): value is Claims {
  return value instanceof Error || Object.prototype.toString.call(value) === '[object Error]'
}

/** What one error claims, without its causes. */
function claimOf({ blame, name, retriable, code }: Claims): Blame | undefined {
  if (blame === 'record' || blame === 'transient' || blame === 'setup') return blame
  if (retriable === true || TRANSIENT_SYSTEM_CODES.has(code)) return 'transient'
  return BLAME_BY_NAME.get(name)
}

/**
 * An error claims its cause with a `blame` property. A claim against the record counts only if none of the error's causes has
 * another one, because a wrapper such as "cannot decode the value" does not know why it could not.
 *
 * Pass `unclaimed: 'record'` only for what a user's own function has thrown about one record.
 */
export function blameOf(error: unknown, unclaimed: 'record' | 'setup' = 'setup'): Blame {
  let blame: Blame = unclaimed
  let current = error
  for (let depth = 0; depth < CAUSE_DEPTH_MAX && isError(current); depth++) {
    const claim = claimOf(current)
    if (claim === 'transient' || claim === 'setup') return claim
    blame = claim ?? blame
    current = current.cause
  }
  return blame
}
