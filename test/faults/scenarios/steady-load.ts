/**
 * Puts three real nodes under steady acks=all load, and fails on any ISR shrink or new quorum epoch in `/metrics`.
 *
 *   npm run faults -- steady-load --minutes 10 [--saturate]
 *
 * With `--saturate`, the writers send large batches without a pause, so that the nodes take all the CPU they can get.
 */

import { Producer } from '../../../src/client/producer/producer.ts'
import { createTopic } from '../../client/admin-calls.ts'
import { BrokerCluster } from '../../cluster/support/broker-cluster.ts'
import { freePort } from '../../cluster/support/free-port.ts'
import { conclude, numberArgument, pause } from '../support/script.ts'
import { connectTo } from '../support/test-client.ts'

const TOPIC = 'steady'
const PARTITIONS = 12
/** Each partition's writer pauses this long between records. */
const SEND_INTERVAL_MS = 20
const SATURATING_BATCH_RECORDS = 64
/** Bounds the disk space of a saturating run. */
const RETENTION = { 'retention.bytes': String(32 * 2 ** 20), 'segment.bytes': String(16 * 2 ** 20) }
const SCRAPE_INTERVAL_MS = 5_000
const METRICS = ['kafka_server_replicamanager_isrshrinks_total', 'kafka_server_raftmetrics_current_epoch']

/** The values of `METRICS` on every node, keyed by metric and node. */
async function scrape(ports: readonly number[]): Promise<Map<string, number>> {
  const values = new Map<string, number>()
  for (const [index, port] of ports.entries()) {
    const lines = (await (await fetch(`http://127.0.0.1:${port}/metrics`)).text()).split('\n')
    for (const name of METRICS) {
      const line = lines.find((candidate) => candidate.startsWith(`${name} `))
      if (line === undefined) throw new Error(`node ${index + 1} does not export ${name}`)
      values.set(`${name} of node ${index + 1}`, Number(line.slice(name.length)))
    }
  }
  return values
}

const durationMs = numberArgument('minutes', 10) * 60_000
const saturates = process.argv.includes('--saturate')
const ports = [await freePort(), await freePort(), await freePort()]
const cluster = await BrokerCluster.start({
  settings: { 'log.retention.check.interval.ms': '2000' },
  settingsOf: (node) => ({ 'observability.listener': `127.0.0.1:${ports[node - 1]}` }),
})
const client = connectTo(cluster.bootstrap, 60_000)
const violations: string[] = []
let acknowledged = 0
try {
  await createTopic(client, { name: TOPIC, partitions: PARTITIONS, replicationFactor: 3, configs: RETENTION })
  const producer = new Producer(client)
  const value = Buffer.alloc(1_024, 'x')
  let previous = await scrape(ports)
  const startMs = performance.now()
  const isRunning = (): boolean => performance.now() - startMs < durationMs
  const write = async (partition: number): Promise<void> => {
    const records = Array(saturates ? SATURATING_BATCH_RECORDS : 1).fill({ partition, value })
    while (isRunning()) {
      await producer.send(TOPIC, records)
      acknowledged += records.length
      if (!saturates) await pause(SEND_INTERVAL_MS)
    }
  }
  const watch = async (): Promise<void> => {
    do {
      await pause(SCRAPE_INTERVAL_MS)
      const current = await scrape(ports)
      const seconds = Math.round((performance.now() - startMs) / 1_000)
      for (const [name, now] of current)
        if (now !== previous.get(name))
          violations.push(`after ${seconds} s, ${name} went from ${previous.get(name)} to ${now}`)
      previous = current
    } while (isRunning())
  }
  await Promise.all([watch(), ...Array.from({ length: PARTITIONS }, (_, partition) => write(partition))])
} finally {
  await client.close()
  await cluster.close()
}
conclude(violations, `${acknowledged} records acknowledged, no ISR shrink and no election`)
