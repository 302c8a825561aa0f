/** What a single request of the matrix cannot show: sessions, side effects, the audit log and a real client. */
import { Kafka, logLevel, Partitioners } from 'kafkajs'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { errorCode } from '../../../../src/protocol/errors.ts'
import { fetch } from '../../../../src/protocol/messages/fetch.ts'
import { listOffsets } from '../../../../src/protocol/messages/list-offsets.ts'
import { metadata } from '../../../../src/protocol/messages/metadata.ts'
import { produce } from '../../../../src/protocol/messages/produce.ts'
import { buildBatch } from '../../../../src/protocol/records/builder.ts'
import type { BrokerProcess } from '../../../cluster/support/broker-process.ts'
import { onCluster, onGroup, onTopic, onTransactionalId, TOPIC, TRANSACTIONAL_ID } from './row.ts'
import { aclOf, Session } from './session.ts'
import { startAuthorizingBroker } from './support.ts'

let broker: BrokerProcess
let admin: Session
let topicId: string
const logIn = (user: string) => Session.logIn(`127.0.0.1:${broker.port}`, user)
beforeAll(async () => {
  broker = await startAuthorizingBroker()
  admin = await logIn('admin')
  topicId = await admin.createTopic(TOPIC)
})
afterAll(async () => {
  admin.wire.close()
  await broker.close()
})

const records = [{ key: null, value: Buffer.from('v'), timestampMs: Date.now() }]
const write = (batches: Buffer, acks = 1) => ({
  acks,
  timeoutMs: 5_000,
  topicData: [{ name: TOPIC, partitionData: [{ index: 0, records: batches }] }],
})
const latest = { topics: [{ name: TOPIC, partitions: [{ partitionIndex: 0, timestamp: -1n }] }] }
const endOffset = async () =>
  (await admin.send(listOffsets, 5, { replicaId: -1, ...latest })).topics[0]?.partitions[0]?.offset ?? -1n
const next = (sessionId: number, sessionEpoch: number, maxWaitMs = 0) => ({
  maxWaitMs,
  minBytes: 1,
  sessionId,
  sessionEpoch,
  topics: [],
})

async function openSession(user: Session): Promise<number> {
  const partitions = [{ partition: 0, fetchOffset: await endOffset(), partitionMaxBytes: 1_000 }]
  return (await user.send(fetch, 13, { ...next(0, 0), topics: [{ topicId, partitions }] })).sessionId
}

it('revokes READ inside a fetch session, even for a fetch that is already waiting', async () => {
  await admin.setAcls([aclOf(onTopic('READ'))])
  using alice = await logIn('alice')
  const waiting = alice.send(fetch, 13, next(await openSession(alice), 1, 10_000))
  await admin.setAcls([])
  await admin.send(produce, 9, write(buildBatch(records)))
  const [partition] = (await waiting).responses[0]?.partitions ?? []
  expect([partition?.errorCode, partition?.records?.length]).toEqual([
    errorCode.TOPIC_AUTHORIZATION_FAILED,
    0,
  ])
})

it('lets no other principal use or close a fetch session', async () => {
  const sessionId = await openSession(admin)
  using bob = await logIn('bob')
  expect((await bob.send(fetch, 13, next(sessionId, 1))).errorCode).toBe(errorCode.FETCH_SESSION_ID_NOT_FOUND)
  await bob.send(fetch, 13, next(sessionId, -1))
  expect(await admin.send(fetch, 13, next(sessionId, 1))).toMatchObject({ errorCode: 0, sessionId })
})

it('closes the connection after a denied write with acks=0, and appends nothing', async () => {
  const before = await endOffset()
  using bob = await logIn('bob')
  await expect(bob.send(produce, 9, write(buildBatch(records), 0))).rejects.toThrow('disconnected')
  expect(await endOffset()).toBe(before)
})

it('authorizes a transactional batch that follows a plain one', async () => {
  await admin.setAcls([aclOf(onTopic('WRITE'))])
  using alice = await logIn('alice')
  const transactional = buildBatch(records, {
    producerId: 1n,
    producerEpoch: 0,
    baseSequence: 0,
    isTransactional: true,
  })
  const request = {
    ...write(Buffer.concat([buildBatch(records), transactional])),
    transactionalId: TRANSACTIONAL_ID,
  }
  const { responses } = await alice.send(produce, 9, request)
  expect(responses[0]?.partitionResponses[0]?.errorCode).toBe(errorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED)
})

it('lets a follower list offsets with CLUSTER_ACTION alone', async () => {
  await admin.setAcls([aclOf(onCluster('CLUSTER_ACTION'))])
  using alice = await logIn('alice')
  const codeFor = async (replicaId: number) =>
    (await alice.send(listOffsets, 5, { replicaId, ...latest })).topics[0]?.partitions[0]?.errorCode
  expect([await codeFor(2), await codeFor(-1)]).toEqual([0, errorCode.TOPIC_AUTHORIZATION_FAILED])
})

it('creates no topic without CREATE, and audits denials but not filtered listings', async () => {
  await admin.createTopic('unlisted')
  await admin.setAcls([aclOf(onTopic('DESCRIBE', '', 'new')), aclOf(onTopic('ALL', '', 'secret-'), 'DENY')])
  using alice = await logIn('alice')
  await alice.send(metadata, 4, { topics: null })
  await alice.send(metadata, 4, {
    topics: [{ name: 'new' }, { name: 'secret-1' }],
    allowAutoTopicCreation: true,
  })
  await expect.poll(broker.errors).toContain('DENY User:alice ALL on Topic:PREFIXED:secret- from *')
  await expect.poll(broker.errors).toContain('Missing ACL: ALLOW User:alice CREATE on Topic:new')
  expect(broker.errors()).not.toContain('Topic:unlisted')
  const { topics } = await admin.send(metadata, 4, { topics: null })
  expect(topics.map(({ name }) => name)).toEqual([TOPIC, 'unlisted'])
})

it('lets kafkajs run a transaction with the rights that the docs list', async () => {
  const group = onGroup('READ')
  await admin.setAcls(
    [onTopic('WRITE'), onTopic('READ'), group, onTransactionalId('WRITE')].map((need) => aclOf(need)),
  )
  const sasl = { mechanism: 'plain', username: 'alice', password: 'alice' } as const
  const kafka = new Kafka({ brokers: [`127.0.0.1:${broker.port}`], sasl, logLevel: logLevel.NOTHING })
  const producer = kafka.producer({
    transactionalId: TRANSACTIONAL_ID,
    idempotent: true,
    createPartitioner: Partitioners.DefaultPartitioner,
  })
  const before = await endOffset()
  await producer.connect()
  const transaction = await producer.transaction()
  await transaction.send({ topic: TOPIC, messages: [{ value: 'v' }] })
  await transaction.sendOffsets({
    consumerGroupId: group.name,
    topics: [{ topic: TOPIC, partitions: [{ partition: 0, offset: '1' }] }],
  })
  await transaction.commit()
  await producer.disconnect()
  // The record and its commit marker.
  await expect.poll(endOffset).toBe(before + 2n)
})
