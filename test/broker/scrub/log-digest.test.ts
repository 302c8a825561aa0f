import { expect, it } from 'vitest'
import { digestLog } from '../../../src/broker/scrub/log-digest.ts'
import { batchAt, Replica } from '../../storage/scrub/support.ts'

it.each([
  [0, { isReadable: true, nextOffset: 1 }],
  [1, { isReadable: false }],
])(
  'does not take the committed batches that a follower has yet to write for missing, from offset %i',
  async (fromOffset, expected) => {
    const replica = new Replica([batchAt(0)])
    const { log, world } = replica
    world.later = () => {}
    log.append(batchAt(1), { origin: 'replica', leaderEpoch: 99, nowMs: 0 })
    log.setHighWatermark(2)
    expect([log.writtenOffset, log.highWatermark]).toEqual([1, 2])

    expect(await digestLog(log, { fromOffset, toOffset: 2 })).toMatchObject(expected)
  },
)
