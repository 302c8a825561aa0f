/** The transaction APIs on one broker, request by request, in both the classic protocol and that of KIP-890. */
import { afterAll, beforeAll, beforeEach, describe, expect, onTestFinished, test } from 'vitest'
import { errorCode } from '../../../src/protocol/errors.ts'
import { deleteRecords } from '../../../src/protocol/messages/delete-records.ts'
import { deleteTopics } from '../../../src/protocol/messages/delete-topics.ts'
import { describeGroups } from '../../../src/protocol/messages/describe-groups.ts'
import { describeProducers } from '../../../src/protocol/messages/describe-producers.ts'
import { findCoordinator } from '../../../src/protocol/messages/find-coordinator.ts'
import { offsetDelete } from '../../../src/protocol/messages/offset-delete.ts'
import { offsetFetch } from '../../../src/protocol/messages/offset-fetch.ts'
import { updateFeatures } from '../../../src/protocol/messages/update-features.ts'
import { writeTxnMarkers } from '../../../src/protocol/messages/write-txn-markers.ts'
import { type BrokerProcess, startBroker } from '../support/broker-process.ts'
import { unique } from '../support/kafkajs-client.ts'
import { RawConnection } from '../support/raw-connection.ts'
import { createTopic, fetchFrom } from '../support/raw-requests.ts'
import { RawProducer } from '../support/raw-transactions.ts'

const { INVALID_PRODUCER_EPOCH, INVALID_TXN_STATE, PRODUCER_FENCED, TRANSACTION_ABORTABLE } = errorCode
const WAIT = { timeout: 10_000 }
const settings = { 'offsets.topic.num.partitions': '1', 'transaction.state.log.num.partitions': '1' }

let broker: BrokerProcess
let raw: RawConnection
let producer: RawProducer
let topic: string
let group: string

beforeAll(async () => {
  broker = await startBroker({ settings })
  raw = await RawConnection.open(broker.port)
})

afterAll(async () => {
  raw.close()
  await broker.close()
})

beforeEach(async () => {
  topic = unique('topic')
  group = unique('group')
  await createTopic(raw, topic)
  producer = await RawProducer.start(raw, unique('tx'))
})

/** The last stable offset and the first offsets of the aborted transactions. */
async function stable(offset = 0n): Promise<[bigint, bigint[] | undefined]> {
  const { lastStableOffset, abortedTransactions } = await fetchFrom(raw, topic, { isolationLevel: 1, offset })
  return [lastStableOffset, abortedTransactions?.map(({ firstOffset }) => firstOffset)]
}

/** The group's offset, or the error code as a number. */
async function committedOffset(requireStable = true): Promise<bigint | number | undefined> {
  const topics = [{ name: topic, partitionIndexes: [0] }]
  const response = await raw.request(offsetFetch, 7, { groupId: group, topics, requireStable })
  const partition = response.topics[0]?.partitions[0]
  return response.errorCode || partition?.errorCode || partition?.committedOffset
}

describe('the classic protocol', () => {
  test('rejects writes before the partition is added and after the transaction has ended', async () => {
    expect(await producer.send(topic, 'early', 0, 10)).toBe(INVALID_TXN_STATE)
    expect(await producer.send(topic, 'early', 0, 11)).toBe(TRANSACTION_ABORTABLE)
    await producer.add(topic)
    expect(await producer.send(topic, 'a', 0)).toBe(0)
    expect(await stable()).toEqual([0n, []])
    await producer.end(false)
    await expect.poll(() => producer.state(), WAIT).toBe('CompleteAbort')
    expect(await producer.send(topic, 'delayed retry', 0)).toBe(TRANSACTION_ABORTABLE)
    expect(await stable()).toEqual([2n, [0n]])
    await producer.add(topic)
    expect(await producer.send(topic, 'next', 1)).toBe(0)
  })

  test('adds no partition if one is invalid', async () => {
    const { OPERATION_NOT_ATTEMPTED, UNKNOWN_TOPIC_OR_PARTITION, TOPIC_AUTHORIZATION_FAILED } = errorCode
    expect(await producer.add(topic, [0, 1])).toEqual([OPERATION_NOT_ATTEMPTED, UNKNOWN_TOPIC_OR_PARTITION])
    expect(await producer.add('__transaction_state')).toEqual([TOPIC_AUTHORIZATION_FAILED])
    expect(await producer.state()).toBe('Empty')
  })

  test('reports fencing with the code of each version', async () => {
    await RawProducer.start(raw, producer.transactionalId)
    const codes = [INVALID_PRODUCER_EPOCH, PRODUCER_FENCED]
    expect([await producer.init(1_000, 3), await producer.init(1_000, 4)]).toEqual(codes)
    expect([...(await producer.add(topic, [0], 1)), ...(await producer.add(topic, [0], 2))]).toEqual(codes)
    expect([await producer.addOffsets(group, 1), await producer.addOffsets(group, 2)]).toEqual(codes)
    expect([await producer.end(true, 1), await producer.end(true, 2)]).toEqual(codes)
    expect(await producer.send(topic, 'a', 0)).toBe(INVALID_PRODUCER_EPOCH)
    expect(await producer.commitOffset(group, topic, 1n)).toBe(INVALID_PRODUCER_EPOCH)
  })
})

describe('the epoch bump', () => {
  test('runs pipelined back-to-back transactions without AddPartitionsToTxn or a retry', async () => {
    for (let index = 0; index < 20; index++) {
      const sent = await Promise.all([0, 1, 2].map((sequence) => producer.send(topic, 'a', sequence, 12)))
      expect([...sent, await producer.end(index !== 1, 5), producer.producerEpoch]).toEqual([
        0,
        0,
        0,
        0,
        index + 1,
      ])
    }
    await expect.poll(() => stable(), WAIT).toEqual([80n, [4n]])
  })

  test('rejects a delayed write, and a first write that skips sequence 0', async () => {
    expect(await producer.send(topic, 'a', 1, 12)).toBe(errorCode.OUT_OF_ORDER_SEQUENCE_NUMBER)
    const delayed = producer.clone()
    await producer.end(false, 5)
    expect(await delayed.send(topic, 'a', 0, 12)).toBe(INVALID_PRODUCER_EPOCH)
  })

  test('accepts a repeated marker, but not once the next transaction is open', async () => {
    const repeat = async (coordinatorEpoch = 0): Promise<number | undefined> => {
      const topics = [{ name: topic, partitionIndexes: [0] }]
      const marker = {
        ...producer.identity,
        transactionResult: true,
        coordinatorEpoch,
        transactionVersion: 2,
        topics,
      }
      const { markers } = await raw.request(writeTxnMarkers, 2, { markers: [marker] })
      return markers[0]?.topics[0]?.partitions[0]?.errorCode
    }
    await producer.send(topic, 'a', 0, 12)
    await producer.end(true, 5)
    expect([await repeat(), await repeat(-1)]).toEqual([0, errorCode.TRANSACTION_COORDINATOR_FENCED])
    await producer.send(topic, 'b', 0, 12)
    expect(await repeat()).toBe(INVALID_PRODUCER_EPOCH)
    const { topics } = await raw.request(describeProducers, 0, {
      topics: [{ name: topic, partitionIndexes: [0] }],
    })
    expect(topics[0]?.partitions[0]?.activeProducers).toMatchObject([
      { producerEpoch: 1, currentTxnStartOffset: 3n },
    ])
  })
})

describe('offsets', () => {
  test('need verification, and stay pending across a crash until the commit', async () => {
    await (await RawProducer.start(raw, unique('tx'))).addOffsets(group)
    await expect.poll(() => producer.commitOffset(group, topic, 5n, 3), WAIT).toBe(INVALID_TXN_STATE)
    expect(await producer.commitOffset(group, topic, 5n, 5)).toBe(0)
    const crashed = broker
    await crashed.kill('SIGKILL')
    const restarted = await startBroker({ settings, dataDirectory: crashed.dataDirectory })
    broker = { ...restarted, close: () => restarted.close().then(crashed.close) }
    raw = await RawConnection.open(broker.port)
    producer.connection = raw
    await expect.poll(() => committedOffset(), WAIT).toBe(errorCode.UNSTABLE_OFFSET_COMMIT)
    expect(await committedOffset(false)).toBe(-1n)
    await expect.poll(() => producer.end(true, 5), WAIT).toBe(0)
    await expect.poll(() => committedOffset(), WAIT).toBe(5n)
  }, 30_000)

  test('stay deleted if they were pending', async () => {
    await producer.addOffsets(group)
    await expect.poll(() => producer.commitOffset(group, topic, 5n), WAIT).toBe(0)
    await producer.end(true)
    await producer.addOffsets(group)
    await producer.commitOffset(group, topic, 6n)
    await raw.request(offsetDelete, 0, {
      groupId: group,
      topics: [{ name: topic, partitions: [{ partitionIndex: 0 }] }],
    })
    await producer.end(true)
    await expect.poll(() => producer.state(), WAIT).toBe('CompleteCommit')
    expect(await committedOffset()).toBe(-1n)
  })
})

test('lists aborted transactions in the order of their first batch in the response, as kafkajs requires', async () => {
  const other = await RawProducer.start(raw, unique('tx'))
  await producer.send(topic, 'a', 0, 12)
  for (const sequence of [0, 1]) await other.send(topic, 'b', sequence, 12)
  await producer.send(topic, 'a', 1, 12)
  await other.end(false, 5)
  await producer.end(false, 5)
  await expect.poll(() => stable(), WAIT).toEqual([6n, [0n, 1n]])
  expect(await stable(2n)).toEqual([6n, [1n, 0n]])
})

test('a transaction completes after its topic was deleted', async () => {
  await producer.send(topic, 'a', 0, 12)
  await raw.request(deleteTopics, 5, { topicNames: [topic], timeoutMs: 5_000 })
  expect(await producer.end(true, 5)).toBe(0)
  await expect.poll(() => producer.state(), WAIT).toBe('CompleteCommit')
})

test('an abort covers the records that DeleteRecords left of the transaction', async () => {
  for (const sequence of [0, 1]) await producer.send(topic, 'a', sequence, 12)
  const topics = [{ name: topic, partitions: [{ partitionIndex: 0, offset: 1n }] }]
  await raw.request(deleteRecords, 2, { topics, timeoutMs: 5_000 })
  expect(await stable(1n)).toEqual([1n, []])
  await producer.end(false, 5)
  await expect.poll(() => stable(1n), WAIT).toEqual([3n, [0n]])
})

test('at transaction.version 0, clients and the log name the upgrade command', async () => {
  const old = await startBroker()
  const connection = await RawConnection.open(old.port)
  onTestFinished(async () => {
    connection.close()
    await old.close()
  })
  const setLevel = (maxVersionLevel: number, upgradeType: number) =>
    connection.request(updateFeatures, 1, {
      featureUpdates: [{ feature: 'transaction.version', maxVersionLevel, upgradeType }],
    })
  await setLevel(0, 2)
  expect(await connection.request(findCoordinator, 3, { keyType: 1, key: 'tx' })).toMatchObject({
    errorCode: errorCode.UNSUPPORTED_VERSION,
    errorMessage: expect.stringContaining('sluice cluster upgrade'),
  })
  expect(await new RawProducer(connection, 'tx').init()).toBe(errorCode.UNSUPPORTED_VERSION)
  await expect.poll(() => old.errors().match(/sluice cluster upgrade/g)).toHaveLength(1)
  await setLevel(2, 1)
  expect((await RawProducer.start(connection, 'tx')).producerEpoch).toBe(0)
})

test('no request failed with an internal error', () => {
  expect(broker.errors()).not.toContain('internal error')
})

describe('cases that the differential test found', () => {
  test('TxnOffsetCommit reports an unknown topic first, and begins no transaction for it', async () => {
    await raw.request(findCoordinator, 3, { key: group })
    // Without AddOffsetsToTxn, version 4 fails once the coordinator has loaded.
    await expect.poll(() => producer.commitOffset(group, topic, 1n, 4), WAIT).toBe(TRANSACTION_ABORTABLE)
    for (const version of [4, 5])
      expect(await producer.commitOffset(group, 'absent', 1n, version)).toBe(
        errorCode.UNKNOWN_TOPIC_OR_PARTITION,
      )
    expect(await producer.state()).toBe('Empty')
  })

  test('a pending offset creates its group', async () => {
    await raw.request(findCoordinator, 3, { key: group })
    await expect.poll(() => producer.commitOffset(group, topic, 1n, 5), WAIT).toBe(0)
    const { groups } = await raw.request(describeGroups, 5, { groups: [group] })
    expect(groups[0]?.groupState).toBe('Empty')
    expect(await producer.end(false, 5)).toBe(0)
  })

  test.each([
    [-1n, 0],
    [7n, -1],
  ])('a marker with producer id %s and epoch %i is not appended', async (producerId, producerEpoch) => {
    const topics = [{ name: topic, partitionIndexes: [0] }]
    const marker = { producerId, producerEpoch, transactionResult: false, coordinatorEpoch: 0, topics }
    const { markers } = await raw.request(writeTxnMarkers, 1, { markers: [marker] })
    expect(markers[0]?.topics[0]?.partitions[0]?.errorCode).toBe(INVALID_PRODUCER_EPOCH)
    expect(await stable()).toEqual([0n, []])
  })
})
