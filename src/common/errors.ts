/** Handling of caught values, which need not be errors: a plugin or a user's callback may throw anything. */

export function messageOf(error: unknown): string {
  if (error instanceof Error) return error.message
  // An error from another realm, such as a `vm` context, fails `instanceof`.
  const message = (error as { message?: unknown } | null | undefined)?.message
  if (typeof message === 'string') return message
  try {
    return String(error)
  } catch {
    // An object without a prototype has no `toString`.
    return 'an unknown error'
  }
}

/** For the log of an unexpected error. */
export function stackOf(error: unknown): string {
  return (error instanceof Error ? error.stack : undefined) ?? messageOf(error)
}

export function toError(error: unknown): Error {
  return error instanceof Error ? error : new Error(messageOf(error), { cause: error })
}

/**
 * Resolves when `work` settles, and drops its error, which reaches the user in another way. That is usually
 * another holder of the same promise. If it is not evident, the caller says where in a comment.
 */
export function reportedElsewhere(work: Promise<unknown>): Promise<void> {
  const ignore = (): void => {}
  return work.then(ignore, ignore)
}

const EXCERPT_LENGTH_MAX = 100

/** User data for a message: quoted, escaped and short. */
export function excerpt(text: string): string {
  return JSON.stringify(text.length > EXCERPT_LENGTH_MAX ? `${text.slice(0, EXCERPT_LENGTH_MAX)}…` : text)
}

/** Resolves when `work` settles, for work whose failure does no harm. If it is not evident, the caller says why. */
export function bestEffort(work: Promise<unknown>): Promise<void> {
  return reportedElsewhere(work)
}
