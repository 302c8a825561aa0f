/** The client of a SQL server, and the server's client of Connect, against mock servers in virtual time. */
import { text } from 'node:stream/consumers'
import { afterAll, describe, expect, it } from 'vitest'
import { readOverview } from '../../../src/services/sql/client/overview.ts'
import { SqlClient } from '../../../src/services/sql/client/sql-client.ts'
import { startSqlCluster } from './servers.ts'

const cluster = await startSqlCluster()
const { virtual } = cluster
const NEVER = new AbortController().signal
let respond = (response, _request?) => response.end()
const mock = await virtual.serve('mock', (request, response) => respond(response, request))

afterAll(() => cluster[Symbol.asyncDispose]())

describe('the client of a SQL server', () => {
  const client = new SqlClient({ url: `${mock.url}/` }, virtual.world)

  /** The events, and then the error, of a query whose response arrives in these parts. Null breaks the connection. */
  async function eventsOf(query, parts) {
    respond = async (response) => {
      for (const part of parts) {
        if (part === null) return response.destroy()
        response.write(part)
        await virtual.pass(100)
      }
      response.end()
    }
    const events = []
    const read = async () => {
      for await (const { header, rows } of query) events.push(header ?? rows.map(({ columns }) => columns[0]))
    }
    await virtual.run(read()).catch(({ status, message }) => events.push(`${status} ${message}`))
    return events
  }

  it('yields a row as soon as it is whole, wherever the response is split', async () => {
    const header =
      '[{"header":{"schema":"`A` STRUCT<`X` DECIMAL(2, 1), `Y` INTEGER> KEY, `,` DECIMAL(2, 1)","keyColumns":[0]}}'
    const accent = Buffer.from('é')
    const parts = [
      header,
      ',\n{"row":{"columns":["}',
      '',
      accent.subarray(0, 1),
      accent.subarray(1),
      '"]}}',
      '\n',
      ',\n{"row":{"columns":["b"]}},\n{"errorMessage":{"message":"broken"}}]',
    ]
    expect(await eventsOf(client.select({}, true, NEVER), parts)).toEqual([
      {
        columns: [
          { name: 'A', isNumeric: false },
          { name: ',', isNumeric: true },
        ],
        keyColumns: [0],
        isPush: true,
      },
      ['}é'],
      ['b'],
      '500 broken',
    ])
  })

  it('reports a PRINT that fails or breaks off, after its records', async () => {
    const rest = async (parts) => (await eventsOf(client.print({}, NEVER), parts)).slice(1)
    expect(await rest(['a\n\nb', '\n{"message":"broken"}\n'])).toEqual([['a'], ['b'], '500 broken'])
    expect(await rest(['a\n', null])).toEqual([
      ['a'],
      expect.stringMatching(/^0 The response of http:\/\/mock is incomplete/),
    ])
  })

  it.each([
    [200, '<html>', 0, 'http://mock is not a SQL server'],
    [200, '[]', 0, 'http://mock is not a SQL server'],
    [502, '<html>', 502, 'http://mock responded with status 502'],
    [400, '{"message":"no"}', 400, 'no'],
  ])('explains the status %i with %s', async (sent, body, status, message) => {
    respond = (response) => response.writeHead(sent).end(body)
    await expect(virtual.run(readOverview(client))).rejects.toMatchObject({ status, message })
  })

  it('gives up on a silent server, and lists the sources of a real one', async () => {
    respond = () => {}
    await expect(virtual.run(readOverview(client), 11_000)).rejects.toMatchObject({
      status: 0,
      message: expect.stringContaining('Cannot reach'),
    })

    await using server = await cluster.start()
    await server.execute(`CREATE STREAM s (k INT KEY, a ARRAY<INT>) WITH (KAFKA_TOPIC='s', PARTITIONS=1, VALUE_FORMAT='JSON');
      CREATE TABLE t AS SELECT k, COUNT(*) FROM s WINDOW SESSION (1 SECOND) GROUP BY k;`)
    expect(await virtual.run(readOverview(new SqlClient(server, virtual.world)))).toMatchObject({
      sources: [
        { name: 'S', isWindowed: false, columns: [{ name: 'K' }, { type: 'ARRAY<INTEGER>' }] },
        { name: 'T', isWindowed: true },
      ],
      queries: [{ id: 'CTAS_T_1' }],
      functions: expect.arrayContaining(['ABS']),
    })
  })
})

describe('statements on connectors', async () => {
  const { execute } = await cluster.start({
    'ksql.service.id': 'connecting',
    'ksql.connect.url': mock.url.replace('//', '//ada:pw@'),
  })
  const info = { config: { 'connector.class': 'File' } }
  const status = {
    type: 'source',
    connector: { state: 'PAUSED' },
    tasks: [{ state: 'RUNNING' }, { state: 'FAILED' }, { state: 'FAILED' }],
  }
  const BODIES = {
    'GET /connector-plugins': [{ class: 'a.File', type: 'source', version: '1' }],
    'GET /connectors?expand=info&expand=status': { A: { info, status }, NEW: { info } },
    'GET /connectors/A': info,
    'GET /connectors/A/status': status,
    'GET /connectors/A/topics': { A: { topics: ['t'] } },
  }
  const listed = { name: 'A', type: 'source', className: 'File', state: 'PAUSED (1/3 tasks RUNNING)' }

  it.each([
    ['SHOW CONNECTORS', { connectors: [listed, { name: 'NEW', type: 'unknown' }] }],
    ['SHOW SOURCE CONNECTORS', { connectors: [listed] }],
    ['SHOW SINK CONNECTORS', { connectors: [] }],
    [
      'SHOW CONNECTOR PLUGINS',
      { connectorsPlugins: [{ className: 'a.File', type: 'source', version: '1' }] },
    ],
    ['DESCRIBE CONNECTOR a', { connectorClass: 'File', status, topics: ['t'] }],
    ["CREATE SOURCE CONNECTOR IF NOT EXISTS a WITH ('x'=1)", { message: 'Connector A already exists' }],
    ["CREATE SINK CONNECTOR IF NOT EXISTS b WITH ('x'=1)", { info: { name: 'B', config: { x: '1' } } }],
    ["CREATE SOURCE CONNECTOR a WITH ('connector.class'='File')", { info: { name: 'A' } }],
    ['DROP CONNECTOR b', /^400: Connect responded with status 404/],
    ['DESCRIBE CONNECTOR b', /^400: Connect responded with status 404/],
    ['DROP CONNECTOR `..`', /^400: \.\. is not the name of a connector/],
  ])('%s', async (sql, expected) => {
    respond = async (response, request) => {
      const body =
        request.method === 'POST'
          ? await text(request)
          : JSON.stringify(BODIES[`${request.method} ${request.url}`])
      const isLoggedIn = request.headers.authorization === `Basic ${btoa('ada:pw')}`
      response.writeHead(isLoggedIn && body ? 200 : 404).end(body)
    }
    if (expected instanceof RegExp) await expect(execute(`${sql};`)).rejects.toThrow(expected)
    else expect(await execute(`${sql};`)).toMatchObject([expected])
  })

  it('are unavailable while Connect fails or is silent', async () => {
    respond = (response) => response.writeHead(500).end()
    await expect(execute('DROP CONNECTOR IF EXISTS a;')).rejects.toThrow(
      '503: Connect responded with status 500',
    )
    respond = () => {}
    await expect(execute('SHOW CONNECTORS;')).rejects.toThrow(
      '503: Connect does not respond at http://mock, which is ksql.connect.url',
    )
  })
})
