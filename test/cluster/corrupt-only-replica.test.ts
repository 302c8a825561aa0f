/** A real node whose only copy of a batch is corrupt: it shows, the rest stays usable, and one command ends it. */

import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { startConsole } from '../../src/services/console/console.ts'
import { consoleClient } from '../services/console/support.ts'
import { serviceContext } from '../services/support.ts'
import { tryExecute } from '../support/processes.ts'
import { sluiceCommand } from '../support/sluice.ts'
import { BrokerCluster } from './support/broker-cluster.ts'
import { freePort } from './support/free-port.ts'
import { kafkaOf } from './support/kafkajs-client.ts'
import { scrapePort } from './support/scrape.ts'

const WAIT = { timeout: 30_000 }
const FINDING = "Broker 1's replica of orders-0 is corrupt at offset 10"
const SERIES =
  'sluice_log_corrupt_range_info{broker="1",topic="orders",partition="0",first_offset="10",last_offset="10"}'

async function startCorruptNode() {
  const port = await freePort()
  const cluster = await BrokerCluster.start({
    nodes: 1,
    settings: { 'observability.listener': `127.0.0.1:${port}` },
  })
  onTestFinished(() => cluster.close())
  const sluice = async (words) => (await tryExecute(sluiceCommand(words, cluster.bootstrap))).output
  const sent = []
  async function write(count) {
    const producer = kafkaOf(cluster).producer()
    await producer.connect()
    for (let index = 0; index < count; index++) {
      sent.push(`record ${sent.length}`)
      await producer.send({ topic: 'orders', messages: [{ value: sent.at(-1) }] })
    }
    await producer.disconnect()
  }

  await sluice('topic create orders -p 1')
  await write(30)
  await cluster.kill(1, 'SIGTERM')
  const path = join(cluster.dataDirectory(1), 'orders-0', '00000000000000000000.log')
  const bytes = readFileSync(path)
  bytes[bytes.indexOf('record 10')] ^= 1
  writeFileSync(path, bytes)
  await cluster.startNode(1)
  return { cluster, port, sluice, sent, write }
}

async function fetchConsoleTrouble(cluster) {
  const service = await startConsole(
    serviceContext({ clientOptions: () => ({ brokers: [cluster.bootstrap] }) }),
  )
  try {
    const api = await consoleClient(service.url)
    return (await api.get('cluster/trouble')).body
  } finally {
    await service.close()
  }
}

it('names the corrupt offset, also after a restart, and gives up only that', {
  timeout: 120_000,
}, async () => {
  const { cluster, port, sluice, sent, write } = await startCorruptNode()
  await write(1)
  expect(await sluice('partition verify')).toContain('orders-0: broker 1 is corrupt at offset 10')
  await cluster.kill(1, 'SIGTERM')
  await cluster.startNode(1)

  await expect
    .poll(() => sluice('cluster health'), WAIT)
    .toMatch(new RegExp(`^Unhealthy.*${FINDING}. No replica.*discard-corrupt orders 0`, 's'))
  const explanation = await sluice('explain topic orders')
  expect(explanation).toContain(FINDING)
  expect(explanation).not.toContain('retention')
  expect(await fetchConsoleTrouble(cluster)).toContainEqual({
    kind: 'topic',
    name: 'orders',
    severity: 'bad',
    message: expect.stringContaining(FINDING),
  })
  const metrics = await scrapePort(port)
  expect([SERIES, 'sluice_log_corrupt_ranges{state="no-copy"}'].map((name) => metrics.get(name))).toEqual([
    1, 1,
  ])
  for (const path of ['readyz', 'health/serving', 'health/in-sync', 'health/safe-to-restart'])
    expect((await fetch(`http://127.0.0.1:${port}/${path}`)).status).toBe(200)
  await write(1)

  const received = []
  const consumer = kafkaOf(cluster).consumer({ groupId: 'billing', maxWaitTimeInMs: 100 })
  onTestFinished(() => consumer.disconnect())
  await consumer.subscribe({ topic: 'orders', fromBeginning: true })
  await consumer.run({ eachMessage: async ({ message }) => void received.push(String(message.value)) })
  await expect.poll(() => received, WAIT).toEqual(sent.slice(0, 10))

  expect(await sluice('partition discard-corrupt orders 0')).toContain(
    'Broker 1 would lose offset 10 of orders-0',
  )
  expect(cluster.node(1).errors()).not.toContain('DiscardCorrupt')
  const [, keptAt] = /kept the bytes in (.*)/.exec(
    await sluice('partition discard-corrupt orders 0 --execute'),
  )
  expect(readFileSync(keptAt).includes('secord 10')).toBe(true)
  await expect.poll(() => cluster.node(1).errors(), WAIT).toMatch(/DiscardCorrupt.*orders-0 \(offset 10\)/)

  await expect.poll(() => received, WAIT).toEqual(sent.toSpliced(10, 1))
  await expect.poll(() => sluice('cluster health'), WAIT).toMatch(/^Healthy/)
  expect((await scrapePort(port)).has(SERIES)).toBe(false)
})
