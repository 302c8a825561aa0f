/** A group whose offset is below the log start offset continues there, and the brokers report what it has missed. */

import { expect, it, onTestFinished } from 'vitest'
import { MissedRecords } from '../../../src/broker/fetch/missed-records.ts'
import { Client } from '../../../src/client/index.ts'
import { explainGroup } from '../../../src/client/internal.ts'
import { createApplicationCluster } from '../../../src/client/node-world.ts'
import { startCluster } from '../../../src/embedded/testing.ts'
import { Kafka } from '../../../src/kafkajs/index.ts'
import { SHORT_WAITS, startStockConsumer, stockKafka } from '../../support/stock-consumer.ts'

const TIMEOUT_MS = 120_000
const configs = { 'offsets.topic.num.partitions': 1, 'group.initial.rebalance.delay.ms': 0 }
const partitions = [0, 1, 2].map((partition) => ({ topic: 't', partition }))
const left = partitions.flatMap(({ partition }) => [`${partition}@3`, `${partition}@4`])

/** Each node leads a partition with one batch of five records. The group is at `offset`, and the first three are deleted. */
async function behindLogStart(offset = 1) {
  const cluster = await startCluster({ nodes: 3, topics: [{ name: 't', partitions: 3 }], configs })
  const client = new Client({ bootstrap: cluster.bootstrap })
  const records = partitions.flatMap(({ partition }) =>
    [0, 1, 2, 3, 4].map((index) => ({ partition, value: `${partition}@${index}` })),
  )
  await client.producer({ compression: 'gzip' }).send('t', records)
  await client.admin.alterGroupOffsets(
    'g',
    partitions.map((id) => ({ ...id, offset })),
  )
  await client.admin.deleteRecords(partitions.map((id) => ({ ...id, offset: 3 })))
  const close = () => client.close().then(() => cluster.close())
  return { cluster, client, [Symbol.asyncDispose]: close }
}

const LIBRARIES = { kafkajs: stockKafka, 'sluice/kafkajs': (brokers) => new Kafka({ brokers, logLevel: 0 }) }

it.each(Object.keys(LIBRARIES))(
  '%s gets the records that are left, and no deleted one',
  { timeout: TIMEOUT_MS },
  async (library) => {
    await using scene = await behindLogStart()
    const { cluster, client } = scene
    const connections = createApplicationCluster({ bootstrap: cluster.bootstrap })
    onTestFinished(() => connections.close())
    const explained = async () =>
      (await explainGroup(connections, 'g')).findings
        .filter(({ cause }) => cause === 'offset-out-of-range')
        .map(({ message }) => message)
    expect(await explained()).toEqual(
      Array(3).fill('2 record(s) were deleted before the group consumed them'),
    )

    await using reader = await startStockConsumer(LIBRARIES[library](cluster.bootstrap), {
      ...SHORT_WAITS,
      topic: 't',
      groupId: 'g',
    })
    await reader.received(...left)
    await expect
      .poll(async () => (await client.admin.listGroupOffsets('g')).map(({ offset }) => offset))
      .toEqual([5, 5, 5])
    expect(reader.values.sort()).toEqual(left)
    expect(await explained()).toEqual(
      Array(3).fill(expect.stringContaining('missed 2 record(s) from offset 1 on')),
    )
  },
)

it.each(Object.keys(LIBRARIES))(
  '%s goes to the end from an offset beyond it',
  { timeout: TIMEOUT_MS },
  async (library) => {
    await using scene = await behindLogStart(9)
    const { cluster, client } = scene
    await using reader = await startStockConsumer(LIBRARIES[library](cluster.bootstrap), {
      ...SHORT_WAITS,
      topic: 't',
      groupId: 'g',
    })
    const producer = client.producer()
    await expect
      .poll(
        async () => {
          await producer.send('t', { partition: 0, value: 'new' })
          return new Set(reader.values)
        },
        { timeout: 30_000 },
      )
      .toEqual(new Set(['new']))
  },
)

it("keeps Kafka's meaning of an explicit policy", { timeout: TIMEOUT_MS }, async () => {
  await using scene = await behindLogStart()
  await using consumer = scene.client.consumer({ groupId: 'g', topics: ['t'], offsetReset: 'none' })
  await expect(consumer.poll({ timeoutMs: 30_000 })).rejects.toMatchObject({ code: 'OFFSET_OUT_OF_RANGE' })
})

it('logs and counts what each consumer has missed, once', () => {
  const seen = { count: 0, warnings: [] }
  const world = {
    clock: { wallMs: () => 0, monotonicMs: () => 0 },
    log: { warn: (_, fields) => seen.warnings.push(fields) },
  }
  const missed = new MissedRecords(world, { counter: () => ({ add: (count) => (seen.count += count) }) })
  const part = { target: { index: 1, fetchOffset: 4n }, logStartOffset: 10 }
  for (const clientId of ['a', 'a', 'b']) missed.onMissed('t', part, clientId, '10.0.0.1')
  expect(seen).toMatchObject({
    count: 12,
    warnings: ['a', 'b'].map((clientId) => ({ topic: 't', partition: 1, count: 6, clientId })),
  })
})
