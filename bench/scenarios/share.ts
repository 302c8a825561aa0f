/**
 * Acknowledged records per broker CPU second in a share group, and the broker's memory against the backlog.
 *
 *   npm run bench -- share [--seconds 5] [--warm-up 10]
 *   npm run bench -- share --port 9092 --pid 1234 --warm-up 120    measures a Kafka broker on this machine instead
 *
 * The consumers send what Java's consumer sends with implicit acknowledgement, but do not decode the records.
 */
import { randomUUID } from 'node:crypto'
import { parseArgs } from 'node:util'
import { errorName } from '../../src/protocol/errors.ts'
import { shareFetch } from '../../src/protocol/messages/share-fetch.ts'
import { ACCEPT, type Ack, RawQueue } from '../../test/broker/share/raw-queue.ts'
import { batchOf, produceTo } from '../../test/cluster/support/raw-requests.ts'
import { type Measurable, otherBroker, startBroker } from '../support/servers.ts'

const { values: options } = parseArgs({
  options: {
    seconds: { type: 'string', default: '5' },
    'warm-up': { type: 'string', default: '10' },
    port: { type: 'string' },
    pid: { type: 'string' },
  },
})
const VALUE = 'x'.repeat(100)
const BATCH_RECORDS = 100
const BACKLOG = 2_000_000
const RUNS = 3
/** Kafka visits every batch within `maxBytes`, so Java's default is slow on a backlog. The other cases avoid that. */
const CASES = [
  {
    name: '4 consumers, 500 records a fetch',
    consumers: 4,
    maxRecords: 500,
    shareAcquireMode: 0,
    maxBytes: 65_536,
  },
  {
    name: '20 consumers, 10 records a fetch',
    consumers: 20,
    maxRecords: 10,
    shareAcquireMode: 1,
    maxBytes: 24_000,
  },
  {
    name: '1 consumer, 1 record a fetch',
    consumers: 1,
    maxRecords: 1,
    shareAcquireMode: 1,
    maxBytes: 24_000,
  },
  {
    name: "4 consumers, Java's defaults",
    consumers: 4,
    maxRecords: 500,
    shareAcquireMode: 0,
    maxBytes: 52_428_800,
  },
]
type Case = (typeof CASES)[number]

async function fill(queue: RawQueue, count: number): Promise<void> {
  const batch = batchOf(Array(BATCH_RECORDS).fill(VALUE), {}, Date.now())
  const send = async (): Promise<void> => {
    const { errorCode } = await produceTo(queue.admin, queue.name, batch, { acks: 1 })
    if (errorCode !== 0) throw new Error(`Produce failed with ${errorName(errorCode)}`)
  }
  await queue.produce([1])
  for (let sent = 0; sent < count; sent += 50 * BATCH_RECORDS)
    await Promise.all(Array.from({ length: 50 }, send))
}

/** Drains the backlog with a new group, until it is empty or the time is over. Returns the confirmed acceptances. */
async function drain(
  queue: RawQueue,
  { consumers, maxRecords, shareAcquireMode, maxBytes }: Case,
  untilMs: number,
) {
  const groupId = randomUUID()
  await queue.initialize(0, 0, groupId)
  let confirmed = 0
  const consume = async (): Promise<void> => {
    const member = await queue.member()
    let acks: Ack[] = []
    for (let epoch = 0; performance.now() < untilMs && confirmed < BACKLOG * 0.99; epoch++) {
      const { errorCode, responses } = await member.connection.request(shareFetch, 2, {
        ...{ groupId, memberId: member.id, shareSessionEpoch: epoch, maxWaitMs: 500, minBytes: 1 },
        ...{ maxBytes, maxRecords, batchSize: maxRecords, shareAcquireMode },
        ...{ topics: member.topics(acks), forgottenTopicsData: [] },
      })
      const part = responses[0]?.partitions[0]
      const code = errorCode || part?.errorCode || part?.acknowledgeErrorCode
      if (code) throw new Error(`ShareFetch failed with ${errorName(code)}`)
      for (const [first, last] of acks) confirmed += last - first + 1
      acks = (part?.acquiredRecords ?? []).map((one) => [
        Number(one.firstOffset),
        Number(one.lastOffset),
        ACCEPT,
      ])
    }
    member.connection.close()
  }
  await Promise.all(Array.from({ length: consumers }, consume))
  return confirmed
}

async function measure(broker: Measurable, queue: RawQueue, one: Case) {
  const [startMs, cpuBefore] = [performance.now(), broker.cpuSeconds()]
  const untilMs = startMs + Number(options.seconds) * 1_000
  let count = 0
  while (performance.now() < untilMs) count += await drain(queue, one, untilMs)
  const seconds = (performance.now() - startMs) / 1_000
  return { perCpuSecond: count / (broker.cpuSeconds() - cpuBefore), perSecond: count / seconds }
}

const format = (value: number): string => Math.round(value).toLocaleString('en-US')

async function throughput(broker: Measurable): Promise<void> {
  const queue = await RawQueue.create(broker.port)
  await fill(queue, BACKLOG)
  // The JVM's compiler threads would otherwise count as the cost of the first cases.
  const warmMs = performance.now() + Number(options['warm-up']) * 1_000
  for (let run = 0; performance.now() < warmMs; run++) await measure(broker, queue, CASES[run % 3])
  // The first run of each case is discarded.
  for (const one of CASES) {
    const runs = []
    for (let run = 0; run <= RUNS; run++) runs.push(await measure(broker, queue, one))
    const [low, median, high] = runs.slice(1).sort((a, b) => a.perCpuSecond - b.perCpuSecond)
    const range = `${format(low.perCpuSecond)} to ${format(high.perCpuSecond)}`
    console.log(
      `${one.name}: ${format(median.perCpuSecond)} per CPU second (${range}), ${format(median.perSecond)}/s`,
    )
  }
  queue.close()
}

/** Restarts the broker after the fill, so that only consuming counts. */
async function memory(backlog: number): Promise<void> {
  const filled = await startBroker()
  const queue = await RawQueue.create(filled.port)
  await fill(queue, backlog)
  await filled.kill('SIGTERM')
  const broker = await startBroker({}, filled.directory)
  try {
    const resumed = await queue.reconnect(broker.port)
    await measure(broker, resumed, CASES[1])
    console.log(`backlog of ${format(backlog)}: ${format(broker.residentBytes() / 1e6)} MB resident`)
    resumed.close()
  } finally {
    await broker.close()
  }
}

if (options.port !== undefined) await throughput(otherBroker(Number(options.port), Number(options.pid)))
else {
  const broker = await startBroker()
  await throughput(broker).finally(() => broker.close())
  for (const backlog of [500_000, 2_000_000, 8_000_000]) await memory(backlog)
}
