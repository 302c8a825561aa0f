/** With whose credentials the proxy connects, and for how long. The simulator has no SASL, so a stand-in checks the logins. */

import { describe, expect, it, onTestFinished } from 'vitest'
import { ClientError } from '../../../src/client/client-error.ts'
import { loginLimits } from '../../../src/services/common/security/logins.ts'
import { startRestProxy } from '../../../src/services/rest/rest.ts'
import { lowerLimits } from '../limits.ts'
import { basic } from '../support.ts'
import { useProxy } from './support.ts'

const t = useProxy()
const OWN_LOGIN = { mechanism: 'scram-sha-256', username: 'proxy', password: 'own' }
const bearer = (claims) => ({
  authorization: `Bearer e30.${Buffer.from(JSON.stringify(claims)).toString('base64url')}.c2ln`,
})

async function startProxy(configs = {}, sasl = OWN_LOGIN) {
  const connections = []
  const refused = new Set(['wrong'])
  const proxy = await t.virtual.start((context) => {
    const connect = ({ sasl, ...options }) => {
      const cluster = context.world.connect(options)
      const connection = { sasl, isOpen: true }
      const { refresh, close } = cluster
      connections.push(connection)
      cluster.refresh = async (...topics) => {
        if (refused.has(sasl?.password)) throw new ClientError('SASL_AUTHENTICATION_FAILED', 'refused', false)
        return await refresh.apply(cluster, topics)
      }
      cluster.close = () => close.call(cluster).then(() => (connection.isOpen = false))
      return cluster
    }
    return startRestProxy({
      ...context,
      connection: { ...context.connection, sasl },
      world: { ...context.world, connect },
    })
  }, configs)
  onTestFinished(proxy.kill)

  const statusOf = async (headers) => (await proxy.call('GET /', undefined, headers)).status
  const openUsers = () => connections.filter(({ isOpen }) => isOpen).map(({ sasl }) => sasl.username)
  return { ...proxy, connections, refused, statusOf, openUsers }
}

it.each([
  [{}, OWN_LOGIN, 'scram-sha-256'],
  [{}, { mechanism: 'oauthbearer' }, 'scram-sha-512'],
  [{ 'client.sasl.mechanism': 'PLAIN' }, OWN_LOGIN, 'plain'],
  [{ 'client.sasl.mechanism': 'OAUTHBEARER' }, OWN_LOGIN, 'scram-sha-256'],
  [{ 'client.security.protocol': 'sasl_plaintext' }, undefined, 'scram-sha-256'],
])('with %j and its own login %j, sends passwords with %s', async (configs, own, mechanism) => {
  const { statusOf, connections } = await startProxy(configs, own)
  expect(await statusOf(basic('ada', 'secret'))).toBe(200)
  expect(connections[0].sasl).toEqual({ mechanism, username: 'ada', password: 'secret' })
})

it('needs no login if the configs name a protocol without SASL', async () => {
  const { statusOf, connections } = await startProxy({ 'client.security.protocol': 'PLAINTEXT' })
  expect([await statusOf({}), connections[0].sasl]).toEqual([200, undefined])
})

describe("a caller's connection", () => {
  it('is not opened for an empty name or password, and not kept for a wrong one', async () => {
    const { statusOf, connections, openUsers } = await startProxy()
    expect([await statusOf(basic('ada', '')), await statusOf(basic('', 'secret')), connections]).toEqual([
      401,
      401,
      [],
    ])
    expect(await statusOf(basic('ada', 'wrong'))).toBe(401)
    await t.virtual.pass(100)
    expect(openUsers()).toEqual([])
  })

  it('is reused, and its login is checked again after a minute', async () => {
    const { statusOf, connections, refused } = await startProxy()
    await statusOf(basic('ada', 'old'))
    refused.add('old')
    await t.virtual.pass(59_000)
    expect([await statusOf(basic('ada', 'old')), connections.length]).toEqual([200, 2])
    await t.virtual.pass(2_000)
    expect(await statusOf(basic('ada', 'old'))).toBe(401)
  })

  it('is checked at each request once its token has expired', async () => {
    const { statusOf, refused } = await startProxy()
    const token = bearer({ sub: 'ada', exp: t.virtual.clock.wallMs() / 1_000 + 10 })
    expect(await statusOf(token)).toBe(200)
    refused.add(undefined)
    await t.virtual.pass(9_000)
    expect(await statusOf(token)).toBe(200)
    await t.virtual.pass(1_000)
    expect(await statusOf(token)).toBe(401)
  })

  it('is closed when it has been idle, but not while a request uses it, and when the proxy stops', async () => {
    lowerLimits(loginLimits, { connectionIdleMs: 10_000 })
    const proxy = await startProxy()
    using _tail = await t.open(`GET /topics/${await t.topicWith()}/events`, basic('bob', 'secret'), proxy.url)
    await proxy.statusOf(basic('ada', 'secret'))
    await t.virtual.pass(9_000)
    expect(proxy.openUsers()).toEqual(['bob', 'ada'])
    await t.virtual.pass(2_500)
    expect(proxy.openUsers()).toEqual(['bob'])

    await proxy.call('POST /consumers/g', {}, basic('bob', 'secret'))
    await proxy.close()
    expect(proxy.openUsers()).toEqual([])
  })

  it('gives way to a new caller at the limit, unless it is in use', async () => {
    lowerLimits(loginLimits, { connectionsMax: 1 })
    const proxy = await startProxy()
    expect([
      await proxy.statusOf(basic('ada', 'secret')),
      await proxy.statusOf(basic('bob', 'secret')),
    ]).toEqual([200, 200])
    expect(proxy.openUsers()).toEqual(['bob'])
    using _tail = await t.open(`GET /topics/${await t.topicWith()}/events`, basic('bob', 'secret'), proxy.url)
    expect(await proxy.statusOf(basic('ada', 'secret'))).toBe(429)
  })
})

describe('an instance', () => {
  it("belongs to a token's issuer and subject, and logs in with the latest token", async () => {
    const { call, connections } = await startProxy()
    const sees = async (headers, name) =>
      (await call(`GET /consumers/g/instances/${name}/assignments`, undefined, headers)).status === 200
    await call('POST /consumers/g', { name: 'i' }, bearer({ iss: 'a', sub: 'ada', n: 1 }))
    const { sasl } = connections.at(-1)

    const renewed = bearer({ iss: 'a', sub: 'ada', n: 2 })
    expect([
      await sees(renewed, 'i'),
      await sees(bearer({ iss: 'b', sub: 'ada' }), 'i'),
      await sees(basic('ada', 'x'), 'i'),
    ]).toEqual([true, false, false])
    expect(`Bearer ${(await sasl.oauthBearerProvider()).value}`).toBe(renewed.authorization)

    for (const [name, own, other] of [
      ['j', bearer({ n: 1 }), bearer({ n: 2 })],
      ['k', { authorization: 'Bearer a' }, { authorization: 'Bearer b' }],
    ]) {
      await call('POST /consumers/g', { name }, own)
      expect([await sees(own, name), await sees(other, name)]).toEqual([true, false])
    }
  })

  it("survives a change of its owner's password, and has the owner's login", async () => {
    const { call, connections } = await startProxy()
    await call('POST /consumers/g', { name: 'i' }, basic('ada', 'old'))
    expect(connections.at(-1).sasl).toEqual({ mechanism: 'scram-sha-256', username: 'ada', password: 'old' })
    expect((await call('DELETE /consumers/g/instances/i', undefined, basic('ada', 'new'))).status).toBe(204)
  })
})
