/** What a broker without contact with the controller serves to clients that have logged in. */
import kafkajs from 'kafkajs'
import { describe, expect, it, onTestFinished } from 'vitest'
import { Client } from '../../../src/client/index.ts'
import { Cluster, createNodeClientWorld } from '../../../src/client/internal.ts'
import { type StartedCluster, startCluster } from '../../../src/embedded/testing.ts'
import { errorCode, isRetriable } from '../../../src/protocol/errors.ts'
import { describeHealth } from '../../../src/protocol/extensions/describe-health.ts'
import { listGroups } from '../../../src/protocol/messages/list-groups.ts'
import { metadata } from '../../../src/protocol/messages/metadata.ts'
import { sickCluster } from '../../simulation/support/sick-cluster.ts'

const USERS = { app: 'secret', operator: 'secret' }
const SECURED = { nodes: 3, users: USERS, configs: { 'super.users': 'User:operator' } }

/** Opens a connection to one node. Resolves with a check of whether that connection is still served. */
async function logIn(cluster: StartedCluster, nodeId: number, user?: string, mechanism = undefined) {
  const { sasl } = cluster.clientOptions(user, mechanism)
  const own = new Cluster(createNodeClientWorld(), { bootstrap: [cluster.bootstrap[nodeId - 1]], sasl })
  onTestFinished(() => own.close())
  const connection = await own.connection(null).catch(() => null)
  const send = (api = listGroups, request = {}) => connection?.request(api, request).catch(() => null)
  const isServed = async (api = listGroups, request = {}) => {
    const response = await send(api, request)
    return response != null && !response.errorCode
  }
  return Object.assign(isServed, { send })
}

async function acceptsLogin(cluster: StartedCluster, nodeId: number, user?: string, mechanism = undefined) {
  const isServed = await logIn(cluster, nodeId, user, mechanism)
  return await isServed()
}

it.each([
  ['a stored password', {}, 'scram-sha-512'],
  ['ACLs', { acls: [{ user: 'app', allow: ['READ'], topic: '*' }] }, 'plain'],
])(
  'ends access by %s on a broker that is cut off, except for an operator',
  async (_by, options, mechanism) => {
    await using cluster = await startCluster({ ...SECURED, ...options })
    await cluster.partition([3], [1, 2])
    await cluster.advance('8s')
    const isOpenServed = await logIn(cluster, 3, 'app', mechanism)
    expect(await isOpenServed()).toBe(true)

    await cluster.advance('5s')
    const operator = await logIn(cluster, 3, 'operator')
    const anew = await logIn(cluster, 3, 'app', mechanism)
    expect({
      open: await isOpenServed(),
      metadata: await anew(metadata, { topics: [] }),
      anew: await anew(),
      elsewhere: await acceptsLogin(cluster, 1, 'app', mechanism),
      operator: await operator(describeHealth, {}),
    }).toEqual({ open: false, metadata: true, anew: false, elsewhere: true, operator: true })

    await cluster.heal()
    await cluster.advance('10s')
    expect(await acceptsLogin(cluster, 3, 'app', mechanism)).toBe(true)
  },
)

it.each([1, 2, 3])('keeps the connections to the others when node %d is down for good', async (lost) => {
  await using cluster = await startCluster(SECURED)
  const survivors = cluster.nodes.filter((id) => id !== lost)
  const checks = await Promise.all(survivors.map((id) => logIn(cluster, id, 'app')))
  await cluster.kill(lost)
  await cluster.advance('1m')
  expect(await Promise.all(checks.map((isServed) => isServed()))).toEqual([true, true])
})

it('keeps the connections of a single node', async () => {
  await using cluster = await startCluster({ ...SECURED, nodes: 1 })
  const isServed = await logIn(cluster, 1, 'app')
  await cluster.advance('1m')
  expect(await isServed()).toBe(true)
})

it('lets a client continue by itself when the quorum returns', async () => {
  await using cluster = await startCluster({ ...SECURED, topics: ['orders'] })
  const { brokers, sasl } = cluster.clientOptions('app')
  await using client = new Client({ bootstrap: brokers, sasl })
  await cluster.partition([1], [2], [3])
  await cluster.advance('15s')
  const sent = client.producer().send('orders', { value: 'waits' })
  expect(await acceptsLogin(cluster, 1, 'app')).toBe(false)

  await cluster.heal()
  await cluster.advance('10s')
  expect(await sent).toMatchObject({ offset: 0 })
}, 30_000)

it('gives a refused client a retriable error, and the reason', async () => {
  await using cluster = await startCluster(SECURED)
  await cluster.partition([3], [1, 2])
  await cluster.advance('15s')
  const { send } = await logIn(cluster, 3, 'app')
  expect(isRetriable((await send()).errorCode)).toBe(true)
  for (const isQuorumOnly of [true, false])
    expect((await send(describeHealth, { isQuorumOnly })).quorumProblem).toMatch(
      /^No controller quorum: .* This broker refuses all logins but those of super users/,
    )
})

it('stops no kafkajs consumer for good while every broker refuses it', async () => {
  await using cluster = await startCluster({ ...SECURED, topics: ['orders'] })
  const retry = { retries: 1, initialRetryTime: 10 }
  const kafka = new kafkajs.Kafka({
    ...cluster.clientOptions('app'),
    retry,
    logLevel: kafkajs.logLevel.NOTHING,
  })
  const consumer = kafka.consumer({ groupId: 'billing', maxWaitTimeInMs: 100, retry })
  const restarts: boolean[] = []
  const values: string[] = []
  consumer.on(consumer.events.CRASH, ({ payload }) => restarts.push(payload.restart))
  await consumer.subscribe({ topic: 'orders', fromBeginning: true })
  const fetched = new Promise((resolve) => consumer.on(consumer.events.FETCH, resolve))
  await consumer.run({ eachMessage: async ({ message }) => void values.push(String(message.value)) })
  // A leap of the clock would time out the login of the connection for fetches.
  await fetched

  await cluster.partition([1], [2], [3])
  await cluster.advance('15s')
  await expect.poll(() => restarts.length >= 3 || restarts.includes(false), { timeout: 60_000 }).toBe(true)
  expect(restarts).not.toContain(false)

  await cluster.heal()
  await cluster.advance('10s')
  const { brokers, sasl } = cluster.clientOptions('app')
  await using client = new Client({ bootstrap: brokers, sasl })
  await client.producer().send('orders', { value: 'later' })
  await expect.poll(() => values, { timeout: 60_000 }).toEqual(['later'])
  await consumer.disconnect()
}, 150_000)

describe('without the controller', () => {
  const ACL = { principal: 'User:app', operation: 'READ', resourceType: 'topic', resourceName: 't' } as const
  const BROKERS = [2, 3, 4, 5]

  /** Node 1 is the only voter. Clients log in on port 9094. */
  async function start() {
    const cluster = await sickCluster({ nodes: 1, extraBrokers: BROKERS.length })
    const { simulation, run } = cluster
    for (const node of simulation.nodes) {
      node.kill()
      node.ownSettings = {
        ...node.ownSettings,
        listeners: `PLAINTEXT://${node.host}:9092,LOGIN://${node.host}:9094${node.id === 1 ? ',CONTROLLER://node-1:9093' : ''}`,
        'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,LOGIN:SASL_PLAINTEXT',
        'inter.broker.listener.name': 'PLAINTEXT',
        'sasl.enabled.mechanisms': 'PLAIN',
        'listener.name.login.plain.sasl.jaas.config':
          'org.apache.kafka.common.security.plain.PlainLoginModule required user_app="secret";',
        'authorizer.class.name': 'StandardAuthorizer',
        'super.users': 'User:ANONYMOUS',
      }
    }
    await simulation.start()

    async function isServedBy(id: number): Promise<boolean> {
      const sasl = { mechanism: 'plain', username: 'app', password: 'secret' } as const
      const own = new Cluster(simulation.client('app').world, { bootstrap: [`node-${id}:9094`], sasl })
      const response = await (await own.connection(null)).request(listGroups, {})
      await own.close()
      return response.errorCode === errorCode.NONE
    }
    const serving = async (ids: number[]) => {
      const results = await run(Promise.all(ids.map(isServedBy)))
      return ids.filter((_, index) => results[index])
    }
    return { ...cluster, serving }
  }

  it('lets a majority of the brokers keep serving, and no minority', async () => {
    const { simulation, serving } = await start()
    simulation.node(1).kill()
    await simulation.pass(60_000)
    expect(await serving(BROKERS)).toEqual(BROKERS)

    for (const other of [2, 3, 4]) simulation.links.cut('node-5', `node-${other}`)
    await simulation.pass(20_000)
    expect(await serving(BROKERS)).toEqual([2, 3, 4])

    simulation.node(4).kill()
    await simulation.pass(20_000)
    expect(await serving([2, 3])).toEqual([])
  })

  it('ends access on a majority once another broker shows a change of the ACLs', async () => {
    const { simulation, run, serving } = await start()
    for (const id of [3, 4, 5]) simulation.links.cut('node-1', `node-${id}`)
    await simulation.pass(30_000)
    expect(await serving(BROKERS)).toEqual(BROKERS)

    const operator = new Client(
      new Cluster(simulation.client('operator').world, { bootstrap: ['node-2:9092'] }),
    )
    await run(operator.admin.createAcls([ACL]))
    await simulation.pass(13_000)
    expect(await serving(BROKERS)).toEqual([2])
  })
})

it('changes nothing in a cluster without logins', async () => {
  await using cluster = await startCluster({ nodes: 3 })
  await cluster.partition([3], [1, 2])
  await cluster.advance('1m')
  expect(await acceptsLogin(cluster, 3)).toBe(true)
})
