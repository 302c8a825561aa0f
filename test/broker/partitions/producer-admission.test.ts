/** A flood of producers that each write once. The bound is 40 entries, so a node slows new producers down above 20. */
import { expect, it, onTestFinished } from 'vitest'
import { startSimulation } from '../../../src/embedded/testing.ts'
import { checkNode } from '../../../src/protocol/extensions/check-node.ts'
import { describeProducers } from '../../../src/protocol/messages/describe-producers.ts'
import { produce } from '../../../src/protocol/messages/produce.ts'
import { limits } from '../../../src/runtime/limits.ts'
import { lowerLimits } from '../../services/limits.ts'
import { testBatch } from '../../storage/support/batches.ts'

const WINDOW_MS = 4_000

async function start(nodes = 1) {
  const cluster = await startSimulation({
    nodes,
    topics: ['flooded', 'quiet'].map((name) => ({ name, partitions: 1, replicationFactor: nodes })),
    configs: { 'producer.state.entries.max': 40, 'producer.retry.window.ms': WINDOW_MS },
  })
  onTestFinished(() => cluster.close())
  const admin = cluster.client('admin')
  const request = (client, api, body) =>
    client.atLeader('flooded', 0, (leader) =>
      client.request(leader, api, body, { versionMax: Math.min(11, api.versions.max) }),
    )
  const send = async (client, id, baseSequence = 0, name = 'flooded') => {
    const records = testBatch({ producerId: BigInt(id), producerEpoch: 0, baseSequence })
    const topicData = [{ name, partitionData: [{ index: 0, records }] }]
    const { responses } = await request(client, produce, { acks: -1, timeoutMs: 30_000, topicData })
    const [{ errorCode, baseOffset }] = responses[0].partitionResponses
    expect(errorCode).toBe(0)
    return Number(baseOffset)
  }
  const known = async () => {
    const body = { topics: [{ name: 'flooded', partitionIndexes: [0] }] }
    const { topics } = await cluster.settled(request(admin, describeProducers, body))
    return topics[0].partitions[0].activeProducers.map(({ producerId }) => Number(producerId))
  }
  const flood = (from, count) =>
    Array.from({ length: count }, (_, index) =>
      send(cluster.client(`flood-${from + index}`, { clientId: 'lambda' }), from + index),
    )
  const findings = async () =>
    (await cluster.settled(request(admin, checkNode, {}))).nodeFindings.filter(
      ({ check }) => check === 'clients',
    )
  return { cluster, request, send, known, flood, findings }
}

it('slows the flood down within the bound, while other producers continue and their retries are stored once', async () => {
  const { cluster, send, known, flood, findings } = await start()
  const steady = cluster.client('steady')
  await cluster.settled(send(steady, 1))
  expect(await findings()).toEqual([])

  let pending = 100
  const all = Promise.all(flood(100, pending).map((sent) => sent.finally(() => pending--)))
  let sequence = 1
  for (; pending > 0; sequence++) {
    const before = pending
    const offset = await cluster.settled(send(steady, 1, sequence))
    if (sequence === 2) await cluster.settled(send(steady, 2, 0, 'quiet'))
    if (sequence > 1) expect(before - pending).toBeLessThanOrEqual(1)
    await cluster.advance(500)
    expect(await cluster.settled(send(steady, 1, sequence))).toBe(offset)
    expect((await known()).length).toBeLessThanOrEqual(40)
  }
  await all

  // At most 40 are admitted in each window.
  expect(sequence * 500).toBeGreaterThan(2 * WINDOW_MS)
  expect(await findings()).toMatchObject([
    { message: expect.stringContaining('client "lambda" of "User:ANONYMOUS"') },
  ])
})

it.each([1, 2, 3])(
  'admits the whole flood, and stores each batch once, while node %i stays down',
  async (node) => {
    const { cluster, send, flood } = await start(3)
    await cluster.kill(node)
    await cluster.advance(40_000)
    const offsets = await cluster.settled(Promise.all(flood(100, 100)))
    expect(offsets.toSorted((a, b) => a - b)).toEqual([...offsets.keys()])
    expect(await cluster.settled(send(cluster.client(), 100 + offsets.indexOf(99)))).toBe(99)
  },
)

it("keeps a waiting producer's batches in order", async () => {
  const { cluster, send, flood } = await start()
  await cluster.settled(Promise.all(flood(100, 25)))
  const client = cluster.client()
  const offsets = await cluster.settled(Promise.all([0, 1, 2].map((sequence) => send(client, 1, sequence))))
  expect(offsets).toEqual([25, 26, 27])
})

it('stores nothing of a waiting producer that has left', async () => {
  const { cluster, send, known, flood } = await start()
  const all = Promise.all(flood(100, 30))
  await cluster.advance(100)
  const client = cluster.client()
  const sent = Promise.allSettled([0, 1].map((sequence) => send(client, 1, sequence)))
  await cluster.advance(100)
  await cluster.settled(Promise.all([client.close(), all, sent]))
  await cluster.advance(2_000)
  expect(await known()).not.toContain(1)
})

it('closes the connection of a new producer while too many bytes are waiting', async () => {
  lowerLimits(limits, { waitingProducerBytesMax: 1 })
  const { cluster, request, known, flood } = await start()
  const outcomes = await cluster.settled(Promise.allSettled(flood(100, 23)))
  expect(outcomes.flatMap(({ reason }) => reason?.code ?? [])).toEqual(['CONNECTION_LOST', 'CONNECTION_LOST'])
  expect(await known()).toHaveLength(21)

  const partitionData = [200n, 201n].map((producerId) => ({
    index: 0,
    records: testBatch({ producerId, producerEpoch: 0, baseSequence: 0 }),
  }))
  const body = { acks: -1, timeoutMs: 30_000, topicData: [{ name: 'flooded', partitionData }] }
  await cluster.settled(request(cluster.client(), produce, body))
  expect(await known()).toEqual(expect.arrayContaining([200, 201]))
})
