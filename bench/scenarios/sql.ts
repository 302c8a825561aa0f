/**
 * The SQL server: NEXMark's queries beside the same ones written on `sluice/streams`, pull queries, start and idle memory. It needs
 * Linux.
 *
 *   npm run bench -- sql [--records 300000] [--rounds 3] [--queries q1,q3|none]
 */
import { writeFileSync } from 'node:fs'
import { Agent, request } from 'node:http'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import { Client } from 'sluice/client'
import { temporaryDirectory } from '../../src/runtime/node/files/temporary-directory.ts'
import { startBroker } from '../../test/cluster/support/broker-process.ts'
import { sqlClient } from '../../test/services/sql/api.ts'
import { spawnService } from '../../test/services/support.ts'
import { memoryMiB } from '../../test/support/process-usage.ts'
import { writeEvents } from '../support/nexmark/events.ts'
import { digestOf, measure } from '../support/nexmark/measure.ts'
import { QUERIES } from '../support/nexmark/queries.ts'
import { median } from '../support/percentile.ts'

const SOURCES = `SET 'auto.offset.reset' = 'earliest';
  CREATE STREAM bids (id STRING KEY, auction INT, bidder INT, price BIGINT, channel STRING, dateTime BIGINT, extra STRING) WITH (KAFKA_TOPIC='bid', VALUE_FORMAT='JSON');
  CREATE STREAM auctions (seller_id STRING KEY, id INT, category INT, dateTime BIGINT) WITH (KAFKA_TOPIC='auction', VALUE_FORMAT='JSON');
  CREATE STREAM persons (person_id STRING KEY, name STRING, dateTime BIGINT) WITH (KAFKA_TOPIC='person', VALUE_FORMAT='JSON');
  CREATE TABLE people (person_id STRING PRIMARY KEY, name STRING, city STRING, state STRING) WITH (KAFKA_TOPIC='person', VALUE_FORMAT='JSON');`
const rank = (condition: string) => `SUM(CASE WHEN ${condition} THEN 1 ELSE 0 END)`
/** q5 needs the greatest row of a windowed table, which ksqlDB's language cannot express. */
const SELECTS = {
  q1: 'STREAM SELECT id, auction, bidder, price * 908 / 1000 AS price, channel, dateTime, extra FROM bids',
  q3: "STREAM SELECT seller_id, name, city, state, id FROM auctions JOIN people ON seller_id = person_id WHERE category = 10 AND state IN ('OR', 'ID', 'CA')",
  q7: "TABLE SELECT 'all' AS k, TOPK(price, auction, bidder, 1) FROM bids WINDOW TUMBLING (SIZE 10 SECONDS, GRACE PERIOD 0 SECONDS) GROUP BY 'all' EMIT FINAL",
  q8: 'STREAM SELECT person_id, name, p.dateTime / 10000 FROM persons p JOIN auctions a WITHIN 10 SECONDS GRACE PERIOD 0 SECONDS ON person_id = seller_id WHERE p.dateTime / 10000 = a.dateTime / 10000',
  q11: 'TABLE SELECT bidder, COUNT(*) FROM bids WINDOW SESSION (10 SECONDS, GRACE PERIOD 0 SECONDS) GROUP BY bidder EMIT FINAL',
  q17: `TABLE SELECT id, COUNT(*), ${['price < 10000', 'price BETWEEN 10000 AND 999999', 'price >= 1000000'].map(rank)}, MIN(price), MAX(price), SUM(price) FROM bids WINDOW TUMBLING (SIZE 1 DAY) GROUP BY id`,
}
const PULLS_PER_SECOND = 1_000
const PULL_SECONDS = 5

const { values: options } = parseArgs({
  options: {
    records: { type: 'string', default: '300000' },
    rounds: { type: 'string', default: '3' },
    queries: { type: 'string', default: Object.keys(SELECTS).join() },
  },
})
const [recordCount, rounds] = [Number(options.records), [...Array(Number(options.rounds)).keys()]]
await using cleanup = new AsyncDisposableStack()
const { path: directory } = cleanup.adopt(temporaryDirectory('sluice-sql-'), ({ remove }) => remove())
const { bootstrap } = cleanup.adopt(await startBroker(), (broker) => broker.close())
const client = cleanup.use(new Client({ bootstrap }))
await writeEvents(client, recordCount)

async function costOf(query: string, engine: 'sql' | 'streams', round: number) {
  const [id, { inputs, isTable }] = [`${query}_${engine}_${round}`, QUERIES[query]]
  const [kind, file] = [SELECTS[query].split(' ')[0], join(directory, `${id}.sql`)]
  await client.admin.createTopics([{ name: id, partitions: 1, configs: { 'retention.ms': -1 } }])
  writeFileSync(
    file,
    `${SOURCES} CREATE ${kind} result WITH (KAFKA_TOPIC='${id}') AS ${SELECTS[query].slice(kind.length)};`,
  )
  const configs = [
    `ksql.service.id=${id}`,
    `ksql.queries.file=${file}`,
    `ksql.streams.state.dir=${directory}`,
  ].flatMap((config) => ['--set', config])
  const [words, groupId] =
    engine === 'sql'
      ? [
          [
            '../../bin/sluice.js',
            'sql',
            'start',
            '--bootstrap',
            bootstrap,
            '--listen',
            '127.0.0.1:0',
            ...configs,
          ],
          `_sluice-sql-${id}--query.C${kind[0]}AS_RESULT_4.4`,
        ]
      : [['../support/nexmark/worker.ts', query, bootstrap, id, id, directory], id]
  const command = [process.execPath, join(import.meta.dirname, words[0]), ...words.slice(1)]
  const costs = await measure(
    client,
    command,
    groupId,
    inputs.map(({ name }) => name),
  )
  return { ...costs, results: Number.parseInt(await digestOf(client, id, isTable), 10) }
}

for (const query of options.queries.split(',').filter((name) => name !== 'none')) {
  const runs = { sql: [], streams: [] }
  for (const round of rounds)
    for (const engine of ['sql', 'streams'] as const) runs[engine].push(await costOf(query, engine, round))
  if (runs.sql[0].results !== runs.streams[0].results)
    throw new Error(
      `${query} has ${runs.sql[0].results} results in SQL, and ${runs.streams[0].results} on streams`,
    )
  const [sql, streams] = Object.values(runs).map((same) =>
    Math.round(recordCount / median(same.map(({ cpuSeconds }) => cpuSeconds))),
  )
  console.log(
    `${query}: ${sql} records per CPU second in SQL, ${streams} on streams: ${Math.round((100 * sql) / streams)} %`,
  )
}

/** Requests leave on schedule, however slow the earlier ones are. */
async function pullLatencies(url: string): Promise<number[]> {
  const agent = new Agent({ keepAlive: true, maxSockets: 50 })
  const [pending, startMs] = [[], performance.now()]
  const pull = (id: number) =>
    new Promise((resolve, reject) => {
      const sentMs = performance.now()
      const onResponse = (response) =>
        response
          .resume()
          .on('end', () =>
            response.statusCode === 200
              ? resolve(performance.now() - sentMs)
              : reject(new Error(`status ${response.statusCode}`)),
          )
      request(
        `${url}/query-stream`,
        { agent, method: 'POST', headers: { 'content-type': 'application/json' } },
        onResponse,
      )
        .on('error', reject)
        .end(JSON.stringify({ sql: `SELECT * FROM names WHERE id = '${id}';` }))
    })
  for (; pending.length < PULLS_PER_SECOND * PULL_SECONDS; await sleep(1))
    while (pending.length < ((performance.now() - startMs) * PULLS_PER_SECOND) / 1_000)
      pending.push(pull((pending.length * 7_919) % Math.floor(recordCount / 4)))
  return (await Promise.all(pending).finally(() => agent.destroy())).sort((a, b) => a - b)
}

for (const round of rounds) {
  const startMs = performance.now()
  await using server = await spawnService(
    'sql',
    [bootstrap],
    '--set',
    `ksql.service.id=pull${round}`,
    '--set',
    `ksql.streams.state.dir=${directory}`,
  )
  const startedMs = Math.round(performance.now() - startMs)
  await sleep(1_000)
  const idleMiB = memoryMiB(server.child.pid)
  const api = sqlClient(server.url)
  await api.execute(
    "CREATE SOURCE TABLE names (id STRING PRIMARY KEY, name STRING) WITH (KAFKA_TOPIC='person', VALUE_FORMAT='JSON');",
  )
  while (
    (await api.rows(`SELECT * FROM names WHERE id = '${Math.floor(recordCount / 4) - 1}';`)).length === 0
  )
    await sleep(200)
  await pullLatencies(server.url)
  const latencies = await pullLatencies(server.url)
  const [p50, p99] = [0.5, 0.99].map((share) => latencies[Math.floor(share * latencies.length)].toFixed(1))
  console.log(
    `started in ${startedMs} ms, idle in ${idleMiB} MiB; pull queries: p50 ${p50} ms, p99 ${p99} ms`,
  )
}
