/** The built broker and its transfer thread. */
import { writeFileSync } from 'node:fs'
import { expect, it, onTestFinished } from 'vitest'
import { startCountedBroker } from '../../../bench/support/full-collections.ts'
import { Client } from '../../../src/client/index.ts'
import { execute } from '../../support/processes.ts'
import { sluiceCommand } from '../../support/sluice.ts'
import { scratchDirectory } from './support/scratch.ts'

const RECORD_COUNT = 400

it('backs up, tiers and serves 200 MB without forcing full collections', async () => {
  const keyFile = `${scratchDirectory()}/key`
  writeFileSync(keyFile, Buffer.alloc(32, 1).toString('base64'))
  const broker = await startCountedBroker({
    'object.store.url': `file://${scratchDirectory()}`,
    'backup.key.file': keyFile,
    'remote.log.storage.system.enable': 'true',
    'remote.log.cache.bytes': '20000000',
  })
  onTestFinished(() => broker.close())
  const bootstrap = `127.0.0.1:${broker.port}`
  await using client = new Client({ bootstrap: [bootstrap] })
  const { admin } = client
  const valueAt = (offset: number) => Buffer.alloc(500_000, `${offset},`)
  await admin.createTopics([{ name: 't', partitions: 1, configs: { 'segment.bytes': '16000000' } }])
  const producer = client.producer()
  for (let offset = 0; offset < RECORD_COUNT; offset++) await producer.send('t', { value: valueAt(offset) })
  const before = broker.fullCollections()

  await admin.alterConfigs([{ type: 'broker', name: '', set: { 'backup.enable': true } }])
  await execute(sluiceCommand(['backup', 'create'], bootstrap))
  await admin.alterConfigs([
    { type: 'topic', name: 't', set: { 'remote.storage.enable': true, 'local.retention.bytes': 1 } },
  ])
  const localBytes = async () =>
    (await admin.describeLogDirs([1]))[0].replicas.find(({ topic }) => topic === 't').sizeBytes
  await expect.poll(localBytes, { timeout: 60_000, interval: 200 }).toBeLessThan(33_000_000)

  const consumer = client.consumer({})
  consumer.assign([{ topic: 't', partition: 0, offset: 0 }])
  for (let offset = 0; offset < RECORD_COUNT;)
    for (const { records } of await consumer.poll({ timeoutMs: 100 }))
      for (const { value } of records) expect(value.equals(valueAt(offset++))).toBe(true)
  // V8 collects a few times by itself after a start. A buffer for each block would cause dozens.
  expect(broker.fullCollections() - before).toBeLessThan(6)
}, 120_000)
