/**
 * Measures the REST Proxy: startup, idle memory, and batched produce beside `sluice/client`. It needs Linux.
 *
 *   npm run bench -- rest
 *
 * Each figure is the median of three. Rates are per CPU second of the proxy, or of this process while it runs the client.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { Client } from 'sluice/client'
import { startBroker } from '../../test/cluster/support/broker-process.ts'
import { spawnService } from '../../test/services/support.ts'
import { cpuSeconds, memoryKiB } from '../../test/support/process-usage.ts'
import { median } from '../support/percentile.ts'

const BATCH_RECORDS = 1_000
const BATCHES_PER_SENDER = 100
const SENDERS = 4
const value = { id: 1, text: 'x'.repeat(80) }

async function recordsPerCpuSecond(pid: number, send: () => Promise<unknown>): Promise<number> {
  const sendAll = async () => {
    for (let batch = 0; batch < BATCHES_PER_SENDER; batch++) await send()
  }
  await sendAll()
  const before = cpuSeconds(pid)
  await Promise.all(Array.from({ length: SENDERS }, sendAll))
  return (SENDERS * BATCHES_PER_SENDER * BATCH_RECORDS) / (cpuSeconds(pid) - before)
}

await using cleanup = new AsyncDisposableStack()
const { bootstrap } = cleanup.adopt(await startBroker(), (broker) => broker.close())
const client = cleanup.use(new Client({ bootstrap }))
await client.admin.createTopics([{ name: 'bench', partitions: 1 }])
const producer = client.producer()
const rounds = []
for (let round = 0; round < 3; round++) {
  const startMs = performance.now()
  await using proxy = await spawnService('rest', [bootstrap])
  const figures = { 'start, ms': performance.now() - startMs }
  await sleep(3_000)
  figures['idle, MiB'] = memoryKiB(proxy.child.pid) / 1_024
  for (const [format, sent] of Object.entries({ json: value, binary: btoa(JSON.stringify(value)) })) {
    const headers = { 'content-type': `application/vnd.kafka.${format}.v2+json` }
    const body = JSON.stringify({ records: Array(BATCH_RECORDS).fill({ value: sent }) })
    figures[`REST, ${format}`] = await recordsPerCpuSecond(proxy.child.pid, async () => {
      const response = await fetch(`${proxy.url}/topics/bench`, { method: 'POST', headers, body })
      const text = await response.text()
      if (!response.ok || text.includes('"offset":null')) throw new Error(text)
    })
  }
  const records = () => Array.from({ length: BATCH_RECORDS }, () => ({ value: JSON.stringify(value) }))
  figures['sluice/client'] = await recordsPerCpuSecond(process.pid, () => producer.send('bench', records()))
  rounds.push(figures)
}
for (const name of Object.keys(rounds[0]))
  console.log(`${name}: ${Math.round(median(rounds.map((figures) => figures[name])))}`)
