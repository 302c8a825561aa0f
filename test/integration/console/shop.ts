/** A web shop on three broker processes with SASL and ACLs, a registry and a console. Each password is its user's name. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { Client } from '../../../src/client/client.ts'
import { writeFrame } from '../../../src/serde/framing.ts'
import { RegistryClient } from '../../../src/serde/registry/client.ts'
import { nodeServiceWorld } from '../../../src/services/common/world.ts'
import { BrokerCluster } from '../../cluster/support/broker-cluster.ts'
import { spawnService } from '../../services/support.ts'

const LOGIN = 'org.apache.kafka.common.security.plain.PlainLoginModule required'
const SETTINGS = {
  'listener.security.protocol.map': 'PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT',
  'sasl.enabled.mechanisms': 'PLAIN,SCRAM-SHA-512',
  'sasl.mechanism.inter.broker.protocol': 'PLAIN',
  'listener.name.plaintext.plain.sasl.jaas.config': `${LOGIN} username="admin" password="admin" user_admin="admin";`,
  'listener.name.plaintext.scram-sha-512.sasl.jaas.config':
    'org.apache.kafka.common.security.scram.ScramLoginModule required;',
  'authorizer.class.name': 'StandardAuthorizer',
  'super.users': 'User:admin',
  'offsets.topic.num.partitions': '3',
  'transaction.state.log.num.partitions': '3',
  'usage.metering.enable': 'true',
  'balancer.enable': 'false',
  'balancer.interval.ms': '1000',
  'balancer.disk.max.percent': '100',
}
const TOPICS = {
  orders: 6,
  payments: 3,
  shipments: 3,
  'page-views': 12,
  'orders.dead-letters': 1,
  thumbnails: 2,
}
const CITIES = ['Lisbon', 'Osaka', 'Nairobi', 'Toronto', 'Kraków', 'Lima']
const STATUSES = ['placed', 'paid', 'paid', 'shipped', 'cancelled']

export const ORDER_COUNT = 600
export const FIRST_ORDER_MS = (Math.floor(Date.now() / 1_000) - ORDER_COUNT) * 1_000
export const FIRST_ORDER_ID = 9_007_199_254_740_000n

export const paymentSchema = (...more: object[]): string =>
  JSON.stringify({
    type: 'record',
    name: 'Payment',
    namespace: 'shop',
    fields: [{ name: 'orderId', type: 'long' }, { name: 'amount', type: 'double' }, ...more],
  })
export const CURRENCY = { name: 'currency', type: 'string', default: 'EUR' }
const SHIPMENT =
  'syntax = "proto3";\npackage shop;\n\nmessage Shipment {\n  int64 order_id = 1;\n  string city = 2;\n}\n'

/** Its id is beyond 2^53. */
export function order(index: number) {
  const fields = {
    status: STATUSES[index % 5],
    total: ((index * 3_779) % 24_000) / 100,
    city: CITIES[index % 6],
  }
  return {
    key: `customer-${1_000 + ((index * 37) % 211)}`,
    value: `{"id":${FIRST_ORDER_ID + 1_000n + BigInt(index)},"number":${index},${JSON.stringify(fields).slice(1)}`,
    headers: { source: index % 3 === 0 ? 'app' : 'web', 'trace-id': (index * 2_654_435_761).toString(16) },
  }
}

async function writeRecords(client: Client, registry: RegistryClient): Promise<void> {
  const producer = client.producer()
  const orders = Array.from({ length: ORDER_COUNT }, (_, index) => index)
  await producer.send(
    'orders',
    orders.map((index) => ({
      ...order(index),
      partition: index % 6,
      timestampMs: FIRST_ORDER_MS + index * 1_000,
    })),
  )
  await registry.register('payments-value', { schema: paymentSchema() })
  for (const [topic, schema, json] of [
    [
      'payments',
      { schema: paymentSchema(CURRENCY) },
      (id) => `{"orderId":${id},"amount":19.5,"currency":"EUR"}`,
    ],
    ['shipments', { schemaType: 'PROTOBUF', schema: SHIPMENT }, (id) => `{"orderId":"${id}","city":"Lima"}`],
  ]) {
    const resolved = await registry.resolveSchema(`${topic}-value`, schema)
    const codec = resolved.schema.codec()
    const valueOfOrder = (index) =>
      writeFrame(resolved.id, codec.encode(codec.fromJson(json(FIRST_ORDER_ID + 1_000n + BigInt(index)))))
    await producer.send(
      topic,
      orders.slice(0, 40).map((index) => ({ key: order(index).key, value: valueOfOrder(index) })),
    )
  }
  await producer.send('thumbnails', {
    key: 'logo.png',
    value: Buffer.from('89504e470d0a1a0a0000000d49484452', 'hex'),
  })
  await producer.close()
}

async function addAccess({ admin }: Client): Promise<void> {
  await admin.setCredentials(
    ['admin', 'analyst', 'guest'].map((user) => ({ user, password: user, mechanism: 'scram-sha-512' })),
  )
  await admin.createAcls([
    { principal: 'User:analyst', operation: 'READ', resourceType: 'topic', resourceName: 'orders' },
    { principal: 'User:analyst', operation: 'DESCRIBE', resourceType: 'topic', resourceName: 'payments' },
    {
      principal: 'User:analyst',
      operation: 'READ',
      resourceType: 'group',
      resourceName: 'reports',
      patternType: 'prefixed',
    },
  ])
}

export async function startShop() {
  const cluster = await BrokerCluster.start({ settings: SETTINGS })
  const services = []
  const bootstrap = cluster.bootstrap.split(',')
  const connection = nodeServiceWorld.connect({
    bootstrap,
    clientId: 'shop',
    sasl: { mechanism: 'plain', username: 'admin', password: 'admin' },
  })
  const client = new Client(connection)
  const close = async () => {
    await client.close({ signal: AbortSignal.abort() }).catch(() => {})
    await connection.close()
    for (const service of services) await service[Symbol.asyncDispose]()
    await cluster.close()
  }
  const start = async (name: string, configs: object) => {
    const flags = Object.entries(configs).flatMap(([key, value]) => ['--set', `${key}=${value}`])
    services.push(await spawnService(name, bootstrap, ...flags))
    return services.at(-1).url
  }
  try {
    const prices = join(cluster.dataDirectory(1), '../prices.csv')
    writeFileSync(prices, 'topic,per_gib_in,per_gib_out,per_gib_month\n*,50,90,10\n')
    const registryUrl = await start('registry', {
      'kafkastore.security.protocol': 'SASL_PLAINTEXT',
      'kafkastore.sasl.mechanism': 'PLAIN',
      'kafkastore.sasl.jaas.config': `${LOGIN} username="admin" password="admin";`,
    })
    const startConsole = (configs = {}) =>
      start('console', {
        'kafka.security.protocol': 'SASL_PLAINTEXT',
        'schema.registry.url': registryUrl,
        'usage.price.file': prices,
        ...configs,
      })
    await client.admin.createTopics(
      Object.entries(TOPICS).map(([name, partitions]) => ({ name, partitions, replicationFactor: 3 })),
    )
    const registry = new RegistryClient({ url: registryUrl })
    const [url] = await Promise.all([startConsole(), writeRecords(client, registry), addAccess(client)])
    return { cluster, connection, client, registry, url, startConsole, close }
  } catch (error) {
    await close()
    throw error
  }
}
