/** What a broker without contact with the controller serves to clients that have logged in. */
import { expect, it, onTestFinished } from 'vitest'
import { Client } from '../../../src/client/index.ts'
import { Cluster, createNodeClientWorld } from '../../../src/client/internal.ts'
import { type StartedCluster, startCluster } from '../../../src/embedded/testing.ts'
import { describeHealth } from '../../../src/protocol/extensions/describe-health.ts'
import { listGroups } from '../../../src/protocol/messages/list-groups.ts'
import { metadata } from '../../../src/protocol/messages/metadata.ts'

const USERS = { app: 'secret', operator: 'secret' }
const SECURED = { nodes: 3, users: USERS, configs: { 'super.users': 'User:operator' } }

/** Opens a connection to one node. Resolves with a check of whether that connection is still served. */
async function logIn(cluster: StartedCluster, nodeId: number, user?: string, mechanism = undefined) {
  const { sasl } = cluster.clientOptions(user, mechanism)
  const own = new Cluster(createNodeClientWorld(), { bootstrap: [cluster.bootstrap[nodeId - 1]], sasl })
  onTestFinished(() => own.close())
  const connection = await own.connection(null).catch(() => null)
  return async (api = listGroups, request = {}) =>
    (await connection?.request(api, request).catch(() => null)) != null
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

it('changes nothing in a cluster without logins', async () => {
  await using cluster = await startCluster({ nodes: 3 })
  await cluster.partition([3], [1, 2])
  await cluster.advance('1m')
  expect(await acceptsLogin(cluster, 3)).toBe(true)
})
