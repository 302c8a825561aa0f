/** Sluice's tagged fields in controller requests survive encoding, and are absent from Kafka's requests. */
import { describe, expect, it } from 'vitest'
import {
  readLostReplicas,
  readRelaxedFlush,
  writeLostReplicas,
  writeRelaxedFlush,
} from '../../../src/broker/controller/commands/broker-tags.ts'
import { compile, encodeToBuffer } from '../../../src/protocol/codec/compile.ts'
import { alterPartition } from '../../../src/protocol/messages/alter-partition.ts'
import { brokerRegistration } from '../../../src/protocol/messages/broker-registration.ts'
import { ZERO_UUID } from '../../../src/protocol/uuid.ts'

describe('AlterPartition', () => {
  it.each([[[]], [[2]], [[2, 1_000_000]]])('lists the replicas that lost committed records: %o', (lost) => {
    const asked = {
      partitionIndex: 0,
      leaderEpoch: 1,
      newIsrWithEpochs: [],
      partitionEpoch: 1,
      _unknownTaggedFields: writeLostReplicas(lost),
    }
    const request = { brokerId: 1, topics: [{ topicId: ZERO_UUID, partitions: [asked] }] }
    const sent = encodeToBuffer(alterPartition.request, 3, request)
    const received = compile(alterPartition.request, 3).decode(sent)
    if (!received.ok) throw new Error(received.error.message)
    expect(readLostReplicas(received.value.topics[0]?.partitions[0]?._unknownTaggedFields)).toEqual(lost)
  })
})

describe('BrokerRegistration', () => {
  it.each([
    [{}, false],
    [{ 'log.flush.interval.messages': '1000' }, true],
    [{ 'log.flush.scheduler.interval.ms': '1000' }, false],
    [{ 'min.insync.replicas': '2' }, false],
  ])('reports whether the static config relaxes flushing: %o', (file, relaxed) => {
    const statics = new Map(Object.entries<string>(file))
    const request = {
      brokerId: 1,
      clusterId: 'c',
      incarnationId: ZERO_UUID,
      listeners: [],
      features: [],
      rack: null,
      _unknownTaggedFields: writeRelaxedFlush(statics),
    }
    const sent = encodeToBuffer(brokerRegistration.request, 4, request)
    const received = compile(brokerRegistration.request, 4).decode(sent)
    if (!received.ok) throw new Error(received.error.message)
    expect(readRelaxedFlush(received.value._unknownTaggedFields)).toBe(relaxed)
  })
})
