/** `sluice group skip` takes only the record at which a handler of batches fails, with stock kafkajs. */
import { CompressionTypes } from 'kafkajs'
import { afterAll, beforeAll, it } from 'vitest'
import { startCluster } from '../../../src/embedded/testing.ts'
import { tryExecute } from '../../support/processes.ts'
import { PROGRAM } from '../../support/sluice.ts'
import { SHORT_WAITS, stockKafka } from '../../support/stock-consumer.ts'

const SOON = { timeout: 60_000, interval: 200 }
const VALUES = Array.from({ length: 60 }, (_, index) => `v${index}`)

let cluster: Awaited<ReturnType<typeof startCluster>>
beforeAll(async () => {
  cluster = await startCluster({ nodes: 3 })
}, 60_000)
afterAll(() => cluster.close())

it.concurrent.for([
  { name: 'plain', compression: CompressionTypes.None, flags: [] },
  { name: 'gzip', compression: CompressionTypes.GZIP, flags: ['--offset', '37'] },
])(
  'handles the other records of a $name batch',
  { timeout: 180_000 },
  async ({ name, compression, flags }, { expect, onTestFinished }) => {
    const sluice = (...words: string[]) =>
      tryExecute([process.execPath, PROGRAM, ...words, '--bootstrap', cluster.bootstrap.join()])
    const kafka = stockKafka(cluster.bootstrap)
    const producer = kafka.producer()
    const consumer = kafka.consumer({
      groupId: name,
      ...SHORT_WAITS,
      retry: { retries: 100, maxRetryTime: 300 },
    })
    onTestFinished(() => Promise.all([producer.disconnect(), consumer.disconnect()]))
    await producer.connect()
    await producer.send({ topic: name, compression, messages: VALUES.map((value) => ({ value })) })

    const handled: string[] = []
    await consumer.subscribe({ topic: name, fromBeginning: true })
    await consumer.run({
      async eachBatch({ batch }) {
        const values = batch.messages.map(({ value }) => String(value))
        if (values.includes('v37')) throw new Error('no such customer')
        handled.push(...values)
      },
    })

    await expect
      .poll(async () => (await sluice('group', 'skip', name, '--dry-run')).stderr, SOON)
      .toContain('one of the offsets 0 to 59')
    expect(handled).toEqual([])
    expect((await sluice('group', 'skip', name, ...flags, '--execute')).stdout).toBe(
      `Skipped 1 record of ${name}-0, up to offset 37\n`,
    )
    await expect.poll(() => handled, SOON).toEqual(VALUES.toSpliced(37, 1))
    expect((await sluice('consume', `dlq.${name}`)).stdout).toBe('v37\n')
  },
)
