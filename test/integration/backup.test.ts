/** Real nodes back up to a real S3 server, lose every disk, and are restored with the built CLI. */
import { randomBytes } from 'node:crypto'
import { appendFileSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { Kafka, logLevel, Partitioners } from 'kafkajs'
import { afterAll, beforeAll, expect, test, vi } from 'vitest'
import { Client } from '../../src/client/index.ts'
import { nodeObjectStores } from '../../src/runtime/node/objects/stores.ts'
import { createNodeClock } from '../../src/runtime/node/timers/clock.ts'
import { BrokerCluster } from '../cluster/support/broker-cluster.ts'
import { startBroker } from '../cluster/support/broker-process.ts'
import { freePort } from '../cluster/support/free-port.ts'
import { kafkaOf } from '../cluster/support/kafkajs-client.ts'
import { spawnWorker } from '../services/connect/support.ts'
import { EARLIEST, sqlClient } from '../services/sql/api.ts'
import { httpClient, spawnService } from '../services/support.ts'
import { execute } from '../support/processes.ts'
import { sluiceCommand } from '../support/sluice.ts'
import { PASSWORD, startS3 } from './connectors/servers.ts'

const ACCOUNTS = 7
const directory = mkdtempSync(join(tmpdir(), 'sluice-backup-'))
const keyFile = join(directory, 'backup.key')
const keys = { accessKeyId: 'test', secretAccessKey: PASSWORD }
let s3: Awaited<ReturnType<typeof startS3>>

const until = (check) => vi.waitFor(check, { timeout: 120_000, interval: 250 })
const range = (length: number) => Array.from({ length }, (_, index) => index)

beforeAll(async () => {
  writeFileSync(keyFile, `${randomBytes(32).toString('base64')}\n`)
  s3 = await startS3()
}, 200_000)

afterAll(async () => {
  await s3?.close()
  rmSync(directory, { recursive: true })
})

const settingsFor = (prefix: string) => ({
  'object.store.url': `s3://lake/${prefix}`,
  'object.store.endpoint': s3.url,
  'object.store.access.key.id': keys.accessKeyId,
  'object.store.secret.access.key': keys.secretAccessKey,
  'backup.enable': 'true',
  'backup.key.file': keyFile,
  'backup.interval.ms': '1000',
  'offsets.topic.num.partitions': '3',
  'transaction.state.log.num.partitions': '3',
  'log.cleaner.backoff.ms': '500',
})

async function sluice(...words: string[]) {
  const env = { ...process.env, AWS_ACCESS_KEY_ID: 'test', AWS_SECRET_ACCESS_KEY: PASSWORD }
  return JSON.parse(await execute(sluiceCommand([...words, '-o', 'json']), { env }))
}

const restore = (prefix: string, dataDirectory: string) =>
  sluice(
    'restore',
    '--from',
    `s3://lake/${prefix}`,
    '--endpoint',
    s3.url,
    '--key-file',
    keyFile,
    '--data-dir',
    dataDirectory,
    '--execute',
  )

/** The committed records, as text. */
async function read(bootstrap: string, topic: string) {
  await using client = new Client({ bootstrap: bootstrap.split(',') })
  const ends = await client.admin.listOffsets([topic], 'latest', { isolation: 'read_committed' })
  await using consumer = client.consumer({ isolation: 'read_committed' })
  consumer.assign(ends.map(({ partition }) => ({ topic, partition, offset: 0 })))
  const records = []
  while (ends.some((end) => (consumer.position(end) ?? 0) < end.offset))
    for (const batch of await consumer.poll({ timeoutMs: 100 }))
      records.push(...batch.records.map(({ key, value }) => ({ key: String(key), value: String(value) })))
  return records
}

test.each(['s3', 'directory'])(
  'the %s store reads ranges, lists many objects and deletes',
  { timeout: 120_000 },
  async (kind) => {
    const url = kind === 's3' ? "s3://lake/plain/it's" : `file://${directory}`
    const store = nodeObjectStores(createNodeClock()).open({ url, endpoint: s3.url, keys })
    await store.put('a/object', Buffer.from('<Error>\xff', 'latin1'))
    const get = async (key, range?) => (await store.get(key, range))?.toString('latin1') ?? null
    expect(await get('a/object')).toBe('<Error>\xff')
    expect(await get('a/object', { position: 6, sizeBytes: 10 })).toBe('>\xff')
    expect(await get('a/object', { position: 99, sizeBytes: 1 })).toBe('')
    expect(await get('a/missing')).toBeNull()

    // More than one page of a listing.
    const many = range(kind === 's3' ? 1_010 : 10).map((index) => `b/c/${index}`)
    for (let index = 0; index < many.length; index += 10)
      await Promise.all(many.slice(index, index + 10).map((key) => store.put(key, Buffer.from('x'))))
    expect((await store.list('b/')).sort()).toEqual(many.sort())
    for (const _ of range(2)) await store.delete('a/object')
    expect(await store.list('a/')).toEqual([])
  },
)

/** Each request moves 1 between two accounts. The teller books both sides, both balances and its offset in one transaction. */
function startTeller(bootstrap: string) {
  const kafka = kafkaOf({ bootstrap }, 'teller')
  let isStopped = false

  async function work() {
    const producer = kafka.producer({
      transactionalId: 'teller',
      idempotent: true,
      maxInFlightRequests: 1,
      createPartitioner: Partitioners.DefaultPartitioner,
    })
    const consumer = kafka.consumer({
      groupId: 'teller',
      sessionTimeout: 6_000,
      heartbeatInterval: 500,
      maxWaitTimeInMs: 100,
      retry: { retries: 0, restartOnFailure: async () => false },
    })
    let hasFailed = false
    consumer.on(consumer.events.CRASH, () => (hasFailed = true))
    try {
      await producer.connect()
      await (await producer.transaction()).abort().catch(() => {})
      const balances = new Map(
        (await read(bootstrap, 'balances')).map(({ key, value }) => [key, Number(value)]),
      )
      await consumer.subscribe({ topic: 'requests', fromBeginning: true })
      const transfer = async ({ topic, partition, message: { offset } }) => {
        const transaction = await producer.transaction()
        for (const [side, amount] of [-1, 1].entries()) {
          const key = String((Number(offset) * (side + 2)) % ACCOUNTS)
          balances.set(key, (balances.get(key) ?? 0) + amount)
          await transaction.send({
            topic: 'ledger',
            messages: [{ partition: side, key, value: `${offset}:${amount}` }],
          })
          await transaction.send({
            topic: 'balances',
            messages: [{ key, value: String(balances.get(key)) }],
          })
        }
        const topics = [{ topic, partitions: [{ partition, offset: String(Number(offset) + 1) }] }]
        await transaction.sendOffsets({ consumerGroupId: 'teller', topics })
        await transaction.commit()
      }
      await consumer.run({
        autoCommit: false,
        // kafkajs would carry on after some errors, with balances that are ahead of the topic.
        async eachMessage(request) {
          if (!hasFailed && !isStopped) await transfer(request).catch(() => (hasFailed = true))
          // Leaves CPU to the restarts and restores that the test waits for.
          await sleep(20)
        },
      })
      while (!isStopped && !hasFailed) await sleep(100)
    } finally {
      await Promise.allSettled([consumer.disconnect(), producer.disconnect()])
    }
  }

  const running = (async () => {
    while (!isStopped) await work().catch(() => sleep(200))
  })()
  return {
    stop() {
      isStopped = true
      return running
    },
  }
}

/** Returns the number of transfers. */
async function auditBooks(bootstrap: string): Promise<number> {
  const count = await committedCount(bootstrap)
  const ledger = await read(bootstrap, 'ledger')
  expect(ledger.map(({ value }) => value).sort()).toEqual(
    range(count)
      .flatMap((number) => [`${number}:-1`, `${number}:1`])
      .sort(),
  )

  const sums = new Map()
  for (const { key, value } of ledger) sums.set(key, (sums.get(key) ?? 0) + Number(value.split(':')[1]))
  expect(new Map((await read(bootstrap, 'balances')).map(({ key, value }) => [key, Number(value)]))).toEqual(
    sums,
  )
  return count
}

async function committedCount(bootstrap: string): Promise<number> {
  await using client = new Client({ bootstrap: bootstrap.split(',') })
  return (await client.admin.listGroupOffsets('teller'))[0]?.offset ?? 0
}

test('transfers add up after kills, an outage of the bucket and the loss of every disk', {
  timeout: 600_000,
}, async () => {
  const cluster = await BrokerCluster.start({ settings: settingsFor('bank') })
  const { bootstrap } = cluster
  await using cleanup = new AsyncDisposableStack()
  cleanup.defer(() => cluster.close())
  await using client = new Client({ bootstrap: bootstrap.split(',') })
  const compacted = {
    'cleanup.policy': 'compact',
    'segment.ms': '500',
    'delete.retention.ms': '1000',
    'min.cleanable.dirty.ratio': '0.01',
  }
  await client.admin.createTopics([
    { name: 'requests', partitions: 1 },
    { name: 'ledger', partitions: 2 },
    { name: 'balances', partitions: 3, configs: compacted },
  ])
  await client.producer().send(
    'requests',
    range(20_000).map(() => ({ value: 'move' })),
  )

  let teller = startTeller(bootstrap)
  cleanup.defer(() => teller.stop())
  const progress = async () => {
    const before = await until(() => committedCount(bootstrap))
    await until(async () => expect(await committedCount(bootstrap)).toBeGreaterThan(before + 10))
  }
  const killAndRestart = async (node: number) => {
    await cluster.kill(node)
    await progress()
    await cluster.startNode(node)
    await until(() => sluice('cluster', 'health', '--bootstrap', bootstrap))
  }
  await progress()
  await killAndRestart(1)
  await s3.kill()
  await killAndRestart((await client.admin.describeQuorum()).leaderId)
  await until(() =>
    expect(sluice('backup', 'status', '--bootstrap', bootstrap)).rejects.toThrow('exited with 1:'),
  )
  await s3.start()
  await progress()

  const savedCount = await committedCount(bootstrap)
  await sluice('backup', 'create', '--bootstrap', bootstrap)
  await progress()
  await Promise.all([1, 2, 3].map((node) => cluster.kill(node)))
  await teller.stop()
  for (const node of [1, 2, 3]) rmSync(cluster.dataDirectory(node), { recursive: true })

  await restore('bank', cluster.dataDirectory(1))
  await Promise.all([1, 2, 3].map((node) => cluster.startNode(node)))
  expect(await until(() => auditBooks(bootstrap))).toBeGreaterThanOrEqual(savedCount)

  teller = startTeller(bootstrap)
  await progress()
  await teller.stop()
  await until(async () => {
    const [{ partitions }] = await client.admin.describeTopics(['ledger'])
    expect(partitions.map(({ isr }) => isr.length)).toEqual([3, 3])
    await auditBooks(bootstrap)
  })
  await sluice('backup', 'verify', '--bootstrap', bootstrap)
})

test('the registry, a connector, a SQL table and users continue after a restore', {
  timeout: 400_000,
}, async () => {
  const [port, securePort] = [await freePort(), await freePort()]
  const bootstrap = `127.0.0.1:${port}`
  const dataDirectory = join(directory, 'platform')
  const file = join(directory, 'clicks.txt')
  const settings = {
    ...settingsFor('platform'),
    listeners: `PLAINTEXT://${bootstrap},SASL_PLAINTEXT://127.0.0.1:${securePort}`,
    'sasl.enabled.mechanisms': 'SCRAM-SHA-512',
  }
  async function startPlatform(life: number) {
    await using stack = new AsyncDisposableStack()
    const broker = await startBroker({ dataDirectory, settings })
    stack.defer(async () => void (await broker.kill('SIGKILL')))
    const converters = { 'key.converter': 'StringConverter', 'value.converter': 'StringConverter' }
    const workerConfigs = {
      ...converters,
      'allowed.directories': directory,
      'exactly.once.source.support': 'enabled',
    }
    const registry = stack.use(await spawnService('registry', [bootstrap]))
    const worker = stack.use(await spawnWorker([bootstrap], workerConfigs))
    const sql = stack.use(
      await spawnService('sql', [bootstrap], '--set', `ksql.streams.state.dir=${directory}/state-${life}`),
    )
    return Object.assign(stack.move(), {
      registry: httpClient(registry.url),
      worker,
      sql: sqlClient(sql.url),
    })
  }
  const register = async ({ registry }, type: string) =>
    (await registry(`POST /subjects/${type}/versions`, { schema: JSON.stringify(type) })).body.id
  const countsAre = ({ sql }, expected) =>
    until(async () => expect((await sql.rows('SELECT * FROM counts;')).sort()).toEqual(expected))

  {
    await using platform = await startPlatform(1)
    await using client = new Client({ bootstrap: [bootstrap] })
    await client.admin.createTopics([{ name: 'clicks', partitions: 1 }])
    await client.admin.setCredentials([{ user: 'alice', mechanism: 'scram-sha-512', password: 'wonderland' }])
    expect(await register(platform, 'string')).toBe(1)
    writeFileSync(file, 'home\ncart\nhome\n')
    await platform.worker.create('clicks', { 'connector.class': 'FileStreamSource', file, topic: 'clicks' })
    await platform.sql.execute(
      `CREATE STREAM clicks (page STRING) WITH (kafka_topic='clicks', value_format='DELIMITED');
       CREATE TABLE counts WITH (value_format='JSON') AS SELECT page, COUNT(*) FROM clicks GROUP BY page;`,
      EARLIEST,
    )
    await countsAre(platform, [
      ['cart', 1],
      ['home', 2],
    ])
    await sluice('backup', 'create', '--bootstrap', bootstrap)
  }
  rmSync(dataDirectory, { recursive: true })
  await restore('platform', dataDirectory)

  await using platform = await startPlatform(2)
  expect((await platform.registry('GET /schemas/ids/1')).body.schema).toBe('"string"')
  expect(await register(platform, 'int')).toBe(2)
  appendFileSync(file, 'cart\n')
  await countsAre(platform, [
    ['cart', 2],
    ['home', 2],
  ])
  expect((await read(bootstrap, 'clicks')).map(({ value }) => value)).toEqual([
    'home',
    'cart',
    'home',
    'cart',
  ])

  const sasl = { mechanism: 'scram-sha-512', username: 'alice', password: 'wonderland' } as const
  const admin = new Kafka({ brokers: [`127.0.0.1:${securePort}`], sasl, logLevel: logLevel.NOTHING }).admin()
  expect(await admin.listTopics().finally(() => admin.disconnect())).toContain('clicks')
})
