/** The registry client's caches, failover and errors, on scripted responses and virtual time. */
import { expect, it } from 'vitest'
import { RegistryClient } from '../../src/serde/index.ts'

const FOUND = { status: 200, body: '{"id":1,"version":1,"schema":"\\"int\\""}' }

function scripted(options, respond = (_request) => FOUND) {
  const seen = { requests: [], nowMs: 0 }
  const clock = {
    monotonicMs: () => seen.nowMs,
    schedule(delayMs, callback) {
      seen.nowMs += delayMs
      callback()
    },
  }
  const http = {
    async request(request) {
      seen.requests.push(request)
      return respond(request)
    },
  }
  return { seen, registry: new RegistryClient({ url: 'http://a.invalid', ...options }, { clock, http }) }
}

it('shares a request in flight, and evicts the least recently used', async () => {
  const { seen, registry } = scripted({ cacheSize: 2 })
  await Promise.all([1, 1, 2, 1, 3, 1, 2].map((id) => registry.resolveId(id)))
  expect(seen.requests.map(({ url }) => url.at(-1))).toEqual(['1', '2', '3', '2'])
})

it('requests the latest version again after a while, and keeps no failure', async () => {
  const responses = [{ status: 404, body: '{"error_code":40401,"message":"No subject"}' }]
  const { seen, registry } = scripted({}, () => responses.shift() ?? FOUND)
  await expect(registry.resolveVersion('s')).rejects.toMatchObject({
    name: 'RegistryError',
    message: 'No subject',
    status: 404,
    errorCode: 40401,
  })
  for (const nowMs of [0, 59_000, 61_000]) {
    seen.nowMs = nowMs
    await registry.resolveVersion('s')
  }
  expect(seen.requests).toHaveLength(3)
})

it('fails over, and stays with the instance that responds', async () => {
  const { seen, registry } = scripted(
    { url: 'http://a.invalid, http://b.invalid/base/,http://c.invalid' },
    ({ url }) => {
      if (url.includes('//a')) throw new Error('refused')
      return url.includes('//b') ? { status: 503, body: '<html>' } : FOUND
    },
  )
  await registry.getById(1)
  await registry.getById(2)
  expect(seen.requests.map(({ url }) => url.replace(/^http:..|.invalid|schemas.ids./g, ''))).toEqual([
    'a/1',
    'b/base/1',
    'c/1',
    'c/2',
  ])
})

it('backs off, gives up, and reveals no secret', async () => {
  const { seen, registry } = scripted({ url: 'http://ada:secret@a.invalid', retries: 3 }, () =>
    Promise.reject(new Error('refused')),
  )
  await expect(registry.listSubjects()).rejects.toMatchObject({
    message: 'Cannot reach the schema registry at http://a.invalid: refused',
    retriable: true,
  })
  expect([seen.requests.length, seen.nowMs]).toEqual([4, 700])
})

it('takes a fresh token for each request', async () => {
  let count = 0
  const { seen, registry } = scripted({ auth: { token: async () => `t${++count}` } })
  await registry.getById(1)
  await registry.getById(1)
  expect(seen.requests.map(({ headers }) => headers.authorization)).toEqual(['Bearer t1', 'Bearer t2'])
})

it('bounds a chain of references', async () => {
  let count = 0
  const next = () => ({
    status: 200,
    body: JSON.stringify({
      schema: '"int"',
      references: [{ name: `n${++count}`, subject: `s${count}`, version: 1 }],
    }),
  })
  await expect(scripted({}, next).registry.resolveId(1)).rejects.toThrow('50 levels deep')
})

it.each([
  [{ url: 'localhost:8081' }, 'must look like http://HOST:PORT'],
  [{ url: undefined }, 'needs url'],
  [{ ssl: {} }, 'must start with https://'],
  [{ ssl: { ca: 'ca.pem' } }, 'PEM text'],
  [{ ssl: { rejectUnauthorized: false } }, 'has no option'],
  [{ auth: { username: 'ada' } }, '{ username, password } or { token }'],
])('refuses the options %j', (options, message) => expect(() => scripted(options)).toThrow(message))
