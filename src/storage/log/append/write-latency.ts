/**
 * Detects that the disk of a log directory blocks writes.
 *
 * A small write to the page cache takes microseconds, less than a trip through the thread pool, so it runs on the
 * event loop. But a file system that is busy or failing makes writers wait, and then every partition and heartbeat
 * would wait too. After one slow write, all writes to that directory use the thread pool until they are fast again.
 */
import type { Clock } from '../../../runtime/clock.ts'
import { limits } from '../../../runtime/limits.ts'

/** A write that takes this long marks its disk as slow. An asynchronous one also waits for the event loop. */
const SLOW_SYNC_WRITE_MS = 10
const SLOW_ASYNC_WRITE_MS = 100

export function mayWriteSynchronously(
  {
    writeLatency,
    volume,
  }: { readonly writeLatency: WriteLatency; readonly volume: { readonly isSlow: boolean } },
  sizeBytes: number,
  nowMs: number,
): boolean {
  return sizeBytes <= limits.syncWriteBytesMax && !writeLatency.isSlow(nowMs) && !volume.isSlow
}

export class WriteLatency {
  readonly #clock: Clock
  #slowUntilMs = Number.NEGATIVE_INFINITY

  constructor(clock: Clock) {
    this.#clock = clock
  }

  isSlow(nowMs: number): boolean {
    return nowMs < this.#slowUntilMs
  }

  onSyncWrite(startedMs: number): void {
    this.#observe(startedMs, SLOW_SYNC_WRITE_MS)
  }

  onAsyncWrite(startedMs: number): void {
    this.#observe(startedMs, SLOW_ASYNC_WRITE_MS)
  }

  #observe(startedMs: number, slowMs: number): void {
    const nowMs = this.#clock.monotonicMs()
    const tookMs = nowMs - startedMs
    if (tookMs < slowMs) return
    const forMs = Math.min(tookMs * limits.slowDiskHoldFactor, limits.slowDiskHoldMsMax)
    this.#slowUntilMs = Math.max(this.#slowUntilMs, nowMs + forMs)
  }
}
