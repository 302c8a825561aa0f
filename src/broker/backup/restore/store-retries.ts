/** Lets a restore wait out an object store that is slow, throttles or is down. The store's own retries last only seconds. */
import { backoffMs } from '../../../common/backoff.ts'
import { messageOf } from '../../../common/errors.ts'
import { blameOf } from '../../../common/failures.ts'
import type { Clock } from '../../../runtime/clock.ts'
import { pause, repeat } from '../../../runtime/scheduling/waiting.ts'

const BACKOFF = { initialMs: 250, maxMs: 5_000 }
const NOTICE_INTERVAL_MS = 15_000

export type Retry = <T>(call: () => Promise<T>) => Promise<T>

export interface RetryOptions {
  /** How long one request may keep failing. */
  readonly storeTimeoutMs?: number | undefined
  /** Receives sentences for the operator. */
  readonly onNotice?: ((text: string) => void) | undefined
}

/** Runs `work`. Its requests stop retrying when it ends, so that those of a read-ahead do not keep the process alive. */
export async function withRetries<T>(
  clock: Clock,
  { storeTimeoutMs = 0, onNotice }: RetryOptions,
  work: (retry: Retry) => Promise<T>,
): Promise<T> {
  let isOver = false
  let respondedMs = clock.monotonicMs()
  let noticeDueMs = respondedMs
  const notify = (text: string): void => {
    if (isOver || clock.monotonicMs() < noticeDueMs) return
    noticeDueMs = clock.monotonicMs() + NOTICE_INTERVAL_MS
    onNotice?.(text)
  }
  const checkSilence = (): void => {
    const silentMs = clock.monotonicMs() - respondedMs
    if (silentMs >= NOTICE_INTERVAL_MS)
      notify(
        `The object store has completed no request for ${Math.round(silentMs / 1_000)} s. Still waiting.`,
      )
  }

  const retry: Retry = async (call) => {
    let deadlineMs: number | undefined
    for (let failures = 0; !isOver; failures++) {
      const watch = repeat(clock, NOTICE_INTERVAL_MS, checkSilence)
      try {
        const result = await call().finally(() => watch.cancel())
        respondedMs = clock.monotonicMs()
        return result
      } catch (error) {
        if (blameOf(error) !== 'transient') throw error
        deadlineMs ??= clock.monotonicMs() + storeTimeoutMs
        const leftMs = deadlineMs - clock.monotonicMs()
        const reason = messageOf(error).replace(/\.$/, '')
        if (leftMs <= 0)
          throw new Error(
            `${reason}. Gave up after ${storeTimeoutMs / 1_000} s; --store-timeout sets how long to wait`,
          )
        notify(`${reason}. Retrying for up to ${Math.ceil(leftMs / 1_000)} s.`)
        await pause(clock, Math.min(leftMs, backoffMs(BACKOFF, failures)))
      }
    }
    throw new Error('The request is no longer needed')
  }

  try {
    return await work(retry)
  } finally {
    isOver = true
  }
}
