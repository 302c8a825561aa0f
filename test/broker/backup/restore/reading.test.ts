/** The readers of a point and the leader's steps, with inputs that a simulated cluster rarely yields. */
import { expect, it } from 'vitest'
import { openBackupStore } from '../../../../src/broker/backup/restore/open-store.ts'
import { PointReader } from '../../../../src/broker/backup/restore/point-reader.ts'
import { listPoints, openPoint } from '../../../../src/broker/backup/restore/points.ts'
import { readSavedOffsets } from '../../../../src/broker/backup/restore/saved-offsets.ts'
import { advanceRestores } from '../../../../src/broker/backup/topic-restores.ts'
import { encodeToBuffer } from '../../../../src/protocol/codec/compile.ts'
import { leaderEpoch } from '../../../../src/protocol/records/batch.ts'
import { buildBatch } from '../../../../src/protocol/records/builder.ts'
import { tierIndex, tierKeys } from '../../../../src/protocol/stored/tier.ts'
import { silentLog } from '../../../../src/runtime/log.ts'
import { BackupStore } from '../../../../src/storage/backup/backup-store.ts'
import { importedProducerId } from '../../../../src/storage/backup/log-filling.ts'
import { LogRebuilder } from '../../../../src/storage/backup/log-rebuilder.ts'
import { sealBlock, UnreadableObject } from '../../../../src/storage/object-store/blocks.ts'
import { startShop } from '../support/shop.ts'

it.each([
  [7n, 9, 'commit'],
  [7n, 10, 'abort'],
  [importedProducerId(7n), 10, 'abort'],
  [8n, 10, 'commit'],
  [7n, 13, 'commit'],
  [7n, 20, null],
  [7n, 30, null],
])(
  "finds in the segments' indexes that producer %s at offset %i has the outcome %s",
  async (id, offset, outcome) => {
    const objects = new Map()
    const extents = [[], [{ producerId: 7n, firstOffset: 10, lastOffset: 12 }], null].map((aborts, index) => {
      const name = { directory: '', revision: 1, id: 'a', baseOffset: 10 * index, endOffset: 10 * index + 10 }
      const key = tierKeys.segment(name)
      objects.set(
        key,
        aborts && sealBlock(null, key, 0, [encodeToBuffer(tierIndex, 0, { blocks: [], aborts })]),
      )
      return { ...name, segment: { ...name, indexPosition: 0, indexBytes: objects.get(key)?.length ?? 1 } }
    })
    const reader = new PointReader(new BackupStore({ get: async (key) => objects.get(key) }, null), {})
    expect(await reader.fetchOutcome({ extents }, id, offset)).toBe(outcome)
  },
)

it.each([
  [0, 1, 0],
  [1, 2, 0],
  [9, 3, 1],
])('lists again if the catalog is replaced %i times', async (missCount, listingCount, warningCount) => {
  let listings = 0
  const { warnings } = await listPoints({
    findCatalogs: async () => new Map([['backup', [`catalog-${listings++}`]]]),
    async readCatalog(key) {
      if (listings <= missCount) throw new UnreadableObject(key, 'is missing', 'missing')
      return { points: [] }
    },
  })
  expect([listings, warnings.length]).toEqual([listingCount, warningCount])
})

it.each([
  [5, 5],
  [-1, 0],
])('fills a loss after a log with the epoch %i in epoch %i', async (before, after) => {
  const { buffers } = await new LogRebuilder({ nextOffset: 0, leaderEpoch: before }).add([
    { fromOffset: 0, toOffset: 1 },
  ])
  expect(leaderEpoch(buffers[0], 0)).toBe(after)
})

it('returns no saved offsets if a record of the groups is malformed', async () => {
  using shop = await startShop()
  const store = openBackupStore({ objects: { open: () => shop.store.connect(shop.clock) } }, {}, null)
  const opened = await shop.run(openPoint(store, (await shop.run(listPoints(store))).points.at(-1)))
  const reader = { read: async () => [buildBatch([{ key: null, value: null, timestampMs: 1 }])] }
  await expect(shop.run(readSavedOffsets(reader, shop.clock, opened, { name: 'orders' }))).rejects.toThrow(
    'a record without a key',
  )
})

it.each([
  ['waits for a partition without a leader', [true], []],
  ['commits its progress', [true, false], [{ restores: [{ restoredBytes: 7 }] }]],
  ['ends when every partition is done', [true, true], [{ restores: [] }]],
])("a topic's restore %s", async (_, areDone, expected) => {
  const commits = []
  const restore = { topicId: 't', partitionCount: 2, sizeBytes: 10, restoredBytes: 0, failure: null }
  const term = { state: { restores: [restore] }, commit: (change) => commits.push(change) }
  const image = { topics: new Map([['t', { name: 't' }]]), brokers: new Map() }
  const partitions = areDone.map((isDone, partition) => ({ partition, isDone }))
  const client = { sendEach: (_, take) => take({ partitions, pendingBytes: 3 }) }

  const hasAdvanced = await advanceRestores(
    { term, services: { quorum: { image }, world: { log: silentLog } } },
    client,
  )
  expect([hasAdvanced, commits]).toMatchObject([expected.length > 0, expected])
})
