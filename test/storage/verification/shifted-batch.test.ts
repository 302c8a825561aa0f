import { expect, it } from 'vitest'
import { batchAt, Replica } from './support.ts'

it('repairs a compacted batch whose base offset grew, between two corrupt batches', async () => {
  const batches = [0, 2, 4, 6, 8].map((offset) => batchAt(offset, 2))
  const replica = new Replica(batches, { compacts: true })
  const peer = new Replica(batches, { compacts: true })
  const { length } = batches[0]
  for (const position of [length - 2, length + 7, 3 * length - 2]) replica.flip(position)

  await replica.repair([peer])
  expect(replica.log.integrity.corruptRanges).toEqual([])
  expect(replica.bytes).toEqual(peer.bytes)
})
