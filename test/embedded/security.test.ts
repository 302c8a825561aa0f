/** kafkajs, @platformatic/kafka and Sluice's client against secured clusters. */
import { Admin } from '@platformatic/kafka'
import kafkajs, { type KafkaConfig } from 'kafkajs'
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { deleteCredentials, describeUsers } from '../../src/client/admin/security/users.ts'
import { Cluster, type ClusterOptions } from '../../src/client/cluster.ts'
import { Producer } from '../../src/client/producer/producer.ts'
import { type StartedCluster, startCluster, startSimulation } from '../../src/embedded/testing.ts'
import { metadata } from '../../src/protocol/messages/metadata.ts'
import { nodeNetwork } from '../../src/runtime/node/network/network.ts'
import { nodeRandom } from '../../src/runtime/node/random.ts'
import { createNodeClock } from '../../src/runtime/node/timers/clock.ts'
import { nodeTls } from '../../src/runtime/node/tls/tls.ts'
import { readConfigs } from '../client/admin-calls.ts'
import { CLIENT_SECRET, IdentityProvider } from '../security/sasl/identity-provider.ts'
import { readValues } from './stock-client.ts'

const PASSWORD = 'hunter2 "ü\\,=$'
const PASSWORD_MECHANISMS = ['plain', 'scram-sha-256', 'scram-sha-512'] as const
const MECHANISMS = [...PASSWORD_MECHANISMS, 'oauthbearer'] as const

function kafkaOf(config: KafkaConfig): kafkajs.Kafka {
  return new kafkajs.Kafka({ ...config, logLevel: kafkajs.logLevel.NOTHING, retry: { initialRetryTime: 50 } })
}

function clientOf({ brokers, ...options }: { brokers: string[] } & Partial<ClusterOptions>): Cluster {
  const world = {
    clock: createNodeClock({ keepsAlive: true }),
    network: nodeNetwork,
    random: nodeRandom,
    tls: nodeTls,
  }
  const client = new Cluster(world, { bootstrap: brokers, ...options })
  onTestFinished(() => client.close())
  return client
}

describe('three nodes with TLS, users and ACLs', () => {
  let provider: IdentityProvider
  let cluster: StartedCluster

  beforeAll(async () => {
    provider = await IdentityProvider.start()
    cluster = await startCluster({
      nodes: 3,
      tls: true,
      users: { alice: PASSWORD, bob: PASSWORD },
      acls: [
        { user: 'alice', allow: ['READ', 'WRITE'], topic: 'orders', group: 'reader', prefixed: true },
        { user: 'alice', deny: ['WRITE'], topic: 'orders-archive' },
      ],
      topics: ['orders', 'orders-archive', 'payroll'],
      records: { 'orders-archive': ['old'] },
      configs: {
        ...provider.brokerConfigs,
        'sasl.enabled.mechanisms': MECHANISMS.join(),
      },
    })
  })

  afterAll(async () => {
    await cluster.close()
    provider.close()
  })

  function aliceWith(mechanism: (typeof MECHANISMS)[number]) {
    if (mechanism !== 'oauthbearer') return cluster.clientOptions('alice', mechanism)
    const oauthBearerProvider = async () => ({ value: await provider.token() })
    return { ...cluster.clientOptions(), sasl: { mechanism, oauthBearerProvider } }
  }

  test.each(MECHANISMS)('kafkajs logs in with %s and gets the rights of its user', async (mechanism) => {
    const producer = kafkaOf(aliceWith(mechanism)).producer()
    await producer.connect()
    onTestFinished(() => producer.disconnect())
    const send = (topic: string) => producer.send({ topic, messages: [{ value: mechanism }] })
    expect(await send('orders')).toMatchObject([{ errorCode: 0 }])
    await expect(send('orders-archive')).rejects.toThrow('Not authorized')
  })

  test.each(MECHANISMS)('@platformatic/kafka logs in with %s', async (mechanism) => {
    const name = mechanism.toUpperCase() as Uppercase<typeof mechanism>
    const sasl = { mechanism: name, username: 'alice', password: PASSWORD, token: await provider.token() }
    const admin = new Admin({
      clientId: 'test',
      bootstrapBrokers: cluster.bootstrap,
      tls: cluster.clientOptions().ssl ?? {},
      sasl,
    })
    onTestFinished(() => admin.close())
    expect(await admin.listTopics()).toEqual(['orders', 'orders-archive'])
  })

  test.each(MECHANISMS)("Sluice's client logs in with %s", async (mechanism) => {
    const { topics } = await clientOf(aliceWith(mechanism)).refresh(null)
    expect(topics.map(({ name }) => name).sort()).toEqual(['orders', 'orders-archive'])
  })

  test.each(PASSWORD_MECHANISMS)('a wrong password fails at once with %s', async (mechanism) => {
    const options = {
      ...cluster.clientOptions(),
      sasl: { mechanism: mechanism as 'plain', username: 'alice', password: 'wrong' },
    }
    await expect(kafkaOf(options).admin().connect()).rejects.toMatchObject({
      name: 'KafkaJSSASLAuthenticationError',
    })
    await expect(clientOf({ ...options, retryMs: 600_000 }).topic('orders')).rejects.toMatchObject({
      code: 'SASL_AUTHENTICATION_FAILED',
    })
  })

  test('names the remedy for a mismatch of protocols', async () => {
    const { brokers, ssl, sasl } = cluster.clientOptions()
    await expect(clientOf({ brokers, sasl }).refresh([])).rejects.toThrow(
      'set security.protocol to SSL or SASL_SSL',
    )
    await expect(clientOf({ brokers, ssl }).refresh([])).rejects.toThrow('set security.protocol to SASL_SSL')
    await expect(clientOf({ brokers, ssl: true, sasl }).refresh([])).rejects.toMatchObject({
      message: expect.stringContaining('ssl.truststore.location'),
      retriable: false,
    })
  })

  test('keeps its controls', async () => {
    await cluster.restart(2)
    await cluster.advance('1h')
    const fault = cluster.fail('Fetch', { code: 'NOT_LEADER_OR_FOLLOWER', times: 1 })
    expect(await readValues(kafkaOf(cluster.clientOptions('alice')), 'orders-archive', 1)).toEqual(['old'])
    expect(fault.count).toBe(1)
    expect(() => cluster.clientOptions('eve')).toThrow('there is no user eve')
  })
})

test('the client re-authenticates on the same connection, and keeps the order of its requests', async () => {
  const configs = { 'listener.name.sasl_plaintext.scram-sha-512.connections.max.reauth.ms': 1_000 }
  await using cluster = await startCluster({ users: {}, topics: ['orders'], configs })
  const client = clientOf({ ...cluster.clientOptions(), retryMs: 0 })
  const connection = await client.connection(1)
  const body = { topics: [], allowAutoTopicCreation: false }
  const order: number[] = []
  await client.pause(1_050)
  await Promise.all(
    [1, 2, 3].map((index) => connection.request(metadata, body).then(() => order.push(index))),
  )
  expect(order).toEqual([1, 2, 3])
  expect(connection.isOpen).toBe(true)
})

test('initial users log in between brokers, stay secret, and do not return once deleted', async () => {
  const jaas = 'ScramLoginModule required username="broker" password="hunter2";'
  await using cluster = await startCluster({
    nodes: 2,
    configs: {
      'listener.security.protocol.map': 'PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT',
      'sasl.enabled.mechanisms': 'SCRAM-SHA-512',
      'listener.name.plaintext.scram-sha-512.sasl.jaas.config': jaas,
      'listener.name.plaintext.sasl.jaas.config': jaas,
      'listener.name.plaintext.sasl.oauthbearer.client.credentials.client.secret': 'hunter2',
      'vendor.plugin.token': 'hunter2',
      'sasl.scram.initial.users':
        'SCRAM-SHA-512=[name=broker,password=hunter2];SCRAM-SHA-512=[name=alice,password=hunter2]',
      'min.insync.replicas': 2,
    },
  })
  const as = (username: string) =>
    clientOf({
      brokers: cluster.bootstrap,
      sasl: { mechanism: 'scram-sha-512', username, password: 'hunter2' },
    })
  await new Producer(as('alice')).send('replicated', [{ value: Buffer.from('x') }])
  const admin = as('broker')
  const configs = await readConfigs(admin, 'broker', '1')
  expect(configs.map(({ name }) => name)).toContain('sasl.scram.initial.users')
  expect(JSON.stringify([configs, cluster.history()])).not.toContain('hunter2')
  await deleteCredentials(admin, [{ user: 'alice', mechanism: 'scram-sha-512' }])
  await Promise.all(cluster.nodes.map((node) => cluster.restart(node)))
  expect(await describeUsers(admin)).toMatchObject([{ user: 'broker' }])
  await expect(as('alice').refresh([])).rejects.toMatchObject({ code: 'SASL_AUTHENTICATION_FAILED' })
})

test('brokers replicate with tokens from the token endpoint', async () => {
  const provider = await IdentityProvider.start()
  onTestFinished(() => provider.close())
  await using cluster = await startCluster({
    nodes: 2,
    users: {},
    records: { replicated: ['x'] },
    configs: {
      ...provider.brokerConfigs,
      'sasl.enabled.mechanisms': 'PLAIN,OAUTHBEARER',
      'sasl.mechanism.inter.broker.protocol': 'OAUTHBEARER',
      'sasl.oauthbearer.token.endpoint.url': provider.tokenUrl,
      'sasl.oauthbearer.client.credentials.client.id': 'broker',
      'sasl.oauthbearer.client.credentials.client.secret': CLIENT_SECRET,
      'min.insync.replicas': 2,
    },
  })
  expect(provider.requests.token).toBeGreaterThan(0)
  expect(provider.requests.token).toBeLessThanOrEqual(cluster.nodes.length)
})

test('a client with TLS or SASL explains that a listener has neither', async () => {
  await using cluster = await startCluster()
  const options = cluster.clientOptions()
  expect(options).toEqual({ brokers: cluster.bootstrap })
  await expect(clientOf({ ...options, ssl: true }).refresh([])).rejects.toThrow(
    'if the listener does not use TLS',
  )
  const sasl = { mechanism: 'plain', username: 'a', password: 'b' } as const
  await expect(clientOf({ ...options, sasl }).refresh([])).rejects.toThrow('the listener does not use SASL')
})

test.each<[object, string]>([
  [{ ssl: true }, 'Did you mean "tls"?'],
  [{ users: { alice: '' } }, "options.users['alice'] must be a password"],
  [{ acls: [{ user: 'a', allow: ['read'], topic: 't' }] }, 'options.acls[0].allow[0] must be one of'],
  [{ acls: [{ user: 'a', allow: ['READ'] }] }, 'needs a topic'],
])('rejects the options %j', async (options, message) => {
  await expect(startCluster(options)).rejects.toThrow(message)
})

test('a simulation refuses security options', async () => {
  await expect(startSimulation({ tls: true } as object)).rejects.toThrow('works only with startCluster')
})
