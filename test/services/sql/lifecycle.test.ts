/** Queries that fail, move and end, and servers without their cluster, in virtual time. */
import { existsSync, mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import { SKIPPING } from './api.ts'
import { startSqlCluster, stream } from './servers.ts'

describe('a persistent query', () => {
  const metricsOf = async ({ call: get }, id) =>
    (await get('GET /metrics')).text
      .split('\n')
      .filter((line) => line.includes(`{query="${id}"}`))
      .map((line) => line.replace(/^sluice_sql_query_|\{.*\}/g, ''))
  const explain = async (api, id) => (await api.execute(`EXPLAIN ${id};`))[0].queryDescription
  const create = async (api, sql, properties) =>
    (await api.execute(sql, properties)).at(-1).commandStatus.queryId

  it('counts what it skips, keeps the last ten entries, and logs one every ten seconds', async () => {
    await using own = await startSqlCluster()
    const api = await own.start()
    const id = await create(
      api,
      `${stream('e', 'k STRING KEY, n INT')} CREATE TABLE w AS SELECT k, COUNT(*) FROM e WINDOW TUMBLING (SIZE 1 SECOND, GRACE PERIOD 0 SECONDS) GROUP BY k;`,
      SKIPPING,
    )
    await own.send('e', [
      ...[5_000, 0].map((timestampMs) => ({ key: 'k', value: '{}', timestampMs })),
      ...Array(12).fill({ key: 'k', value: '{' }),
    ])
    await own.virtual.pass(9_000)
    await own.send('e', { key: 'k', value: '{' })
    await own.virtual.pass(3_000)
    await own.send('e', { key: 'k', value: '{' })
    await own.virtual.pass(500)
    expect(await metricsOf(api, id)).toEqual([
      'failed 0',
      'halted_tasks 0',
      'stalled_tasks 0',
      'lag 0',
      'lost_records_total 0',
      'records_total 16',
      'late_records_total 1',
      'processing_errors_total 14',
    ])
    expect(
      (await explain(api, id)).processingLog.map(({ message }) => Number(/offset (\d+)/.exec(message)[1])),
    ).toEqual([6, 7, 8, 9, 10, 11, 12, 13, 14, 15])
    expect(
      api.logs
        .filter((line) => line.startsWith(`warn: Query ${id}: Failed`))
        .map((line) => line.slice(line.lastIndexOf('{'))),
    ).toEqual(['{"failures":1}', '{"failures":14}'])
    await api.execute('DROP TABLE w;')
    expect(await metricsOf(api, id)).toEqual([])
  })

  it('that fails restarts after 1 to 60 s, says why, and loses nothing', async () => {
    await using own = await startSqlCluster()
    const api = await own.start()
    const id = await create(
      api,
      `${stream('e', 'k STRING KEY')} CREATE TABLE c AS SELECT k, COUNT(*) AS n FROM e GROUP BY k;`,
    )
    const delays = () => api.logs.flatMap((line) => /restarts in (\d+)000 ms/.exec(line)?.[1] ?? []).join()
    const deny = () => own.virtual.cluster.fail('Produce', { code: 'TOPIC_AUTHORIZATION_FAILED', topic: 'C' })
    const fault = deny()
    await own.send('e', { key: 'k', value: '{}' })
    await own.virtual.until(() => delays().endsWith('32,60,60,60,60,60'), 600_000)
    const { state, queryErrors } = await explain(api, id)
    expect([delays(), state, queryErrors.length, (await metricsOf(api, id))[0]]).toEqual([
      '1,2,4,8,16,32,60,60,60,60,60',
      'ERROR',
      10,
      'failed 1',
    ])
    await expect(api.rows('SELECT * FROM c;')).rejects.toThrow(
      /503: Query \w+, which holds table C, has failed: .*authoriz/i,
    )

    fault.end()
    await own.virtual.pass(62_000)
    expect([await api.rows('SELECT * FROM c;'), (await explain(api, id)).state]).toEqual([
      [['k', 1]],
      'RUNNING',
    ])
    await own.virtual.pass(60_000)
    deny()
    await own.send('e', { key: 'k', value: '{}' })
    await own.virtual.until(() => delays().endsWith('60,1'))
    await api.execute(`PAUSE ${id};`)
    expect((await explain(api, id)).state).toBe('PAUSED')
  })

  it('has the guarantee, the idle timeout and the replicas of its statement, and the server limits their number', async () => {
    await using own = await startSqlCluster()
    const api = await own.start({ 'ksql.query.persistent.active.limit': 2 })
    const final = (name) =>
      `CREATE OR REPLACE TABLE ${name} WITH (PARTITIONS=3) AS SELECT k, COUNT(*) AS n FROM e WINDOW TUMBLING (SIZE 1 SECOND, GRACE PERIOD 0 SECONDS) GROUP BY k EMIT FINAL;`
    await api.execute(
      `${stream('e', 'k STRING KEY')} SET 'ksql.idle.timeout.ms'='1000'; ${final('once')} SET 'processing.guarantee'='at_least_once'; ${final('plain')} ${final('plain')}`,
    )
    await expect(api.execute(final('third'))).rejects.toThrow('There are 2 persistent queries already')
    await own.send(
      'e',
      [0, 1_000, 2_000].map((timestampMs) => ({ key: 'k', value: '{}', timestampMs })),
    )
    await own.virtual.pass(6_000)
    const ends = async (topic) =>
      (await own.virtual.run(own.client.admin.listOffsets([topic], 'latest')))
        .map(({ offset }) => offset)
        .sort()
    // All windows of a key are in one partition, and each transaction adds a marker.
    expect([await ends('PLAIN'), await ends('ONCE')]).toEqual([
      [0, 0, 3],
      [0, 0, 5],
    ])

    const push = await api.open('/query', { ksql: 'PRINT e;' })
    await api.execute('TERMINATE ALL;')
    await own.virtual.until(() => push.hasEnded)
    expect([await own.topicsWith('--query.'), (await api.execute('SHOW QUERIES;'))[0].queries]).toEqual([
      [],
      [],
    ])
  })

  it('moves to the other server if its own dies, and a pull query waits for that', async () => {
    await using own = await startSqlCluster()
    const servers = [await own.start(), await own.start()]
    const id = await create(
      servers[0],
      `${stream('e', 'k STRING KEY')} CREATE TABLE c AS SELECT k, COUNT(*) AS n FROM e GROUP BY k; `,
    )
    await own.send('e', { key: 'k', value: '{}' })
    await own.virtual.pass(8_000)
    const [owner, other] = (await explain(servers[0], id)).tasks.length > 0 ? servers : servers.toReversed()
    expect(await other.rows('SELECT n FROM c;')).toEqual([[1]])
    expect((await other.call('POST /internal/store-query', {}, { authorization: 'Bearer ' })).status).toBe(
      401,
    )
    owner.kill()
    await own.virtual.pass(4_000)
    expect(await other.rows('SELECT n FROM c;')).toEqual([[1]])
  })

  it('leaves nothing behind if it ended while no server could clean up', async () => {
    await using own = await startSqlCluster()
    const stateDir = join(own.directory, 'state')
    const first = await own.start()
    await first.execute(
      `${stream('e', 'k STRING KEY')} CREATE TABLE c AS SELECT k, COUNT(*) FROM e GROUP BY k; PAUSE ALL;`,
    )
    const prefix = '_sluice-sql-default_--'
    const nowMs = own.virtual.clock.wallMs()
    const kept = [
      `${prefix}query.CTAS_C_1.1`,
      `${prefix}query.LATER.3`,
      `${prefix}transient.new.${nowMs}`,
      '_sluice-sql-another_--query.OLD.0',
      `${prefix}unknown`,
    ]
    const ended = [`${prefix}query.OLD.2`, `${prefix}transient.old.${nowMs - 601_000}`]
    for (const id of [...kept, ...ended]) mkdirSync(join(stateDir, id), { recursive: true })
    await own.virtual.run(own.client.admin.createTopics([{ name: `${prefix}query.GONE.0-topology` }]))
    await own.start({ 'ksql.streams.state.dir': stateDir })
    await own.virtual.until(async () => (await own.topicsWith('GONE')).length === 0)
    await own.virtual.pass(2_000)
    expect([...kept, ...ended].filter((id) => existsSync(join(stateDir, id)))).toEqual(kept)
  })
})

describe('a server', () => {
  it('is unhealthy without its cluster, and says that a statement may still take effect', async () => {
    await using own = await startSqlCluster()
    const api = await own.start()
    await api.execute(stream('e', 'n INT'))
    await own.virtual.run(own.client.admin.deleteTopics(['e']))
    await expect(api.rows('SELECT * FROM e EMIT CHANGES;')).rejects.toThrow(
      '400: Topic e of E does not exist',
    )
    await api.execute('DROP STREAM e DELETE TOPIC;')
    api.cutOff('brokers')
    expect(await api.call('GET /healthcheck')).toMatchObject({
      status: 503,
      body: { isHealthy: false, details: { kafka: { isHealthy: false } } },
    })
    await expect(api.execute('SHOW TYPES;')).rejects.toThrow('503: The cluster did not respond in time')
  })

  it('ends its push queries when it closes, and removes their topics', async () => {
    await using own = await startSqlCluster()
    const api = await own.start()
    await api.execute(stream('e', 'n INT'))
    const push = await api.open('/query', { ksql: 'SELECT COUNT(*) FROM e GROUP BY n EMIT CHANGES;' })
    await own.virtual.until(async () => (await own.topicsWith('--transient.')).length === 3)
    await api.close()
    await own.virtual.until(() => push.hasEnded)
    expect([
      push.text.endsWith('{"finalMessage":"Query Completed"}]'),
      await own.topicsWith('--transient.'),
    ]).toEqual([true, []])
  })
})

it.each([
  [-1, '', '-1'],
  [30 * 86_400_000, '', '2592000000'],
  [3_600_000, '', '604800000'],
  [-1, 'WITH (RETENTION_MS=86400000)', '86400000'],
])(
  "keeps windows for the brokers' retention of %i ms if that is longer than they need %s",
  async (ms, clause, expected) => {
    await using own = await startSqlCluster({ configs: { 'log.retention.ms': ms } })
    const api = await own.start()
    await api.execute(`${stream('s', 'k STRING KEY, n INT')}
    CREATE TABLE w ${clause} AS SELECT k, COUNT(*) AS n FROM s WINDOW TUMBLING (SIZE 1 HOUR) GROUP BY k;`)
    const [{ configs }] = await own.virtual.run(
      own.client.admin.describeConfigs([{ type: 'topic', name: 'W' }]),
    )
    expect(configs['retention.ms'].value).toBe(expected)
  },
)

it("looks up the rows of a capture in Connect's default JSON", async () => {
  await using own = await startSqlCluster()
  const api = await own.start()
  const envelope = (field: string, type: string, value: unknown) =>
    JSON.stringify({ schema: { type: 'struct', fields: [{ type, field }] }, payload: { [field]: value } })
  await own.virtual.run(own.client.admin.createTopics([{ name: 'shops', partitions: 3 }]))
  const rows = [1, 2, 3, 4].map((id) => [id, `shop ${id}`])
  await own.send(
    'shops',
    rows.map(([id, name]) => ({ key: envelope('id', 'int32', id), value: envelope('name', 'string', name) })),
  )

  await api.execute(
    "CREATE SOURCE TABLE shops (id INT PRIMARY KEY, name STRING) WITH (KAFKA_TOPIC='shops', FORMAT='JSON');",
  )
  await own.virtual.until(async () =>
    expect(await api.rows('SELECT * FROM shops WHERE id IN (1, 2, 3, 4);')).toEqual(rows),
  )

  await api.execute("CREATE TABLE copy WITH (FORMAT='JSON_CONNECT') AS SELECT * FROM shops;")
  await own.virtual.until(async () =>
    expect(await api.rows('SELECT * FROM copy WHERE id IN (1, 2, 3, 4);')).toEqual(rows),
  )
})
