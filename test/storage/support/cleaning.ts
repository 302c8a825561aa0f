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
