/** Stops Debezium under concurrent writes, and continues with Sluice from the same offsets topic and slot. */
import assert from 'node:assert/strict'
import { Client } from '../../../../src/client/index.ts'
import { startCluster } from '../../../../src/embedded/testing.ts'
import { captureConfig, readTopics } from '../../../integration/connectors/cdc-support.ts'
import { startWorker } from '../../../services/connect/support.ts'
import { eventually } from '../../../support/wait.ts'
import { spawnDebezium } from './debezium.ts'

const BARE = {
  'value.converter': 'org.apache.kafka.connect.json.JsonConverter',
  'value.converter.schemas.enable': 'false',
}
const COPY_ROWS = 150_000

export async function checkHandover(postgres): Promise<void> {
  await using cluster = await startCluster()
  await using client = new Client({ bootstrap: cluster.bootstrap })
  const config = captureConfig(postgres, 'shop', BARE)
  const count = async () => {
    const ends = await client.admin
      .listOffsets([{ topic: 'shop.public.orders', partition: 0 }], 'latest')
      .catch(() => [])
    return ends[0]?.offset ?? 0
  }
  await postgres.sql(
    'CREATE TABLE orders (id serial PRIMARY KEY, n int); INSERT INTO orders (n) VALUES (1), (2)',
  )

  // Overlapping transactions commit in another order than that of their rows.
  let isWriting = true
  const writers = [0.01, 0.07].map(async (seconds) => {
    const session = await postgres.connect()
    while (isWriting)
      await session.sql(
        `INSERT INTO orders (n) VALUES (1), (2); SELECT pg_sleep(${seconds}); INSERT INTO orders (n) VALUES (3)`,
      )
    await session.end()
  })
  {
    await using debezium = await spawnDebezium(cluster.bootstrap[0], { 'group.id': 'java' })
    await debezium.create('shop', config)
    await eventually(
      async () => (await postgres.sql("SELECT FROM pg_stat_replication WHERE state = 'streaming'")).length,
      120_000,
    )
    await postgres.sql(`COPY orders (n) FROM PROGRAM 'seq ${COPY_ROWS}'`)
    const [[firstId]] = await postgres.sql('SELECT id FROM orders WHERE n = 4')
    await eventually(async () => (await count()) > Number(firstId) + 3000, 120_000)
    await debezium.call('PUT /connectors/shop/stop')
    await eventually(
      async () => (await postgres.sql('SELECT FROM pg_replication_slots WHERE NOT active')).length,
      120_000,
    )
    await eventually(async () => (await debezium.status('shop')).tasks.length === 0, 120_000)
    console.log(
      `Debezium has stopped after ${await count()} records at ${(await debezium.call('GET /connectors/shop/offsets')).text}`,
    )
  }

  await using worker = await startWorker(cluster, { 'offset.storage.topic': 'java-offset' })
  await worker.create('shop', config)
  await worker.tasksAre('shop')
  isWriting = false
  await Promise.all(writers)
  const [[lastId]] = await postgres.sql('INSERT INTO orders (n) VALUES (0) RETURNING id')

  const readIds = async () =>
    Object.values(await readTopics(client, /^shop\./))
      .flat()
      .map(({ value }) => JSON.parse(value).after.id)
  await eventually(async () => (await count()) >= Number(lastId), 120_000)
  const ids = await eventually(() => readIds().then((all) => all.at(-1) === Number(lastId) && all), 120_000)
  assert.equal(new Set(ids).size, Number(lastId), 'Rows are missing')
  console.log(
    `Sluice has continued: all ${lastId} rows arrived, with ${ids.length - Number(lastId)} repetitions`,
  )
}
