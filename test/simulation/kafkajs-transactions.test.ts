/** Runs the same histories with kafkajs and with the simulator's model of it, and compares their requests and results. */
import { connect } from 'node:net'
import kafkajs from 'kafkajs'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { type StartedCluster, startCluster } from '../../src/embedded/testing.ts'
import { nodeNetwork } from '../../src/runtime/node/network/network.ts'
import { createNodeClock } from '../../src/runtime/node/timers/clock.ts'
import { SeededRandom } from '../../src/runtime/seeded-random.ts'
import { REQUEST_TIMEOUT_MS } from '../../src/simulation/workload/kafkajs/connection.ts'
import { KafkajsProducer } from '../../src/simulation/workload/kafkajs/producer.ts'

const TOPIC = 'ledger'
const TRANSACTION_TIMEOUT_MS = 60_000
/** Metadata and ApiVersions are left out, because the model sends fewer of them. */
const APIS = {
  0: 'Produce',
  10: 'FindCoordinator',
  22: 'InitProducerId',
  24: 'AddPartitionsToTxn',
  25: 'AddOffsetsToTxn',
  26: 'EndTxn',
  28: 'TxnOffsetCommit',
}
/** The positions of `magic` and `baseSequence` in a batch that starts with offset 0. */
const BATCH = { magic: 16, baseSequence: 53 }

let cluster: StartedCluster

beforeAll(async () => {
  cluster = await startCluster({ topics: [{ name: TOPIC, partitions: 2 }] })
  // The first lookups create the coordinators' topics, and may be retried.
  await play(stockProducer, 'warm-up', 'begin send offset commit')
})

afterAll(() => cluster.close())

function describeRequest(frame: Buffer): string[] {
  const name = APIS[frame.readInt16BE(4)]
  if (name === undefined) return []
  const request = `${name} v${frame.readInt16BE(6)}`
  if (name !== 'Produce') return [request]

  // The topic is followed by the count of partitions, the index, and the size of the batch.
  const batch = frame.subarray(frame.indexOf(TOPIC) + TOPIC.length + 12)
  expect(batch[BATCH.magic]).toBe(2)
  return [`${request} sequence ${batch.readInt32BE(BATCH.baseSequence)}`]
}

function tapWrites(socket, events: string[]) {
  const write = socket.write.bind(socket)
  socket.write = (frame, ...rest) => {
    events.push(...describeRequest(Buffer.concat([frame].flat())))
    return write(frame, ...rest)
  }
  return socket
}

function stockProducer(transactionalId: string, events: string[]) {
  const producer = new kafkajs.Kafka({
    brokers: cluster.bootstrap,
    logLevel: kafkajs.logLevel.NOTHING,
    retry: { initialRetryTime: 1, retries: 5 },
    socketFactory: ({ host, port, onConnect }) => tapWrites(connect({ host, port }, onConnect), events),
  }).producer({ transactionalId, createPartitioner: kafkajs.Partitioners.DefaultPartitioner })
  let transaction: kafkajs.Transaction
  const send = (partition) => transaction.send({ topic: TOPIC, messages: [{ partition, value: 'v' }] })
  const topics = [{ topic: TOPIC, partitions: [{ partition: 0, offset: '1' }] }]
  return {
    connect: () => producer.connect(),
    begin: async () => {
      transaction = await producer.transaction()
    },
    send: () => send(0),
    sendOther: () => send(1),
    offset: () => transaction.sendOffsets({ consumerGroupId: transactionalId, topics }),
    commit: () => transaction.commit(),
    abort: () => transaction.abort(),
    disconnect: () => producer.disconnect(),
  }
}

function modelProducer(transactionalId: string, events: string[]) {
  const clock = createNodeClock()
  const world = {
    // This shortens the pauses between retries.
    clock: {
      wallMs: () => clock.wallMs(),
      monotonicMs: () => clock.monotonicMs(),
      schedule: (ms, callback) => clock.schedule(ms < REQUEST_TIMEOUT_MS ? ms / 300 : ms, callback),
    },
    network: { connect: async (...address) => tapWrites(await nodeNetwork.connect(...address), events) },
    random: new SeededRandom(1),
  }
  const [host, port] = cluster.bootstrap[0].split(':')
  const producer = new KafkajsProducer(world, {
    clientId: 'model',
    topic: TOPIC,
    bootstrap: [{ host, port: Number(port) }],
    idempotent: false,
    transactions: { transactionalId, transactionTimeoutMs: TRANSACTION_TIMEOUT_MS },
  })
  return {
    connect: () => producer.connect(),
    begin: () => producer.transactions.begin(),
    send: () => producer.send([{ key: 0, label: 'v' }]),
    sendOther: () => producer.send([{ key: 1, label: 'v' }]),
    offset: () => producer.transactions.sendOffset(transactionalId, 1),
    commit: () => producer.transactions.end(true),
    abort: () => producer.transactions.end(false),
    disconnect: () => producer.disconnect(),
  }
}

/** Returns the requests and the result of each call, in order. */
async function play(create, transactionalId: string, calls: string, api?, fault?): Promise<string[]> {
  const events: string[] = []
  const producer = create(transactionalId, events)
  await producer.connect()
  const injected = api && cluster.fail(api, { times: 1, ...fault })
  for (const call of calls.split(' '))
    events.push(
      await producer[call]().then(
        () => `${call} resolves`,
        () => `${call} rejects`,
      ),
    )
  injected?.end()
  await producer.disconnect()
  return events
}

const COMMIT = 'begin send commit'
const ABORT = 'begin send abort begin send commit'
const OFFSET = 'begin offset abort'

it.each([
  [
    'commits, aborts and ends an empty transaction',
    'begin send send sendOther offset commit begin send abort begin commit',
    [],
  ],
  ['retries a lookup', COMMIT, [], 'FindCoordinator', { code: 'COORDINATOR_NOT_AVAILABLE', times: 2 }],
  [
    'gives up a lookup',
    'begin',
    ['begin'],
    'FindCoordinator',
    { code: 'COORDINATOR_NOT_AVAILABLE', times: 20 },
  ],
  [
    'does not retry other errors of a lookup',
    'begin',
    ['begin'],
    'FindCoordinator',
    { code: 'NOT_COORDINATOR' },
  ],
  ['retries InitProducerId', COMMIT, [], 'InitProducerId', { code: 'CONCURRENT_TRANSACTIONS', times: 2 }],
  [
    'initializes again after another error',
    `begin ${COMMIT}`,
    ['begin'],
    'InitProducerId',
    { code: 'REQUEST_TIMED_OUT' },
  ],
  [
    'retries AddPartitionsToTxn with the send',
    COMMIT,
    [],
    'AddPartitionsToTxn',
    { code: 'CONCURRENT_TRANSACTIONS' },
  ],
  [
    'sends no abort if no partition was confirmed',
    ABORT,
    ['send'],
    'AddPartitionsToTxn',
    { code: 'NOT_COORDINATOR', times: 6 },
  ],
  [
    'does not retry when it is fenced',
    ABORT,
    ['send'],
    'AddPartitionsToTxn',
    { code: 'INVALID_PRODUCER_EPOCH' },
  ],
  [
    'retries a stored write with its sequence',
    'begin send send commit',
    [],
    'Produce',
    { code: 'REQUEST_TIMED_OUT', executed: true },
  ],
  [
    "reuses a failed write's sequence after the abort",
    ABORT,
    ['send'],
    'Produce',
    { code: 'NOT_ENOUGH_REPLICAS', times: 6 },
  ],
  [
    'can neither abort nor begin after a failed commit',
    `${COMMIT} abort begin`,
    ['commit', 'abort', 'begin'],
    'EndTxn',
    { code: 'CONCURRENT_TRANSACTIONS' },
  ],
  [
    'does not retry AddOffsetsToTxn',
    OFFSET,
    ['offset'],
    'AddOffsetsToTxn',
    { code: 'CONCURRENT_TRANSACTIONS' },
  ],
  [
    'retries TxnOffsetCommit for an unknown topic',
    OFFSET,
    [],
    'TxnOffsetCommit',
    { code: 'UNKNOWN_TOPIC_OR_PARTITION' },
  ],
  ['does not follow a group coordinator', OFFSET, ['offset'], 'TxnOffsetCommit', { code: 'NOT_COORDINATOR' }],
])('the model, like kafkajs, %s', async (name, calls, rejected, api, fault) => {
  const stock = await play(stockProducer, `stock ${name}`, calls, api, fault)
  const model = await play(modelProducer, `model ${name}`, calls, api, fault)

  expect(model).toEqual(stock)
  expect(stock.filter((event) => event.endsWith('rejects'))).toEqual(
    rejected.map((call) => `${call} rejects`),
  )
})
