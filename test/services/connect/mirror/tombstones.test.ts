/** A mirror that falls behind a compacted source by more than `delete.retention.ms`. */
import { expect, it } from 'vitest'
import { findMissedTombstones } from '../../../../src/services/connect/mirror/missed-tombstones.ts'
import { OffsetMap } from '../../../../src/services/connect/mirror/offset-map.ts'
import { startClusters } from './support.ts'

const PEOPLE = {
  name: 'people',
  configs: { 'cleanup.policy': 'compact', 'max.compaction.lag.ms': 1_000, 'delete.retention.ms': 20_000 },
}
const SOURCE = { topics: [PEOPLE], configs: { 'log.cleaner.backoff.ms': 1_000 } }
const PURGED_MS = 30_000

async function tableOf(side) {
  const latest = new Map((await side.read('people')).map(({ key, value }) => [String(key), value]))
  return Object.fromEntries(
    [...latest].flatMap(([key, value]) => (value === null ? [] : [[key, String(value)]])),
  )
}

const comparisonsOf = ({ logs }) =>
  logs.flatMap((line) => /found (\d+) missed tombstones/.exec(line)?.[1] ?? [])

/** The mirror has copied three keys and has stopped. Then the source has deleted `ada`, and purged its tombstone. */
async function missTombstone(target = {}) {
  const clusters = await startClusters(SOURCE, target)
  const { virtual, a } = clusters
  await a.send(
    'people',
    ['old', 'ada', 'bob'].map((key) => ({ key, value: 'first' })),
  )
  const first = await clusters.mirror()
  await first.until({ safe: true })
  await first.close()

  await a.send('people', [
    { key: 'ada', value: null },
    { key: 'cy', value: 'first' },
  ])
  await virtual.pass(PURGED_MS)
  expect((await a.read('people')).map(({ key }) => String(key))).toEqual(['old', 'bob', 'cy'])
  return clusters
}

it('writes the missed tombstone, also with a node of the target down, and goes on translating offsets', async () => {
  await using clusters = await missTombstone({ nodes: 3 })
  const { a, b } = clusters
  await b.cluster.kill(3)
  const running = await clusters.mirror()
  await running.until({ safe: true })
  expect(await tableOf(b)).toEqual({ old: 'first', bob: 'first', cy: 'first' })
  expect(comparisonsOf(running)).toEqual(['1'])

  await a.send('people', { key: 'ada', value: 'second' })
  await a.commit('g', 'people', 6)
  await running.until({ safe: true })
  expect(await tableOf(b)).toEqual(await tableOf(a))
  expect((await b.committed('g')).offset).toBe((await b.read('people')).at(-1).offset + 1)
})

it("leaves other producers' records, and those that the source has only expired", async () => {
  await using clusters = await missTombstone()
  const { a, b } = clusters
  await b.send('people', { key: 'local', value: 'first' })
  await a.admin.alterConfigs([{ type: 'topic', name: 'people', set: { 'cleanup.policy': 'compact,delete' } }])
  await a.admin.deleteRecords([{ topic: 'people', partition: 0, offset: 1 }])
  const running = await clusters.mirror()
  await running.until({ safe: true })
  expect(Object.keys(await tableOf(b)).sort()).toEqual(['bob', 'cy', 'local', 'old'])
})

it('is not safe until the comparison has ended, which a kill does not lose', async () => {
  await using clusters = await missTombstone()
  const { virtual, b } = clusters
  const fault = b.cluster.fail('Fetch', { topic: 'people', code: 'TOPIC_AUTHORIZATION_FAILED' })
  const killed = await clusters.mirror()
  await killed.until({ blockers: [expect.stringMatching(/people-0 may lack tombstones/)] })
  await virtual.until(() => killed.logs.some((line) => line.includes('Cannot compare them')))
  await killed.kill()
  fault.end()

  const running = await clusters.mirror()
  await running.until({ safe: true })
  expect(await tableOf(b)).not.toHaveProperty('ada')
})

it('erases nothing if the source is created again during the comparison', async () => {
  await using clusters = await missTombstone()
  const { virtual, a, b } = clusters
  const slowScan = b.cluster.fail('Fetch', { topic: 'people', code: 'LEADER_NOT_AVAILABLE' })
  const running = await clusters.mirror({ 'refresh.topics.interval.seconds': 600 })
  await virtual.until(() => slowScan.count > 0)
  await a.admin.deleteTopics(['people'])
  await a.admin.createTopics([{ ...PEOPLE, partitions: 1 }])
  slowScan.end()

  await virtual.until(() => running.logs.some((line) => line.includes('the source was created again')))
  expect(Object.keys(await tableOf(b))).toEqual(['old', 'ada', 'bob', 'cy'])
})

it('compares nothing while it keeps up, or after a stop in which the source left no gap', async () => {
  await using clusters = await startClusters(SOURCE)
  const { virtual, a } = clusters
  const first = await clusters.mirror()
  const producer = a.client.producer({ transactionalId: 'gaps' })
  for (const key of ['ada', 'bob']) {
    await virtual.pass(PURGED_MS)
    await virtual.run(
      producer.transaction((transaction) => transaction.send('people', { key, value: 'first' })),
    )
  }
  await first.until({ safe: true })
  await first.close()

  await a.send('people', { key: 'cy', value: 'first' })
  await virtual.pass(PURGED_MS)
  const second = await clusters.mirror()
  await second.until({ safe: true })
  expect([...comparisonsOf(first), ...comparisonsOf(second)]).toEqual([])
})

/** The source has the even keys of 40, and the copy has all, each as a run of its own. */
async function compareHalves(pageOf: (pages: string[], address: number) => string | null) {
  await using clusters = await startClusters({ topics: ['t'] }, { topics: ['t'] })
  const { virtual, a, b } = clusters
  const records = Array.from({ length: 40 }, (_, index) => ({ key: String(index), value: 'v' }))
  await a.send(
    't',
    records.filter((_, index) => index % 2 === 0),
  )
  await b.send('t', records)

  const written = []
  const pages = {
    write: async (texts) => texts.map((text) => written.push(text) - 1),
    read: async (address) => pageOf(written, address),
  }
  const map = OffsetMap.startingAt(0)
  for (const index of records.keys()) {
    map.add(2 * index, index)
    await map.spill(pages)
  }
  const at = { topic: 't', partition: 0 }
  const keys = await virtual.run(
    findMissedTombstones({
      link: { source: a.client, target: b.client },
      partition: { source: at, target: at },
      map,
      pages,
      signal: new AbortController().signal,
      keysPerPassMax: 8,
    }),
  )
  return keys.map(Number)
}

it('compares more keys than fit into one pass, through the stored pages of the map', async () => {
  const odd = Array.from({ length: 20 }, (_, index) => 2 * index + 1)
  expect(await compareHalves((pages, address) => pages[address])).toEqual(odd)
})

it('names a record whose origin the map has lost, and does not guess', async () => {
  await expect(compareHalves(() => null)).rejects.toThrow(
    /offset 1 of the copy, which is older than the offset map/,
  )
})
