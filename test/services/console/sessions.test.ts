/** Logins, cookies, CSRF checks, read-only mode, and what each user may see. */
import { once } from 'node:events'
import { createServer } from 'node:http'
import { exportJWK, generateKeyPair, SignJWT } from 'jose'
import { afterAll, afterEach, beforeAll, describe, expect, it, vi } from 'vitest'
import { startCluster } from '../../../src/embedded/testing.ts'
import { silentLog } from '../../../src/runtime/log.ts'
import { startConsole } from '../../../src/services/console/console.ts'
import { consoleLimits } from '../../../src/services/console/limits.ts'
import { serviceContext } from '../support.ts'
import { consoleClient } from './support.ts'

let cluster = null
let service = null
const logged = []

async function loggedIn(user: string, url = service.url) {
  const api = await consoleClient(url)
  expect((await api.logIn(user, `${user}-secret`, 'plain')).status).toBe(200)
  return api
}

beforeAll(async () => {
  cluster = await startCluster({
    tls: true,
    registry: true,
    users: { ada: 'ada-secret', bob: 'bob-secret' },
    acls: [
      { user: 'ada', allow: ['ALL'], topic: '*' },
      { user: 'ada', allow: ['ALL'], group: '*' },
      { user: 'ada', allow: ['ALL'], cluster: true },
      { user: 'bob', allow: ['READ', 'WRITE'], topic: 'public' },
      { user: 'bob', allow: ['DESCRIBE'], topic: 'listed' },
    ],
    records: { public: ['a'], listed: ['b'], secret: ['c', 'd'] },
  })
  // The context carries the super user's credentials, as a profile would.
  const log = { ...silentLog, info: (...entry) => logged.push(entry), warn: (...entry) => logged.push(entry) }
  service = await startConsole(serviceContext(cluster, { 'schema.registry.url': cluster.registryUrl }, log))
})

afterEach(() => vi.useRealTimers())

afterAll(async () => {
  await service?.close()
  await cluster?.close()
})

describe('a visitor who has not logged in', () => {
  it('gets 401 from every endpoint, although the console was given credentials', async () => {
    const api = await consoleClient(service.url)
    const { paths } = (await api.call('GET /openapi.json')).body
    const open = []
    for (const [path, methods] of Object.entries(paths)) {
      const method = Object.keys(methods)[0].toUpperCase()
      if ((await api.call(`${method} ${path}`, method === 'GET' ? undefined : {})).status !== 401)
        open.push(path)
    }
    expect(Object.keys(paths).length).toBeGreaterThan(40)
    expect(open).toEqual(['/api/session', '/api/login', '/api/logout'])
  })

  it('gets the page under a strict policy, with a new nonce each time', async () => {
    const { call } = await consoleClient(service.url)
    const [first, second] = [await call('GET /groups/a%2Fb'), await call('GET /')]
    const policy = first.headers.get('content-security-policy')
    expect(policy).toMatch(/^default-src 'none'; script-src 'self';.*frame-ancestors 'none'/)
    expect(policy).not.toMatch(/unsafe|https?:/)
    expect(first.text).toContain(`nonce="${/nonce-([^']+)/.exec(policy)[1]}"`)
    expect(second.headers.get('content-security-policy')).not.toBe(policy)
    expect((await call('GET /assets/..%2Findex.html')).status).toBe(404)
  })

  it('is locked out for a minute after ten wrong passwords', async () => {
    await using own = await startConsole(serviceContext(cluster))
    const api = await consoleClient(own.url)
    const attempts = await Promise.all(Array.from({ length: 12 }, () => api.logIn('ada', 'wrong', 'plain')))
    expect(attempts.map(({ status }) => status).sort()).toEqual([...Array(10).fill(401), 429, 429])
    expect((await api.logIn('ada', 'ada-secret')).status).toBe(429)
    vi.useFakeTimers({ toFake: ['Date'], now: Date.now() + consoleLimits.failedLoginsWindowMs })
    expect((await api.logIn('ada', 'ada-secret')).status).toBe(200)
  })
})

describe('a session', () => {
  it('has a protected cookie, and needs its own CSRF token and origin', async () => {
    const api = await consoleClient(service.url)
    const anonymousToken = api.headers['x-csrf-token']
    const cookie = (await api.logIn('ada', 'ada-secret')).headers.get('set-cookie')
    expect(cookie).toMatch(/^sluice-session-\d+=[\w-]{43}; Path=\/; HttpOnly; SameSite=Strict$/)
    const wrong = [
      { 'x-csrf-token': '' },
      { 'x-csrf-token': anonymousToken },
      { origin: 'https://other.test' },
      { 'sec-fetch-site': 'same-site' },
    ]
    for (const headers of wrong)
      expect((await api.call('POST /api/topic/delete', { topic: 'secret' }, headers)).status).toBe(403)
    expect((await api.get('topic', { topic: 'secret' })).body.recordCount).toBe(2)
    const credentials = { mechanism: 'plain', username: 'ada', password: 'ada-secret' }
    const proxied = await api.call('POST /api/login', credentials, {
      origin: service.url.replace('http', 'https'),
    })
    expect(proxied.headers.get('set-cookie')).toMatch(/; Secure$/)
  })

  it('ends at logout, together with its live tails', async () => {
    const api = await loggedIn('ada')
    using tail = await api.stream({ topic: 'public', from: 'live' })
    await api.post('logout')
    await vi.waitFor(async () =>
      expect(await tail.next()).toEqual({ type: 'error', message: 'The session has ended.' }),
    )
    expect((await api.get('topics')).status).toBe(401)
  })

  it('ends when it is idle, or when its user has too many', async () => {
    const sessions = []
    while (sessions.length <= consoleLimits.sessionsPerUserMax) sessions.push(await loggedIn('bob'))
    expect([(await sessions[0].get('topics')).status, (await sessions[1].get('topics')).status]).toEqual([
      401, 200,
    ])
    vi.useFakeTimers({ toFake: ['Date'], now: Date.now() + consoleLimits.sessionIdleMs + 1 })
    expect((await sessions[1].get('topics')).status).toBe(401)
  })

  it('can start from an OAuth token, which the broker validates', async () => {
    const [trusted, other] = [await generateKeyPair('ES256'), await generateKeyPair('ES256')]
    const jwks = JSON.stringify({ keys: [{ ...(await exportJWK(trusted.publicKey)), kid: 'k' }] })
    await using provider = createServer((_request, response) => response.end(jwks)).listen(0, '127.0.0.1')
    await once(provider, 'listening')
    const configs = {
      'sasl.enabled.mechanisms': 'PLAIN,OAUTHBEARER',
      'sasl.oauthbearer.jwks.endpoint.url': `http://127.0.0.1:${provider.address().port}`,
    }
    await using oauth = await startCluster({ users: {}, configs })
    await using own = await startConsole(serviceContext(oauth))
    const api = await consoleClient(own.url)
    const logIn = async ({ privateKey }) => {
      const claims = new SignJWT({ sub: 'mia' })
        .setProtectedHeader({ alg: 'ES256', kid: 'k' })
        .setExpirationTime('1h')
      return api.logIn('', await claims.sign(privateKey), 'oauthbearer')
    }
    expect((await logIn(other)).status).toBe(401)
    expect((await logIn(trusted)).body).toMatchObject({ state: 'logged-in', user: 'mia' })
  })

  it('logs who changed what, and no password', async () => {
    const api = await loggedIn('ada')
    await api.post('user/create', { user: 'eve', password: 'eve-secret' })
    expect(logged).toContainEqual(['Executed user/create', { user: 'ada', object: '{"user":"eve"}' }])
    expect(JSON.stringify(logged)).not.toContain('-secret')
  })
})

describe("a user's ACLs", () => {
  it('decide which topics, records, sizes and chart values the user sees', async () => {
    const ada = await loggedIn('ada')
    await ada.post('group/reset', {
      group: 'hidden',
      offsets: [{ topic: 'secret', partition: 0, offset: 0 }],
    })
    const bob = await loggedIn('bob')
    const lagsOf = async (api) => (await api.get('cluster/charts')).body.lag.series[0].values
    await vi.waitFor(async () => expect(await lagsOf(ada)).toContain(2), 10_000)
    await expect.poll(async () => new Set(await lagsOf(bob)), { timeout: 10_000 }).toEqual(new Set([0]))
    expect((await bob.get('topics')).body).toMatchObject([
      { name: 'listed', sizeBytes: null },
      { name: 'public' },
    ])
    expect((await bob.get('cluster')).body).toMatchObject({ topicCount: 2 })
    expect((await bob.get('cluster/health')).body.value).toMatchObject({
      problems: [],
      basis: 'visible topics',
    })
    expect((await bob.get('groups')).body).toEqual([])
    expect((await bob.scan({ topic: 'public' })).records).toHaveLength(1)
    for (const topic of ['listed', 'secret']) expect((await bob.scan({ topic })).error_code).toBe(403)
    for (const name of ['acls', 'users', 'quotas', 'balancer']) expect((await bob.get(name)).status).toBe(403)
    expect((await bob.post('topic/delete', { topic: 'public' })).status).toBe(403)
  })

  it('decide which subjects the user may change', async () => {
    const register = async (api, subject: string) =>
      (
        await api.post('subject/register', {
          subject,
          schemaType: 'AVRO',
          schema: '"string"',
          references: [],
        })
      ).status
    const [ada, bob] = [await loggedIn('ada'), await loggedIn('bob')]
    expect(await register(bob, 'public-value')).toBe(200)
    for (const subject of ['listed-value', 'secret-key', 'other'])
      expect(await register(bob, subject)).toBe(403)
    expect(await register(ada, 'other')).toBe(200)
    expect((await bob.post('subject/delete', { subject: 'other' })).status).toBe(403)
  })
})

describe('the configs', () => {
  it('are named in the error if they lack the login that the cluster needs', async () => {
    const context = serviceContext(cluster)
    await using own = await startConsole({
      ...context,
      connection: { ...context.connection, sasl: undefined },
    })
    const { body } = await (await consoleClient(own.url)).get('users')
    expect(body.message).toMatch(/kafka.security.protocol to SASL_SSL/)
  })

  it('make every command fail in read-only mode', async () => {
    await using own = await startConsole(
      serviceContext(cluster, { 'read.only': true, 'schema.registry.url': cluster.registryUrl }),
    )
    const api = await loggedIn('ada', own.url)
    const allowed = []
    for (const [path, { post }] of Object.entries((await api.call('GET /openapi.json')).body.paths))
      if (
        post &&
        !/log(in|out)/.test(path) &&
        !/read-only/.test((await api.call(`POST ${path}`, {})).body.message)
      )
        allowed.push(path)
    expect(allowed).toEqual(['/api/records/scan', '/api/subject/check'])
  })

  it.each([
    [{ 'kafka.security.protocol': 'SASL_SSL', 'kafka.sasl.jaas.config': 'x' }, /takes no credentials/],
    [{ 'kafka.ssl.truststore.location': 'ca.pem' }, /seems to concern security/],
    [{ readonly: true }, /seems to concern security/],
    [{ 'read.only': 'yes' }, /read.only: expected one of true, false/],
    [{ 'usage.price.file': 'absent.csv' }, /usage.price.file: absent.csv: no such file/],
  ])('%j keep the console from starting', async (configs, message) => {
    await expect(startConsole(serviceContext(cluster, configs))).rejects.toThrow(message)
  })
})
