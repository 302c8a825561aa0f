/** `sluice usage` on broker processes with SASL and ACLs, after a kafkajs workload and a shutdown of all nodes. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { Kafka, logLevel, Partitioners } from 'kafkajs'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { errorCode } from '../../src/protocol/errors.ts'
import { usage, usageAction } from '../../src/protocol/extensions/usage.ts'
import { onCluster, onTopic } from '../broker/security/acls/row.ts'
import { aclOf, Session } from '../broker/security/acls/session.ts'
import { execute } from '../support/processes.ts'
import { sluiceCommand } from '../support/sluice.ts'
import { BrokerCluster } from './support/broker-cluster.ts'
import { readTopic } from './support/kafkajs-client.ts'

const NODES = [1, 2, 3]
const LOGIN = 'org.apache.kafka.common.security.plain.PlainLoginModule required'
const VALUE_BYTES = 20_000

let cluster: BrokerCluster
/** The records in each topic. */
const stored = { orders: 0, secrets: 0 }
let readCount = 0

function kafkaAs(username: string): Kafka {
  const sasl = { mechanism: 'plain', username, password: username } as const
  return new Kafka({ brokers: cluster.bootstrap.split(','), sasl, logLevel: logLevel.NOTHING })
}

async function produceAs(user: string, topic: string, count: number): Promise<void> {
  const producer = kafkaAs(user).producer({ createPartitioner: Partitioners.DefaultPartitioner })
  await producer.connect()
  const value = Buffer.alloc(VALUE_BYTES)
  await producer.send({
    topic,
    messages: Array.from({ length: count }, (_, index) => ({ partition: index % 3, value })),
  })
  await producer.disconnect()
  const admin = kafkaAs('admin').admin()
  stored[topic] = (await admin.fetchTopicOffsets(topic)).reduce((sum, { high }) => sum + Number(high), 0)
  await admin.disconnect()
}

function fileWith(name: string, content: string): string {
  const path = join(cluster.dataDirectory(1), '..', name)
  writeFileSync(path, content)
  return path
}

async function usageAs(user: string, ...flags: string[]): Promise<string> {
  const properties = `security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.jaas.config=${LOGIN} username="${user}" password="${user}";`
  const connection = ['--bootstrap', cluster.bootstrap, '--command-config', fileWith(user, properties)]
  return await execute(sluiceCommand(['usage', '--from', '2020-01', ...connection, ...flags]))
}

const withinOnePercent = (expected: number) =>
  expect.toSatisfy((actual) => Math.abs(actual - expected) <= expected / 100, `within 1 % of ${expected}`)

beforeAll(async () => {
  cluster = await BrokerCluster.start({
    settings: {
      'listener.security.protocol.map': 'PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT',
      'sasl.enabled.mechanisms': 'PLAIN',
      'sasl.mechanism.inter.broker.protocol': 'PLAIN',
      'listener.name.plaintext.plain.sasl.jaas.config': `${LOGIN} username="admin" password="admin" user_admin="admin" user_alice="alice" user_bob="bob";`,
      'authorizer.class.name': 'StandardAuthorizer',
      'super.users': 'User:admin;User:bob',
      'offsets.topic.num.partitions': '1',
      'group.initial.rebalance.delay.ms': '0',
    },
  })
  const admin = kafkaAs('admin').admin()
  await admin.createTopics({
    topics: ['orders', 'secrets'].map((topic) => ({ topic, numPartitions: 3, replicationFactor: 3 })),
  })
  await admin.disconnect()
})

afterAll(() => cluster?.close())

test('usage matches the workload within 1 % across a graceful restart of all nodes', async () => {
  await produceAs('bob', 'orders', 30)
  await usageAs('admin')
  await produceAs('bob', 'orders', 30)
  readCount = stored.orders
  await readTopic(kafkaAs('admin'), 'orders', readCount)
  await Promise.all(NODES.map((node) => cluster.kill(node, 'SIGTERM')))
  await Promise.all(NODES.map((node) => cluster.startNode(node)))
  await produceAs('bob', 'orders', 30)
  await produceAs('admin', 'secrets', 15)
  expect(stored.orders).toBeGreaterThanOrEqual(90)
  expect(JSON.parse(await usageAs('admin', '-o', 'json'))).toMatchObject([
    {
      topic: 'orders',
      principal: 'User:admin',
      bytesIn: 0,
      bytesOut: withinOnePercent(readCount * VALUE_BYTES),
    },
    {
      topic: 'orders',
      principal: 'User:bob',
      bytesIn: withinOnePercent(stored.orders * VALUE_BYTES),
      bytesOut: 0,
    },
    {
      topic: 'secrets',
      principal: 'User:admin',
      bytesIn: withinOnePercent(stored.secrets * VALUE_BYTES),
      bytesOut: 0,
    },
  ])
})

test('prices apply by topic, and add up by principal', async () => {
  const prices = fileWith(
    'prices.csv',
    'topic,per_gib_in,per_gib_out,per_gib_month\n*,1000,0,0\nord*,2000,500,0\n',
  )
  const gib = VALUE_BYTES / 2 ** 30
  expect(
    JSON.parse(await usageAs('admin', '--by', 'principal', '--prices', prices, '-o', 'json')),
  ).toMatchObject([
    { principal: 'User:admin', cost: withinOnePercent((stored.secrets * 1_000 + readCount * 500) * gib) },
    { principal: 'User:bob', cost: withinOnePercent(stored.orders * 2_000 * gib) },
  ])
})

test('a report needs DESCRIBE on the cluster and on each topic, and only brokers may write usage', async () => {
  await expect(usageAs('alice')).rejects.toThrow(/CLUSTER_AUTHORIZATION_FAILED/)
  const address = `127.0.0.1:${cluster.portOf(1)}`
  using admin = await Session.logIn(address, 'admin')
  await admin.setAcls([aclOf(onCluster('DESCRIBE')), aclOf(onTopic('DESCRIBE', 'TOPIC', 'orders'))])
  const table = await usageAs('alice')
  expect(table).toMatch(/^orders +User:bob/m)
  expect(table).not.toContain('secrets')
  using alice = await Session.logIn(address, 'alice')
  const { errorCode: code } = await alice.send(usage, 0, { action: usageAction.write })
  expect(code).toBe(errorCode.CLUSTER_AUTHORIZATION_FAILED)
})
