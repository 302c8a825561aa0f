/** The scrub reads the disk, whose bytes may differ from the cached ones. */
import { expect, it } from 'vitest'
import { corruptOffsets } from '../support/world.ts'
import { batchAt, Replica } from './support.ts'

const BATCHES = [0, 1, 2].map((offset) => batchAt(offset))

/** Direct reads see a flipped bit in the second batch until that is written again. */
function corruptUnderCache({ world: { disk } }: Replica): void {
  const open = disk.open.bind(disk)
  let isCorrupt = true
  disk.fault = (operation, path) => {
    if (operation === 'write' && path.includes('.log')) isCorrupt = false
    return null
  }
  disk.open = (path, mode) => {
    const file = open(path, mode)
    if (mode !== 'read-direct' || !isCorrupt) return file
    const read = (target, start, length, position, done) =>
      file.read(target, start, length, position, (error, bytesRead) => {
        target[start + 2 * BATCHES[0].length - 2 - position] ^= 1
        done(error, bytesRead)
      })
    return { ...file, read }
  }
}

it('finds corruption under a cached page', async () => {
  const replica = new Replica(BATCHES)
  corruptUnderCache(replica)
  await replica.check()
  expect(corruptOffsets(replica.log)).toEqual([[1, 2]])
})

it.each([0, 1])('and the repair rewrites it, with %i other replicas', async (count) => {
  const replica = new Replica(BATCHES)
  corruptUnderCache(replica)
  await replica.repair(Array.from({ length: count }, () => new Replica(BATCHES)))
  await replica.check()
  expect([corruptOffsets(replica.log), replica.bytes]).toEqual([[], Buffer.concat(BATCHES)])
})
