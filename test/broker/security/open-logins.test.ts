/** What happens to open connections on three nodes when their user, password or token changes. */
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest'
import { Client } from '../../../src/client/index.ts'
import { Cluster, createNodeClientWorld } from '../../../src/client/internal.ts'
import { type StartedCluster, startCluster } from '../../../src/embedded/testing.ts'
import { describeLogins } from '../../../src/protocol/extensions/describe-logins.ts'
import { metadata } from '../../../src/protocol/messages/metadata.ts'

const MECHANISMS = ['scram-sha-256', 'scram-sha-512']
let cluster: StartedCluster
let client: Client

beforeAll(async () => {
  cluster = await startCluster({
    nodes: 3,
    tls: true,
    users: { admin: 'admin' },
    configs: {
      'delegation.token.secret.key': 'secret',
      'sasl.plain.scram.users.enable': true,
      'connection.failed.authentication.delay.ms': 0,
    },
  })
  const { brokers, ...security } = cluster.clientOptions()
  client = new Client({ bootstrap: brokers, ...security })
})
afterAll(async () => {
  await client.close()
  await cluster.close()
})

const setPassword = (user, password) =>
  client.admin.setCredentials(MECHANISMS.map((mechanism) => ({ user, mechanism, password })))
const deleteUser = (user, mechanisms = MECHANISMS) =>
  client.admin.deleteCredentials(mechanisms.map((mechanism) => ({ user, mechanism })))
const withToken = ({ tokenId, hmac }) => ({
  mechanism: 'scram-sha-256',
  username: tokenId,
  password: hmac,
  tokenAuth: true,
})

/** Opens one connection to each node. `served` counts those that still get a response. */
async function connectToAll(sasl) {
  const own = new Cluster(createNodeClientWorld(), {
    bootstrap: cluster.bootstrap,
    ssl: cluster.clientOptions().ssl,
    sasl,
  })
  onTestFinished(() => own.close())
  const { brokers } = await own.refresh([])
  const connections = await Promise.all(brokers.map(({ nodeId }) => own.connection(nodeId)))
  const served = async () => {
    const responses = await Promise.allSettled(
      connections.map((one) => one.request(metadata, { topics: [] })),
    )
    return responses.filter(({ status }) => status === 'fulfilled').length
  }
  return { connections, served, open: () => connections.filter(({ isOpen }) => isOpen).length }
}

it.each([...MECHANISMS, 'plain'])(
  'keeps the connections of %s at a new password, and closes them when the user is deleted',
  async (mechanism) => {
    await setPassword('leaver', 'old')
    const leaver = await connectToAll({ mechanism, username: 'leaver', password: 'old' })
    const other = await connectToAll({ mechanism: 'plain', username: 'admin', password: 'admin' })
    await setPassword('leaver', 'new')
    expect(await leaver.served()).toBe(3)

    await deleteUser('leaver')
    expect({ leaver: await leaver.served(), other: await other.served() }).toEqual({ leaver: 0, other: 3 })
  },
)

it('closes only the connections of a deleted mechanism, and keeps the tokens until the last one goes', async () => {
  await setPassword('ada', 'secret')
  const token = await client.admin.createDelegationToken({ owner: 'User:ada' })
  const othersToken = await client.admin.createDelegationToken()
  const logins = [
    ...MECHANISMS.map((mechanism) => ({ mechanism, username: 'ada', password: 'secret' })),
    withToken(token),
    withToken(othersToken),
  ]
  const connected = await Promise.all(logins.map(connectToAll))
  const served = () => Promise.all(connected.map((one) => one.served()))

  await deleteUser('ada', ['scram-sha-256'])
  expect(await served()).toEqual([0, 3, 3, 3])
  await deleteUser('ada', ['scram-sha-512'])
  expect(await served()).toEqual([0, 0, 0, 3])
  await expect(connectToAll(withToken(token))).rejects.toMatchObject({ code: 'SASL_AUTHENTICATION_FAILED' })
})

it('closes the connections of a token that is revoked, and the idle ones of a token whose life is shortened', async () => {
  const revoked = await client.admin.createDelegationToken()
  const shortened = await client.admin.createDelegationToken()
  const first = await connectToAll(withToken(revoked))
  const second = await connectToAll(withToken(shortened))

  await client.admin.expireDelegationToken(shortened.hmac, { periodMs: 600_000 })
  await client.admin.expireDelegationToken(revoked.hmac)
  expect([await first.served(), await second.served()]).toEqual([0, 3])
  await cluster.advance('11m')
  await expect.poll(second.open, { timeout: 10_000 }).toBe(0)
})

it('remembers the last use of a user, until that user is deleted', async () => {
  await setPassword('bob', 'secret')
  const admin = await connectToAll({ mechanism: 'plain', username: 'admin', password: 'admin' })
  const useOfBob = async () =>
    (await admin.connections[0].request(describeLogins, {})).logins.filter(({ user }) => user === 'bob')
  const bob = await connectToAll({ mechanism: 'scram-sha-512', username: 'bob', password: 'secret' })
  for (const connection of bob.connections) connection.close()
  await expect.poll(useOfBob).toMatchObject([{ connectionCount: 0, addresses: [] }])

  await deleteUser('bob')
  expect(await useOfBob()).toEqual([])
})
