/** Scheduled retention, compaction and producer expiration across all logs of a broker. */
import { describe, expect, it, vi } from 'vitest'
import { limits } from '../../../src/runtime/limits.ts'
import { silentLog } from '../../../src/runtime/log.ts'
import { CleanupScheduler } from '../../../src/storage/cleanup/cleanup-scheduler.ts'
import { lowerLimits } from '../../services/limits.ts'
import { testBatch } from '../support/batches.ts'
import { ManagedWorld } from '../support/managed-world.ts'

const OPTIONS = { origin: 'client', leaderEpoch: 0, nowMs: 0 } as const

describe('the cleanup scheduler', () => {
  it('runs retention, compaction and producer expiration periodically', async () => {
    const world = new ManagedWorld({
      segmentBytes: 1_000,
      retentionMs: 5_000,
      compacts: true,
      minCleanableDirtyRatio: 0,
      producerIdExpirationMs: 3_000,
    })
    await world.start()
    const log = world.create()
    const maintenance = new CleanupScheduler(world.manager, world.clock, silentLog, {
      retentionCheckIntervalMs: 1_000,
      cleanerBackoffMs: () => 400,
      producerCheckIntervalMs: 2_000,
      cleans: true,
    })
    maintenance.start()
    const producer = { producerId: 3n, producerEpoch: 0 }
    for (let i = 0; i < 12; i++) {
      const records = [{ key: 'k', value: `${'x'.repeat(300)}${i}` }]
      const batch = testBatch({ records, baseTimestamp: world.clock.nowMs, ...producer, baseSequence: i })
      log.append(batch, { ...OPTIONS, nowMs: world.clock.nowMs })
    }
    log.whenDurable(() => {})
    world.settle()
    log.setHighWatermark(12)
    const sizeBefore = log.sizeBytes
    const pass = async (ms: number): Promise<void> => {
      for (let i = 0; i < ms / 2; i++) {
        world.clock.advance(2)
        for (let turn = 0; turn < 20; turn++) await Promise.resolve()
      }
    }
    await pass(900)
    expect(log.sizeBytes).toBeLessThan(sizeBefore * 0.6)
    expect(world.manager.directories[0]?.cleanerOffsets.get('t-0')).toBeGreaterThan(0)
    expect(log.activeProducers().length).toBe(1)
    await pass(4_000)
    expect(log.activeProducers().length).toBe(0)
    await pass(4_000)
    expect([log.logStartOffset, log.sizeBytes]).toEqual([12, 0])
    maintenance.stop()
  })

  it('follows changes of log.cleaner.backoff.ms', async () => {
    const world = await ManagedWorld.started()
    let cleanerBackoffMs = 100
    const maintenance = new CleanupScheduler(world.manager, world.clock, silentLog, {
      retentionCheckIntervalMs: 1_000_000,
      cleanerBackoffMs: () => cleanerBackoffMs,
      producerCheckIntervalMs: 1_000_000,
      cleans: true,
    })
    const cleaned = vi.spyOn(maintenance, 'clean')
    maintenance.start()
    const pass = async (times: number): Promise<void> => {
      for (let i = 0; i < times; i++) {
        world.clock.advance(100)
        for (let turn = 0; turn < 20; turn++) await Promise.resolve()
      }
    }
    await pass(10)
    expect(cleaned).toHaveBeenCalledTimes(10)
    cleanerBackoffMs = 1_000
    await pass(11)
    expect(cleaned).toHaveBeenCalledTimes(12)
    maintenance.stop()
  })
})

it('expires the producers of one log in steps', async () => {
  lowerLimits(limits, { producerExpiriesPerStepMax: 4 })
  const world = await ManagedWorld.started({ producerIdExpirationMs: 1_000 })
  const log = world.create()
  for (let id = 0n; id < 10n; id++)
    world.append(testBatch({ producerId: id, producerEpoch: 0, baseSequence: 0 }))
  world.clock.advance(2_000)
  const steps = vi.spyOn(log, 'expireProducers')
  await new CleanupScheduler(world.manager, world.clock, silentLog, {}).expireProducers()
  expect(steps.mock.results.map(({ value }) => value)).toEqual([4, 4, 2])
})
