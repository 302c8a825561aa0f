import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, it } from 'vitest'
import { Client } from '../../src/client/client.ts'
import { temporaryDirectory } from '../../src/runtime/node/files/temporary-directory.ts'
import { BrokerCluster } from '../cluster/support/broker-cluster.ts'
import { sqlClient } from '../services/sql/api.ts'
import { rowsOf, run } from '../services/sql/sandbox.ts'
import { spawnService } from '../services/support.ts'

const SQL = `
  CREATE STREAM orders (id STRING KEY, shop STRING) WITH (KAFKA_TOPIC='orders', PARTITIONS=3, REPLICAS=3, VALUE_FORMAT='JSON');
  CREATE STREAM payments (order_id STRING, amount INT) WITH (KAFKA_TOPIC='payments', PARTITIONS=2, REPLICAS=3, VALUE_FORMAT='JSON');
  CREATE STREAM paid AS SELECT id, shop, amount FROM orders JOIN payments WITHIN 2 SECONDS GRACE PERIOD 1 HOUR ON id = order_id;
  CREATE TABLE revenue AS SELECT shop, COUNT(*) AS n, SUM(amount) AS total FROM paid WINDOW TUMBLING (SIZE 10 SECONDS) GROUP BY shop;`
const START_MS = Date.now() - 3_600_000
const PATIENTLY = { timeout: 90_000, interval: 250 }

/** One payment in four comes too late to join. */
const recordsOf = (n: number) => [
  {
    topic: 'orders',
    key: `o${n}`,
    value: JSON.stringify({ shop: `s${n % 5}` }),
    timestampMs: START_MS + n * 100,
  },
  {
    topic: 'payments',
    key: null,
    value: JSON.stringify({ order_id: `o${n}`, amount: n }),
    timestampMs: START_MS + n * 100 + (n % 4) * 1_000,
  },
]

async function expectedOf(count: number) {
  const sandbox = await run(SQL)
  for (let n = 0; n < count; n++)
    for (const { topic, key, value, timestampMs } of recordsOf(n))
      await sandbox.produce(topic, {
        key: key && Buffer.from(key),
        value: Buffer.from(value),
        timestampMs,
        headers: [],
      })
  const lastOfEach = new Map((await rowsOf(sandbox, 'REVENUE')).map((row) => [row.split(':')[0], row]))
  return [(await rowsOf(sandbox, 'PAID')).sort(), [...lastOfEach.values()].sort()]
}

async function resultsAt(url: string) {
  const { rows } = sqlClient(url)
  return [
    (await rows('SELECT * FROM paid;')).map(([id, shop, amount]) => `${id}: ${shop} ${amount}`).sort(),
    (await rows('SELECT * FROM revenue;'))
      .map(([shop, start, end, n, total]) => `${shop}@${start}-${end}: ${n} ${total}`)
      .sort(),
  ]
}

it('gives exactly-once results while each SQL server and a broker are killed, and after a full restart', {
  timeout: 400_000,
}, async () => {
  await using cleanup = new AsyncDisposableStack()
  const directory = cleanup.adopt(temporaryDirectory('sluice-sql-'), ({ remove }) => remove())
  const cluster = cleanup.adopt(
    await BrokerCluster.start({ settings: { 'group.min.session.timeout.ms': '1000' } }),
    (started) => started.close(),
  )
  const start = async (index: number) => {
    const configs = [
      `ksql.streams.state.dir=${join(directory.path, String(index))}`,
      'ksql.streams.session.timeout.ms=2000',
    ]
    return cleanup.use(
      await spawnService('sql', [cluster.bootstrap], ...configs.flatMap((config) => ['--set', config])),
    )
  }
  const servers = await Promise.all([0, 1].map(start))
  await sqlClient(servers[0].url).execute(SQL)
  const producer = cleanup.use(new Client({ bootstrap: cluster.bootstrap })).producer()
  let [count, isSending] = [0, true]
  const send = () =>
    Promise.all(recordsOf(count++).map(({ topic, ...record }) => producer.send(topic, record)))
  const sending = (async () => {
    for (; isSending; await sleep(10)) await send()
  })()
  /** Waits until the results, as that server sees them, include what has been sent so far. */
  const progress = (index: number) => {
    const joined = Math.floor(count * 0.75)
    const total = async () =>
      (await sqlClient(servers[index].url).rows('SELECT n FROM revenue;')).reduce((sum, [n]) => sum + n, 0)
    return expect.poll(total, PATIENTLY).toBeGreaterThan(joined)
  }
  for (const index of [0, 1]) {
    await progress(index)
    await servers[index][Symbol.asyncDispose]()
    await progress(1 - index)
    servers[index] = await start(index)
  }
  await cluster.kill(1)
  await progress(0)
  isSending = false
  await sending
  await expect.poll(() => resultsAt(servers[1].url), PATIENTLY).toEqual(await expectedOf(count))

  for (const server of servers) await server[Symbol.asyncDispose]()
  await Promise.all(cluster.runningNodes.map((node) => cluster.kill(node)))
  await Promise.all([1, 2, 3].map((node) => cluster.startNode(node)))
  await Promise.all(Array.from({ length: 20 }, send))
  const [restarted] = await Promise.all([0, 1].map(start))
  await expect.poll(() => resultsAt(restarted.url), PATIENTLY).toEqual(await expectedOf(count))
})
