/** What enters an object, and when pooled memory may be used again. */
import { describe, expect, it } from 'vitest'
import { tierKeys } from '../../../src/protocol/stored/tier.ts'
import { BlockPool } from '../../../src/storage/object-store/block-pool.ts'
import { checkObject, readBlocks, sealBlock } from '../../../src/storage/object-store/blocks.ts'
import { ObjectDraft } from '../../../src/storage/object-store/object-draft.ts'
import { LoadCache } from '../../../src/storage/tiering/load-cache.ts'
import { SegmentBuilder } from '../../../src/storage/tiering/segment-builder.ts'
import { TierReader } from '../../../src/storage/tiering/tier-reader.ts'
import { sizedBatch } from '../../storage/support/batches.ts'
import { corruptOffsets, TestWorld } from '../../storage/support/world.ts'
import { manualClock, watch } from '../../support/manual-clock.ts'
import { instantStore } from './support/scratch.ts'

const BATCHES = Array.from({ length: 10 }, (_, baseOffset) =>
  sizedBatch(65_536, { baseOffset, leaderEpoch: 2, baseTimestamp: 1_000 + baseOffset }),
)
const bytesOf = (from: number, to: number) => Buffer.concat(BATCHES.slice(from, to))

describe('the pool', () => {
  it('reuses a buffer only after its last reference is released', () => {
    const pool = new BlockPool({ isShared: true })
    const first = pool.acquire(1_100_000)
    expect([first.bytes.length, first.bytes.buffer.byteLength]).toEqual([1_100_000, 1_310_720])
    first.retain()
    first.release()
    expect(pool.acquire(1_100_000).bytes.buffer === first.bytes.buffer).toBe(false)
    first.release()
    expect(pool.acquire(1_200_000).bytes.buffer === first.bytes.buffer).toBe(true)
    expect(() => first.release()).toThrow('released once')
    expect(() => first.retain()).toThrow('in use')
  })

  it('reuses its surplus, and lends no buffer twice', () => {
    const pool = new BlockPool({ isShared: true })
    const acquire = (length: number) => Array.from({ length }, () => pool.acquire(8_000_000))
    const countOf = (all) => new Set(all.map(({ bytes }) => bytes.buffer)).size
    const before = acquire(8)
    for (const buffer of before) buffer.release()
    const after = acquire(9)
    expect([countOf(after), countOf([...before, ...after])]).toEqual([9, 9])
  })
})

describe('a draft', () => {
  function draftOfLog() {
    const world = new TestWorld()
    const open = world.disk.open.bind(world.disk)
    world.disk.open = (path, mode) => Object.assign(open(path, mode), { pageCache: { holds: () => true } })
    const log = world.create()
    for (const batch of BATCHES) world.append(log, Buffer.from(batch), { origin: 'replica', leaderEpoch: 2 })
    world.settle()
    log.setHighWatermark(10)

    const parts = instantStore()
    const draft = new ObjectDraft(parts.store)
    const kinds = []
    const read = async (offset: number, upperBoundOffset: number, alter = (_slice) => {}) => {
      const watched = {
        read: (from, options, done) =>
          log.read(from, options, (slice) => {
            kinds.push(slice.region ? 'region' : 'buffers')
            alter(slice)
            done(slice)
          }),
      }
      const outcome = watch(draft.read(watched, offset, { sizeBytesMax: 1e6, upperBoundOffset }))
      for (; outcome.state === 'pending'; await new Promise(setImmediate)) world.settle()
      return outcome.value
    }
    return { ...parts, world, log, draft, kinds, read }
  }

  it('takes buffers and regions, and releases all memory with its upload', async () => {
    const { world, store, borrowed, draft, kinds, read } = draftOfLog()
    const blocks = [await read(0, 1), await read(1, 10), await read(10, 12)]
    expect(
      blocks.map(({ endOffset, maxTimestampMs, leaderEpoch }) => [endOffset, maxTimestampMs, leaderEpoch]),
    ).toEqual([
      [1, 1_000, 2],
      [10, 1_009, 2],
      [12, -1, -1],
    ])
    expect([kinds, borrowed.size]).toEqual([['buffers', 'region', 'buffers'], 1])

    for (const { content } of blocks) draft.add(content)
    await draft.upload('k')
    expect(Buffer.concat(await readBlocks(store, 'k')).equals(bytesOf(0, 10))).toBe(true)
    expect([borrowed.size, world.environment.buffers.inUseCount]).toEqual([0, 0])
    expect(() => draft.upload('k')).toThrow('before its memory is released')
  })

  it('stops before a corrupt batch in a region, and has the log report it for repair', async () => {
    const { world, log, kinds, read } = draftOfLog()
    world.disk.flipBit(log.state.segments.first.log.path, Math.floor(log.sizeBytes * 0.55), 0)
    await read(0, 1)
    expect((await read(1, 10)).content.equals(bytesOf(1, 5))).toBe(true)
    world.settle()
    expect([kinds, corruptOffsets(log)]).toEqual([['buffers', 'region', 'buffers'], [[5, 6]]])
    expect(await read(5, 10)).toMatchObject({ ok: false, message: expect.stringContaining('corrupt') })
  })

  const reporting = (error, missingBytes: number) => ({
    file: {
      read: (target, _at, _length, _position, done) => done(error, bytesOf(0, 9).copy(target) - missingBytes),
    },
  })
  it.each([
    ['was truncated', { isIntact: () => false }],
    ['is short', reporting(null, 1)],
    ['fails', reporting(new Error('EIO'), 0)],
  ])('reads again if a region %s', async (_, changes) => {
    const { kinds, read } = draftOfLog()
    await read(0, 1)
    const { content } = await read(1, 10, ({ region = {} }) => Object.assign(region, changes))
    expect([content.equals(bytesOf(1, 10)), kinds]).toEqual([true, ['buffers', 'region', 'buffers']])
  })

  it.each([
    ['a changed byte', (batch) => batch.fill(0, 99, 100)],
    ['a length that does not advance', (batch) => batch.writeInt32BE(-12, 8)],
    ['a length beyond its end', (batch) => batch.writeInt32BE(batch.length, 8)],
  ])('refuses a batch in memory with %s', async (_, alter) => {
    const { message } = await draftOfLog().read(0, 1, ({ buffers }) => alter(buffers[0]))
    expect(message).toBe('the checksum of a batch differs')
  })
})

it('leaves the body of a failed upload to the store, which may still send it', async () => {
  const { store } = instantStore()
  const contents = [Buffer.from('late')]
  store.objects.put = (_, body) => Promise.reject(body)
  await expect(store.transfers.writeBlocks('k', contents)).rejects.toEqual(sealBlock(null, 'k', 0, contents))
})

it('returns the blocks of a range in memory that the caller keeps', async () => {
  const { store } = instantStore()
  await store.transfers.writeBlocks('k', [Buffer.from('mine')])
  expect(String(await readBlocks(store, 'k', { position: 0, sizeBytes: 22 }))).toBe('mine')
})

it('cannot read an archived object until it is written again', async () => {
  const { store, memory } = instantStore()
  const write = () => store.transfers.writeBlocks('k', [Buffer.from('cold')])
  await write()
  memory.archivedKeys.add('k')
  await expect(checkObject(store, 'k')).rejects.toMatchObject({ fault: 'archived' })
  await write()
  expect(await checkObject(store, 'k')).toBe(22)
})

describe('the reader of tiered records', () => {
  async function readerOf(endOffsets: number[], cacheBytes: number) {
    const { store, memory, borrowed } = instantStore()
    const clock = manualClock()
    const reader = new TierReader({
      clock,
      store,
      cacheBytes: () => cacheBytes,
      load: (_, request) => request(),
    })
    const write = async (ends: number[], manifestKey = 'm') => {
      const draft = new ObjectDraft(store)
      const builder = new SegmentBuilder({ directory: 'd/', revision: 1, id: 'a', baseOffset: 0 }, draft)
      for (const endOffset of ends) {
        const content = bytesOf(builder.endOffset, endOffset)
        builder.add({ content, endOffset, ...(await store.transfers.checkBatches(content)) })
      }
      const segment = builder.finish([], 0)
      await draft.upload(tierKeys.segment(segment))
      reader.onManifestWritten(manifestKey, [segment])
    }
    /** Reads one batch. */
    const read = async (offset: number, manifestKey = 'm') => {
      for (let attempt = 0; attempt < 10; attempt++) {
        const slice = reader.read(manifestKey, offset, {
          sizeBytesMax: 1,
          upperBoundOffset: 10,
          atLeastOneBatch: true,
        })
        if (slice.pending === undefined) return slice
        await clock.advance(1_000)
      }
      throw new Error(`Offset ${offset} stays unreadable`)
    }
    await write(endOffsets)
    return { reader, memory, borrowed, write, read }
  }
  const offsetOf = ({ buffers }) => BATCHES.findIndex((batch) => batch.equals(buffers[0]))

  it('keeps an evicted block until its slices are released', async () => {
    const { read, borrowed } = await readerOf([1, 2, 3, 4], 70_000)
    const slices = [await read(0), await read(1), await read(2), await read(3)]
    expect(slices.map(offsetOf)).toEqual([0, 1, 2, 3])
    for (const slice of slices) slice.release()
    expect([borrowed.size, offsetOf(await read(3))]).toEqual([1, 3])
  })

  it('asks the gate only for a batch above the limit, and does not pass one that is refused', async () => {
    const { reader, read } = await readerOf([1, 2], 1e7)
    await read(0)
    const options = { upperBoundOffset: 10, atLeastOneBatch: true, gate: { admitsOversized: () => false } }
    expect(reader.read('m', 0, { ...options, sizeBytesMax: 1 })).toMatchObject({ buffers: [], nextOffset: 0 })
    expect(offsetOf(reader.read('m', 0, { ...options, sizeBytesMax: BATCHES[0].length }))).toBe(0)
  })

  it('fails a search only if it needs a lost segment', async () => {
    const { reader, memory } = await readerOf([2], 1e7)
    memory.objects.clear()
    expect(await reader.findTimestamp('m', { timestampMs: 0, startOffset: 2 })).toBeNull()
    await expect(reader.findTimestamp('m', { timestampMs: 0, startOffset: 1 })).rejects.toThrow('is missing')
  })

  it('holds a block only during the search for a timestamp', async () => {
    const { reader, read, borrowed } = await readerOf([1, 2, 3, 4], 70_000)
    const { payloads } = new TestWorld().environment
    for (const offset of [1, 3])
      expect(
        await reader.findTimestamp('m', { timestampMs: 1_000 + offset, startOffset: 0, payloads }),
      ).toMatchObject({ offset })
    expect([borrowed.size, offsetOf(await read(3))]).toEqual([1, 3])
  })

  it.each([
    ['a shorter block at the same place', [2, 3, 10], 'm'],
    ['a longer block at the place of a cached one', [4, 7, 10], 'm'],
    ['its index at another place', [10], 'next'],
  ])('skips no record of a segment that was written again with %s', async (_, endOffsets, manifestKey) => {
    const { read, write } = await readerOf([2, 6, 10], 1e7)
    await read(0)
    await write(endOffsets, manifestKey)
    for (const offset of [3, 2, 5, 9, 0]) expect(offsetOf(await read(offset, manifestKey))).toBe(offset)
  })
})

describe('the cache', () => {
  function cacheOf(options = {}) {
    const clock = manualClock()
    const evicted = []
    const cache = new LoadCache(clock, {
      bytesMax: () => 20,
      loadsMax: 8,
      isSoft: false,
      sizeOf: () => 10,
      onEvicted: (value) => evicted.push(value),
      ...options,
    })
    const get = (key: string) => cache.get(key, 10, async () => key)
    const load = async (key: string) => {
      get(key)
      await clock.advance()
      return get(key).value
    }
    return { clock, cache, evicted, get, load }
  }

  it('evicts only what is spent or abandoned, the least recently used first', async () => {
    const { clock, cache, evicted, load } = cacheOf()
    expect([await load('a'), await load('b'), await load('c')]).toEqual(['a', 'b', undefined])
    cache.markSpent('b')
    expect([await load('c'), await load('a')]).toEqual(['c', 'a'])
    await clock.advance(5_000)
    expect(await load('d')).toBeUndefined()
    await clock.advance(1)
    expect([await load('d'), evicted, cache.sizeBytes]).toEqual(['d', ['b', 'c'], 20])
  })

  it('takes a given value once, and only if it fits', () => {
    const { cache, get } = cacheOf()
    for (const key of 'aabc') cache.set(key, key)
    expect([cache.sizeBytes, get('b').value]).toEqual([20, 'b'])
  })

  it('leaves half of its room to waiting readers', () => {
    const { cache } = cacheOf()
    expect(['a', 'a', 'b'].map((key) => cache.prefetch(key, 10, async () => key))).toEqual([
      true,
      true,
      false,
    ])
  })

  it('limits the loads in flight, and evicts none of them', async () => {
    const { clock, cache, get, load } = cacheOf({ isSoft: true, loadsMax: 3 })
    for (const key of 'abcd') get(key)
    cache.evict('a')
    expect(cache.sizeBytes).toBe(30)
    await clock.advance()
    expect(await load('d')).toBe('d')
  })
})
