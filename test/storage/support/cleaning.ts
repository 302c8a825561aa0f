/** Runs compaction on demand. */
import type { CompactionResult } from '../../../src/storage/cleanup/compaction.ts'
import type { Log } from '../../../src/storage/log/log.ts'
import type { ManagedWorld } from './managed-world.ts'

/** Runs a compaction to completion, advancing the clock as needed. */
export async function clean(
  world: ManagedWorld,
  log: Log,
  mapBytes?: number,
): Promise<CompactionResult | null> {
  const name = 't-0'
  const directory = world.manager.directoryOf(log)
  const plan = log.cleanup.planCleaning(directory?.cleanerOffsets.get(name) ?? null)
  if (plan === null || !plan.isDue) return null
  let isDone = false
  const running = log.cleanup.clean(plan, mapBytes).finally(() => {
    isDone = true
  })
  for (let i = 0; !isDone && i < 1_000_000; i++) {
    world.clock.advance(1)
    await Promise.resolve()
  }
  if (!isDone) return null
  const result = await running
  if (result?.cleanedOffset !== null && result !== null)
    directory?.setCleanerOffset(name, result.cleanedOffset)
  return result
}

/** Syncs the log and advances the high watermark to its end. */
export function settle(world: ManagedWorld, log: Log): void {
  log.whenDurable(() => {})
  world.settle()
  log.setHighWatermark(log.durableOffset)
}

/** Runs a round of retention through its syncs. Returns the number of bytes freed. */
export function retain(
  { clock }: Pick<ManagedWorld, 'clock'>,
  log: Log,
  nowMs = clock.nowMs,
  replica = { isFollower: false, uploaded: null },
): number {
  let freedBytes = -1
  log.cleanup.applyRetention(nowMs, replica, (bytes) => {
    freedBytes = bytes
  })
  for (let waitedMs = 0; freedBytes < 0; waitedMs++) {
    if (waitedMs > 10_000) throw new Error('retention has not ended')
    clock.advance(1)
  }
  return freedBytes
}

/** Replaces the log of `t-0` with its future log. Returns null if that is not possible now. */
export function promoteFuture(
  { clock, manager }: Pick<ManagedWorld, 'clock' | 'manager'>,
  topic = 't',
): Log | null {
  const future = manager.futureLog(topic, 0)
  let isPrepared = false
  if (future !== null)
    manager.preparePromotion(future, (result) => {
      isPrepared = result
    })
  clock.advance(5)
  return isPrepared ? manager.promote(future) : null
}
