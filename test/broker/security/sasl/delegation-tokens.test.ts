/** Delegation tokens on three nodes: their life cycle, and logins with them. */
import { createHmac } from 'node:crypto'
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest'
import { Client } from '../../../../src/client/index.ts'
import { type StartedCluster, startCluster } from '../../../../src/embedded/testing.ts'
import { startAuthorizingBroker } from '../acls/support.ts'

const SECRET = 'a-secret-key'
const HOUR_MS = 3_600_000
const users = { alice: 'a', bob: 'b', eve: 'e' }
let cluster: StartedCluster

beforeAll(async () => {
  cluster = await startCluster({
    nodes: 3,
    users,
    acls: [{ user: 'alice', allow: ['DESCRIBE'], topic: 'orders' }],
    topics: ['orders', 'payroll'],
    configs: {
      'delegation.token.secret.key': SECRET,
      'delegation.token.expiry.time.ms': HOUR_MS,
      'delegation.token.expiry.check.interval.ms': 5 * HOUR_MS,
      'connection.failed.authentication.delay.ms': 0,
    },
  })
})
afterAll(() => cluster.close())

function adminOf(sasl, bootstrap = cluster.bootstrap) {
  const client = new Client({ bootstrap, sasl })
  onTestFinished(() => client.close())
  return client.admin
}

const as = (username, bootstrap?) =>
  adminOf({ mechanism: 'plain', username, password: users[username] }, bootstrap)
const loginOf = ({ tokenId, hmac }, mechanism = 'scram-sha-256') => ({
  mechanism,
  username: tokenId,
  password: hmac,
  tokenAuth: true,
})
const codeOf = (call: Promise<unknown>) =>
  call.then(
    () => 'NONE',
    ({ code }) => code,
  )
const loginCode = (token) => codeOf(adminOf(loginOf(token)).listTopics())

it('creates a token on any broker, which logs in on any other with the rights of its owner', async () => {
  const addresses = cluster.bootstrap
  for (const [index, address] of addresses.entries()) {
    const token = await as('alice', address).createDelegationToken({ renewers: ['User:bob'] })
    expect(token).toEqual({
      tokenId: expect.stringMatching(/^[\w-]{22}$/),
      hmac: createHmac('sha512', SECRET).update(token.tokenId).digest('base64'),
      owner: 'User:alice',
      requester: 'User:alice',
      renewers: ['User:bob'],
      issuedMs: expect.any(Number),
      expiresMs: token.issuedMs + HOUR_MS,
      maxExpiresMs: token.issuedMs + 168 * HOUR_MS,
    })
    const login = loginOf(token, index === 0 ? 'scram-sha-512' : 'scram-sha-256')
    expect(await adminOf(login, addresses[(index + 1) % 3]).listTopics()).toEqual(['orders'])
    expect(await as('bob').describeDelegationTokens({ owners: ['User:alice'] })).toContainEqual(token)
  }
  expect(await as('eve').describeDelegationTokens()).toEqual([])
})

it('refuses a wrong HMAC, an unknown id, and a token as a password or the reverse', async () => {
  const token = await as('alice').createDelegationToken()
  const other = await as('eve').createDelegationToken()
  const unknownId = 'A'.repeat(22)
  for (const login of [
    loginOf({ ...token, hmac: other.hmac }),
    loginOf({ tokenId: unknownId, hmac: createHmac('sha512', SECRET).update(unknownId).digest('base64') }),
    loginOf({ tokenId: token.hmac, hmac: token.tokenId }),
    loginOf({ tokenId: 'alice', hmac: users.alice }),
    { ...loginOf(token), tokenAuth: false },
  ])
    expect(await codeOf(adminOf(login).listTopics())).toBe('SASL_AUTHENTICATION_FAILED')
})

it('audits changes and failed logins without the HMAC or the key', async () => {
  const broker = await startAuthorizingBroker({
    'sasl.enabled.mechanisms': 'PLAIN,SCRAM-SHA-256',
    'delegation.token.secret.key': SECRET,
  })
  onTestFinished(() => broker.close())
  const admin = adminOf({ mechanism: 'plain', username: 'alice', password: 'alice' }, broker.bootstrap)
  const token = await admin.createDelegationToken()
  await admin.renewDelegationToken(token.hmac)
  await codeOf(adminOf(loginOf({ tokenId: token.hmac, hmac: token.tokenId }), broker.bootstrap).listTopics())
  await admin.expireDelegationToken(token.hmac)
  await expect.poll(broker.errors).toContain('ExpireDelegationToken')
  for (const text of [`delegation token ${token.tokenId} of User:alice`, 'unknown delegation token'])
    expect(broker.errors()).toContain(text)
  for (const secret of [token.hmac, SECRET]) expect(broker.errors()).not.toContain(secret)
})

it('refuses the token APIs to a client that logged in with a token', async () => {
  const token = await as('alice').createDelegationToken()
  const admin = adminOf(loginOf(token))
  const calls = [
    admin.createDelegationToken(),
    admin.renewDelegationToken(token.hmac),
    admin.expireDelegationToken(token.hmac),
    admin.describeDelegationTokens(),
  ]
  expect(new Set(await Promise.all(calls.map(codeOf)))).toEqual(
    new Set(['DELEGATION_TOKEN_REQUEST_NOT_ALLOWED']),
  )
})

it('validates a new token', async () => {
  const create = (token) => codeOf(as('alice').createDelegationToken(token))
  expect(await create({ owner: 'User:bob' })).toBe('DELEGATION_TOKEN_AUTHORIZATION_FAILED')
  expect(await create({ renewers: ['Group:ops'] })).toBe('INVALID_PRINCIPAL_TYPE')
  expect(await create({ renewers: Array(33).fill('User:bob') })).toBe('INVALID_REQUEST')
  expect(await create({ renewers: ['bob'] })).toBe('INVALID_OPTION')
})

it('lets only the owner and the renewers renew and expire a token', async () => {
  const token = await as('alice').createDelegationToken({ renewers: ['User:bob'], maxLifetimeMs: 60_000 })
  expect(await codeOf(as('eve').renewDelegationToken(token.hmac))).toBe('DELEGATION_TOKEN_OWNER_MISMATCH')
  expect(await codeOf(as('eve').expireDelegationToken(token.hmac))).toBe('DELEGATION_TOKEN_OWNER_MISMATCH')
  expect(await as('alice').expireDelegationToken(token.hmac, { periodMs: 30_000 })).toBeLessThan(
    token.maxExpiresMs,
  )
  expect(await as('bob').renewDelegationToken(token.hmac)).toBe(token.issuedMs + 60_000)
  await as('bob').expireDelegationToken(token.hmac)
  expect(await loginCode(token)).toBe('SASL_AUTHENTICATION_FAILED')
  expect(await codeOf(as('alice').renewDelegationToken(token.hmac))).toBe('DELEGATION_TOKEN_NOT_FOUND')
})

it('keeps tokens over a restart, refuses an expired one at once, and removes it at the next check', async () => {
  const [renewed, expired] = [
    await as('alice').createDelegationToken(),
    await as('alice').createDelegationToken(),
  ]
  for (const node of cluster.nodes) await cluster.restart(node)
  await cluster.advance('40m')
  await as('alice').renewDelegationToken(renewed.hmac)
  await cluster.advance('40m')
  expect([await loginCode(renewed), await loginCode(expired)]).toEqual(['NONE', 'SASL_AUTHENTICATION_FAILED'])
  expect(await codeOf(as('alice').renewDelegationToken(expired.hmac))).toBe('DELEGATION_TOKEN_EXPIRED')
  await cluster.advance('5h')
  const alice = as('alice')
  await expect.poll(() => alice.describeDelegationTokens()).toEqual([])
})

it.each([{}, { 'delegation.token.secret.key': ' ' }])(
  'disables tokens with the configs %j',
  async (configs) => {
    await using keyless = await startCluster({ users, configs })
    const admin = as('alice', keyless.bootstrap)
    for (const call of [
      () => admin.createDelegationToken(),
      () => admin.renewDelegationToken('AAAA'),
      () => admin.expireDelegationToken('AAAA'),
      () => admin.describeDelegationTokens(),
    ])
      expect(await codeOf(call())).toBe('DELEGATION_TOKEN_AUTH_DISABLED')
    const login = loginOf({ tokenId: 'id', hmac: createHmac('sha512', '').update('id').digest('base64') })
    expect(await codeOf(adminOf(login, keyless.bootstrap).listTopics())).toBe('SASL_AUTHENTICATION_FAILED')
  },
)
