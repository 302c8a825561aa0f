/** Classifies disk errors as transient, or as fatal to the log directory. */
import { DiskError } from '../runtime/disk.ts'

/** Out of disk space or file descriptors, or an index waits to be rebuilt. Data that was already written is intact. */
export function isTransient(error: DiskError): boolean {
  switch (error.code) {
    case 'ENOSPC':
    case 'EDQUOT':
    case 'EFBIG':
    case 'EMFILE':
    case 'ENFILE':
    case 'EAGAIN':
      return true
    default:
      return false
  }
}

/** Combines the errors of related calls, so that a transient error never hides a fatal one. */
export function worseError(one: DiskError | null, other: DiskError | null): DiskError | null {
  if (one === null || other === null) return one ?? other
  return isTransient(one) ? other : one
}

/**
 * Makes any sync error fatal: the kernel may have dropped the dirty pages, so a retry would prove nothing.
 */
export function asSyncFailure(error: DiskError | null): DiskError | null {
  return error === null ? null : new DiskError('EIO', error.path, error.message)
}

/** Rethrows anything other than a `DiskError`, because that is a bug. */
export function toDiskError(thrown: unknown): DiskError {
  if (thrown instanceof DiskError) return thrown
  throw thrown
}

/** Runs `work` and returns its `DiskError`, or null. */
export function catchDiskError(work: () => void): DiskError | null {
  try {
    work()
    return null
  } catch (thrown) {
    return toDiskError(thrown)
  }
}

export type Done = (error: DiskError | null) => void

/** Either calls `done` once, or throws `DiskError`. */
export type Step = (done: Done) => void

/** Runs the steps in order, up to the first that fails. */
export function runSteps([step, ...rest]: readonly Step[], done: Done): void {
  if (step === undefined) {
    done(null)
    return
  }
  let hasEnded = false
  try {
    step((error) => {
      hasEnded = true
      if (error === null) runSteps(rest, done)
      else done(error)
    })
  } catch (thrown) {
    if (hasEnded) throw thrown
    done(toDiskError(thrown))
  }
}

/** Rejects with `DiskError`. */
export function awaitStep(step: Step): Promise<void> {
  return new Promise((resolve, reject) => step((error) => (error === null ? resolve() : reject(error))))
}

/**
 * Returns the callback for `count` related calls. `done` receives the worst error after all have completed.
 *
 * A fatal error goes to `diskFailed` at once, so that it is recorded even if the process dies before the
 * other calls complete.
 */
export function awaitAll(
  count: number,
  diskFailed: (error: DiskError) => void,
  done: (error: DiskError | null) => void,
): (error: DiskError | null) => void {
  let pending = count
  let worst: DiskError | null = null
  return (error) => {
    if (error !== null && !isTransient(error)) diskFailed(error)
    worst = worseError(worst, error)
    pending--
    if (pending === 0) done(worst)
  }
}
