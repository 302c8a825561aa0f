/**
 * Produce latency with and without the background check at its default rate: `npm run bench -- verification [--rounds 3] [--seconds 15]`.
 *
 * One broker gets 1,000 records a second with acks=all. The checked segments are in the page cache, so this measures the cost
 * to the event loop, and not the competition for a disk.
 */
import { randomBytes } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import { Client } from '../../src/client/index.ts'
import { startBroker } from '../../test/cluster/support/broker-process.ts'
import { freePort } from '../../test/cluster/support/free-port.ts'
import { scrapePort } from '../../test/cluster/support/scrape.ts'
import { median, percentile } from '../support/percentile.ts'

const INTERVAL = 'log.verification.interval.ms'
const HISTORY_BATCHES = 4_000

const { values: options } = parseArgs({
  options: { rounds: { type: 'string', default: '3' }, seconds: { type: 'string', default: '15' } },
})
const durationMs = 1_000 * Number(options.seconds)
const metricsPort = await freePort()
const broker = await startBroker({
  port: await freePort(),
  settings: {
    [INTERVAL]: '-1',
    'log.segment.bytes': String(4 * 1024 * 1024),
    'observability.listener': `127.0.0.1:${metricsPort}`,
  },
})
const client = new Client({ bootstrap: broker.bootstrap })
const producer = client.producer({ lingerMs: 0 })

async function fetchCheckedBytes(): Promise<number> {
  return (await scrapePort(metricsPort)).get('sluice_log_verification_bytes_total') ?? 0
}

/** Sends on a schedule, so that a pause of the broker delays every record that falls into it. */
async function produceLatencies(forMs: number): Promise<number[]> {
  const value = randomBytes(200)
  const sends: Promise<number>[] = []
  for (const startMs = performance.now(); sends.length < forMs; await sleep(1)) {
    const sentMs = performance.now()
    while (sends.length < sentMs - startMs)
      sends.push(producer.send('live', { value }).then(() => performance.now() - sentMs))
  }
  return Promise.all(sends)
}

async function measureP99(isChecking: boolean): Promise<number> {
  const idleBytes = await fetchCheckedBytes()
  await client.admin.alterConfigs([
    { type: 'broker', name: '', set: { [INTERVAL]: isChecking ? '1' : '-1' } },
  ])
  do await produceLatencies(500)
  while (isChecking && (await fetchCheckedBytes()) === idleBytes)

  const startBytes = await fetchCheckedBytes()
  const latencies = await produceLatencies(durationMs)
  const rate = ((await fetchCheckedBytes()) - startBytes) / durationMs / 1_000
  const p99Ms = percentile(latencies, 0.99)
  console.log(
    `check at ${rate.toFixed(1)} MB/s: p50 ${median(latencies).toFixed(2)}, p99 ${p99Ms.toFixed(2)} ms`,
  )
  return p99Ms
}

try {
  await client.admin.createTopics(['history', 'live'].map((name) => ({ name, partitions: 1 })))
  const value = randomBytes(16_000)
  for (let count = 0; count < HISTORY_BATCHES; count++) await producer.send('history', { value })
  await produceLatencies(durationMs / 2)

  const on: number[] = []
  const off: number[] = []
  // The order alternates, so that a drift of the machine favours neither side.
  for (let round = 0; round < Number(options.rounds); round++)
    for (const side of round % 2 === 0 ? [off, on] : [on, off]) side.push(await measureP99(side === on))
  console.log(
    `median p99: ${median(off).toFixed(2)} ms without, ${median(on).toFixed(2)} ms with, ×${(median(on) / median(off)).toFixed(2)}`,
  )
} finally {
  await client.close()
  await broker.close()
}
