/**
 * The cost of backups to a broker, the rate of a restore, and the memory of both at two sizes. It needs the connectors' servers.
 *
 *   node bench/backup.ts [--megabytes 150] [--seconds 15] [cost] [size]
 */
import { execFile } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs, promisify } from 'node:util'
import { createNodeClock } from '../src/runtime/node/clock.ts'
import { nodeObjectStores } from '../src/runtime/node/objects/stores.ts'
import { PROGRAM } from '../test/cluster/support/broker-process.ts'
import { freePort } from '../test/cluster/support/free-port.ts'
import { scrapePort } from '../test/cluster/support/scrape.ts'
import { PASSWORD, startS3 } from '../test/integration/connectors/servers.ts'
import { startBroker } from './servers.ts'

const { values: options, positionals: parts } = parseArgs({
  allowPositionals: true,
  options: { megabytes: { type: 'string', default: '150' }, seconds: { type: 'string', default: '15' } },
})
const ROUNDS = 3
const DOWNLOADS_AT_ONCE = 4

const directory = mkdtempSync(join(tmpdir(), 'sluice-bench-backup-'))
const keyFile = join(directory, 'key')
writeFileSync(keyFile, Buffer.alloc(32, 1).toString('base64'))
Object.assign(process.env, { AWS_ACCESS_KEY_ID: 'test', AWS_SECRET_ACCESS_KEY: PASSWORD })
const s3 = await startS3()

const median = (values: number[]) => values.toSorted((a, b) => a - b)[values.length >> 1]
const run = (...words: string[]) => promisify(execFile)(process.execPath, [PROGRAM, ...words])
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
    return 1024 * Number(/VmRSS:\s+(\d+)/.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))?.[1] ?? 0)
  } catch {
    return 0
  }
}

async function measureCost(isEnabled: boolean, round: number) {
  const metricsPort = await freePort()
  const broker = await startBroker({
    ...settingsFor(`cost-${round}`),
    'backup.enable': String(isEnabled),
    'backup.interval.ms': '5000',
    'observability.listener': `127.0.0.1:${metricsPort}`,
  })
  const bootstrap = ['--bootstrap', `127.0.0.1:${broker.port}`]
  const produce = (seconds: string) =>
    run('perf', 'produce', 'load', '--throughput', '10000', '-d', `${seconds}s`, '-o', 'json', ...bootstrap)
  await run('topic', 'create', 'load', '--partitions', '10', ...bootstrap)
  await produce('3')

  const before = broker.cpuSeconds()
  const { latencyMs } = JSON.parse((await produce(options.seconds)).stdout)
  const cpuSeconds = broker.cpuSeconds() - before
  const metrics = await scrapePort(metricsPort)
  await broker.close()
  const holdMs =
    (1_000 * metrics.get('sluice_backup_hold_seconds_sum')) / metrics.get('sluice_backup_hold_seconds_count')
  return { cpuSeconds, p99Ms: latencyMs.p99, holdMs }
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
    const restoring = run(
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
    )
    const restoreMb = await peakDuring(restoring, () => residentBytesOf(restoring.child.pid))
    const restoreRate = megabytes / ((performance.now() - startMs) / 1_000)
    rmSync(target, { recursive: true })
    rounds.push({ restoreMb, restoreRate, downloadRate: megabytes / (await downloadSeconds(url)) })
  }
  return { megabytes, backupMb, ...mediansOf(rounds) }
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
} finally {
  await s3.close()
  rmSync(directory, { recursive: true })
}
