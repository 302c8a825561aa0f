/** A SQL statement needs its caller's rights on what it reads and writes. */
import { beforeAll, expect, it } from 'vitest'
import { usePlatform } from './platform.ts'

const platform = usePlatform()
const run = (call, ksql: string) =>
  call.sql(/^(SELECT|PRINT)/.test(ksql) ? 'POST /query' : 'POST /ksql', { ksql })
const declared = (name: string, options = '') =>
  `STREAM ${name} (id INT KEY, amount INT) WITH (kafka_topic='${name}', value_format='AVRO'${options});`

beforeAll(async () => {
  for (const name of ['payroll', 'orders', 'archive', 'doomed'])
    await run(platform.admin, `CREATE ${declared(name, ', partitions=1')}`)
  await platform.client.admin.createTopics([{ name: 'bare', partitions: 1 }])
  await run(platform.admin, 'INSERT INTO payroll VALUES (1, 9000);')
  await run(platform.admin, "INSERT INTO archive WITH (query_id='COPY') SELECT * FROM payroll;")
})

it.each([
  ['SELECT * FROM payroll;', ['READ topic payroll']],
  ["PRINT 'payroll' FROM BEGINNING LIMIT 1;", ['READ topic payroll']],
  ['DESCRIBE payroll;', ['READ topic payroll']],
  ['EXPLAIN COPY;', ['READ topic payroll']],
  [
    'EXPLAIN SELECT * FROM orders o JOIN payroll p WITHIN 1 DAY ON o.id = p.id EMIT CHANGES;',
    ['READ topic orders', 'READ topic payroll'],
  ],
  ['INSERT INTO orders VALUES (1, 2);', ['WRITE topic orders']],
  ['INSERT INTO orders SELECT * FROM payroll;', ['WRITE topic orders', 'READ topic payroll']],
  [
    "CREATE STREAM a WITH (kafka_topic='a') AS SELECT * FROM payroll;",
    ['READ topic payroll', 'WRITE topic a', 'CREATE topic a'],
  ],
  [
    "CREATE STREAM b WITH (kafka_topic='b') AS SELECT * FROM payroll;",
    ['READ topic payroll', 'CREATE topic b', 'WRITE topic b'],
  ],
  [
    "CREATE STREAM inferred WITH (kafka_topic='payroll', value_format='AVRO');",
    ['DESCRIBE topic payroll', 'READ topic payroll'],
  ],
  [
    "CREATE STREAM configs (x STRING) WITH (kafka_topic='connect-configs', value_format='KAFKA');",
    ['DESCRIBE topic connect-configs', 'READ topic connect-configs'],
  ],
  // It registers a schema.
  [`CREATE ${declared('bare')}`, ['READ topic bare', 'WRITE topic bare']],
  ['ALTER STREAM orders ADD COLUMN note STRING;', ['READ topic orders', 'WRITE topic orders']],
  ['PAUSE COPY;', ['READ topic payroll', 'WRITE topic archive']],
  ['TERMINATE COPY;', ['WRITE topic archive', 'READ topic payroll']],
  ['DROP STREAM doomed DELETE TOPIC;', ['WRITE topic doomed', 'DELETE topic doomed']],
  ['CREATE TYPE money AS DECIMAL(9, 2);', ['ALTER cluster']],
  ["ASSERT TOPIC 'payroll';", ['DESCRIBE topic payroll']],
  ["ASSERT SCHEMA SUBJECT 'payroll-value';", ['READ topic payroll']],
  ['SHOW CONNECTORS;', ['DESCRIBE cluster', 'DESCRIBE_CONFIGS cluster']],
  ['DROP CONNECTOR IF EXISTS none;', ['DESCRIBE_CONFIGS cluster', 'ALTER cluster']],
])('%s needs %j', async (ksql, needs) => {
  const user = await platform.user()
  for (const acl of needs) {
    expect((await run(user.call, ksql)).body).toMatchObject({
      error_code: 40301,
      message: expect.stringContaining('you need'),
    })
    await user.grant(acl)
  }
  const { status, text } = await run(user.call, ksql)
  expect(status, text).toBe(200)
})

it('lists only what the caller may use', async () => {
  await run(platform.admin, 'INSERT INTO archive SELECT * FROM payroll;')
  const user = await platform.user('READ topic archive')
  for (const ksql of [
    'SHOW STREAMS;',
    'SHOW STREAMS EXTENDED;',
    'SHOW ALL TOPICS;',
    'DESCRIBE archive EXTENDED;',
  ]) {
    const { text } = await run(user.call, ksql)
    expect(text, ksql).toContain('archive')
    expect(text, ksql).not.toMatch(/payroll/i)
  }
  expect((await run(user.call, 'SHOW QUERIES;')).body[0].queries).toEqual([])
})

it('names what a query waits for upstream only to those who may read it', { timeout: 90_000 }, async () => {
  const created = await run(
    platform.admin,
    `CREATE STREAM salaries (k INT) WITH (kafka_topic='salaries', format='JSON', partitions=1);
    CREATE STREAM payments WITH (kafka_topic='payments') AS SELECT * FROM salaries WHERE k > 0;
    CREATE TABLE minutes WITH (kafka_topic='minutes') AS SELECT k, COUNT(*) AS n FROM payments
      WINDOW TUMBLING (SIZE 1 MINUTE, GRACE PERIOD 0 SECONDS) GROUP BY k EMIT FINAL;`,
  )
  const id = created.body.at(-1).commandStatus.queryId
  const explain = async (call) => (await run(call, `EXPLAIN ${id};`)).text
  const at = (timestampMs: number, k: number) => ({ timestampMs, value: JSON.stringify({ k }) })
  await platform.producer.send('salaries', [at(1, 1), at(120_000, 0)])
  for await (const _ of platform.client.consumer({ topics: ['minutes'] })) break
  await platform.producer.send('salaries', at(2, 1))
  await expect.poll(() => explain(platform.admin), { timeout: 30_000 }).toContain('offset 1 of salaries-0')

  const producer = platform.client.producer({ transactionalId: 'bonus-run', transactionTimeoutMs: 120_000 })
  const transaction = await producer.beginTransaction()
  await transaction.send('salaries', at(130_000, 1))
  const owner = await platform.user('READ topic salaries', 'READ topic payments')
  const reader = await platform.user('READ topic payments', 'READ topic minutes')
  await expect.poll(() => explain(platform.admin), { timeout: 60_000, interval: 500 }).toContain('bonus-run')

  expect(await explain(owner.call)).toContain('an open transaction at offset 3 of salaries-0')
  expect(await explain(owner.call)).not.toContain('bonus-run')
  for (const ksql of [
    `EXPLAIN ${id};`,
    'SHOW QUERIES;',
    'SHOW QUERIES EXTENDED;',
    'DESCRIBE payments;',
    'SHOW TABLES EXTENDED;',
  ]) {
    const { text } = await run(reader.call, ksql)
    expect(text, ksql).toContain('Event time stands still: to see why, you need READ')
    expect(text, ksql).not.toMatch(/salaries-0|bonus-run/)
  }
  const pulled = await reader.call.sql('POST /query?warnings=true', { ksql: 'SELECT * FROM minutes;' })
  expect(pulled.text).toContain('after the grace period')
  expect(pulled.text).not.toContain('salaries')

  await transaction.abort()
  await producer.close()
})

it('lets a reader drop what it has declared with CREATE SOURCE, and nothing else', async () => {
  const { call } = await platform.user('READ topic payroll')
  const statuses = []
  for (const ksql of [
    "CREATE SOURCE STREAM mine WITH (kafka_topic='payroll', value_format='AVRO');",
    'DROP STREAM mine;',
    'DROP STREAM inferred;',
  ])
    statuses.push((await run(call, ksql)).status)
  expect(statuses).toEqual([200, 200, 403])
})

it('keeps a push query from other users, and ends it when its right is revoked', {
  timeout: 30_000,
}, async () => {
  const [owner, other] = [
    await platform.user('READ topic archive'),
    await platform.user('READ topic archive'),
  ]
  const pushed = run(owner.call, 'SELECT * FROM archive EMIT CHANGES;')
  const pushQueries = async (call) =>
    (await run(call, 'SHOW QUERIES;')).body[0].queries.filter(({ queryType }) => queryType === 'PUSH')
  await expect.poll(() => pushQueries(owner.call)).toHaveLength(1)
  const [{ id }] = await pushQueries(platform.admin)

  expect(await pushQueries(other.call)).toEqual([])
  expect((await other.call.sql('POST /close-query', { queryId: id })).status).toBe(400)
  expect(await pushQueries(owner.call)).toHaveLength(1)

  await owner.revoke('READ topic archive')
  expect((await pushed).body.at(-1).errorMessage).toMatchObject({ error_code: 40301 })
})

it("quotes a stream's columns and statement to no caller who may not see it", async () => {
  const create = (name, columns) =>
    `CREATE STREAM ${name} (${columns}) WITH (KAFKA_TOPIC='${name}', PARTITIONS=1, VALUE_FORMAT='JSON');`
  await platform.admin.sql('POST /ksql', {
    ksql: create('wages', 'iban STRING') + create('numbers', 'n INT'),
  })
  const { call } = await platform.user('READ topic numbers')
  const statements = ['INSERT INTO wages SELECT n FROM numbers;', 'ALTER STREAM wages ADD COLUMN iban INT;']
  const responses = await Promise.all([
    ...statements.map((ksql) => call.sql('POST /ksql', { ksql })),
    call.sql('GET /status/stream/WAGES/create'),
  ])
  expect(responses.map(({ status }) => status)).toEqual([403, 403, 200])
  expect(responses.filter(({ body }) => /iban/i.test(body.message))).toEqual([])
  expect((await platform.admin.sql('GET /status/stream/WAGES/create')).body.message).toContain('iban')
})
