/** The state of producers whose batches were compacted. */
import { expect, it } from 'vitest'
import { testBatch } from '../support/batches.ts'
import { clean, settle } from '../support/cleaning.ts'
import { ManagedWorld } from '../support/managed-world.ts'

it.each([1, 7])(
  'keeps the sequence of a producer whose next %i batches may still be truncated',
  async (count) => {
    const world = await ManagedWorld.started({ compacts: true, minCleanableDirtyRatio: 0 })
    const log = world.create()
    const options = { origin: 'client', leaderEpoch: 0, nowMs: 0 } as const
    const records = [{ key: 'k' }]
    const send = (baseSequence: number) =>
      world.log().append(testBatch({ records, producerId: 7n, producerEpoch: 0, baseSequence }), options)
    send(0)
    for (let i = 0; i < 2; i++) log.append(testBatch({ records }), options)
    log.roll(world.clock.nowMs)
    settle(world, log)
    for (let i = 1; i <= count; i++) send(i)
    log.whenDurable(() => {})
    world.settle()
    expect((await clean(world, log))?.recordsDropped).toBe(2)
    log.truncateTo(3, () => {})
    world.settle()
    world.kill(() => 0)
    await world.start()
    expect([world.log().logEndOffset, send(0)]).toMatchObject([3, { ok: true, duplicate: true }])
  },
)
