/** What is synced and visible at the moment when a producer is acknowledged. */
import { expect, it } from 'vitest'
import { Settings } from '../../../src/broker/config/settings.ts'
import { relaxesFlushing } from '../../../src/coordination/configs/flush-policy.ts'
import { testBatch } from '../../storage/support/batches.ts'
import { ManagedWorld } from '../../storage/support/managed-world.ts'
import { partitionOn } from '../support/partition.ts'

/** Appends four records in turn, and returns the log's offsets at each acknowledgement. */
async function offsetsAtAcks(settings: Settings, acks: 1 | 'all', replicas: number[]) {
  const storage = await ManagedWorld.started({ durability: settings.logConfig('t').durability })
  const partition = partitionOn(storage, { replicas })
  const synced: number[] = []
  const visible: number[] = []
  const settle = (): void => {
    synced.push(partition.log.durableOffset)
    visible.push(partition.log.highWatermark)
  }
  for (let endOffset = 1; endOffset <= 4; endOffset++) {
    partition.append(testBatch(), { origin: 'client', nowMs: 0 })
    if (acks === 1) partition.whenWritten({ endOffset, settle })
    else partition.whenCommitted({ endOffset, settle })
    storage.settle()
  }
  return { synced, visible }
}

it.each<[Record<string, string>, number[]]>([
  [{}, [1, 2, 3, 4]],
  [{ 'log.flush.interval.messages': '1' }, [1, 2, 3, 4]],
  [{ 'log.flush.interval.messages': '1', 'log.flush.interval.ms': '60000' }, [1, 2, 3, 4]],
  [{ 'log.flush.interval.ms': '0' }, [1, 2, 3, 4]],
  [{ 'log.flush.scheduler.interval.ms': '60000' }, [1, 2, 3, 4]],
  [{ 'log.flush.interval.messages': '3' }, [0, 0, 3, 3]],
])(
  'with %j a sole replica has synced %j, and every acknowledged record is visible',
  async (configs, synced) => {
    const settings = new Settings(1, new Map(Object.entries(configs)))
    for (const acks of [1, 'all'] as const)
      expect(await offsetsAtAcks(settings, acks, [1])).toEqual({ synced, visible: [1, 2, 3, 4] })
    expect(relaxesFlushing(new Map(), settings.layers)).toBe(synced[0] === 0)
  },
)

it('with followers, acks=1 waits for the sync only if flush.messages asks for it', async () => {
  const strict = new Settings(1, new Map([['log.flush.interval.messages', '1']]))
  expect((await offsetsAtAcks(strict, 1, [1, 2])).synced).toEqual([1, 2, 3, 4])
  expect((await offsetsAtAcks(new Settings(1, new Map()), 1, [1, 2])).synced).toEqual([0, 1, 2, 3])
})
