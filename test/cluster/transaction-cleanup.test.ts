/** Compaction, retention and metrics of a running broker while transactions are open. */
import { afterAll, beforeAll, expect, test } from 'vitest'
import { errorCode } from '../../src/protocol/errors.ts'
import { CONTROL_BIT } from '../../src/protocol/records/batch.ts'
import { type BrokerProcess, startBroker } from './support/broker-process.ts'
import { freePort } from './support/free-port.ts'
import { unique } from './support/kafkajs-client.ts'
import { RawConnection } from './support/raw-connection.ts'
import { batchesIn, createTopic, fetchFrom } from './support/raw-requests.ts'
import { RawProducer } from './support/raw-transactions.ts'

const WAIT = { timeout: 20_000 }
/** The Produce and EndTxn versions of KIP-890, which need no AddPartitionsToTxn. */
const PRODUCE = 12
const END_TXN = 5

let broker: BrokerProcess
let raw: RawConnection
let metricsUrl: string

beforeAll(async () => {
  const listener = `127.0.0.1:${await freePort()}`
  metricsUrl = `http://${listener}/metrics`
  broker = await startBroker({
    settings: {
      'transaction.state.log.num.partitions': '1',
      'log.cleaner.backoff.ms': '50',
      'log.retention.check.interval.ms': '50',
      'observability.listener': listener,
    },
  })
  raw = await RawConnection.open(broker.port)
})

afterAll(async () => {
  raw.close()
  await broker.close()
})

/** Leaves a transaction with one record open. The pause lets `segment.ms=1` start a segment for it. */
async function begin(topic: string, value: string): Promise<RawProducer> {
  const producer = await RawProducer.start(raw, unique('tx'))
  await new Promise((resolve) => setTimeout(resolve, 5))
  expect(await producer.send(topic, value, 0, PRODUCE)).toBe(0)
  return producer
}

async function end(producer: RawProducer, committed: boolean): Promise<void> {
  expect(await producer.end(committed, END_TXN)).toBe(0)
  await expect.poll(() => producer.state(), WAIT).toBe(committed ? 'CompleteCommit' : 'CompleteAbort')
}

/** Committed or not. A fetch returns one segment at most. */
async function storedValues(topic: string): Promise<string[]> {
  const values: string[] = []
  for (let offset = 0n; ;) {
    const batches = batchesIn((await fetchFrom(raw, topic, { offset })).records)
    if (batches.length === 0) return values
    for (const { header, records } of batches) {
      if ((header.attributes & CONTROL_BIT) === 0)
        values.push(...(records ?? []).map(({ value }) => String(value)))
      offset = header.baseOffset + BigInt(header.lastOffsetDelta + 1)
    }
  }
}

test('compaction stops at an open transaction, and keeps the value that an aborted one overwrote', async () => {
  const topic = unique('compacted')
  const configs = { 'cleanup.policy': 'compact', 'segment.ms': '1', 'min.cleanable.dirty.ratio': '0' }
  await createTopic(raw, topic, 1, configs)
  const values = () => storedValues(topic)
  await end(await begin(topic, 'old'), true)
  await end(await begin(topic, 'kept'), true)
  const open = await begin(topic, 'aborted')
  await end(await begin(topic, 'aborted too'), false)
  await expect.poll(values, WAIT).toEqual(['kept', 'aborted', 'aborted too'])
  await end(open, false)
  await begin(topic, 'active')
  await expect.poll(values, WAIT).toEqual(['kept', 'active'])
})

test('a transaction commits after retention has deleted its start', async () => {
  const topic = unique('retained')
  await createTopic(raw, topic, 1, { 'retention.ms': '1', 'segment.ms': '1' })
  const producer = await begin(topic, 'deleted')
  const fetchNext = () => fetchFrom(raw, topic, { offset: 1n, isolationLevel: 1 })
  await expect.poll(fetchNext, WAIT).toMatchObject({ logStartOffset: 1n, lastStableOffset: 1n })
  await end(producer, true)
  expect(await fetchFrom(raw, topic, { offset: 2n, isolationLevel: 1 })).toMatchObject({
    lastStableOffset: 2n,
  })
})

test('the metrics count a failed verification, and no late transaction', async () => {
  const topic = unique('verified')
  await createTopic(raw, topic)
  await begin(topic, 'open')
  const producer = await RawProducer.start(raw, unique('tx'))
  expect(await producer.send(topic, 'not added', 0, 10)).toBe(errorCode.INVALID_TXN_STATE)
  const lines = (await (await fetch(metricsUrl)).text()).split('\n')
  expect(lines).toContain('kafka_server_addpartitionstotxnmanager_verificationfailurerate_total 1')
  expect(lines).toContain('kafka_server_replicamanager_partitionswithlatetransactionscount 0')
})
