/** Which replica's records may replace a lost object. */
import { afterEach, expect, it, vi } from 'vitest'
import { buildFromReplicas } from '../../../../src/broker/object-store/replica-copies.ts'
import { ReplicaSources } from '../../../../src/broker/repair/replica-sources.ts'
import { buildBatch } from '../../../../src/protocol/records/builder.ts'

afterEach(() => vi.restoreAllMocks())

const topics = new Map([['t', { partitions: new Map([[0, { replicas: [1, 2], isr: [2] }]]) }]])
const services = { config: { nodeId: 1 }, quorum: { image: { topics } } }
const records = buildBatch([{ key: null, value: null, timestampMs: 1 }], { baseOffset: 0 })

it.each([
  ['prefers the ISR', 2, {}],
  ['passes over a replica with another leader epoch', 1, { inIsr: { leaderEpoch: 1 } }],
  ['takes any epoch if the object has none', 2, { leaderEpoch: -1 }],
  ['passes over a replica without the records', 1, { inIsr: { records: Buffer.alloc(0) } }],
  ['passes over records that do not fit the object', 1, { unfitId: 2 }],
  ['gives up if no replica agrees', null, { leaderEpoch: 7 }],
])('%s, and closes its connections', async (_, sourceId, { inIsr, leaderEpoch = 0, unfitId }) => {
  const { prototype } = ReplicaSources
  vi.spyOn(prototype, 'fetchCopies').mockImplementation(async (id) => ({
    copies: [{ records, leaderEpoch: 0, ...(id === 2 && inIsr) }],
  }))
  vi.spyOn(prototype, 'fetchAborts').mockImplementation(async (id) => [id])
  const close = vi.spyOn(prototype, 'close')
  const build = (_batches, [id]) => (id === unfitId ? null : id)

  expect(
    await buildFromReplicas(
      services,
      { topicId: 't', partition: 0 },
      { baseOffset: 0, endOffset: 1, leaderEpoch },
      build,
    ),
  ).toBe(sourceId)
  expect(close).toHaveBeenCalledOnce()
})

it('builds nothing for a partition that the topic lacks', async () => {
  expect(await buildFromReplicas(services, { topicId: 't', partition: 1 })).toBe(null)
})
