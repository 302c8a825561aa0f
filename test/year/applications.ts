/** What runs for the whole year. Each order passes through every application and service, which must count it once. */
import { expect } from 'vitest'
import { pause } from '../../src/runtime/scheduling/waiting.ts'
import { Streams } from '../../src/streams/index.ts'
import { SINK, SOURCE, scripts } from '../services/connect/virtual.ts'
import { clicks, out, topologyOf } from '../streams/support.ts'
import { DAY_MS } from './deployment.ts'

const TOPICS = [
  { name: 'orders', partitions: 2, configs: { 'segment.ms': DAY_MS } },
  { name: 'profiles', configs: { 'cleanup.policy': 'compact', 'segment.ms': DAY_MS } },
  {
    name: 'history',
    configs: {
      'remote.storage.enable': true,
      'segment.ms': DAY_MS,
      'local.retention.ms': DAY_MS,
      'retention.ms': 20 * DAY_MS,
    },
  },
  ...['billed', 'ticks', 'jobs', 'clicks', 'out', 'scratch'].map((name) => ({ name })),
]
const JSON_V2 = { 'content-type': 'application/vnd.kafka.json.v2+json' }

export async function startApplications({ virtual, services }) {
  const { connect, sql, rest, registry } = services
  const client = virtual.client()
  const counts = { billed: 0, ticks: 0, jobs: 0, assigned: 0, streams: 0, mirrored: 0 }
  const failures = []
  const watch = (running) => void running.catch((error) => failures.push(error))
  await virtual.run(client.admin.createTopics(TOPICS))

  watch(
    client.transform(
      { groupId: 'billing', transactionalId: 'billing', topics: ['orders'] },
      (record, transaction) => {
        void transaction.send('billed', { key: record.key, value: record.value })
      },
    ),
  )
  // A job may be delivered again.
  watch(
    client.work(
      { groupId: 'workers', topics: ['jobs'], offsetReset: 'earliest' },
      ({ offset }) => void (offset === counts.jobs && counts.jobs++),
    ),
  )
  const consume = async (consumer, onRecord) => {
    for await (const record of consumer) onRecord(record)
  }
  const assigned = client.consumer({ groupId: 'assigned' })
  assigned.assign([{ topic: 'profiles', partition: 0 }])
  watch(consume(assigned, () => counts.assigned++))
  watch(consume(client.consumer({ topics: ['ticks'] }), () => counts.ticks++))
  watch(consume(client.consumer({ topics: [out] }), ({ value }) => (counts.streams = value)))
  watch(consume(virtual.client('copy').consumer({ topics: /orders$/ }), () => counts.mirrored++))

  const topology = topologyOf((builder) =>
    builder
      .stream(clicks)
      .groupBy(() => 'all')
      .count({ name: 'counts' })
      .toStream()
      .to(out),
  )
  const cluster = virtual.world.connect(virtual.connection)
  watch(new Streams(topology, { applicationId: 'counter', client: cluster, storage: 'memory' }).run())

  let orderCount = 0
  scripts.set('billed', { startTask: () => ({ put: (records) => void (counts.billed += records.length) }) })
  scripts.set('ticks', {
    async startTask({ clock, signal, readOffset }) {
      const sourcePartition = { name: 'ticks' }
      let position = (await readOffset(sourcePartition))?.position ?? 0
      const poll = async () => {
        if (position === orderCount) await pause(clock, 200, signal)
        return Array.from({ length: orderCount - position }, () => ({
          topic: 'ticks',
          value: 'tick',
          sourcePartition,
          sourceOffset: { position: ++position },
        }))
      }
      return { poll }
    },
  })
  await connect.create('billed', {
    ...SINK,
    'key.converter': 'StringConverter',
    topics: 'billed',
    'consumer.override.isolation.level': 'read_committed',
  })
  await connect.create('ticks', SOURCE)
  await sql.execute(
    `
    CREATE STREAM orders (shop STRING, cents INT) WITH (KAFKA_TOPIC='orders', VALUE_FORMAT='JSON');
    CREATE TABLE totals AS SELECT shop, COUNT(*) AS n FROM orders GROUP BY shop;`,
    { 'auto.offset.reset': 'earliest' },
  )

  const producer = client.producer()
  const transactional = client.producer({ transactionalId: 'checkout' })
  const expectOk = async (service, ...request) => {
    const { status, text, body } = await service.call(...request)
    expect(status, `${request[0]}: ${text}`).toBeLessThan(300)
    return body
  }

  /** Nothing here is retried. */
  async function order(count: number) {
    const value = { shop: 'one', cents: 100 }
    const records = (length) =>
      Array.from({ length }, (_, index) => ({ key: `key-${index}`, value: JSON.stringify(value) }))
    orderCount += count
    await virtual.run(
      Promise.all([
        transactional.transaction((transaction) => transaction.send('orders', records(count - 1))),
        expectOk(rest, 'POST /topics/orders', { records: [{ value }] }, JSON_V2),
        ...['profiles', 'history', 'jobs', 'clicks'].map((topic) => producer.send(topic, records(count))),
        expectOk(registry, 'PUT /config/orders-value', {
          compatibility: orderCount % 2 ? 'FULL' : 'BACKWARD',
        }),
      ]),
    )
  }

  async function untilProcessed() {
    await virtual
      .until(() => failures.length > 0 || Object.values(counts).every((count) => count >= orderCount), 60_000)
      .catch(() => {})
    expect(failures).toEqual([])
    expect(counts).toEqual(Object.fromEntries(Object.keys(counts).map((name) => [name, orderCount])))
    await virtual.until(
      async () => expect(await sql.rows("SELECT n FROM totals WHERE shop = 'one';")).toEqual([[orderCount]]),
      60_000,
    )
  }

  const sinkOffsets = () => virtual.run(client.admin.listGroupOffsets('connect-billed'))

  /** Returns a function that resumes it. */
  async function pauseSink() {
    await expectOk(connect, 'PUT /connectors/billed/pause')
    await connect.tasksAre('billed', 'PAUSED')
    const offsets = await virtual.until(async () => (await sinkOffsets())[0] && sinkOffsets())
    return async () => {
      expect(await sinkOffsets()).toEqual(offsets)
      await expectOk(connect, 'PUT /connectors/billed/resume')
    }
  }

  return { client, producer, expectOk, order, untilProcessed, pauseSink }
}
