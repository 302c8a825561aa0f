/** Segments that are missing or short above the recovery point. Recovery would rebuild the producer state without their batches. */
import { expect, it } from 'vitest'
import { JournalWorld } from '../journal/support.ts'
import { batchAt, Replica } from '../scrub/support.ts'
import { testBatch } from '../support/batches.ts'

const seg = (offset) => `/data/t-0/${String(offset).padStart(20, '0')}.log`

it.each(['shortened', 'missing'])(
  'reports a %s segment between the recovery point and the journaled offset',
  async (how) => {
    const world = new JournalWorld({ segmentBytes: 100_000 })
    await world.start()
    world.create()
    world.store('first')
    world.settle()
    await world.checkpoint()
    const large = 'x'.repeat(40_000)
    world.store(large, large, large, large, large, 'a', 'b')
    world.losePower(true)
    const logs = world.disk
      .list('/data/t-0')
      .filter(({ name }) => name.endsWith('.log'))
      .map(({ name }) => name)
      .sort()
    const path = `/data/t-0/${logs[1]}`
    if (how === 'missing') world.disk.remove(path)
    else world.disk.open(path, 'read-write').truncateSync(world.content(path).length / 2)
    await world.start()
    const log = world.log()
    expect(log.corruption).not.toBeNull()
  },
)

it('does not accept a hole after a power cut when the recovery point is unreadable', () => {
  const size = batchAt(0).length
  const replica = new Replica(
    [0, 1, 2, 3].map((offset) => batchAt(offset)),
    { segmentBytes: 2 * size },
  )
  replica.world.die()
  replica.world.disk.open(seg(0), 'read-write').truncateSync(size)
  const log = replica.world.open({ recoveryPoint: null })
  expect(log.corruption).toMatchObject({ offset: 1 })
})

it('does not serve a log whose missing segment had the only batch of a producer', async () => {
  const world = new JournalWorld({ segmentBytes: 100_000 })
  await world.start()
  world.create()
  world.store('first')
  world.settle()
  await world.checkpoint()
  const large = 'x'.repeat(40_000)
  const batch = () =>
    testBatch({ producerId: 7n, producerEpoch: 0, baseSequence: 0, records: [{ value: large }] })
  world.store(large, large, large)
  world.append(batch())
  world.store(large, 'a', 'b')
  world.losePower(true)
  world.disk.remove(seg(3))
  await world.start()
  const log = world.log()
  expect(log.corruption).not.toBeNull()
})
