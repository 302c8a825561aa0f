/** The JDBC connectors in a worker, in virtual time. */
import { expect, it } from 'vitest'
import { writeFrame } from '../../../../src/serde/framing.ts'
import { startRegistry } from '../../../../src/services/registry/registry.ts'
import { startVirtual } from '../../virtual.ts'
import { readRecords, startWorker } from '../virtual.ts'
import { FakePostgres, LOGIN } from './fake-postgres.ts'

const GOOD = "'2020-01-01 00:00:00'"
const SCRIPT = `CREATE TABLE a (id INTEGER PRIMARY KEY, till TIMESTAMP); CREATE TABLE b (id INTEGER PRIMARY KEY);
  INSERT INTO a (till) VALUES (${GOOD}), ('infinity'), (${GOOD}); INSERT INTO b VALUES (1)`
const SOURCE = {
  ...LOGIN,
  'connector.class': 'JdbcSource',
  mode: 'incrementing',
  'value.converter': 'JsonConverter',
  'value.converter.schemas.enable': false,
}

async function start(virtual, configs = {}) {
  const worker = await startWorker(virtual, configs)
  const client = virtual.client()
  const values = async (topic) =>
    (await readRecords(virtual, client, topic)).map(({ value }) => String(value))
  const untilIds = (topic, ids) =>
    virtual.until(async () =>
      expect((await values(topic)).map((text) => Number(JSON.parse(text).id))).toEqual(ids),
    )
  return { worker, values, untilIds }
}

it.each(['disabled', 'enabled'])(
  'with exactly-once %s, stops one table exactly before a bad row, and continues there when that is corrected',
  async (support) => {
    const database = new FakePostgres(SCRIPT)
    await using virtual = await startVirtual()
    const { worker, untilIds } = await start(virtual, { 'exactly.once.source.support': support })
    await worker.create('db', SOURCE)
    const { tasks } = await worker.tasksAre('db', 'FAILED')
    expect(tasks[0].trace).toContain('Cannot read column till of table main.a in the row with id=2')
    database.sql('INSERT INTO b VALUES (2)')
    await untilIds('b', [1, 2])
    await untilIds('a', [1])

    database.sql('UPDATE a SET till = NULL WHERE id = 2')
    await worker.call('POST /connectors/db/tasks/0/restart')
    await untilIds('a', [1, 2, 3])
    await worker.tasksAre('db')
  },
)

it('sends a bad row to the dead letter topic if errors are tolerated, and shows a silent database within 30 s', async () => {
  const database = new FakePostgres(SCRIPT)
  await using virtual = await startVirtual()
  const { worker, values, untilIds } = await start(virtual)
  await worker.create('db', {
    ...SOURCE,
    'errors.tolerance': 'all',
    'errors.deadletterqueue.topic.name': 'bad',
  })
  await untilIds('a', [1, 3])
  await untilIds('bad', [2])
  expect(await values('bad')).toEqual(['{"id":"2","till":"infinity"}'])

  database.intercept = () => new Promise(() => {})
  await virtual.pass(30_000)
  expect((await worker.status('db')).tasks[0].problems).toMatchObject([{ kind: 'stalled' }])
  database.intercept = () => {}
  database.sql('INSERT INTO b VALUES (2)')
  await untilIds('b', [1, 2])
})

it('takes new required columns with defaults as a compatible change in Avro, also through a transform', async () => {
  const database = new FakePostgres(
    "CREATE TABLE a (id INTEGER PRIMARY KEY, n TEXT NOT NULL DEFAULT 'none'); INSERT INTO a VALUES (1, '7')",
  )
  await using virtual = await startVirtual()
  const registry = await virtual.start(startRegistry)
  const { worker, values } = await start(virtual)
  await worker.create('db', {
    ...LOGIN,
    'connector.class': 'JdbcSource',
    mode: 'incrementing',
    'value.converter': 'AvroConverter',
    'value.converter.schema.registry.url': registry.url,
    transforms: 'cast',
    'transforms.cast.type': 'Cast$Value',
    'transforms.cast.spec': 'n:int32',
  })
  await virtual.until(async () => expect(await values('a')).toHaveLength(1))

  for (const column of ['count BIGINT NOT NULL DEFAULT 0', 'price NUMERIC(5,2) NOT NULL DEFAULT -1.5'])
    database.sql(`ALTER TABLE a ADD ${column}`)
  database.sql("INSERT INTO a (id, n) VALUES (2, '8')")
  await virtual.until(async () => expect(await values('a')).toHaveLength(2))
  const { fields } = JSON.parse((await registry.call('GET /subjects/a-value/versions/2')).body.schema)
  expect(fields.map((field) => field.default)).toEqual([undefined, undefined, 0, '\xff\x6a'])
})

it('names a table that stays locked, also while it reads the others', async () => {
  const database = new FakePostgres(SCRIPT)
  await using virtual = await startVirtual()
  const { worker, untilIds } = await start(virtual)
  database.intercept = (sql) => (/FROM "main"."a"/.test(sql) ? new Promise(() => {}) : undefined)
  await worker.create('db', {
    ...SOURCE,
    'errors.tolerance': 'all',
    'errors.deadletterqueue.topic.name': 'bad',
  })
  await virtual.pass(65_000)
  await untilIds('b', [1])
  const subjects = async () =>
    ((await worker.status('db')).tasks[0].problems ?? []).map(({ subject }) => subject)
  expect(await subjects()).toContain('the last read of table main.a')

  database.intercept = () => {}
  await virtual.pass(150_000)
  await untilIds('a', [1, 3])
  expect(await subjects()).toEqual([])
})

it.each([
  ['AvroConverter', 'have bytes after their value'],
  ['StringConverter', 'have bytes after their value'],
  ['JsonConverter', "they end with the window's bytes"],
])(
  'refuses to key rows by a windowed key in %s, and stores every window with the remedy',
  async (converter, reason) => {
    const database = new FakePostgres('CREATE TABLE totals (k TEXT, start BIGINT, PRIMARY KEY (k, start))')
    await using virtual = await startVirtual()
    const registry = await virtual.start(startRegistry)
    const { worker } = await start(virtual)
    const { id } = (await registry.call('POST /subjects/totals-key/versions', { schema: '"string"' })).body
    const key = {
      AvroConverter: writeFrame(id, Buffer.from('\x02a')),
      StringConverter: 'a',
      JsonConverter: '"a"',
    }[converter]
    const fields = [
      { field: 'k', type: 'string' },
      { field: 'start', type: 'int64' },
    ]
    const records = [1_800_000_000_000, 1_800_003_600_000].map((start) => ({
      key: Buffer.concat([Buffer.from(key), Buffer.from(start.toString(16).padStart(16, '0'), 'hex')]),
      value: JSON.stringify({ schema: { type: 'struct', fields }, payload: { k: 'a', start } }),
    }))
    await virtual.run(virtual.client().producer().send('totals', records))

    const sink = {
      ...LOGIN,
      'connector.class': 'JdbcSink',
      topics: 'totals',
      'insert.mode': 'upsert',
      'key.converter': converter,
      'key.converter.schema.registry.url': registry.url,
      'value.converter': 'JsonConverter',
    }
    await worker.create('by-key', { ...sink, 'pk.mode': 'record_key', 'pk.fields': 'k' })
    const [{ trace }] = (await worker.tasksAre('by-key', 'FAILED')).tasks
    expect({ trace, rows: database.sql('SELECT * FROM totals') }).toEqual({
      trace: expect.stringMatching(`${reason}.*JSON_CONNECT.*AS_VALUE`),
      rows: [],
    })

    const byValue = { ...sink, 'pk.mode': 'record_value', 'pk.fields': 'k,start' }
    const remedies = {
      AvroConverter: {},
      StringConverter: {
        'pk.mode': 'record_key',
        transforms: 'key',
        'transforms.key.type': 'ValueToKey',
        'transforms.key.fields': 'k,start',
      },
      JsonConverter: { 'key.converter': 'ByteArrayConverter' },
    }
    await worker.create('by-value', { ...byValue, ...remedies[converter] })
    await virtual.until(() =>
      expect(database.sql('SELECT * FROM totals')).toEqual(['a 1800000000000', 'a 1800003600000']),
    )
  },
)

it.each([
  ['JdbcSource', 'jdbc:postgresql://db/shop', 400],
  ['JdbcSink', 'jdbc:postgresql://db/shop', 400],
  ['JdbcSink', 'jdbc:mysql://db/shop', 400],
  ['JdbcSink', 'jdbc:postgresql://db/shop?sslmode=verify-full', 201],
  ['JdbcSink', 'jdbc:postgresql://db/shop?sslmode=disable', 201],
  ['JdbcSource', 'jdbc:postgresql://localhost/shop', 201],
])('needs a TLS mode for a remote server: %s at %s', async (type, url, status) => {
  const database = new FakePostgres(SCRIPT)
  await using virtual = await startVirtual()
  const { worker } = await start(virtual)
  const own = type === 'JdbcSource' ? SOURCE : { ...LOGIN, 'connector.class': type, topics: 'a' }
  const response = await worker.call('PUT /connectors/db/config', { ...own, 'connection.url': url })
  // A refused config has sent no password.
  expect([response.status, database.login === undefined]).toEqual([status, status === 400])
  if (status === 400) expect(response.body.message).toContain('would not verify that the server is db')
})
