/** The registry client's caches, failover and errors, on scripted responses and virtual time. */
import { describe, expect, it } from 'vitest'
import {
  avroSerializer,
  jsonSchemaSerializer,
  protobufSerializer,
  RegistryClient,
  registrySerializer,
  writeFrame,
} from '../../src/serde/index.ts'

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
  ...[{ token: 't', username: 'ada' }, { token: 1 }, { token: 't', other: 1 }].map((auth) => [
    { auth },
    '{ token }',
  ]),
  [{ url: ['http://a.invalid', 1] }, 'a URL or a list of URLs'],
  [{ url: 'ftp://a.invalid' }, 'must look like'],
  [{ retries: -1 }, 'retries'],
  [{ cacheSize: 0 }, 'cacheSize'],
  [{ auth: { username: 'ada' } }, '{ username, password } or { token }'],
])('refuses the options %j', (options, message) => expect(() => scripted(options)).toThrow(message))

const reply = (body, status = 200) => ({ status, body: JSON.stringify(body) })
const lineOf = ({ method, url, body }) =>
  `${method} ${url.replace('http://a.invalid', '')}${body ? ` ${body}` : ''}`
const INT = { schema: '"int"' }

it.each([
  ...[408, 429, 500, 503].map((status) => [status, 2]),
  ...[199, 300, 400, 404, 499].map((status) => [status, 1]),
])('sends a request that gets HTTP %d %d times', async (status, attempts) => {
  const { seen, registry } = scripted({ retries: 1 }, () => reply({}, status))
  await expect(registry.listContexts()).rejects.toMatchObject({
    status,
    errorCode: null,
    retriable: attempts > 1,
  })
  expect(seen.requests).toHaveLength(attempts)
})

it('pauses only after it has tried every instance, and stays with one that refuses', async () => {
  const statuses = [503, 503, 503, 404, 200]
  const times = []
  const { seen, registry } = scripted({ url: ['http://a.invalid', 'http://b.invalid'] }, () => {
    times.push(seen.nowMs)
    return reply([], statuses.shift())
  })
  await expect(registry.listContexts()).rejects.toMatchObject({ status: 404 })
  await registry.listContexts()
  expect(seen.requests.map(({ url }) => url[7]).join('')).toBe('ababb')
  expect(times).toEqual([0, 0, 100, 100, 100])
})

it.each([
  [
    { status: 200, body: '<html>' },
    'responded with HTTP 200 and no registry response: check that it is a schema registry',
  ],
  [reply(null), 'no registry response'],
  [reply({ error_code: 1 }, 401), 'check the credentials'],
  [reply({ message: 'a' }, 403), 'check the credentials'],
  [reply({ id: 1 }), 'The response holds no schema'],
])('explains the response %j', async (response, message) => {
  await expect(scripted({}, () => response).registry.getById(1)).rejects.toThrow(message)
})

it('sends credentials, TLS options and a deadline', async () => {
  const ca = '-----BEGIN CERTIFICATE-----'
  const { seen, registry } = scripted({
    url: 'https://url:secret@a.invalid',
    auth: { username: 'ada', password: 'p:w' },
    ssl: { ca: Buffer.from(ca), cert: undefined, verifyHostName: false },
    requestTimeoutMs: 5,
  })
  await registry.getById(1)
  await registry.register('s', INT)
  const [get, post] = seen.requests
  expect(get).toMatchObject({ timeoutMs: 5, headers: { authorization: `Basic ${btoa('ada:p:w')}` } })
  expect(get.tls).toStrictEqual({ ca, verifyHostName: false })
  expect([get, post].map(({ headers }) => headers['content-type'])).toEqual([
    undefined,
    'application/vnd.schemaregistry.v1+json',
  ])
})

it.each(['a\nb', async () => 1])('does not send or retry an invalid token', async (token) => {
  const { seen, registry } = scripted({ auth: { token } })
  await expect(registry.getById(1)).rejects.toThrow(
    new TypeError('The bearer token must be a string of visible ASCII characters'),
  )
  expect(seen).toEqual({ requests: [], nowMs: 0 })
})

it('builds each request, without options that are off', async () => {
  const { seen, registry } = scripted({})
  const references = [{ name: 'n', subject: 'r', version: 1 }]
  await registry.listSubjects({ prefix: 'a&b', deleted: true })
  await registry.listSchemaTypes()
  await registry.getVersion('a/b')
  await registry.getVersion('s', 2, { deleted: true, format: 'resolved' })
  await registry.getByGuid('g', { format: 'serialized' })
  await registry.register('s', { ...INT, schemaType: 'AVRO', references: [] }, { normalize: false })
  await registry.lookUp('s', { ...INT, schemaType: 'JSON', references, metadata: {} }, { normalize: true })
  await registry.checkCompatibility('s', INT, { version: 'latest' })
  await registry.deleteSubject('s')
  await registry.deleteVersion('s', 3)
  await registry.deleteVersion('s', 'latest', { permanent: true })
  await registry.getConfig()
  await registry.setConfig({ compatibilityLevel: 'FULL', normalize: true })
  await registry.getMode('s')
  await registry.setMode('IMPORT')
  await registry.setMode('IMPORT', 's', { force: true })
  expect(seen.requests.map(lineOf)).toMatchInlineSnapshot(`
    [
      "GET /subjects?subjectPrefix=a%26b&deleted=true",
      "GET /schemas/types",
      "GET /subjects/a%2Fb/versions/latest",
      "GET /subjects/s/versions/2?deleted=true&format=resolved",
      "GET /schemas/guids/g?format=serialized",
      "POST /subjects/s/versions {"schema":"\\"int\\""}",
      "POST /subjects/s?normalize=true {"schema":"\\"int\\"","schemaType":"JSON","references":[{"name":"n","subject":"r","version":1}],"metadata":{}}",
      "POST /compatibility/subjects/s/versions/latest?verbose=true {"schema":"\\"int\\""}",
      "DELETE /subjects/s",
      "DELETE /subjects/s/versions/3",
      "GET /subjects/s/versions/latest?deleted=true",
      "DELETE /subjects/s/versions/1?permanent=true",
      "GET /config",
      "PUT /config {"compatibility":"FULL","normalize":true}",
      "GET /mode/s",
      "PUT /mode {"mode":"IMPORT"}",
      "PUT /mode/s?force=true {"mode":"IMPORT"}",
    ]
  `)
})

it('lists schemas page by page', async () => {
  const pages = [100, 100, 1].map((count) => reply(Array(count).fill(INT)))
  const { seen, registry } = scripted({}, () => pages.shift())
  const schemas = []
  for await (const schema of registry.listSchemas({ prefix: 'a', latestOnly: true })) schemas.push(schema)
  expect(schemas).toEqual(Array(201).fill({ ...INT, schemaType: 'AVRO', references: [] }))
  expect(seen.requests.map(lineOf)).toEqual(
    [0, 100, 200].map((offset) => `GET /schemas?subjectPrefix=a&latestOnly=true&offset=${offset}&limit=100`),
  )
})

it('does not take another error for an unset config', async () => {
  const { registry } = scripted({}, () => reply({ error_code: 40301, message: 'Denied' }, 403))
  await expect(registry.getConfig('s')).rejects.toThrow('Denied')
})

it('caches an id for good, and a version until its time is up or something is deleted', async () => {
  const { seen, registry } = scripted({ cacheTtlMs: 10 })
  const withReference = { ...INT, references: [{ name: 'n', subject: 'r', version: 1 }] }
  const resolveAll = async () => {
    await Promise.all([registry.resolveId(7), registry.resolveVersion('s'), registry.parse(withReference)])
    return seen.requests.splice(0).length
  }
  expect([await resolveAll(), await resolveAll()]).toEqual([3, 0])
  seen.nowMs = 10
  expect(await resolveAll()).toBe(2)
  await registry.deleteSubject('s')
  expect(await resolveAll()).toBe(3)
})

it('caches each schema object apart, and whether it may be registered', async () => {
  const { seen, registry } = scripted({})
  const other = { schema: '"long"' }
  for (const [schema, options] of [[INT], [other], [INT], [INT, { register: false }]])
    await registry.resolveSchema('s', schema, options)
  expect(seen.requests.map(({ url }) => new URL(url).pathname)).toEqual([
    '/subjects/s/versions',
    '/schemas/ids/1',
    '/subjects/s/versions',
    '/subjects/s',
  ])
})

it('looks for a reference in the context of its referrer, and for a deleted one only by number', async () => {
  const { seen, registry } = scripted({})
  const references = [
    ['a', 1],
    [':.:b', -1],
    [':.other:c', 1],
  ].map(([subject, version]) => ({ name: subject, subject, version }))
  await registry.parse({ ...INT, references }, ':.test:s')
  expect(seen.requests.map((request) => decodeURIComponent(lineOf(request)))).toEqual([
    'GET /subjects/:.test:a/versions/1?deleted=true',
    'GET /subjects/b/versions/-1',
    'GET /subjects/:.other:c/versions/1?deleted=true',
  ])
})

describe('a serializer', () => {
  const context = { topic: 't', field: 'key' }

  it.each([
    [() => avroSerializer({ url: 'http://a.invalid' }), 'must be a RegistryClient'],
    [(registry) => avroSerializer(registry, { id: 1, useLatest: true }), 'both id and useLatest'],
    [(registry) => avroSerializer(registry, { schema: Buffer.from('"int"') }), 'the text of a schema'],
    [(registry) => avroSerializer(registry, { subjectNameStrategy: 'other' }), 'subjectNameStrategy'],
    [(registry) => registrySerializer(registry, INT), "use its format's serializer"],
    [(registry) => registrySerializer(registry, { readerSchema: '"int"' }), "use its format's serializer"],
  ])('refuses the arguments of case %#', (create, message) => {
    expect(() => create(scripted({}).registry)).toThrow(message)
  })

  it('names the subject by a function, and needs a name for the record strategies', async () => {
    const { seen, registry } = scripted({})
    const subjectNameStrategy = ({ topic, field }, name) => `${field}.${topic}.${name}`
    await registrySerializer(registry, { subjectNameStrategy, message: 'M' }).serialize(1, context)
    expect(seen.requests.map(lineOf)).toEqual(['GET /subjects/key.t.M/versions/latest'])
    await expect(
      avroSerializer(registry, { ...INT, subjectNameStrategy: 'record' }).serialize(1, context),
    ).rejects.toThrow('The subject name strategy record needs the option schema')
  })

  it('names the subject after the chosen Protobuf message', async () => {
    const schema = 'package p; message A {} message B {}'
    const { seen, registry } = scripted({}, () => reply({ id: 1, schemaType: 'PROTOBUF', schema }))
    const serializer = protobufSerializer(registry, { schema, message: 'B', subjectNameStrategy: 'record' })
    expect(await serializer.serialize({}, context)).toEqual(writeFrame(1, Buffer.of(2, 2)))
    expect(seen.requests[0].url).toContain('/subjects/p.B/versions')
  })

  it('looks for an id in the context of the subject only if the topic names it', async () => {
    const { seen, registry } = scripted({})
    for (const subjectNameStrategy of [undefined, 'record'])
      expect(
        await avroSerializer(registry, { subjectNameStrategy }).deserialize(
          writeFrame(1, Buffer.of(4)),
          context,
        ),
      ).toBe(2)
    expect(seen.requests.map(lineOf)).toEqual(['GET /schemas/ids/1?subject=t-key', 'GET /schemas/ids/1'])
  })

  it('does not encode with a schema of another format', async () => {
    await expect(jsonSchemaSerializer(scripted({}).registry).serialize(1, context)).rejects.toThrow(
      'Schema 1 is of type AVRO, not JSON',
    )
  })

  it("decodes into the reader's schema once the registry can supply its references", async () => {
    const responses = [FOUND, reply({}, 503)]
    const { seen, registry } = scripted({ retries: 0, cacheTtlMs: 0 }, () => responses.shift() ?? FOUND)
    const references = [{ name: 'n', subject: 'r', version: 1 }]
    const serializer = avroSerializer(registry, { ...INT, readerSchema: '"long"', references })
    const decode = () => serializer.deserialize(writeFrame(1, Buffer.of(4)), context)
    await expect(decode()).rejects.toMatchObject({ status: 503 })
    expect([await decode(), await decode()]).toEqual([2n, 2n])
    expect(seen.requests).toHaveLength(3)
  })
})
