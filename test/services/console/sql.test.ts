/** Who may see and run SQL. The server's cluster has TLS, SASL and ACLs. */
import { afterAll, expect, it, onTestFinished } from 'vitest'
import { startCluster } from '../../../src/embedded/testing.ts'
import { startConsole } from '../../../src/services/console/console.ts'
import { startSqlServer } from '../sql/shell-support.ts'
import { serviceContext } from '../support.ts'
import { consoleClient } from './support.ts'

const cluster = await startCluster({
  tls: true,
  users: { ada: 'ada-secret', bob: 'bob-secret', eve: 'eve-secret' },
  acls: [
    { user: 'ada', allow: ['ALTER'], cluster: true },
    { user: 'bob', allow: ['DESCRIBE', 'DESCRIBE_CONFIGS'], cluster: true },
    { user: 'eve', allow: ['ALL'], topic: '*' },
  ],
})
const server = await startSqlServer(cluster)

afterAll(async () => {
  await server.close()
  await cluster.close()
})

async function logIn(user: string, configs = {}) {
  const service = await startConsole(serviceContext(cluster, { 'sql.url': server.url, ...configs }))
  onTestFinished(() => service.close())
  const api = await consoleClient(service.url)
  await api.logIn(user, `${user}-secret`, 'plain')
  /** The status of a refusal, or the events. */
  const run = async (sql: string, isConfirmed = false) => {
    const body = JSON.stringify({ sql, from: 'earliest', isConfirmed })
    const response = await fetch(`${service.url}/api/sql/run`, { method: 'POST', headers: api.headers, body })
    const lines = (await response.text()).trim().split('\n')
    return response.ok ? lines.map((line) => JSON.parse(line)) : response.status
  }
  return { ...api, run }
}

it('runs statements only with ALTER on the cluster, and lists them with DESCRIBE_CONFIGS', async () => {
  const [ada, bob, eve] = await Promise.all(['ada', 'bob', 'eve'].map((user) => logIn(user)))
  const events =
    await ada.run(`CREATE STREAM s (n INT) WITH (KAFKA_TOPIC='s', PARTITIONS=1, VALUE_FORMAT='JSON');
    SET 'ksql.fail.on.error'='false'; CREATE STREAM c AS SELECT 1 / n AS n FROM s; INSERT INTO s VALUES (0)`)
  expect(events.at(-1)).toEqual({ executed: 4 })
  const [{ id }] = (await bob.get('sql')).body.queries
  await expect
    .poll(async () => (await ada.get('sql/query', { id })).text, { timeout: 20_000 })
    .toContain('Processing log')
  expect((await bob.get('sql/query', { id })).body.map(({ title }) => title)).not.toContain('Processing log')
  expect([await bob.run('SELECT * FROM s;'), await eve.run('SHOW STREAMS;')]).toEqual([403, 403])
  expect([(await eve.get('sql')).status, (await eve.get('sql/query', { id })).status]).toEqual([403, 403])
  ada.headers['x-csrf-token'] = 'stale'
  expect(await ada.run('SHOW STREAMS;')).toBe(403)
})

it('pauses, resumes and terminates a query with the rights of those statements, and shows its warnings only with them', async () => {
  const [ada, bob] = await Promise.all(['ada', 'bob'].map((user) => logIn(user)))
  await ada.run(`CREATE STREAM nulls (k STRING) WITH (KAFKA_TOPIC='nulls', PARTITIONS=1, VALUE_FORMAT='JSON');
    SET 'ksql.fail.on.error'='false';
    CREATE TABLE counted AS SELECT k, COUNT(*) AS n FROM nulls GROUP BY k; INSERT INTO nulls VALUES (NULL)`)
  const stepOf = async (user) =>
    (await user.get('pipelines')).body.steps.find(({ id }) => id.startsWith('query CTAS_COUNTED'))
  await expect
    .poll(() => stepOf(ada), { timeout: 20_000 })
    .toMatchObject({
      dropped: 1,
      attention: {
        severity: 'warning',
        message: expect.stringContaining('1 record was dropped for a null key'),
      },
    })
  const { name: id, attention } = await stepOf(bob)
  expect(attention.message).toMatch(/^It has a warning\. The details can quote records/)
  expect((await bob.get('sql/query/status', { id })).body).toMatchObject({
    warnings: [],
    withheld: expect.any(String),
  })

  const control = async (user, action: string, query = id) =>
    (await user.post('sql/query/control', { id: query, action })).status
  const readOnly = await logIn('ada', { 'read.only': 'true' })
  const masked = await logIn('ada', { 'mask.a.topics': 'nulls', 'mask.a.fields': 'k' })
  expect({
    withoutRight: await control(bob, 'terminate'),
    readOnly: await control(readOnly, 'terminate'),
    masked: await control(masked, 'terminate'),
    keyword: await control(ada, 'terminate', 'ALL'),
    secondStatement: await control(ada, 'pause', `${id}\`; TERMINATE \`${id}`),
    state: (await stepOf(ada)).state,
  }).toEqual({
    withoutRight: 403,
    readOnly: 403,
    masked: 403,
    keyword: 404,
    secondStatement: 404,
    state: 'RUNNING',
  })

  const states = []
  for (const action of ['pause', 'resume', 'terminate']) {
    expect(await control(ada, action)).toBe(200)
    states.push((await stepOf(ada))?.state)
  }
  expect(states).toEqual(['PAUSED', 'RUNNING', undefined])
})

it("has no API for a caller's own rights on a server that does not check them", async () => {
  const statusOf = async (path: string) => (await fetch(server.url + path)).status
  expect([await statusOf('/info'), await statusOf('/as-caller/info')]).toEqual([200, 404])
})

it("passes on a result's warnings", async () => {
  const ada = await logIn('ada')
  expect(await ada.run('SELECT 1 / n FROM s;')).toContainEqual({
    warning: { kind: 'failed', message: expect.stringContaining('Division by zero') },
  })
})

it('only reads in read-only mode', async () => {
  const ada = await logIn('ada', { 'read.only': true })
  expect(await ada.run('SELECT * FROM s;')).toContainEqual({ rows: [{ cells: ['0'], isTombstone: false }] })
  for (const sql of ['SHOW STREAMS; /**/ insert INTO s VALUES (1);', `DEFINE v='DROP'; \${v} STREAM c;`])
    expect(await ada.run(sql, true)).toBe(403)
})

it('runs nothing until a DROP is confirmed', async () => {
  const ada = await logIn('ada')
  expect(await ada.run('SHOW STREAMS; drop stream c;')).toEqual([{ confirm: ['drop stream c;'] }])
  expect((await ada.run('drop stream c;', true)).at(-1)).toEqual({ executed: 1 })
})
