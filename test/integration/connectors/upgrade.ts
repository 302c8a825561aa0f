/**
 * An earlier release starts one connector of each kind and a mirror. This checkout joins them while records flow, and then takes over.
 * Every target must have every record once, under the name that the release gave it.
 */
import { appendFileSync, existsSync, mkdtempSync, readFileSync, realpathSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, vi } from 'vitest'
import { Client } from '../../../src/client/index.ts'
import { startCluster } from '../../../src/embedded/testing.ts'
import { workerApi } from '../../services/connect/support.ts'
import { buildRelease } from '../../support/releases.ts'
import { spawnSluice } from '../../support/sluice.ts'
import { JSON_FORMAT, range, readObjects } from './s3-suite.ts'

/** Not a multiple of `FLUSH_SIZE`, so that the S3 sink has an open object at each step. */
const ROUND_ROWS = 25
const ROUNDS = 4
const FLUSH_SIZE = 10
const WAIT = { timeout: 60_000, interval: 200 }
const STRINGS = { 'value.converter': 'org.apache.kafka.connect.storage.StringConverter' }

function connectorsOf({ mysql, postgres, search, s3 }, registryUrl: string, directory: string) {
  const avro = {
    'value.converter': 'io.confluent.connect.avro.AvroConverter',
    'value.converter.schema.registry.url': registryUrl,
  }
  const source = { ...avro, 'connector.class': 'JdbcSource', 'poll.interval.ms': 100, 'batch.max.rows': 7 }
  const tracking = { 'incrementing.column.name': 'n', 'timestamp.column.name': 'at' }
  const jdbc = { ...avro, 'connector.class': 'JdbcSink', 'auto.create': true }
  const elastic = { ...avro, 'connector.class': 'ElasticsearchSink', 'connection.url': search.url }
  const routedTo = (name) => ({
    transforms: 'route',
    'transforms.route.type': 'RegexRouter',
    'transforms.route.regex': '.*',
    'transforms.route.replacement': name,
  })
  return {
    ids: { ...source, ...tracking, ...mysql.config, mode: 'incrementing', 'table.whitelist': 'by_id' },
    times: {
      ...source,
      ...tracking,
      ...postgres.config,
      mode: 'timestamp+incrementing',
      'table.whitelist': 'by_time',
    },
    lines: { ...STRINGS, 'connector.class': 'FileStreamSource', file: join(directory, 'in'), topic: 'lines' },
    file: { ...STRINGS, 'connector.class': 'FileStreamSink', file: join(directory, 'out'), topics: 'lines' },
    inserts: { ...jdbc, ...postgres.config, topics: 'by_id', 'table.name.format': 'inserted' },
    offsets: { ...jdbc, ...mysql.config, ...routedTo('keyed'), topics: 'by_time', 'pk.mode': 'kafka' },
    documents: { ...elastic, ...routedTo('upgraded'), topics: 'by_id', 'key.ignore': true },
    versions: {
      ...elastic,
      topics: 'by_time',
      transforms: 'key,shard',
      'transforms.key.type': 'ValueToKey',
      'transforms.key.fields': 'shard',
      'transforms.shard.type': 'ExtractField$Key',
      'transforms.shard.field': 'shard',
    },
    objects: {
      ...avro,
      ...s3.config,
      ...JSON_FORMAT,
      'connector.class': 'S3Sink',
      topics: 'by_id',
      'flush.size': FLUSH_SIZE,
    },
  }
}

async function writeRound({ mysql, postgres }, directory: string, round: number): Promise<void> {
  const numbers = range(round * ROUND_ROWS + 1, (round + 1) * ROUND_ROWS + 1)
  await mysql.sql(`INSERT INTO by_id (n) VALUES ${numbers.map((n) => `(${n})`)}`)
  // The rows of one timestamp span two rounds.
  const rows = numbers.map((n) => `(${n}, ${n % 2}, '2020-01-01 00:00:00.00000${Math.floor(n / 20)}')`)
  await postgres.sql(`INSERT INTO by_time VALUES ${rows}`)
  appendFileSync(join(directory, 'in'), numbers.map((n) => `${n}\n`).join(''))
}

async function readLines(client: Client): Promise<number[]> {
  const [end] = await client.admin.listOffsets(['lines'], 'latest', { isolation: 'read_committed' })
  await using consumer = client.consumer({ isolation: 'read_committed' })
  consumer.assign([{ topic: 'lines', partition: 0, offset: 'earliest' }])
  const numbers = []
  while ((consumer.position(end) ?? 0) < end.offset)
    for (const { records } of await consumer.poll({ timeoutMs: 100 }))
      numbers.push(...records.map(({ value }) => Number(value)))
  return numbers
}

/** Rejects unless every target has exactly the first `count` records. */
async function expectTargets({ mysql, postgres, search, s3 }, directory: string, mirrored, count: number) {
  const numbers = range(1, count + 1)
  const documents = async (index) => {
    await search.call(`POST /${index}/_refresh`)
    const { hits } = JSON.parse(await search.call(`GET /${index}/_search?size=1000`)).hits
    return Object.fromEntries(hits.map(({ _id, _source }) => [_id, _source.n]))
  }
  const out = join(directory, 'out')
  expect(existsSync(out) && readFileSync(out, 'utf8')).toBe(numbers.map((n) => `${n}\n`).join(''))
  expect((await postgres.sql('SELECT n FROM inserted ORDER BY n')).map(Number)).toEqual(numbers)
  expect(
    (await mysql.sql('SELECT __connect_topic, __connect_offset, n FROM keyed ORDER BY n')).map(String),
  ).toEqual(numbers.map((n) => `keyed,${n - 1},${n}`))
  expect(await documents('upgraded')).toEqual(
    Object.fromEntries(numbers.map((n) => [`upgraded+0+${n - 1}`, n])),
  )
  expect(await documents('by_time')).toEqual({ [count % 2]: count, [(count - 1) % 2]: count - 1 })

  const starts = range(0, Math.floor(count / FLUSH_SIZE)).map((index) => index * FLUSH_SIZE)
  const nameOf = (start) => `partition=0/by_id+0+${String(start).padStart(10, '0')}.json`
  expect(await readObjects(s3, 'by_id')).toEqual(
    Object.fromEntries(starts.map((start) => [nameOf(start), numbers.slice(start, start + FLUSH_SIZE)])),
  )
  expect(mirrored).toEqual(numbers)
}

/** Starts a worker and a mirror. Without `program`, they are this checkout's. */
async function startProcesses(cleanup, source, target, directory: string, program?: string) {
  const start = (words: string[], configs: string[]) =>
    cleanup.use(
      spawnSluice(
        [...words, '--listen', '127.0.0.1:0', ...configs.flatMap((one) => ['--set', one])],
        {},
        program,
      ),
    )
  const fast = ['heartbeat.interval.ms=100', 'offset.flush.interval.ms=200']
  const from = source.bootstrap.join()
  const worker = start(
    ['connect', 'start', '--bootstrap', from],
    [...fast, `allowed.directories=${directory}`],
  )
  const mirror = start(['mirror', '--from', from, '--to', target.bootstrap.join(), '--topics', 'lines'], fast)
  const [[, address]] = await Promise.all([worker, mirror].map((one) => one.line(/^listening on (.+)/)))
  const stop = async () => {
    for (const { child } of [worker, mirror]) child.kill('SIGTERM')
    for (const { exited } of [worker, mirror]) expect(await exited).toMatchObject({ code: 0 })
  }
  return { ...workerApi(`http://${address}`), stop }
}

/** The upgrades from all releases share the servers. */
async function clearServers({ mysql, postgres, search, s3 }): Promise<void> {
  await mysql.sql('DROP TABLE IF EXISTS by_id, keyed, sluice_topic_keys')
  await postgres.sql('DROP TABLE IF EXISTS by_time, inserted')
  await search.call('DELETE /upgraded,by_time?ignore_unavailable=true')
  for (const key of await s3.list('topics/by_id/')) await s3.remove(key)
}

export async function runUpgrade(servers, commit: string): Promise<void> {
  await using cleanup = new AsyncDisposableStack()
  cleanup.defer(() => clearServers(servers))
  const directory = realpathSync(mkdtempSync(join(tmpdir(), 'sluice-upgrade-')))
  cleanup.defer(() => rmSync(directory, { recursive: true, force: true }))
  const release = join(buildRelease(commit, directory), 'bin/sluice.js')

  const source = cleanup.use(await startCluster({ topics: ['lines'], registry: true }))
  const target = cleanup.use(await startCluster())
  // Release 0.1.0 does not put the default into the schema.
  await servers.mysql.sql("CREATE TABLE by_id (n INT PRIMARY KEY, state VARCHAR(9) NOT NULL DEFAULT 'new')")
  await servers.postgres.sql(
    'CREATE TABLE by_time (n INT PRIMARY KEY, shard INT NOT NULL, at TIMESTAMP NOT NULL)',
  )

  const reader = cleanup.use(new Client({ bootstrap: target.bootstrap }))
  const untilCopied = (rounds: number) =>
    vi.waitFor(
      async () => expectTargets(servers, directory, await readLines(reader), rounds * ROUND_ROWS),
      WAIT,
    )

  await writeRound(servers, directory, 0)
  const old = await startProcesses(cleanup, source, target, directory, release)
  const connectors = connectorsOf(servers, source.registryUrl, directory)
  for (const [name, config] of Object.entries(connectors)) await old.create(name, config)
  await untilCopied(1)

  const current = await startProcesses(cleanup, source, target, directory)
  await writeRound(servers, directory, 1)
  const statuses = async () =>
    Object.values((await current.call('GET /connectors?expand=status')).body).map(({ status }) => status)
  const workersOf = (all) => new Set(all.flatMap(({ tasks }) => tasks.map((task) => task.worker_id)))
  await vi.waitFor(async () => expect(workersOf(await statuses()).size).toBe(2), WAIT)
  await untilCopied(2)

  await writeRound(servers, directory, 2)
  await old.stop()
  await writeRound(servers, directory, 3)
  await untilCopied(ROUNDS)
  await vi.waitFor(async () => {
    const tasks = (await statuses()).flatMap((status) => status.tasks)
    expect(tasks.map(({ state, trace }) => trace ?? state)).toEqual(
      Object.keys(connectors).map(() => 'RUNNING'),
    )
  }, WAIT)

  // Nothing may follow a graceful stop.
  await current.stop()
  await expectTargets(servers, directory, await readLines(reader), ROUNDS * ROUND_ROWS)
}
