/**
 * Captures a table exactly once while it is written and altered, and feeds a second database through the JDBC sink. Workers, brokers
 * and the source database are killed on the way. In the end both tables must be equal, and each change must have one event.
 */
import assert from 'node:assert/strict'
import { setTimeout as sleep } from 'node:timers/promises'
import { Client } from '../../../src/client/index.ts'
import { BrokerCluster } from '../../cluster/support/broker-cluster.ts'
import { spawnWorker } from '../../services/connect/support.ts'
import { eventually } from '../../support/wait.ts'
import { binlogConfig } from './cdc-mysql-support.ts'
import { captureConfig } from './cdc-support.ts'

const TIMEOUT_MS = 240_000
const FIRST_NEW_ID = 10_000_000
const ROWS_PER_INSERT = 1000
const CONVERTERS = {
  'key.converter': 'JsonConverter',
  'value.converter': 'JsonConverter',
}

/** The config that captures one table of a server from `startPostgres` or `startWithBinlog`, and that table's topic. */
export function captureOf(server, prefix: string, table: string) {
  const name = `${server.flavor ? 'shop' : 'public'}.${table}`
  const config = (server.flavor ? binlogConfig : captureConfig)(server, prefix, {
    'table.include.list': name,
  })
  return { config, topic: `${prefix}.${name}` }
}

async function createAccounts(source, rows: number): Promise<void> {
  await source.sql(
    'CREATE TABLE accounts (id INT PRIMARY KEY, stamp INT NOT NULL, amount DECIMAL(12, 2), note VARCHAR(40))',
  )
  for (let first = 0; first < rows; first += ROWS_PER_INSERT) {
    const values = Array.from(
      { length: ROWS_PER_INSERT },
      (_, index) => `(${first + index}, 0, ${index}.05, 'é😀')`,
    )
    await source.sql(`INSERT INTO accounts VALUES ${values.join()}`)
  }
}

/** Each change has its own stamp. Even ids are updated, and odd ids are deleted or get another key. No id is used again. */
class Writers {
  /** The stamps that must have an event: those that were committed after `isCapturing` was set. */
  readonly committed: number[] = []
  isCapturing = false
  isAltered = false
  #isStopped = false
  #stamp = 0
  readonly #running: Promise<void>[]

  constructor(source, rows: number) {
    this.#running = [this.#write(source, rows), this.#write(source, rows)]
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isStopped = true
    await Promise.all(this.#running)
  }

  async #write(source, rows: number): Promise<void> {
    let session = null
    while (!this.#isStopped) {
      try {
        session ??= await source.connect()
        await this.#transact(session, rows)
      } catch {
        // The database was killed, or has chosen this transaction in a deadlock.
        await Promise.allSettled([session?.end()])
        session = null
      }
      await sleep(session ? 40 : 200)
    }
    await Promise.allSettled([session?.end()])
  }

  async #transact(session, rows: number): Promise<void> {
    const { isCapturing, isAltered } = this
    const [updated, inserted, moved] = [++this.#stamp, ++this.#stamp, ++this.#stamp]
    const even = ((updated * 7919) % (rows / 2)) * 2
    const extra = isAltered ? `, extra = ${updated}` : ''
    const statements = [
      `UPDATE accounts SET stamp = ${updated}, amount = amount + 0.01, note = NULL${extra} WHERE id = ${even}`,
      `INSERT INTO accounts (id, stamp, amount) VALUES (${FIRST_NEW_ID + inserted}, ${inserted}, -1.5)`,
      moved % 2 === 0
        ? `DELETE FROM accounts WHERE id = ${even + 1}`
        : `UPDATE accounts SET id = ${FIRST_NEW_ID + moved}, stamp = ${moved} WHERE id = ${even + 1}`,
    ]
    for (const statement of ['BEGIN', ...statements, 'COMMIT']) await session.sql(statement)
    if (isCapturing) this.committed.push(updated, inserted)
  }
}

/** Reads the committed events of a topic, and collects those that it has seen before. */
class Follower {
  readonly events = new Set<string>()
  readonly stamps = new Set<number>()
  readonly repeated: string[] = []
  /** When the connector read the latest row of the snapshot. */
  snapshotRowMs = 0
  readonly #consumer

  constructor(client, topic: string) {
    this.#consumer = client.consumer({ isolation: 'read_committed' })
    this.#consumer.assign([{ topic, partition: 0, offset: 'earliest' }])
  }

  async catchUp(): Promise<void> {
    for (const startMs = Date.now(); ;) {
      const records = (await this.#consumer.poll({ timeoutMs: 100 })).flatMap((batch) => batch.records)
      for (const { value } of records) if (value !== null) this.#add(JSON.parse(value).payload)
      if (records.length === 0 || records.at(-1).timestampMs >= startMs) return
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#consumer.close()
  }

  #add({ op, before, after, ts_ms }): void {
    const event = `${op} of ${(after ?? before).id} at ${op === 'r' ? 0 : after?.stamp}`
    if (this.events.has(event)) this.repeated.push(event)
    this.events.add(event)
    if (op === 'r') this.snapshotRowMs = ts_ms
    else this.stamps.add(after?.stamp)
  }
}

async function startPlatform(cleanup: AsyncDisposableStack, size: number) {
  const settings = { 'group.min.session.timeout.ms': '1000', 'transaction.state.log.num.partitions': '3' }
  const cluster = cleanup.adopt(await BrokerCluster.start({ nodes: size, settings }), (started) =>
    started.close(),
  )
  const configs = {
    'exactly.once.source.support': 'enabled',
    'session.timeout.ms': 3000,
    'consumer.session.timeout.ms': 3000,
    'consumer.heartbeat.interval.ms': 300,
    'scheduled.rebalance.max.delay.ms': 0,
  }
  const startWorker = async () => cleanup.use(await spawnWorker([cluster.bootstrap], configs))
  const workers = await Promise.all(Array.from({ length: Math.min(size, 2) }, startWorker))
  const client = cleanup.use(new Client({ bootstrap: cluster.bootstrap }))

  let kills = 0
  return {
    workers,
    client,
    async killBroker() {
      const node = (kills++ % size) + 1
      await cluster.kill(node)
      await cluster.startNode(node)
    },
    async killWorkerOf(connector: string) {
      const { tasks } = await workers[0].status(connector)
      const index = Math.max(
        0,
        workers.findIndex(({ url }) => url.endsWith(tasks?.[0]?.worker_id)),
      )
      await workers[index][Symbol.asyncDispose]()
      workers[index] = await startWorker()
    },
  }
}

function sinkConfig(target, topic: string, table: string) {
  return {
    ...CONVERTERS,
    ...target.config,
    'connector.class': 'JdbcSink',
    topics: topic,
    'consumer.override.isolation.level': 'read_committed',
    'table.name.format': table,
    'insert.mode': 'upsert',
    'pk.mode': 'record_key',
    'delete.enabled': true,
    'auto.create': true,
    'auto.evolve': true,
  }
}

/** `target` is a PostgreSQL server. `brokers` is 1 or 3. Returns how many kills fell into the snapshot. */
export async function runCaptureKills({ source, target }, { rows, kills, brokers }, log = (_: string) => {}) {
  await using cleanup = new AsyncDisposableStack()
  const { workers, client, killBroker, killWorkerOf } = await startPlatform(cleanup, brokers)
  const { config, topic } = captureOf(source, 'kills', 'accounts')
  const copy = `accounts_of_${source.flavor ?? 'postgres'}`
  await createAccounts(source, rows)
  await client.admin.createTopics([{ name: topic, partitions: 1 }])
  const writers = cleanup.use(new Writers(source, rows))
  const seen = cleanup.use(new Follower(client, topic))
  // Small batches make the snapshot last.
  await workers[0].create('source', { ...config, ...CONVERTERS, 'max.batch.size': 100 })
  await workers[0].create('sink', sinkConfig(target, topic, copy))

  const statuses = async () => (await workers[0].call('GET /connectors?expand=status')).text
  const until = (what: string, check) =>
    eventually(async () => {
      assert.doesNotMatch(await statuses(), /"FAILED"/)
      await seen.catchUp()
      return await check()
    }, TIMEOUT_MS).catch(async (cause) => {
      throw new Error(`While waiting for ${what}: ${await statuses()}`, { cause })
    })
  const faults = Object.entries({
    "the source's worker": () => killWorkerOf('source'),
    'a broker': killBroker,
    'the database': () => source.kill().then(source.start),
    "the sink's worker": () => killWorkerOf('sink'),
  })

  const killTimesMs = []
  for (let kill = 0; kill < kills; kill++) {
    const count = seen.events.size
    await until('more events', () => seen.events.size > count + 50)
    writers.isCapturing = true
    if (kill === Math.floor(kills / 2)) {
      await until('the end of the snapshot', () => seen.stamps.size > 0)
      await source.sql('ALTER TABLE accounts ADD extra INT')
      writers.isAltered = true
    }
    const [name, inject] = faults[kill % faults.length]
    log(`killing ${name} after ${seen.events.size} events`)
    killTimesMs.push(Date.now())
    await inject()
  }

  await writers[Symbol.asyncDispose]()
  await source.sql('INSERT INTO accounts (id, stamp, extra) VALUES (-1, -1, 1)')
  const hasArrived = () =>
    target.sql(`SELECT 1 FROM ${copy} WHERE id = -1`).then(
      ({ length }) => length,
      () => 0,
    )
  await until('the last row', async () => seen.stamps.has(-1) && (await hasArrived()))

  const select = (table: string) => `SELECT id, stamp, amount, note, extra FROM ${table} ORDER BY id`
  const expected = await source.print(select('accounts'))
  assert.deepEqual(await target.print(select(copy)), expected)
  assert.deepEqual(seen.repeated, [])
  assert.deepEqual(
    writers.committed.filter((stamp) => !seen.stamps.has(stamp)),
    [],
  )
  log(`${expected.length} rows are equal, and none of ${seen.events.size} events is repeated`)
  return killTimesMs.filter((timeMs) => timeMs < seen.snapshotRowMs).length
}
