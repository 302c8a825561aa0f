/** Creates, inserts, pushes and pulls with the stock npm and Python clients for ksqlDB, which it installs in the temporary directory. */
import assert from 'node:assert/strict'
import { createRequire } from 'node:module'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { startCluster } from '../../../src/embedded/testing.ts'
import { sqlService } from '../../../src/services/sql/sql.ts'
import { serviceContext } from '../../services/support.ts'
import { execute } from '../../support/processes.ts'

const CACHE = join(tmpdir(), 'sluice-interop/ksql-clients')
/** One of the clients needs Python 3.12. */
const PYTHON = process.env.PYTHON ?? 'python3'
const NODE_CLIENTS = ['ksqldb-client@1.0.5', '@babel/runtime@7']
const PYTHON_CLIENTS = ['ksqldb==1.0.1', 'jetblack-ksql-dbapi==0.1.0']

await execute(['npm', 'install', '--ignore-scripts', '--prefix', CACHE, ...NODE_CLIENTS])
await execute([PYTHON, '-m', 'pip', 'install', '-q', '--target', CACHE, ...PYTHON_CLIENTS])

await using cluster = await startCluster()
await using server = await sqlService.start(
  serviceContext(cluster, { 'ksql.streams.default.dsl.store': 'in_memory' }),
)

const KsqldbClient = createRequire(join(CACHE, 'index.js'))('ksqldb-client')
const client = new KsqldbClient({ host: 'http://127.0.0.1', port: new URL(server.url).port })
await client.connect()
await client.executeStatement(
  "CREATE STREAM s (k STRING KEY, n INT) WITH (KAFKA_TOPIC='s', PARTITIONS=2, VALUE_FORMAT='JSON');",
)
await client.executeStatement('CREATE TABLE sums AS SELECT k, SUM(n) AS total FROM s GROUP BY k;')
const [pushed, started] = [[], Promise.withResolvers()]
const push = client.streamQuery('SELECT n FROM s EMIT CHANGES;', ({ metadata, rows = [] }) => {
  started.resolve(metadata.queryId)
  pushed.push(...rows)
})
const queryId = await started.promise
for (const n of [1, 2]) assert.equal((await client.insertInto('s', { k: 'a', n })).status, 200)
const pull = async () => (await client.query("SELECT total FROM sums WHERE k = 'a';")).data.rows
for (let attempt = 0; attempt < 100 && ((await pull())[0]?.TOTAL !== 3 || pushed.length < 2); attempt++)
  await sleep(200)
assert.deepEqual([await pull(), pushed], [[{ TOTAL: 3 }], [{ N: 1 }, { N: 2 }]])
assert.equal((await client.terminatePushQuery(queryId)).status, 200)
await push
assert.deepEqual(
  [
    (await client.listTables())[0].name,
    (await client.describeSource('s')).fields.length,
    (await client.listQueries()).length,
  ],
  ['SUMS', 2, 1],
)
await client.disconnect()
console.log('ksqldb-client passed')

await execute([PYTHON, join(import.meta.dirname, '../support/sql/clients.py'), server.url], {
  env: { ...process.env, PYTHONPATH: CACHE },
})
console.log('ksqldb and jetblack-ksql-dbapi passed')
