/**
 * Streams the same changes through Sluice's worker and through Debezium, and reports each worker's CPU and memory, and the time from
 * a commit to a consumer. It also measures `verify`, and Sluice's memory for one large transaction and behind a stalled broker. It needs
 * Linux, Java, Maven and the servers of `.ci/connector-servers`.
 *
 *   npm run bench -- cdc [postgres|mysql… --only stream,verify,debezium,memory]
 */

import { setTimeout as sleep } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import { Client } from '../../src/client/index.ts'
import { startBroker } from '../../test/cluster/support/broker-process.ts'
import { captureOf } from '../../test/integration/connectors/cdc-kills.ts'
import { startWithBinlog } from '../../test/integration/connectors/cdc-mysql-support.ts'
import { startPostgres } from '../../test/integration/connectors/servers.ts'
import { spawnDebezium } from '../../test/interop/support/cdc/debezium.ts'
import { HISTORY, spawnMysqlDebezium } from '../../test/interop/support/cdc-mysql/debezium.ts'
import { spawnWorker } from '../../test/services/connect/support.ts'
import { cpuSeconds, megabytes } from '../../test/support/process-usage.ts'
import { eventually } from '../../test/support/wait.ts'
import { median, percentile } from '../support/percentile.ts'

const ROUND_ROWS = 100_000
const TRANSACTION_ROWS = 100
const CHANGES_PER_SECOND = 1000
const LATENCY_ROUND_SECONDS = 3
const LARGE_TRANSACTION_ROWS = 1_000_000
const TIMEOUT_MS = 600_000
const WORKER = {
  'offset.flush.interval.ms': 5000,
  'heartbeat.interval.ms': 3000,
  'key.converter.schemas.enable': false,
  'value.converter.schemas.enable': false,
  'key.converter': 'org.apache.kafka.connect.json.JsonConverter',
  'value.converter': 'org.apache.kafka.connect.json.JsonConverter',
}
const ROW = "42, 19.99, '2026-01-02 03:04:05.678901', 'an order of an ordinary length'"

/** Creates a table, and returns when the worker streams it. */
async function startCapture({ server, client }, worker, name: string) {
  const { config, topic } = captureOf(server, name, name)
  await server.sql(
    `CREATE TABLE ${name} (id INT PRIMARY KEY, customer BIGINT, total DECIMAL(12, 2), at TIMESTAMP(6), note VARCHAR(100))`,
  )
  await client.admin.createTopics([{ name: topic, partitions: 1 }])
  await server.sql(`INSERT INTO ${name} VALUES (0, ${ROW})`)
  const own = server.flavor
    ? HISTORY
    : { 'publication.name': name, 'publication.autocreate.mode': 'filtered' }
  await worker.create(name, { ...config, ...own })

  const capture = {
    topic,
    rows: 1,
    insert(session, count: number) {
      const values = Array.from({ length: count }, () => `(${capture.rows++}, ${ROW})`)
      return session.sql(`INSERT INTO ${name} VALUES ${values.join()}`)
    },
    async caughtUp(onWait = () => {}) {
      await eventually(async () => {
        onWait()
        const [{ offset }] = await client.admin.listOffsets([{ topic, partition: 0 }], 'latest')
        return offset >= capture.rows
      }, TIMEOUT_MS)
    },
  }
  await capture.caughtUp()
  return capture
}

async function eventsPerCpuSecond({ session }, worker, capture): Promise<number> {
  const before = cpuSeconds(worker.child.pid)
  for (let rows = 0; rows < ROUND_ROWS; rows += TRANSACTION_ROWS)
    await capture.insert(session, TRANSACTION_ROWS)
  await capture.caughtUp()
  return Math.round(ROUND_ROWS / (cpuSeconds(worker.child.pid) - before))
}

/** The time starts when the statement is sent, so it includes the commit. A late writer inserts all rows that are due. */
async function latencyP99({ session, client }, capture): Promise<number> {
  const count = CHANGES_PER_SECOND * LATENCY_ROUND_SECONDS
  const sentMs = []
  const latencies = []
  await using consumer = client.consumer({})
  consumer.assign([{ topic: capture.topic, partition: 0, offset: capture.rows }])

  const write = async () => {
    for (const startMs = performance.now(); sentMs.length < count; await sleep(1)) {
      const nowMs = performance.now()
      const due = Math.min(count, Math.ceil(((nowMs - startMs) * CHANGES_PER_SECOND) / 1000)) - sentMs.length
      sentMs.push(...Array(due).fill(nowMs))
      if (due > 0) await capture.insert(session, due)
    }
  }
  const read = async () => {
    while (latencies.length < count)
      for (const { records } of await consumer.poll({ timeoutMs: 1000 }))
        for (const _ of records) latencies.push(performance.now() - sentMs[latencies.length])
  }
  await Promise.all([write(), read()])
  return Math.round(percentile(latencies, 0.99))
}

async function threeRounds(round: () => Promise<number>): Promise<string> {
  const results = [await round(), await round(), await round()]
  return `${median(results)} (${results.join(', ')})`
}

async function measure(setting, name: string, starting): Promise<void> {
  await using worker = await starting
  const capture = await startCapture(setting, worker, name)
  // The JVM's compiler takes more than one round.
  await eventsPerCpuSecond(setting, worker, capture)
  const rate = await threeRounds(() => eventsPerCpuSecond(setting, worker, capture))
  const p99 = await threeRounds(() => latencyP99(setting, capture))
  console.log(
    `${name}: events per CPU second ${rate}, p99 in ms ${p99}, peak RSS ${megabytes(worker, 'VmHWM')} MB`,
  )
}

async function watchMemory(setting, name: string, starting): Promise<void> {
  const { session, broker } = setting
  await using worker = await starting
  const capture = await startCapture(setting, worker, name)
  await session.sql('BEGIN')
  for (let rows = 0; rows < LARGE_TRANSACTION_ROWS; rows += 5000) await capture.insert(session, 5000)

  broker.process.kill('SIGSTOP')
  await session.sql('COMMIT')
  const stalled = []
  while (stalled.length < 5) stalled.push(await sleep(2000).then(() => megabytes(worker, 'VmRSS')))
  broker.process.kill('SIGCONT')
  console.log(`${name}: behind a stalled broker, RSS every 2 s ${stalled.join(', ')} MB`)

  const samples = []
  await capture.caughtUp(() => void samples.push(megabytes(worker, 'VmRSS')))
  const fifths = [1, 2, 3, 4, 5].map((fifth) => samples[Math.ceil((samples.length * fifth) / 5) - 1])
  console.log(
    `${name}: in one transaction of ${LARGE_TRANSACTION_ROWS} rows, RSS after each fifth ${fifths.join(', ')} MB`,
  )
}

/** Each size has a new worker, so that its peak memory is that of the verifications. */
async function measureVerification(setting, name: string, start): Promise<void> {
  let worker = await start()
  const capture = await startCapture(setting, worker, name)
  const path = `/connectors/${name}/verification`
  for (const rows of [ROUND_ROWS, 10 * ROUND_ROWS]) {
    while (capture.rows < rows) await capture.insert(setting.session, 5000)
    await capture.caughtUp()
    worker.child.kill('SIGTERM')
    await worker.exited
    worker = await start()
    await capture.insert(setting.session, 1)
    await capture.caughtUp()

    const rate = await threeRounds(async () => {
      const before = cpuSeconds(worker.child.pid)
      let { body: report } = await worker.call(`POST ${path}`, { rowsPerSecond: 1e9 })
      while (/PENDING|RUNNING/.test(report.state))
        report = (await sleep(500).then(() => worker.call(`GET ${path}`))).body
      if (report.totals?.rows !== capture.rows || report.differences.length > 0)
        throw new Error(JSON.stringify(report))
      return Math.round(capture.rows / (cpuSeconds(worker.child.pid) - before))
    })
    console.log(
      `${name}: ${rows} rows, verified per CPU second ${rate}, peak RSS ${megabytes(worker, 'VmHWM')} MB`,
    )
  }
  await worker[Symbol.asyncDispose]()
}

const { values: flags, positionals: named } = parseArgs({
  allowPositionals: true,
  options: { only: { type: 'string' } },
})
const runs = (part: string) => flags.only?.split(',').includes(part) ?? true
for (const database of named.length > 0 ? named : ['postgres', 'mysql']) {
  await using cleanup = new AsyncDisposableStack()
  const keep = (started) => cleanup.adopt(started, started.close)
  const server = keep(await (database === 'postgres' ? startPostgres() : startWithBinlog(database)))
  const broker = keep(await startBroker())
  const client = cleanup.use(new Client({ bootstrap: broker.bootstrap }))
  const session = cleanup.adopt(await server.connect(), (opened) => opened.end())
  const setting = { server, broker, client, session }

  const sluice = (group: string) => spawnWorker([broker.bootstrap], { ...WORKER, 'group.id': group })
  const spawnJava = database === 'postgres' ? spawnDebezium : spawnMysqlDebezium
  if (runs('stream')) await measure(setting, `${database}_sluice`, sluice('rates'))
  if (runs('debezium'))
    await measure(
      setting,
      `${database}_debezium`,
      spawnJava(broker.bootstrap, { ...WORKER, 'group.id': 'java' }),
    )
  if (runs('verify')) await measureVerification(setting, `${database}_verify`, () => sluice('verify'))
  if (runs('memory')) await watchMemory(setting, `${database}_memory`, sluice('memory'))
}
