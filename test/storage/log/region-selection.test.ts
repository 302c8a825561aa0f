/** When a read returns a region of the file instead of buffers. */

import { expect, it } from 'vitest'
import type { Log } from '../../../src/storage/log/log.ts'
import type { LogSlice, ReadOptions } from '../../../src/storage/log/read/read-outcome.ts'
import { sizedBatch, type TestBatch } from '../support/batches.ts'
import { corruptOffsets, DIRECTORY, TestWorld } from '../support/world.ts'

const KiB = 1024
const FIRST_SEGMENT = '00000000000000000000.log'
const BATCH_BYTES = sizedBatch(64 * KiB).length

class CachedWorld extends TestWorld {
  isCached = true

  constructor() {
    super()
    const open = this.disk.open.bind(this.disk)
    const pageCache = { holds: () => this.isCached, send: () => 0 }
    this.disk.open = (path, mode) => Object.assign(open(path, mode), { pageCache })
  }

  /** A committed log with one record in each batch. */
  logOf(sizes: number[], batchAt: (index: number) => TestBatch = () => ({})): Log {
    const log = this.create()
    for (const [index, sizeBytes] of sizes.entries()) {
      const batch = sizedBatch(sizeBytes, { baseOffset: index, leaderEpoch: 0, ...batchAt(index) })
      expect(this.append(log, batch, { origin: 'replica' })).toMatchObject({ ok: true })
    }
    this.settle()
    log.setHighWatermark(log.logEndOffset)
    return log
  }

  /** Reads the first batch, and continues from the second. */
  continued(log: Log, options: Partial<ReadOptions> = {}): LogSlice {
    this.offsets(log, 0, { sizeBytesMax: 1 })
    return this.read(log, 1, { acceptsRegion: true, ...options }) as LogSlice
  }

  overwrite(position: number, bytes: number[]): void {
    this.disk
      .open(`${DIRECTORY}/t-0/${FIRST_SEGMENT}`, 'read-write')
      .writeSync([Buffer.from(bytes)], position)
  }
}

const large = (count: number) => Array(count).fill(64 * KiB)

function bytesOf({ region, buffers }: LogSlice): Buffer {
  if (region === undefined) return Buffer.concat(buffers)
  const bytes = Buffer.alloc(region.length)
  region.file.readSync(bytes, 0, bytes.length, region.position)
  return bytes
}

it.each([
  [{}, 10],
  [{ sizeBytesMax: 4 * BATCH_BYTES }, 5],
  [{ sizeBytesMax: 4 * BATCH_BYTES - 1 }, 4],
  [{ upperBoundOffset: 7 }, 7],
])('returns as a region what it would read, with %o', (options, nextOffset) => {
  const world = new CachedWorld()
  const log = world.logOf(large(10))
  const copied = world.continued(log, { ...options, acceptsRegion: false })
  const sent = world.continued(log, options)
  expect(copied.region).toBeUndefined()
  expect(sent).toMatchObject({ buffers: [], baseOffset: 1, nextOffset, sizeBytes: copied.sizeBytes })
  expect(bytesOf(sent).equals(bytesOf(copied))).toBe(true)
})

it('continues from one region with the next', () => {
  const world = new CachedWorld()
  const log = world.logOf(large(10))
  world.continued(log, { upperBoundOffset: 5 })
  expect(world.read(log, 5, { acceptsRegion: true })).toMatchObject({
    region: { position: 5 * BATCH_BYTES, length: 5 * BATCH_BYTES },
  })
})

it("returns as a region the batches of Java's default size", () => {
  const world = new CachedWorld()
  const log = world.logOf(Array(20).fill(16 * KiB))
  expect(world.continued(log)).toMatchObject({ buffers: [], nextOffset: 20 })
})

it('reads what is not in the page cache', () => {
  const world = new CachedWorld()
  world.isCached = false
  expect(world.continued(world.logOf(large(10))).region).toBeUndefined()
})

it('reads what is not committed', () => {
  const world = new CachedWorld()
  const log = world.logOf(large(10))
  world.append(log, sizedBatch(64 * KiB))
  world.settle()
  const slice = world.continued(log)
  expect([slice.region, slice.nextOffset]).toEqual([undefined, 11])
})

it('verifies the read of a follower that has rejected its region', () => {
  const world = new CachedWorld()
  const log = world.logOf(large(10))
  world.disk.flipBit(log.state.segments.first.log.path, Math.floor(log.sizeBytes * 0.55), 0)
  expect(world.continued(log).region).toBeDefined()

  const again = world.read(log, 1, { acceptsRegion: true })
  expect([again.region, again.nextOffset, corruptOffsets(log)]).toEqual([undefined, 5, [[5, 6]]])
})

it.each<[string, number[], (index: number) => TestBatch]>([
  ['small batches', [64 * KiB, ...Array(80).fill(4 * KiB)], () => ({})],
  ['a short range', large(2), () => ({})],
  ['offsets with a gap', large(10), (index) => ({ baseOffset: index < 5 ? index : index + 1 })],
  [
    'a transaction',
    large(10),
    (index) => (index === 5 ? { attributes: 0x10, producerId: 1n, producerEpoch: 0, baseSequence: 0 } : {}),
  ],
])('reads %s', (_, sizes, batchAt) => {
  const world = new CachedWorld()
  const log = world.logOf(sizes, batchAt)
  log.updateConfig({ ...log.config, compacts: true })
  const slice = world.continued(log)
  expect([slice.region, slice.nextOffset]).toEqual([undefined, log.logEndOffset])
})

it.each([
  ['base offset', 7, 9],
  ['length', 8, 0x70],
  ['magic', 16, 1],
  ['last offset', 23, 1],
])('never includes a batch with a corrupt %s', (_, at, value) => {
  const world = new CachedWorld()
  const log = world.logOf(large(10))
  world.overwrite(5 * BATCH_BYTES + at, [value])
  const slice = world.continued(log)
  expect([slice.region, slice.nextOffset]).toEqual([undefined, 5])
})

it('verifies checksums from before the start, and only then returns a region', () => {
  const world = new CachedWorld()
  world.logOf(large(10))
  world.die()
  world.overwrite(7 * BATCH_BYTES + 1_000, [0])
  const log = world.open({ wasClean: true, recoveryPoint: 10, highWatermark: 10 })
  const first = world.continued(log)
  expect([first.region, first.nextOffset]).toEqual([undefined, 7])
  expect(world.continued(log).region).toBeUndefined()
  expect(world.continued(log, { sizeBytesMax: 6 * BATCH_BYTES }).region?.length).toBe(6 * BATCH_BYTES)
})

it('keeps the file open until the release, and reports a truncation', () => {
  const world = new CachedWorld()
  const log = world.logOf(large(10))
  const slice = world.continued(log)
  const file = log.state.segments.first.log
  file.close()
  expect(bytesOf(slice).length).toBe(9 * BATCH_BYTES)
  expect(slice.region?.isIntact()).toBe(true)
  const { openCount } = world.environment.files
  slice.release()
  expect(world.environment.files.openCount).toBe(openCount - 1)

  const next = world.continued(log)
  log.truncateTo(4, () => {})
  world.settle()
  expect(next.region?.isIntact()).toBe(false)
})
