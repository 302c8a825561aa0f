/** Starts a broker on log directories that Kafka 4.3.1 wrote, after a clean and an unclean shutdown. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { Kafka, logLevel } from 'kafkajs'
import { describe, expect, it, onTestFinished } from 'vitest'
import { executeSync } from '../support/processes.ts'
import { startBroker } from './support/broker-process.ts'
import { RawConnection } from './support/raw-connection.ts'
import { fetchFrom } from './support/raw-requests.ts'
import { RawProducer } from './support/raw-transactions.ts'

const ARCHIVES = resolve(import.meta.dirname, '../golden/log-dirs')

describe.each([
  ['whole-clean', 123, 15],
  ['whole-unclean', 120, 15],
])('the log directory %s', (archive, endOffset, startOffset) => {
  it('serves existing records, accepts appends and lowers unsupported features', async () => {
    const dataDirectory = mkdtempSync(join(tmpdir(), 'sluice-kafka-'))
    executeSync(['tar', 'xzf', join(ARCHIVES, `${archive}.tar.gz`), '-C', dataDirectory])
    const broker = await startBroker({ dataDirectory })
    const kafka = new Kafka({ brokers: [broker.bootstrap], logLevel: logLevel.NOTHING })
    const admin = kafka.admin()
    await admin.connect()
    expect((await admin.listTopics()).sort()).toEqual(expect.arrayContaining(['compact', 'plain', 'txn']))
    const [offsets] = await admin.fetchTopicOffsets('plain')
    expect(offsets).toMatchObject({ low: String(startOffset), high: String(endOffset) })
    const producer = kafka.producer()
    await producer.connect()
    const [sent] = await producer.send({ topic: 'plain', messages: [{ key: 'new', value: 'by us' }] })
    expect(sent?.baseOffset).toBe(String(endOffset))
    const { groups } = await admin.listGroups()
    expect(groups.map(({ groupId }) => groupId)).toContain('classic')
    await Promise.all([producer.disconnect(), admin.disconnect()])
    expect(broker.errors()).not.toContain('Lowered feature')
    expect(await broker.kill('SIGTERM')).toBe(0)
    rmSync(dataDirectory, { recursive: true })
  })

  it('aborts the transaction that Kafka left open, without a request from its producer', async () => {
    const dataDirectory = mkdtempSync(join(tmpdir(), 'sluice-kafka-'))
    executeSync(['tar', 'xzf', join(ARCHIVES, `${archive}.tar.gz`), '-C', dataDirectory])
    const broker = await startBroker({ dataDirectory })
    const raw = await RawConnection.open(broker.port)
    onTestFinished(async () => {
      raw.close()
      await broker.close()
      rmSync(dataDirectory, { recursive: true })
    })
    // It began at offset 33, and its timeout passed an hour after the recording.
    await expect
      .poll(() => fetchFrom(raw, 'txn', { isolationLevel: 1, offset: 33n }), { timeout: 10_000 })
      .toMatchObject({ lastStableOffset: 35n, abortedTransactions: [{ producerId: 7n, firstOffset: 33n }] })
    await expect.poll(() => new RawProducer(raw, 'tx-b').state()).toBe('CompleteAbort')
    expect(await RawProducer.start(raw, 'tx-a')).toMatchObject({ producerId: 6n, producerEpoch: 6 })
  })
})
