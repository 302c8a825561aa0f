/** What comes and goes. Every name is new, and much of it is abandoned without a goodbye. */
import { Client } from '../../src/client/client.ts'
import { SINK, scripts } from '../services/connect/virtual.ts'

const V2 = { 'content-type': 'application/vnd.kafka.v2+json' }
const BINARY_V2 = { accept: 'application/vnd.kafka.binary.v2+json' }

export function churnOf({ virtual, services }, { client, producer, expectOk }) {
  const { rest, connect, sql, console, registry } = services

  /** A serverless function: it writes, reads in a group, and is killed. */
  async function oneShotProcess(name: string) {
    const process = virtual.process(name)
    const own = new Client(process.world.connect({ ...virtual.connection, clientId: name }))
    await own.producer().send('scratch', { value: name })
    await own
      .producer({ transactionalId: name })
      .transaction((transaction) => transaction.send('scratch', { value: name }))
    const consumer = own.consumer({ groupId: name, topics: ['scratch'], sessionTimeoutMs: 6_000 })
    while ((await consumer.poll({ timeoutMs: 100 })).length === 0);
    await consumer.commit()
    process.discard()
  }

  /** The long-lived client uses it too. */
  async function temporaryTopic(name: string) {
    await client.admin.createTopics([{ name, partitions: 2 }])
    await producer.send(name, { value: name })
    await using own = client.producer({ transactionalId: name })
    await own.transaction((transaction) => transaction.send(name, { value: name }))
    await using consumer = client.consumer({
      groupId: `${name}-readers`,
      topics: [name],
      protocol: 'consumer',
    })
    while ((await consumer.poll({ timeoutMs: 100 })).length === 0);
    await consumer.commit()
    await consumer.close()
    await client.admin.deleteTopics([name])
  }

  async function abandonedRestConsumer(name: string) {
    const instance = `/consumers/${name}/instances/one`
    await expectOk(
      rest,
      `POST /consumers/${name}`,
      { name: 'one', format: 'binary', 'auto.offset.reset': 'earliest' },
      V2,
    )
    await expectOk(rest, `POST ${instance}/subscription`, { topics: ['orders'] }, V2)
    await expectOk(rest, `GET ${instance}/records?timeout=100`, undefined, BINARY_V2)
  }

  async function temporaryConnector(name: string) {
    const started = Promise.withResolvers()
    scripts.set(name, { startTask: () => ({ open: started.resolve, put() {} }) })
    await connect.create(name, { ...SINK, topics: 'ticks' })
    await started.promise
    await expectOk(connect, `DELETE /connectors/${name}`)
    scripts.delete(name)
  }

  async function pushQuery() {
    await sql.rows('SELECT shop, COUNT(*) FROM orders GROUP BY shop EMIT CHANGES LIMIT 1;', {
      'auto.offset.reset': 'earliest',
    })
  }

  async function temporarySchema(name: string) {
    await expectOk(registry, `POST /subjects/${name}/versions`, { schema: '"string"' })
    await expectOk(registry, `DELETE /subjects/${name}`)
    await expectOk(registry, `DELETE /subjects/${name}?permanent=true`)
  }

  async function consoleVisit() {
    for (const page of ['cluster', 'cluster/charts', 'topics', 'groups'])
      await expectOk(console, `GET /api/${page}`)
  }

  return {
    daily: [oneShotProcess, temporaryTopic],
    weekly: [abandonedRestConsumer, temporaryConnector, pushQuery, temporarySchema, consoleVisit],
  }
}
