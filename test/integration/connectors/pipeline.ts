/**
 * Copies rows from MySQL through Avro to OpenSearch and PostgreSQL on two workers, kills each worker, a broker and both
 * databases on the way, and compares every value of both targets with MySQL's.
 */
import assert from 'node:assert/strict'
import { setTimeout as sleep } from 'node:timers/promises'
import { parse } from 'lossless-json'
import { BrokerCluster } from '../../cluster/support/broker-cluster.ts'
import { spawnWorker } from '../../services/connect/support.ts'
import { spawnService } from '../../services/support.ts'
import { eventually } from '../../support/wait.ts'
import { PASSWORD } from './servers.ts'

const PAGE_ROWS = 5000
/** No double holds an odd id from here on. */
const ID_BASE = 2n ** 62n

export const ordersTable = (name: string) => `CREATE TABLE ${name} (id BIGINT PRIMARY KEY, big BIGINT,
  amount DECIMAL(38, 10), at DATETIME(6) NOT NULL, note VARCHAR(100), payload VARBINARY(32))`

/** Ids have gaps, and every nullable column has NULLs. */
export async function insertOrders(mysql, table: string, start: number, end: number): Promise<void> {
  await mysql.sql(`SET cte_max_recursion_depth = ${end};
    INSERT INTO ${table} WITH RECURSIVE numbers (n) AS (SELECT ${start} UNION ALL SELECT n + 1 FROM numbers WHERE n + 1 < ${end})
    SELECT ${ID_BASE} + n + n DIV 1000, IF(n % 5 = 0, NULL, IF(n % 2, 9223372036854775807 - n, -9223372036854775807 + n)),
      IF(n % 7 = 0, NULL, (1234567890123456789012.0123456789 + n * 0.0000000001) * IF(n % 2, 1, -1)),
      TIMESTAMP '1969-12-31 23:59:00' + INTERVAL (n * 1000003) MICROSECOND,
      IF(n % 11 = 0, NULL, CONCAT('order ', n, ' 😀 "é" \\\\ ''')), IF(n % 13 = 0, NULL, UNHEX(CONCAT('00FF', HEX(n * 65537))))
    FROM numbers`)
}

function connectorsOf({ mysql, postgres, search }, registryUrl: string) {
  const converters = {
    'key.converter': 'org.apache.kafka.connect.converters.LongConverter',
    'value.converter': 'io.confluent.connect.avro.AvroConverter',
    'value.converter.schema.registry.url': registryUrl,
  }
  const sink = { ...converters, topics: 'mysql-orders', 'tasks.max': 2 }
  return {
    source: {
      ...converters,
      ...mysql.config,
      'connector.class': 'io.confluent.connect.jdbc.JdbcSourceConnector',
      'table.whitelist': 'orders',
      mode: 'incrementing',
      'incrementing.column.name': 'id',
      'incrementing.gap.timeout.ms': 500,
      'topic.prefix': 'mysql-',
      'poll.interval.ms': 100,
      'batch.max.rows': 1000,
      transforms: 'key,id',
      'transforms.key.type': 'org.apache.kafka.connect.transforms.ValueToKey',
      'transforms.key.fields': 'id',
      'transforms.id.type': 'org.apache.kafka.connect.transforms.ExtractField$Key',
      'transforms.id.field': 'id',
    },
    postgres: {
      ...sink,
      ...postgres.config,
      'connector.class': 'io.confluent.connect.jdbc.JdbcSinkConnector',
      'table.name.format': 'orders',
      'insert.mode': 'upsert',
      'pk.mode': 'record_key',
      'pk.fields': 'id',
      'auto.create': true,
    },
    search: {
      ...sink,
      'connector.class': 'io.confluent.connect.elasticsearch.ElasticsearchSinkConnector',
      'connection.url': search.url,
    },
  }
}

/** Each server prints its own values, so no code of the connectors takes part. */
async function compare({ mysql, postgres, search }, rows: number): Promise<void> {
  let compared = 0
  for (let after = '0'; ;) {
    const page = `FROM orders WHERE id > ${after} ORDER BY id LIMIT ${PAGE_ROWS}`
    const expected = await mysql.sql(
      `SELECT id, big, amount, DATE_FORMAT(at, '%Y-%m-%dT%T.%f'), note, LOWER(HEX(payload)) ${page}`,
    )
    const copied = await postgres.sql(
      `SELECT id, big, amount, to_char(at, 'YYYY-MM-DD"T"HH24:MI:SS.US'), note, encode(payload, 'hex') ${page}`,
    )
    assert.deepEqual(copied, expected)
    if (expected.length === 0) break
    const found = await search.call('POST /mysql-orders/_mget', { ids: expected.map(([id]) => id) })
    const indexed = parse(found, null, String).docs.map(
      ({ _source: { id, big, amount, at, note, payload } }) => [
        ...[id, big, amount, at.slice(0, -1).padEnd(26, '0'), note],
        payload && Buffer.from(payload, 'base64').toString('hex'),
      ],
    )
    assert.deepEqual(indexed, expected)
    compared += expected.length
    after = expected.at(-1)[0]
  }
  assert.equal(compared, rows)
}

export async function runPipeline(
  servers,
  rows: number,
  log: (line: string) => void = () => {},
): Promise<void> {
  const { mysql, postgres, search } = servers
  await using cleanup = new AsyncDisposableStack()
  const settings = {
    'num.partitions': '4',
    'group.min.session.timeout.ms': '1000',
    'group.initial.rebalance.delay.ms': '0',
  }
  const cluster = cleanup.adopt(await BrokerCluster.start({ settings }), (started) => started.close())
  const bootstrap = [cluster.bootstrap]
  const timeoutMs = rows > 100_000 ? 10_000 : 3000
  const configs = {
    'session.timeout.ms': timeoutMs,
    'consumer.session.timeout.ms': timeoutMs,
    'consumer.heartbeat.interval.ms': 300,
    'scheduled.rebalance.max.delay.ms': 0,
    'offset.flush.interval.ms': 1000,
  }
  const startWorker = async () => cleanup.use(await spawnWorker(bootstrap, configs))
  const workers = await Promise.all([startWorker(), startWorker()])
  const registry = cleanup.use(await spawnService('registry', bootstrap))
  await mysql.sql(ordersTable('orders'))
  for (const [name, config] of Object.entries(connectorsOf(servers, registry.url)))
    await workers[0].create(name, config)

  const inPostgres = () => postgres.sql('SELECT count(*) FROM orders').then(Number, () => 0)
  const inSearch = () =>
    search.call('POST /mysql-orders/_refresh').then(
      async () => JSON.parse(await search.call('GET /mysql-orders/_count')).count,
      () => 0,
    )
  const until = (what: string, check) =>
    eventually(async () => {
      const statuses = await workers[0].call('GET /connectors?expand=status')
      assert(!statuses.text.includes('"FAILED"') && !statuses.text.includes(PASSWORD), statuses.text)
      return (await check()) || void (await sleep(rows > 100_000 ? 1000 : 0))
    }, 120_000 + rows).catch(async (cause) => {
      throw new Error(
        `While waiting for ${what}: ${(await workers[0].call('GET /connectors?expand=status')).text}`,
        { cause },
      )
    })
  const replaceWorker = (index: number) => async () => {
    await workers[index][Symbol.asyncDispose]()
    workers[index] = await startWorker()
  }
  const faults = {
    'worker 1': replaceWorker(0),
    PostgreSQL: () => postgres.kill().then(postgres.start),
    'broker 1': () => cluster.kill(1).then(() => cluster.startNode(1)),
    MySQL: () => mysql.kill().then(mysql.start),
    'worker 2': replaceWorker(1),
  }
  // Each fault is injected when the first rows of a new share have arrived, and the others are on their way.
  const share = Math.ceil(rows / Object.keys(faults).length)
  for (const [index, [name, inject]] of Object.entries(faults).entries()) {
    await insertOrders(mysql, 'orders', index * share, Math.min(rows, (index + 1) * share))
    const arrived = () =>
      postgres.sql(
        `SELECT 1 FROM orders WHERE id > ${ID_BASE + BigInt(Math.ceil(index * share * 1.001))} LIMIT 1`,
      )
    await until(`the rows before killing ${name}`, () =>
      arrived().then(
        ({ length }) => length,
        () => 0,
      ),
    )
    log(`killing ${name} with ${await inPostgres()} rows in PostgreSQL`)
    await inject()
  }
  await until('all rows', async () => (await inPostgres()) >= rows && (await inSearch()) >= rows)
  log('all rows have arrived')
  await compare(servers, rows)
  assert.equal(await inSearch(), rows)
  log(`${rows} rows are equal in MySQL, PostgreSQL and OpenSearch`)
}
