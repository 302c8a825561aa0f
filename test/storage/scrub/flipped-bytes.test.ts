/** Flips a bit in each byte of a log's segments in turn. */
import { expect, it } from 'vitest'
import { baseOffset, lastOffset, recordCount } from '../../../src/protocol/records/batch.ts'
import { corruptOffsets } from '../support/world.ts'
import { batchAt, Replica } from './support.ts'

const CONFIG = { segmentBytes: 330, indexIntervalBytes: 100 }
const producer = (baseSequence: number) => ({
  leaderEpoch: 3,
  producerId: 7n,
  producerEpoch: 0,
  baseSequence,
})
const BATCHES = [
  batchAt(0),
  batchAt(1, 3),
  batchAt(4),
  batchAt(5, 1, { leaderEpoch: 2 }),
  batchAt(6, 2, { leaderEpoch: 2 }),
  batchAt(8, 1, producer(0)),
  batchAt(9, 2, producer(1)),
]

function* flips(batches: readonly Buffer[]) {
  let position = 0
  for (const batch of batches)
    for (let at = 0; at < batch.length; at++, position++)
      // The lowest bytes of the base offset, the length and the epoch give the most plausible values.
      for (const bit of [7, 11, 15].includes(at) ? [0, 1, 2, 3, 4, 5, 6, 7] : [position % 8])
        yield { batch, at, position, bit }
}

async function expectRepair(batches, config, how, { batch, at, position, bit }, peer) {
  const note = `bit ${bit} of byte ${at} of the batch at offset ${baseOffset(batch, 0)}`
  const replica = new Replica(batches, config)
  if (how === 'running') replica.flip(position, bit)
  else replica.restart(how, () => replica.flip(position, bit))

  for (const other of batches) {
    const read = replica.read(baseOffset(other, 0))
    const mayFail = other === batch || replica.log.corruption !== null || config.compacts
    if (read !== null || !mayFail) expect(read?.equals(other), note).toBe(true)
  }
  await replica.check()
  if (!config.compacts)
    expect(corruptOffsets(replica.log), note).toEqual([[baseOffset(batch, 0), lastOffset(batch, 0) + 1]])

  await replica.repair([peer])
  const { log, bytes, world } = replica
  expect([bytes.equals(peer.bytes), corruptOffsets(log), log.corruption], note).toEqual([true, [], null])
  expect([log.logEndOffset, log.state.epochs.entries], note).toEqual([
    peer.log.logEndOffset,
    peer.log.state.epochs.entries,
  ])
  expect(log.producerEntry(7n)?.batches.at(-1).lastOffset, note).toBe(
    peer.log.producerEntry(7n)?.batches.at(-1).lastOffset,
  )
  expect(
    [replica.read(baseOffset(batch, 0))?.equals(batch), world.environment.buffers.inUseCount],
    note,
  ).toEqual([true, 0])
}

it.each(['running', 'clean', 'checkpointed'])(
  'serves no wrong byte, and replaces only the one batch: %s',
  async (how) => {
    const peer = new Replica(BATCHES)
    for (const flip of flips(BATCHES)) await expectRepair(BATCHES, CONFIG, how, flip, peer)
  },
  60_000,
)

it('does the same above the recovery point', async () => {
  // With a lowered epoch between two single batches, the check could not say which of them is wrong.
  const batches = BATCHES.map((batch) =>
    batchAt(baseOffset(batch, 0), recordCount(batch, 0), { leaderEpoch: 0 }),
  )
  const peer = new Replica(batches)
  for (const flip of flips(batches)) {
    // No checkpoint and no neighbour vouches for these fields.
    const isEpoch = flip.at >= 12 && flip.at < 16
    if (flip.batch === batches.at(-1) ? isEpoch || flip.at < 8 : isEpoch && flip.batch === batches[0])
      continue
    await expectRepair(batches, CONFIG, 'crashed', flip, peer)
  }
})

it.each(['running', 'clean'])(
  'does the same in a compacted log: %s',
  async (how) => {
    const batches = [
      batchAt(2),
      batchAt(5, 3),
      batchAt(8),
      batchAt(12),
      batchAt(20, 2),
      batchAt(25),
      batchAt(26),
    ]
    const peer = new Replica(batches, { compacts: true })
    for (const flip of flips(batches)) {
      const index = batches.indexOf(flip.batch)
      const shift = (flip.batch[7] ^ (1 << flip.bit)) - flip.batch[7]
      const staysInGap =
        baseOffset(flip.batch, 0) + shift > (index === 0 ? -1 : lastOffset(batches[index - 1], 0)) &&
        lastOffset(flip.batch, 0) + shift < baseOffset(batches[index + 1] ?? flip.batch, 0)
      if (flip.at !== 7 || !staysInGap)
        await expectRepair(batches, { ...CONFIG, compacts: true }, how, flip, peer)
    }
  },
  60_000,
)
