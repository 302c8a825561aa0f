/** Which tiered offsets of a point count as lost. */
import { beforeEach, expect, it } from 'vitest'
import { PointReader } from '../../../../../src/broker/backup/restore/point-reader.ts'
import { encodeToBuffer } from '../../../../../src/protocol/codec/compile.ts'
import { tierIndex } from '../../../../../src/protocol/stored/tier.ts'
import { backupKeys } from '../../../../../src/storage/backup/backup-store.ts'
import { sealBlock } from '../../../../../src/storage/object-store/blocks.ts'
import { Bucket, OWNER } from '../../../bucket/units/support.ts'

let bucket: Bucket
let reader: PointReader
let keys: string[]
beforeEach(async () => {
  bucket = new Bucket()
  bucket.addPoint(1)
  keys = await bucket.addSegments([OWNER, OWNER, OWNER])
  reader = new PointReader(bucket.store, bucket.backup.points[0])
})
const fetchCopy = (fields = {}) =>
  reader.fetchTieredCopy({ tier: JSON.stringify({ ...bucket.tier(), ...fields }) })

it('omits an expired segment', async () => {
  expect((await fetchCopy({ startOffset: 10 })).extents.map(({ objectKey }) => objectKey)).toEqual(
    keys.slice(1),
  )
})

it('does not download a segment whose retained offsets were given up', async () => {
  const { extents } = await fetchCopy({ startOffset: 5, lostRanges: [[5, 10]] })
  expect(await reader.readInPlace(extents[0])).toMatchObject([{ toOffset: 10, cause: 'missing' }])
  expect(bucket.objects.get.mock.calls.map(([key]) => key)).not.toContain(keys[0])
})

it('lists the missing offsets that are neither expired nor given up', async () => {
  for (const key of keys.slice(0, 2)) bucket.stored.delete(key)
  expect(await reader.findMissing(await fetchCopy({ startOffset: 5, lostRanges: [[10, 20]] }))).toMatchObject(
    [{ fromOffset: 5, toOffset: 10 }],
  )
})

it('reports an expired point instead of a loss, but only once an object is missing', async () => {
  const copy = await fetchCopy()
  bucket.stored.delete(backupKeys.manifest('own', 1))
  expect(await reader.findMissing(copy)).toEqual([])
  bucket.stored.delete(keys[0])
  await expect(reader.findMissing(copy)).rejects.toThrow('has disappeared')
  await expect(reader.read(copy.extents[0])).rejects.toThrow('has disappeared')
})

it('does not take a failing store for a lost manifest or index', async () => {
  const { extents } = await fetchCopy()
  for (const read of [fetchCopy, () => reader.readInPlace(extents[0])]) {
    bucket.objects.get.mockRejectedValueOnce(new Error('down'))
    await expect(read()).rejects.toThrow('down')
  }
})

it.each([
  [1, true],
  [2, false],
])('after %i bad reads of its index, a segment counts as intact: %s', async (count, isIntact) => {
  const [extent] = (await fetchCopy()).extents
  const block = bucket.stored.get(keys[0])
  const index = sealBlock(null, keys[0], block.length, [
    encodeToBuffer(tierIndex, 0, { blocks: [], aborts: [] }),
  ])
  bucket.stored.set(keys[0], Buffer.concat([block, index]))
  for (let read = 0; read < count; read++)
    bucket.objects.get.mockResolvedValueOnce(Buffer.alloc(index.length))

  const segment = { ...extent.segment, indexPosition: block.length, indexBytes: index.length }
  expect(
    (await reader.readInPlace({ ...extent, segment, sizeBytes: block.length })).map(Buffer.isBuffer),
  ).toEqual([isIntact])
})
