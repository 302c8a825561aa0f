/** What a read of tiered records returns, and what it requests from the store. */
import { describe, expect, it, vi } from 'vitest'
import { UnreadableObject } from '../../../../src/storage/object-store/blocks.ts'
import { BLOCK_BYTES, TierReader } from '../../../../src/storage/tiering/tier-reader.ts'
import { BATCH_BYTES, brokerWith } from './support.ts'

const OPTIONS = { upperBoundOffset: Infinity, sizeBytesMax: 1_000, atLeastOneBatch: true }

async function readerOf(offsets, options = {}) {
  const broker = await brokerWith()
  const { clock, store } = broker
  const segments = await broker.putSegments(offsets, options)
  const load = vi.fn((_, request) => request())
  const reader = new TierReader({
    clock,
    store,
    load,
    cacheBytes: () => 1e9,
    readManifest: async () => segments,
  })
  const spans = vi.spyOn(store, 'borrowSpan')
  return {
    ...broker,
    reader,
    segments,
    spans,
    load,
    indexes: vi.spyOn(store, 'readIndex'),
    requested: () =>
      spans.mock.calls.map(([, blocks]) => `${blocks[0].endOffset - 1}-${blocks.at(-1).endOffset}`).join(' '),
    /** Repeats the read until the manifest, the indexes and the blocks have loaded. */
    async read(offset, lost = [], limits = {}) {
      for (let count = 0; count < 5; count++) {
        reader.read('m', offset, { ...OPTIONS, ...limits }, lost)
        await clock.advance()
      }
      return reader.read('m', offset, { ...OPTIONS, ...limits }, lost)
    },
  }
}

describe('a read', () => {
  it('continues after a gap, and in the log after the last segment', async () => {
    const { read } = await readerOf('0-2 4-6')
    expect([await read(2), (await read(4)).nextOffset, await read(6)]).toEqual([4, 5, Infinity])
  })

  it('passes the offsets that compaction has removed from the end of a block', async () => {
    const { read, store, segments, indexes } = await readerOf('0-5')
    const { blocks } = await store.readIndex(segments[0])
    indexes.mockResolvedValue({ aborts: [], blocks: [{ ...blocks[0], endOffset: 5 }] })
    expect(await read(1)).toBe(5)
  })

  it('lists only the aborted transactions that overlap its batches', async () => {
    const aborts = [0, 1, 2, 3].map((firstOffset) => ({
      producerId: 1n,
      firstOffset,
      lastOffset: firstOffset + 1,
    }))
    const { read } = await readerOf('0-5', { aborts })
    expect((await read(2)).aborted).toEqual(aborts.slice(1, 3))
  })

  it.each([
    ['corruption', new UnreadableObject('k', 'is corrupt'), 2],
    ['an outage', new Error('down'), 1],
  ])(
    'is repeated a second after %s, with a new index if a repair is possible',
    async (_, error, indexReads) => {
      const { read, spans, indexes, clock } = await readerOf('0-1')
      spans.mockRejectedValueOnce(error)
      await read(0)
      await clock.advance(999)
      expect((await read(0)).pending.failure).toBe(error)
      await clock.advance(1)
      expect([(await read(0)).nextOffset, indexes.mock.calls.length]).toEqual([1, indexReads])
    },
  )

  it('counts manifests, indexes and blocks as cached memory', async () => {
    const aborts = [{ producerId: 1n, firstOffset: 0, lastOffset: 1 }]
    const { read, reader } = await readerOf('0-1', { aborts })
    await read(0)
    expect(reader.cachedBytes).toBe(500 + BATCH_BYTES)
  })

  it('does not download a manifest that its broker has written', async () => {
    const { reader, segments, load } = await readerOf('0-1')
    reader.onManifestWritten('new', segments)
    expect(await reader.fetchManifest('new')).toBe(segments)
    expect(load).not.toHaveBeenCalled()
  })
})

describe('read-ahead', () => {
  it.each([
    [[], '2-3 3-6 6-19'],
    [[[0, 2]], '2-3 3-6 6-19'],
    [[[6, 19]], '2-3 3-6'],
  ])('ends after 16 blocks, or before the lost offsets %j', async (lost, expected) => {
    const { read, requested } = await readerOf('2-6 6-19 19-22')
    await read(2, lost)
    expect(requested()).toBe(expected)
  })

  it('covers 16 segments of one block', async () => {
    const { read, indexes, spans } = await readerOf(
      Array.from({ length: 20 }, (_, at) => `${at}-${at + 1}`).join(' '),
    )
    await read(1)
    expect([indexes.mock.calls.length, spans.mock.calls.length]).toEqual([17, 17])
  })

  it('loads no index beyond a large segment', async () => {
    const { read, indexes, segments } = await readerOf('0-1 1-17 17-18')
    segments[1].recordBytes = 16 * BLOCK_BYTES
    await read(0)
    expect(indexes).toHaveBeenCalledTimes(2)
  })

  it('requests aligned spans of 8 MiB, and meters their bytes', async () => {
    const { read, indexes, spans, requested, store, segments, load } = await readerOf('0-30')
    const { blocks } = await store.readIndex(segments[0])
    const buffers = await store.borrowSpan(segments[0], blocks)
    indexes.mockResolvedValue({
      aborts: [],
      blocks: blocks.map((block, at) => ({ ...block, position: at * BLOCK_BYTES })),
    })
    spans
      .mockClear()
      .mockImplementation(async (_, span) => span.map(({ endOffset }) => buffers[endOffset - 1]))
    await read(7)
    await read(2)
    expect(requested()).toBe('7-8 8-16 16-24 2-3 3-7')
    expect(load.mock.lastCall[0]).toBe(4 * blocks[0].sizeBytes)
  })

  it('waits until the consumer has reached the end of its block', async () => {
    const { read, requested } = await readerOf('0-4')
    expect(await read(0, [], { sizeBytesMax: 1, atLeastOneBatch: false })).toMatchObject({ sizeBytes: 0 })
    expect(requested()).toBe('0-1')
  })
})

it.each([
  [3, {}, 3],
  [0, { startOffset: 4 }, 4],
  [0, { startOffset: 1, lost: [[1, 4]] }, 4],
  [1, { lost: [[1, 2]] }, 2],
  [1, { lost: [[2, 4]] }, 1],
])('a search for timestamp %i with %j loads only offset %i', async (timestampMs, query, offset) => {
  const { reader, requested, indexes } = await readerOf('0-4 4-8')
  expect(await reader.findTimestamp('m', { timestampMs, startOffset: 0, ...query })).toMatchObject({ offset })
  expect(requested()).toBe(`${offset}-${offset + 1}`)
  expect(indexes).toHaveBeenCalledOnce()
})

it('a search that has ended loads no block', async () => {
  const { reader, requested } = await readerOf('0-4')
  await expect(
    reader.findTimestamp('m', { timestampMs: 0, startOffset: 0, signal: AbortSignal.abort() }),
  ).rejects.toThrow('aborted')
  expect(requested()).toBe('')
})
