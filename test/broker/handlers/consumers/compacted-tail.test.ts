/** A consumer reaches the end of a compacted topic whose last record, a tombstone, was purged. */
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

async function erasedTail(options) {
  const cluster = await forwardingCluster({
    ...options,
    configs: DEADLINES,
    settings: { 'log.cleaner.backoff.ms': '500' },
  })
  const producer = cluster.connect(1)
  for (const [key, value] of [
    ['bob', '<bob>'],
    ['ann', '<ann>'],
    ['bob', null],
  ])
    await cluster.run(producer.send({ key: Buffer.from(key), value: value && Buffer.from(value) }))
  const { simulation, run } = cluster
  await simulation.pass(15_000)
  // Reads must come from the compacted segments, and not from the cache of recent appends.
  await run(Promise.all(simulation.nodes.map((node) => node.stop())))
  await simulation.start()
  await simulation.pass(15_000)
  return cluster
}

it.each([
  ['a single node', { nodes: 1 }, 1, 'app'],
  ['a gateway with a replica', {}, 3, 'shop'],
  ['a gateway without a replica', { extraBrokers: 1 }, 4, 'shop'],
])('kafkajs advances to the high watermark at %s', async (_, options, node, clientId) => {
  const { connect, run } = await erasedTail(options)
  const connection = connect(node, clientId)
  const keys: string[] = []
  let position = 0
  // kafkajs ignores a response without messages of any kind.
  for (let fetches = 0; fetches < 4; fetches++) {
    await run(connection.poll({ 0: position }))
    const { responses } = await decodeFetch(encodeToBuffer(fetch.response, 11, connection.lastFetch))
    const batch = new KafkajsBatch(TOPIC, String(position), responses[0].partitions[0])
    keys.push(...batch.messages.map(({ key }) => String(key)))
    if (batch.rawMessages.length > 0) position = Number(batch.lastOffset()) + 1
  }
  expect({ keys, position }).toEqual({ keys: ['ann'], position: 3 })
})

it('another client gets the empty batch, without waiting', async () => {
  const { connect, run, simulation } = await erasedTail({ nodes: 1 })
  const connection = connect(1)
  const startMs = simulation.queue.nowMs
  await run(connection.poll({ 0: 2 }, { version: 12, maxWaitMs: 5_000 }))
  const { records } = connection.lastFetch.responses[0].partitions[0]
  expect({
    count: recordCount(records, 0),
    lastOffset: lastOffset(records, 0),
    hasWaited: simulation.queue.nowMs - startMs >= 5_000,
  }).toEqual({ count: 0, lastOffset: 2, hasWaited: false })
})
