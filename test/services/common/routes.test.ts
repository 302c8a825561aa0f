/** What a route's schemas accept, and that every service describes all its routes. */
import { fastify } from 'fastify'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { JsonNumber } from '../../../src/serde/json.ts'
import { Routes } from '../../../src/services/common/http/api/routes.ts'
import * as s from '../../../src/services/common/http/api/schema.ts'
import { startConnect } from '../../../src/services/connect/connect.ts'
import { startConsole } from '../../../src/services/console/console.ts'
import { startRegistry } from '../../../src/services/registry/registry.ts'
import { startRestProxy } from '../../../src/services/rest/rest.ts'
import { sqlService } from '../../../src/services/sql/sql.ts'
import { conforming, operationsOf } from '../openapi.ts'
import { startVirtual } from '../virtual.ts'

describe('a schema', () => {
  it.each([
    ['a number in a string', s.between(1, 5), '5', 5],
    ['an exact number', s.integer, new JsonNumber('-7'), -7],
    ['a 64-bit integer', s.int64, new JsonNumber('9007199254740993'), 9007199254740993n],
    ['a boolean in any case', s.boolean, 'False', false],
    ['anything but true as a flag', s.flag, 'yes', false],
    ['a choice in any case', s.choice(['Ab']), 'aB', 'Ab'],
    ['a number as the text that it had', s.scalar, new JsonNumber('1.10'), '1.10'],
    [
      'null as absent, beside unknown fields',
      s.object({ a: s.optional(s.string), b: s.nullable(s.string) }),
      { a: null, c: 1 },
      { b: null },
    ],
    ['no inherited field', s.object({ toString: s.optional(s.string) }), {}, {}],
  ])('reads %s', (_name, schema, value, expected) => {
    expect(schema.read(value, '')).toStrictEqual(expected)
  })

  it.each([
    [
      s.object({ a: s.array(s.object({ b: s.between(1, 5) })) }),
      { a: [{ b: 1 }, { b: 6 }] },
      'a[1].b must be an integer from 1 to 5.',
    ],
    [s.object({ a: s.integer }), { a: new JsonNumber('9007199254740993') }, 'a must be an integer'],
    [s.object({ a: s.integer }), { a: [1] }, 'a must be an integer'],
    [s.object({ a: s.nonEmpty }), { a: '' }, 'a is required.'],
    [s.record(s.boolean), { a: 1 }, 'a must be one of true, false.'],
    [s.array(s.unknown, 1), [1, 2], 'The body must be a list of at most 1 items.'],
    [s.object({}), new JsonNumber('1.0'), 'The body must be a JSON object.'],
  ])('names the field that it refuses (case %#)', (schema, value, message) => {
    expect(() => schema.read(value, '')).toThrow(message)
  })
})

it('validates a request only after its wrappers have admitted it, and never alters a response', async () => {
  const app = fastify()
  const refusal = (statusCode) => Object.assign(new Error('refused'), { statusCode })
  Routes.of(app, { refuse: () => refusal(422) })
    .requiring('login')
    .around(({ request }, next) => (request.headers.authorization ? next({}) : Promise.reject(refusal(401))))
    .add(
      'GET /:n',
      {
        params: { n: s.integer },
        query: { one: s.string, all: s.array(s.integer) },
        response: s.object({ n: s.string }),
      },
      ({ params, query }) => ({ ...params, ...query }),
    )
  const headers = { authorization: 'yes' }

  expect([
    (await app.inject('/x')).statusCode,
    (await app.inject({ url: '/x', headers })).statusCode,
  ]).toEqual([401, 422])
  expect((await app.inject({ url: '/1?one=a&one=b&all=2', headers })).json()).toEqual({
    n: 1,
    one: 'a',
    all: [2],
  })
})

describe('the OpenAPI document', () => {
  const services = {}
  let virtual = null

  beforeAll(async () => {
    virtual = await startVirtual({
      records: { orders: ['1'] },
      configs: {
        'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
        'super.users': 'User:ANONYMOUS',
      },
    })
    services.registry = await virtual.start(startRegistry)
    services.rest = await virtual.start(startRestProxy)
    services.connect = await virtual.start(startConnect)
    services.sql = await virtual.start(sqlService.start, { 'ksql.streams.default.dsl.store': 'in_memory' })
    const urls = {
      'schema.registry.url': services.registry.url,
      'connect.url': services.connect.url,
      'sql.url': services.sql.url,
    }
    services.console = await virtual.start(startConsole, urls)
  })
  afterAll(() => virtual[Symbol.asyncDispose]())

  it.each(['registry', 'rest', 'connect', 'sql', 'console'])(
    'of %s describes every route in full',
    async (name) => {
      const { body: document, text } = await services[name].call('GET /openapi.json')
      const operations = operationsOf(document)
      expect(operations.length).toBeGreaterThan(10)
      expect(new Set(operations.map(({ operationId }) => operationId)).size).toBe(operations.length)
      for (const [, title] of text.matchAll(/"#\/components\/schemas\/(\w+)"/g))
        expect(document.components.schemas).toHaveProperty(title)

      for (const { route, operationId, summary, parameters, requestBody, responses } of operations) {
        expect(`${operationId} ${summary}`, route).toMatch(/^[a-z]\w+ [A-Z].+/)
        const inPath = parameters.filter((one) => one.in === 'path').map((one) => `{${one.name}}`)
        expect(inPath, route).toEqual(route.match(/\{\w+\}/g) ?? [])
        expect(Object.keys(responses).join(), route).toMatch(/^([23]\d\d,)+(5\d\d,)?default$/)
        // Only this success has status 200 and no body.
        const success = route === 'POST /close-query' ? undefined : responses[200]
        const contents = [requestBody, responses.default, success].filter(Boolean)
        for (const { content } of contents)
          expect(Object.values(content ?? {})[0], route).toHaveProperty('schema')
      }
    },
  )

  it("matches the responses of all the console's queries", async () => {
    const call = conforming(services.console.call)
    const headers = { 'x-csrf-token': (await call('GET /api/session')).body.csrfToken }
    const rule = {
      principal: 'a',
      operations: ['READ'],
      roles: [],
      isPrefix: false,
      isDeny: false,
      host: '*',
    }
    for (const [name, input] of Object.entries({
      'subject/register': { subject: 's', schemaType: 'AVRO', schema: '"int"', references: [] },
      'subject/check': { subject: 's', schemaType: 'AVRO', schema: '"long"', references: [] },
      'acls/create': { ...rule, resources: [{ resourceType: 'Topic', name: 'a' }] },
      'user/create': { user: 'a', password: 'a' },
      'quota/alter': { entity: { user: null }, values: { producer_byte_rate: 1_000_000_000 } },
      'topic/create': { topic: 'new', configs: {} },
      'records/produce': {
        topic: 'new',
        key: null,
        value: { encoding: 'schema', subject: 's', text: '1' },
        headers: [],
      },
    }))
      expect((await call(`POST /api/${name}`, input, headers)).status, name).toBe(200)

    const client = virtual.client()
    await virtual.run(client.consumer({ groupId: 'g', topics: ['orders'], offsetReset: 'earliest' }).poll())
    const open = client.producer({ transactionalId: 't', transactionTimeoutMs: 60_000 })
    await virtual.run(
      new Promise((resolve) =>
        open.transaction((one) => new Promise(() => one.send('orders', { value: 'x' }).then(resolve))),
      ),
    )
    await virtual.pass(12_000)

    const given = {
      topic: 'new',
      scope: 'topic',
      user: 'a',
      group: 'g',
      subject: 's',
      version: 1,
      partition: 0,
      offset: 0,
      type: 'topic',
      name: 'new',
    }
    const queries = {
      'configs/losses': { config: 'retention.ms', value: '7' },
      'group/reset-plan': { to: 'earliest', at: 'NaN' },
      plugin: { name: 'FileStreamSource' },
      schema: { id: 1 },
      usage: { from: '2025-01-01', to: '2025-01-01', by: 'both' },
      'usage/export': { from: '2025-01-01', to: '2025-01-01', by: 'both' },
      'records/export': { from: 'oldest', format: 'csv' },
    }
    const failed = []
    for (const { route } of operationsOf((await call('GET /openapi.json')).body).filter(({ route }) =>
      route.startsWith('GET'),
    )) {
      const name = route.slice('GET /api/'.length)
      const { status } = await call(
        `${route}?${new URLSearchParams({ id: 'none', ...given, ...queries[name] })}`,
      )
      if (status !== 200) failed.push(name)
    }
    // The console's tests of Connect, SQL, backups, failing groups and hanging transactions have such objects.
    expect(failed.sort()).toEqual([
      'backup/points',
      'connector',
      'connector/losses',
      'connector/offsets',
      'connector/skip-losses',
      'connector/verification',
      'group/skip-plan',
      'sql/query',
      'sql/query/status',
      'transaction/hanging-losses',
    ])
  })
})
