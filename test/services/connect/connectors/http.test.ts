/** The HTTP sink, against a server that each test starts on loopback. */
import { once } from 'node:events'
import { createServer } from 'node:http'
import { describe, expect, it, onTestFinished } from 'vitest'
import { createNodeClock } from '../../../../src/runtime/node/timers/clock.ts'
import { parseConfig, testSink } from '../../../../src/services/connect/api/index.ts'
import { checkAllowedHost } from '../../../../src/services/connect/config/allowed-hosts.ts'
import { httpSink } from '../../../../src/services/connect/connectors/http/connector.ts'
import { startVirtual } from '../../virtual.ts'
import { startWorker } from '../virtual.ts'

const values = (...texts) => texts.map((value) => ({ value }))
const TOLERANT = { toleratesErrors: true }
const HTML = { 'content-type': 'text/html' }

/** `respond` returns `[status, headers, body]`, or handles the response itself. Time passes only in `after`. */
async function start(configs = {}, respond = (_request, _response) => [200], options = {}) {
  const requests = []
  const server = createServer(async (incoming, response) => {
    const { method, url, headers } = incoming
    const request = { method, url, headers, body: String(Buffer.concat(await incoming.toArray())) }
    requests.push(request)
    const [status, head, body] = (await respond(request, response)) ?? []
    if (status) response.writeHead(status, head).end(body)
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const origin = `http://127.0.0.1:${server.address().port}`

  let nowMs = 0
  const { schedule } = createNodeClock()
  const clock = { monotonicMs: () => nowMs, wallMs: () => nowMs, schedule }
  const properties = { 'http.api.url': '/', ...configs }
  for (const name of Object.keys(properties))
    if (name.endsWith('.url')) properties[name] = origin + properties[name]
  const sink = await testSink(httpSink, properties, { clock, ...options })
  onTestFinished(async () => {
    await sink.stop()
    server.close().closeAllConnections()
  })
  return {
    ...sink,
    requests,
    bodies: () => requests.map(({ body }) => body),
    offsets: async () => (await sink.commit()).map(({ offset }) => offset),
    after(delayMs, records = []) {
      nowMs += delayMs
      return sink.put(records)
    },
  }
}

describe('requests', () => {
  it.each([
    [
      { 'batch.max.size': '2', 'batch.prefix': '<', 'batch.suffix': '>', 'batch.separator': '\n' },
      ['<a\n9007199254740993>', '<c>'],
    ],
    [{ 'batch.max.size': '2', 'request.body.format': 'json' }, ['["a",9007199254740993]', '["c"]']],
    [{ 'request.body.format': 'json', 'batch.json.as.array': 'false' }, ['"a"', '9007199254740993', '"c"']],
  ])('are batched with %j', async (configs, bodies) => {
    const sink = await start({ ...configs, 'behavior.on.null.values': 'ignore' })
    await sink.put(values('a', 9007199254740993n, null, 'c'))
    expect([sink.bodies(), await sink.offsets()]).toEqual([bodies, [4]])
  })

  it('stop at a tombstone by default', async () => {
    const sink = await start({})
    await sink.put(values('a', null, 'c'))
    expect({ bodies: sink.bodies(), halts: sink.halts.map(({ error }) => error.message) }).toEqual({
      bodies: ['a'],
      halts: [expect.stringContaining('is a tombstone')],
    })
  })

  it("keep a record's text as text in the URL and the headers", async () => {
    const configs = { 'http.api.url': `/\${topic}/\${key}?n=\${n}`, headers: `X-N: \${value.n}|X-Key:secret` }
    const sink = await start(configs, undefined, TOLERANT)
    const inputs = [
      ['../a?b#c', 'x&y=1'],
      ['..', 1],
      ['', 1],
      [null, 1],
      ['\ud800', 1],
      ['a', 'x\r\nX-Admin: 1'],
      [{}, 1],
    ]
    await sink.put(inputs.map(([key, n]) => ({ key, value: { n } })))
    expect(sink.requests).toMatchObject([
      { url: '/test/..%2Fa%3Fb%23c?n=x%26y%3D1', headers: { 'x-n': 'x&y=1', 'x-key': 'secret' } },
    ])
    expect(sink.errors.map(({ record }) => record.offset)).toEqual([1, 2, 3, 4, 5, 6])
  })

  it('batch only neighbours with one URL, and delete for a tombstone', async () => {
    const configs = { 'http.api.url': `/\${key}`, 'batch.max.size': '9', 'behavior.on.null.values': 'delete' }
    const sink = await start(configs, ({ method }) => [method === 'DELETE' ? 404 : 200])
    await sink.put(
      [
        ['a', '1'],
        ['a', '2'],
        ['b', '3'],
        ['b', null],
        ['b', '4'],
      ].map(([key, value]) => ({ key, value })),
    )
    expect(sink.requests.map(({ method, url, body }) => `${method} ${url} ${body}`)).toEqual([
      'POST /a 1,2',
      'POST /b 3',
      'DELETE /b ',
      'POST /b 4',
    ])
  })

  it('have an idempotency key that a restart keeps, and a recreated topic changes', async () => {
    const keys = []
    for (const topicId of ['first', 'first', 'second']) {
      const sink = await start()
      await sink.put([
        { value: 'a', topicId },
        { value: 'a', topicId },
      ])
      keys.push(sink.requests.map(({ headers }) => headers['idempotency-key']))
    }
    expect([keys[1], new Set(keys.flat()).size]).toEqual([keys[0], 4])
  })
})

describe('a failure', () => {
  it('holds back its partition and its offset, and is retried as the same request', async () => {
    const statuses = [503]
    const sink = await start({ 'batch.max.size': '9' }, ({ body }) => [
      (body === 'a' && statuses.shift()) || 200,
    ])
    await sink.put(values('a'))
    await sink.put([{ value: 'b' }, { value: 'c', partition: 1 }])
    expect([sink.bodies(), await sink.offsets(), [...sink.paused]]).toEqual([['a', 'c'], [0, 1], ['test-0']])
    expect(sink.warnings.get('test-0')).toMatch(/waits at offset 0.*status 503/)

    await sink.after(3000)
    expect([sink.bodies(), await sink.offsets()]).toEqual([
      ['a', 'c', 'a', 'b'],
      [2, 1],
    ])
    expect([sink.requests[2], sink.paused.size, sink.warnings.size]).toEqual([sink.requests[0], 0, 0])
  })

  it.each(['120', new Date(120_000).toUTCString()])(
    'holds back all partitions for Retry-After: %s',
    async (delay) => {
      const responses = [[429, { 'retry-after': delay }]]
      const sink = await start({}, () => responses.shift() ?? [200])
      await sink.put(values('a'))
      await sink.after(119_999, [{ value: 'b', partition: 1 }])
      expect(sink.bodies()).toEqual(['a'])
      await sink.after(1)
      expect(await sink.offsets()).toEqual([1, 1])
    },
  )

  it.each([
    [{}, TOLERANT, ['a,bad,c', 'a', 'bad', 'c', 'd,e'], 5],
    [{ 'behavior.on.error': 'log' }, {}, ['a,bad,c', 'a', 'bad', 'c', 'd,e'], 5],
    [{}, {}, ['a,bad,c', 'a', 'bad'], 1],
  ])('of a batch is traced to its record, with %j and %j', async (configs, options, bodies, offset) => {
    const sink = await start(
      { 'batch.max.size': '3', ...configs },
      ({ body }) => [body.includes('bad') ? 422 : 200],
      options,
    )
    await sink.put(values('a', 'bad', 'c', 'd', 'e'))
    expect([sink.bodies(), await sink.offsets()]).toEqual([bodies, [offset]])
    expect(sink.skips.map(({ record }) => record.offset)).toEqual('behavior.on.error' in configs ? [1] : [])
  })

  it.each([
    [200, 'a', '\n<!DOCTYPE html><title>Sign in</title>'],
    [404, null, '<html lang="en">Cannot DELETE</html>'],
  ])('is an HTML page with status %d, unless the config allows it', async (status, value, page) => {
    const configs = { 'behavior.on.null.values': 'delete', 'behavior.on.error': 'ignore' }
    const respond = ({ body }) => (body === 'first' ? [200, HTML, 'ok'] : [status, HTML, page])
    const sink = await start(configs, respond, TOLERANT)
    await sink.put(values('first', value))
    expect([sink.errors, await sink.offsets()]).toEqual([[], [1]])
    expect(sink.halts[0].error.message).toContain(`status ${status} and an HTML page`)

    const allowing = await start({ ...configs, 'html.responses.allowed': 'true' }, respond)
    await allowing.put(values('first', value))
    expect(await allowing.offsets()).toEqual([2])
  })

  it.each([302, 307, 401, 403, 404, 415])(
    'with status %d halts, and skips or follows nothing',
    async (status) => {
      const sink = await start(
        { 'behavior.on.error': 'ignore' },
        () => [status, { location: '/other' }, 'private'],
        TOLERANT,
      )
      await sink.put(values('a', 'b'))
      expect([sink.bodies(), sink.errors, await sink.offsets()]).toEqual([['a'], [], [0]])
      expect(sink.halts[0].error.message).toMatch(
        new RegExp(`^[^ ]+ responded with status ${status}; (?!.*private)`),
      )
    },
  )

  it('is a silent server, at the deadline', async () => {
    const sink = await start({ 'http.request.timeout.ms': '20' }, () => undefined)
    await sink.put(values('a'))
    expect([sink.warnings.get('test-0'), await sink.offsets()]).toEqual([
      expect.stringContaining('within 20 ms'),
      [0],
    ])
  })

  it('is not a success whose body never ends', async () => {
    const sink = await start({}, (_, response) => void response.writeHead(200).write(Buffer.alloc(2 ** 20)))
    await sink.put(values('a'))
    expect(await sink.offsets()).toEqual([1])
  })

  it('keeps the last records of a deleted topic until they are sent', async () => {
    const statuses = [503]
    const sink = await start({}, () => [statuses.shift() ?? 200])
    await sink.put(values('a'))
    await expect(sink.deleteTopic('test')).rejects.toThrow('deleted topic')
    await sink.after(3000)
    await sink.deleteTopic('test')
    expect(sink.bodies()).toEqual(['a', 'a'])
  })
})

describe('a login', () => {
  const OAUTH = {
    'auth.type': 'OAUTH2',
    'oauth2.token.url': '/token',
    'oauth2.client.id': 'id',
    'oauth2.client.secret': 's',
  }

  it('is Basic', async () => {
    const sink = await start({ 'auth.type': 'BASIC', 'connection.user': 'u', 'connection.password': 'p' })
    await sink.put(values('a'))
    expect(sink.requests[0].headers.authorization).toBe(`Basic ${btoa('u:p')}`)
  })

  it('shares a token, and renews it before it expires and when it is refused', async () => {
    let issued = 0
    const sink = await start(OAUTH, ({ url, body }) => {
      if (url === '/token')
        return [200, {}, JSON.stringify({ access_token: `t${++issued}`, expires_in: 100 })]
      return [body === 'c' && issued === 2 ? 401 : 200]
    })
    await sink.put([{ value: 'a' }, { value: 'a', partition: 1 }])
    await sink.after(90_000, values('b', 'c'))
    const login = `Basic ${btoa('id:s')} grant_type=client_credentials`
    expect(sink.requests.map(({ headers, body }) => `${headers.authorization} ${body}`)).toEqual([
      login,
      'Bearer t1 a',
      'Bearer t1 a',
      login,
      'Bearer t2 b',
      'Bearer t2 c',
      login,
      'Bearer t3 c',
    ])
  })

  it.each([400, 200])('that gets status %d and no token blames no record', async (status) => {
    const sink = await start({ ...OAUTH, 'oauth2.client.auth.mode': 'url' }, () => [status], TOLERANT)
    await sink.put(values('a'))
    expect(sink.bodies()).toEqual(['grant_type=client_credentials&client_id=id&client_secret=s'])
    expect([sink.errors, sink.halts[0].error.message]).toEqual([
      [],
      expect.stringContaining('Cannot get a token'),
    ])
  })
})

describe('a config', () => {
  it.each([
    [{ 'http.api.url': `http://\${key}.invalid/` }, 'only after its host'],
    [{ 'http.api.url': `http://a.invalid\${key}` }, 'only after its host'],
    [{ 'http.api.url': 'http://a.invalid@b.invalid/' }, 'login'],
    [{ 'http.api.url': 'ftp://a.invalid/' }, 'http://'],
    [{ headers: 'Host: b.invalid' }, 'must not set host'],
    [{ headers: 'A: 1\r\nB: 2' }, 'printable'],
    [{ 'auth.type': 'OAUTH2' }, 'is required'],
  ])('is refused with %j', (properties, message) => {
    expect(() => parseConfig(httpSink.config, { 'http.api.url': 'http://a.invalid', ...properties })).toThrow(
      message,
    )
  })

  it('may name only the allowed hosts', () => {
    const allowed = ['a.invalid', '*.b.invalid', 'c.invalid:443', '[::1]']
    for (const url of ['http://A.invalid:81/', 'http://x.b.invalid', 'https://c.invalid', 'http://[::1]:81'])
      expect(() => checkAllowedHost(url, allowed)).not.toThrow()
    for (const host of [
      'xa.invalid',
      'a.invalid.d.invalid',
      'b.invalid',
      'xb.invalid',
      'c.invalid',
      '127.0.0.1',
    ])
      expect(() => checkAllowedHost(`http://${host}/a.invalid`, allowed)).toThrow('is not among')
  })

  it('is refused by a worker that does not allow its host, or that of its tokens', async () => {
    await using virtual = await startVirtual()
    const worker = await startWorker(virtual, { 'http.sink.allowed.hosts': 'a.invalid' })
    const create = (configs) =>
      worker.create('out', { 'connector.class': 'HttpSink', topics: 't', ...configs })
    await expect(create({ 'http.api.url': 'http://b.invalid/' })).rejects.toThrow(/http.api.url.*not among/)
    await expect(
      create({ 'http.api.url': 'http://a.invalid/', 'oauth2.token.url': 'http://b.invalid/' }),
    ).rejects.toThrow(/oauth2.token.url.*not among/)
  })
})

describe('max.retries', () => {
  it.each([
    [500, 'dead', ['a', 'a', 'a', 'b'], 0],
    [500, '', ['a', 'a', 'a'], 1],
    [503, 'dead', ['a', 'a', 'a'], 1],
  ])(
    'ends the retries of status %i with the dead letter topic %j, and loses no record',
    async (status, topic, bodies, halts) => {
      const sink = await start(
        { 'max.retries': '2', 'errors.deadletterqueue.topic.name': topic },
        ({ body }) => [body === 'a' ? status : 200],
        TOLERANT,
      )
      await sink.put(values('a', 'b'))
      for (let round = 0; round < 4; round++) await sink.after(120_000)
      expect([sink.bodies(), sink.halts.length, sink.errors.length]).toEqual([bodies, halts, 1 - halts])
    },
  )

  it('is not needed to halt at a server that does not speak HTTP', async () => {
    const sink = await start({}, (_, response) => void response.socket.end('220 mail\r\n'), TOLERANT)
    await sink.put(values('a'))
    expect([sink.halts.length, sink.errors]).toEqual([1, []])
  })
})
