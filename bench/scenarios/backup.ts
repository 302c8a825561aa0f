/**
 * The cost of backups to a broker, the rate of a restore, the memory of both at two sizes, and what merging adds to the uploads
 * of slowly growing partitions. It needs the connectors' servers.
 *
 *   npm run bench -- backup [--megabytes 100] [--seconds 15] [--store-dir /dev/shm] [cost] [size] [merging]
 */
import assert from 'node:assert/strict'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { Client } from '../../src/client/index.ts'
import { nodeObjectStores } from '../../src/runtime/node/objects/stores.ts'
import { createNodeClock } from '../../src/runtime/node/timers/clock.ts'
import { freePort } from '../../test/cluster/support/free-port.ts'
import { scrapePort } from '../../test/cluster/support/scrape.ts'
import { PASSWORD, startS3 } from '../../test/integration/connectors/servers.ts'
import { memoryKiB } from '../../test/support/process-usage.ts'
import { execute } from '../../test/support/processes.ts'
import { sluiceCommand, spawnSluice } from '../../test/support/sluice.ts'
import { startCountedBroker } from '../support/full-collections.ts'
import { median } from '../support/percentile.ts'
import { startBroker } from '../support/servers.ts'

const { values: options, positionals: parts } = parseArgs({
  allowPositionals: true,
  options: {
    megabytes: { type: 'string', default: '100' },
    seconds: { type: 'string', default: '15' },
    'store-dir': { type: 'string', default: tmpdir() },
  },
})
const ROUNDS = 3
const DOWNLOADS_AT_ONCE = 4

const directory = mkdtempSync(join(tmpdir(), 'sluice-bench-backup-'))
const keyFile = join(directory, 'key')
writeFileSync(keyFile, Buffer.alloc(32, 1).toString('base64'))
Object.assign(process.env, { AWS_ACCESS_KEY_ID: 'test', AWS_SECRET_ACCESS_KEY: PASSWORD })
const s3 = await startS3(mkdtempSync(join(options['store-dir'], 'sluice-s3-')))

const run = (...words: string[]) => execute(sluiceCommand(words))
const settingsFor = (prefix: string) => ({
  'object.store.url': `s3://lake/${prefix}`,
  'object.store.endpoint': s3.url,
  'backup.key.file': keyFile,
})

/** Polls `read` until `work` settles, and returns its highest value in MB. */
async function peakDuring(work: Promise<unknown>, read: () => number) {
  let peak = 0
  const timer = setInterval(() => (peak = Math.max(peak, read())), 50)
  await work.finally(() => clearInterval(timer))
  return Math.round(peak / 1e6)
}

function residentBytesOf(pid: number) {
  try {
    return 1024 * memoryKiB(pid)
  } catch {
    return 0
  }
}

async function measureCost(isEnabled: boolean, round: number) {
  const metricsPort = await freePort()
  const broker = await startCountedBroker({
    ...settingsFor(`cost-${round}`),
    'backup.enable': String(isEnabled),
    'backup.interval.ms': '5000',
    'observability.listener': `127.0.0.1:${metricsPort}`,
  })
  const bootstrap = ['--bootstrap', `127.0.0.1:${broker.port}`]
  const produce = (seconds: string) =>
    run('perf', 'produce', 'load', '--throughput', '10000', '-d', `${seconds}s`, '-o', 'json', ...bootstrap)
  await run('topic', 'create', 'load', '--partitions', '10', ...bootstrap)
  await produce('6')

  const before = broker.cpuSeconds()
  const collectionsBefore = broker.fullCollections()
  const { latencyMs } = JSON.parse(await produce(options.seconds))
  const cpuSeconds = broker.cpuSeconds() - before
  const fullCollections = broker.fullCollections() - collectionsBefore
  const metrics = await scrapePort(metricsPort)
  await broker.close()
  const holdMs =
    (1_000 * metrics.get('sluice_backup_hold_seconds_sum')) / metrics.get('sluice_backup_hold_seconds_count')
  return { cpuSeconds, p99Ms: latencyMs.p99, fullCollections, holdMs }
}

async function downloadSeconds(url: string) {
  const store = nodeObjectStores(createNodeClock()).open({ url, endpoint: s3.url })
  const keys = await store.list('backups/data/')
  const startMs = performance.now()
  const drain = async () => {
    while (keys.length > 0) await store.get(keys.pop())
  }
  await Promise.all(Array.from({ length: DOWNLOADS_AT_ONCE }, drain))
  return (performance.now() - startMs) / 1_000
}

async function measureSize(megabytes: number) {
  const settings = settingsFor(`size-${megabytes}`)
  const broker = await startBroker(settings)
  const bootstrap = ['--bootstrap', `127.0.0.1:${broker.port}`]
  await run('topic', 'create', 'load', '--partitions', '10', ...bootstrap)
  await run('perf', 'produce', 'load', '-n', String(megabytes * 1_000), ...bootstrap)
  await run('config', 'alter', '', '--type', 'broker', '--set', 'backup.enable=true', ...bootstrap)
  const backupMb = await peakDuring(run('backup', 'create', ...bootstrap), broker.residentBytes)
  await broker.close()

  const url = settings['object.store.url']
  const target = join(directory, 'restored')
  const rounds = []
  for (let round = 0; round < ROUNDS; round++) {
    const startMs = performance.now()
    const restoring = spawnSluice([
      'restore',
      '--from',
      url,
      '--endpoint',
      s3.url,
      '--key-file',
      keyFile,
      '--data-dir',
      target,
      '--execute',
    ])
    const restored = restoring.exited.then(({ code, output }) => assert.equal(code, 0, output))
    const restoreMb = await peakDuring(restored, () => residentBytesOf(restoring.child.pid))
    const restoreRate = megabytes / ((performance.now() - startMs) / 1_000)
    rmSync(target, { recursive: true })
    const downloadRate = megabytes / (await downloadSeconds(url))
    rounds.push({ restoreMb, restoreRate, downloadRate, share: restoreRate / downloadRate })
  }
  return { megabytes, backupMb, ...mediansOf(rounds) }
}

/** Each of 200 partitions gets 4 kB between two points. Every point is retained, so all uploads stay stored. */
async function measureMerging() {
  const metricsPort = await freePort()
  const broker = await startBroker({
    ...settingsFor('merging'),
    'backup.enable': 'true',
    'observability.listener': `127.0.0.1:${metricsPort}`,
  })
  const bootstrap = `127.0.0.1:${broker.port}`
  const partitions = Array.from({ length: 200 }, (_, partition) => partition)
  const value = Buffer.alloc(4_000)
  const rows = []
  try {
    await using client = new Client({ bootstrap: [bootstrap] })
    const producer = client.producer()
    await client.admin.createTopics([{ name: 'slow', partitions: partitions.length }])
    for (let points = 1; points <= 96; points++) {
      await Promise.all(partitions.map((partition) => producer.send('slow', { partition, value })))
      await run('backup', 'create', '--bootstrap', bootstrap)
      if (points % 48 !== 0) continue
      const producedMb = (points * partitions.length * value.length) / 1e6
      const uploadedMb = (await scrapePort(metricsPort)).get('sluice_backup_uploaded_bytes_total') / 1e6
      rows.push(mediansOf([{ points, producedMb, uploadedMb, factor: uploadedMb / producedMb }]))
    }
  } finally {
    await broker.close()
  }
  return rows
}

function mediansOf(rounds) {
  const names = Object.keys(rounds[0])
  return Object.fromEntries(
    names.map((name) => [name, Number(median(rounds.map((one) => one[name])).toFixed(2))]),
  )
}

try {
  if (parts.length === 0 || parts.includes('cost')) {
    const rounds = { off: [], on: [] }
    for (let round = 0; round < ROUNDS; round++)
      for (const name of ['off', 'on']) rounds[name].push(await measureCost(name === 'on', round))
    console.table({ off: mediansOf(rounds.off), on: mediansOf(rounds.on) })
  }
  if (parts.length === 0 || parts.includes('size'))
    console.table([
      await measureSize(Number(options.megabytes)),
      await measureSize(10 * Number(options.megabytes)),
    ])
  if (parts.length === 0 || parts.includes('merging')) console.table(await measureMerging())
} finally {
  await s3.close()
  rmSync(directory, { recursive: true })
}
