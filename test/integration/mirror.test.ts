/** Follows docs/start/migration.md: a live kafkajs application moves from Apache Kafka to Sluice, and the mirror is killed on the way. */
import { setTimeout as sleep } from 'node:timers/promises'
import { Kafka, logLevel, Partitioners } from 'kafkajs'
import { expect, it, onTestFinished } from 'vitest'
import { Client } from '../../src/client/index.ts'
import { startCluster } from '../../src/embedded/testing.ts'
import { spawnSluice } from '../support/sluice.ts'
import { eventually } from '../support/wait.ts'
import { startKafka } from './client-kafka.ts'

const PARTITIONS = [0, 1, 2]

/** Writes numbered records in transactions, and aborts every fourth. `sent` has the committed numbers of each partition. */
async function startProducer(kafka: Kafka, sent: number[][]) {
  const producer = kafka.producer({
    transactionalId: 'shop',
    maxInFlightRequests: 1,
    createPartitioner: Partitioners.DefaultPartitioner,
    retry: { initialRetryTime: 50, retries: 20 },
  })
  await producer.connect()
  let isStopping = false
  const running = (async () => {
    for (let round = 1; !isStopping; round++) {
      const isAborted = round % 4 === 0
      const messages = PARTITIONS.flatMap((partition) =>
        Array.from({ length: 20 }, (_, index) => ({
          partition,
          value: String(isAborted ? -1 : sent[partition].length + index),
        })),
      )
      const transaction = await producer.transaction()
      await transaction.send({ topic: 'orders', messages })
      await (isAborted ? transaction.abort() : transaction.commit())
      if (!isAborted) for (const { partition, value } of messages) sent[partition].push(Number(value))
      await sleep(20)
    }
  })()
  return async () => {
    isStopping = true
    await running.finally(() => producer.disconnect())
  }
}

/** Without `fromBeginning`, so that a missing offset would skip records. */
async function startConsumer(kafka: Kafka, received: number[][]) {
  const consumer = kafka.consumer({ groupId: 'billing', maxWaitTimeInMs: 100 })
  await consumer.connect()
  await consumer.subscribe({ topic: 'orders' })
  await consumer.run({
    eachMessage: async ({ partition, message }) => void received[partition].push(Number(message.value)),
  })
  return () => consumer.disconnect()
}

it('moves a live kafkajs group from Kafka to Sluice, and no record is skipped or repeated', async () => {
  const source = await startKafka({ 'group.initial.rebalance.delay.ms': 0 })
  onTestFinished(() => source.close())
  await using target = await startCluster({ configs: { 'group.min.session.timeout.ms': 1_000 } })
  await using client = new Client({ bootstrap: source.bootstrap, retryMs: 60_000 })
  await eventually(() => client.admin.describeCluster().catch(() => false), 90_000)
  await client.admin.createTopics([{ name: 'orders', partitions: PARTITIONS.length }])
  await client.admin.alterGroupOffsets(
    'billing',
    PARTITIONS.map((partition) => ({ topic: 'orders', partition, offset: 0 })),
  )
  const [kafka, sluice] = [source, target].map(
    ({ bootstrap }) => new Kafka({ brokers: bootstrap, logLevel: logLevel.NOTHING }),
  )
  const [sent, received] = [PARTITIONS.map(() => []), PARTITIONS.map(() => [])]
  const receiveMore = async () => {
    const before = received.map(({ length }) => length)
    await eventually(() => received.every(({ length }, partition) => length > before[partition] + 50))
  }
  const clusters = ['--from', source.bootstrap.join(), '--to', target.bootstrap.join()]
  const startMirror = () => {
    const configs = ['session.timeout.ms=2000', 'sync.group.offsets.interval.seconds=1']
    const mirror = spawnSluice([
      'mirror',
      ...clusters,
      '--listen',
      '127.0.0.1:0',
      ...configs.flatMap((one) => ['--set', one]),
    ])
    onTestFinished(() => mirror[Symbol.asyncDispose]())
    return mirror
  }
  const status = async (...words: string[]) => {
    const command = spawnSluice(['mirror', 'status', ...clusters, '--quiet-for', '500ms', ...words])
    const [verdict] = await command.line(/it is .*/)
    return [verdict, (await command.exited).code]
  }
  const copiedCount = async () => {
    await using reader = new Client({ bootstrap: target.bootstrap })
    return (await reader.admin.listOffsets(['orders'], 'latest').catch(() => []))[0]?.offset ?? 0
  }

  let mirror = startMirror()
  let stopProducer = await startProducer(kafka, sent)
  let stopConsumer = await startConsumer(kafka, received)
  await receiveMore()
  await eventually(async () => (await copiedCount()) > 100)
  await mirror[Symbol.asyncDispose]()

  // The group gets ahead of the dead mirror, and stops with records left to read.
  await receiveMore()
  await stopConsumer()
  expect(await status('--group', 'billing')).toEqual(['it is not safe to move billing.', 2])
  mirror = startMirror()
  expect(await status('--group', 'billing', '--wait', '40s')).toEqual(['it is safe to move billing.', 0])
  stopConsumer = await startConsumer(sluice, received)
  await receiveMore()

  await mirror[Symbol.asyncDispose]()
  mirror = startMirror()
  expect(await status()).toEqual(['it is not safe to cut over.', 2])
  await stopProducer()
  expect(await status('--wait', '40s')).toEqual(['it is safe to cut over.', 0])
  stopProducer = await startProducer(sluice, sent)
  mirror.child.kill('SIGTERM')
  expect((await mirror.exited).code).toBe(0)
  await receiveMore()
  await stopProducer()

  await eventually(() => received.every((own, partition) => own.at(-1) === sent[partition].at(-1)))
  await stopConsumer()
  expect(received).toEqual(sent)
}, 180_000)
