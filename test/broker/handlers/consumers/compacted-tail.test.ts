/** A consumer reaches the end of a compacted topic that has been compacted up to its end. */
import { createRequire } from 'node:module'
import { expect, it } from 'vitest'
import { encodeToBuffer } from '../../../../src/protocol/codec/compile.ts'
import { fetch } from '../../../../src/protocol/messages/fetch.ts'
import { lastOffset, recordCount } from '../../../../src/protocol/records/batch.ts'
import { forwardingCluster, TOPIC } from '../../forwarding/support.ts'

const require = createRequire(import.meta.url)
const decodeFetch = require('kafkajs/src/protocol/requests/fetch/v11/response.js').decode
const KafkajsBatch = require('kafkajs/src/consumer/batch.js')

const DEADLINES = {
  'cleanup.policy': 'compact',
  'max.compaction.lag.ms': '2000',
  'delete.retention.ms': '2000',
}

/** The log ends with a tombstone. With `isInTransaction`, its marker follows, which becomes an empty batch once its producer has expired. */
async function erasedTail(options, isInTransaction = true) {
  const cluster = await forwardingCluster({
    ...options,
    configs: DEADLINES,
    settings: {
      'log.cleaner.backoff.ms': '500',
      'producer.id.expiration.ms': '1000',
      'producer.id.expiration.check.interval.ms': '1000',
    },
  })
  const { simulation, run } = cluster
  const producer = cluster.connect(1)
  for (const key of ['bob', 'ann'])
    await run(producer.send({ key: Buffer.from(key), value: Buffer.from(`<${key}>`) }))
  const tombstone = { key: Buffer.from('bob'), value: null }
  if (isInTransaction) {
    const { batch, begin, end } = await cluster.transactional()
    await run(begin())
    await run(producer.send(tombstone, { ...batch, baseSequence: 0 }))
    await run(end(true))
  } else await run(producer.send(tombstone))

  await simulation.pass(30_000)
  // A start compacts the log again. The first gives the marker its delete horizon, and the second purges it.
  for (const _ of [1, 2]) {
    await run(Promise.all(simulation.nodes.map((node) => node.stop())))
    await simulation.start()
    await simulation.pass(15_000)
  }
  return cluster
}

async function load({ connect, run }, node: number, clientId: string) {
  const connection = connect(node, clientId)
  const keys: string[] = []
  let position = 0
  // kafkajs ignores a response without messages of any kind.
  for (let fetches = 0; fetches < 4; fetches++) {
    await run(connection.poll({ 0: position }))
    const { responses } = await decodeFetch(encodeToBuffer(fetch.response, 11, connection.lastFetch))
    const batch = new KafkajsBatch(TOPIC, String(position), responses[0].partitions[0])
    keys.push(...batch.messages.map(({ key, offset }) => `${key}@${offset}`))
    if (batch.rawMessages.length > 0) position = Number(batch.lastOffset()) + 1
  }
  return { keys, position }
}

it('a handler gets the last record, although it is an expired tombstone', async () => {
  expect(await load(await erasedTail({ nodes: 1 }, false), 1, 'app')).toEqual({
    keys: ['ann@1', 'bob@2'],
    position: 3,
  })
})

it.each([
  ['a single node', { nodes: 1 }, 1, 'app'],
  ['a gateway with a replica', {}, 3, 'shop'],
  ['a gateway without a replica', { extraBrokers: 1 }, 4, 'app'],
])('kafkajs advances to the high watermark at %s', async (_, options, node, clientId) => {
  expect(await load(await erasedTail(options), node, clientId)).toEqual({ keys: ['ann@1'], position: 4 })
})

it('another client gets the empty batch, without waiting', async () => {
  const { connect, run, simulation } = await erasedTail({ nodes: 1 })
  const connection = connect(1)
  const startMs = simulation.queue.nowMs
  await run(connection.poll({ 0: 3 }, { version: 12, maxWaitMs: 5_000 }))
  const { records } = connection.lastFetch.responses[0].partitions[0]
  expect({
    count: recordCount(records, 0),
    lastOffset: lastOffset(records, 0),
    hasWaited: simulation.queue.nowMs - startMs >= 5_000,
  }).toEqual({ count: 0, lastOffset: 3, hasWaited: false })
})
