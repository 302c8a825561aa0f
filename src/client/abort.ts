/** Support for `AbortSignal`. */

export interface CallOptions {
  /** Rejects the call with the signal's reason. A request that was already sent may still take effect. */
  readonly signal?: AbortSignal | undefined
}

/** Settles like `work`, or rejects with the signal's reason if that comes first. */
export function abortable<T>(work: Promise<T>, signal: AbortSignal | undefined): Promise<T> {
  if (signal === undefined) return work
  return new Promise((resolve, reject) => {
    const onAbort = (): void => reject(signal.reason)
    if (signal.aborted) onAbort()
    else signal.addEventListener('abort', onAbort, { once: true })
    work.then(resolve, reject).finally(() => signal.removeEventListener('abort', onAbort))
  })
}
