/** The budgets admit what a cluster of 100,000 partitions needs, and refuse what would cost far more. */

import { describe, expect, it } from 'vitest'
import { requestBudget } from '../../../src/broker/requests/request-budgets.ts'
import { compile, encodeToBuffer } from '../../../src/protocol/codec/compile.ts'
import { Reader } from '../../../src/protocol/codec/reader.ts'
import { alterPartitionReassignments } from '../../../src/protocol/messages/alter-partition-reassignments.ts'
import { consumerGroupHeartbeat } from '../../../src/protocol/messages/consumer-group-heartbeat.ts'
import { createTopics } from '../../../src/protocol/messages/create-topics.ts'
import { fetch } from '../../../src/protocol/messages/fetch.ts'
import { metadata } from '../../../src/protocol/messages/metadata.ts'
import { offsetCommit } from '../../../src/protocol/messages/offset-commit.ts'
import { produce } from '../../../src/protocol/messages/produce.ts'
import type { Api } from '../../../src/protocol/schema/message.ts'

const PARTITIONS = 100_000
const name = 't'.repeat(249)
const topicId = 'BBBBBBBBBBBBBBBBBBBBBA'

function decode(api: Api, version: number, body: unknown) {
  const bytes = encodeToBuffer(api.request, version, body as never)
  const decoded = compile(api.request, version).decodeFrom(
    new Reader(bytes, 0, bytes.length, requestBudget(api)),
  )
  return decoded.ok ? 'admitted' : decoded.error.message
}

const times = (count: number, entry: unknown): unknown[] => Array(count).fill(entry)
const offset = { partitionIndex: 0, committedOffset: 1n, committedMetadata: '' }

describe('a request for 100,000 topics with the longest names', () => {
  const _unknownTaggedFields = [10_001, 10_002].map((tag) => ({ tag, data: Buffer.alloc(8) }))
  const followed = {
    partition: 0,
    fetchOffset: 0n,
    partitionMaxBytes: 1,
    highWatermark: 1n,
    _unknownTaggedFields,
  }
  const each = (entry: unknown): unknown[] => times(PARTITIONS, entry)

  it.each([
    ['Metadata', metadata, 9, { topics: each({ name }) }],
    [
      'Produce',
      produce,
      9,
      { acks: 1, timeoutMs: 1, topicData: each({ name, partitionData: [{ index: 0, records: null }] }) },
    ],
    [
      "a follower's Fetch",
      fetch,
      18,
      { maxWaitMs: 1, minBytes: 1, topics: each({ topicId, partitions: [followed] }) },
    ],
    [
      'OffsetCommit',
      offsetCommit,
      8,
      { groupId: name, memberId: '', topics: each({ name, partitions: [offset] }) },
    ],
    [
      'a reassignment',
      alterPartitionReassignments,
      0,
      { topics: each({ name, partitions: [{ partitionIndex: 0, replicas: [1, 2, 3] }] }) },
    ],
  ])('is admitted: %s', (_name, api, version, body) => {
    expect(decode(api, version, body)).toBe('admitted')
  })
})

it('refuses a million topics', () => {
  const topic = { name: 't', numPartitions: 1, replicationFactor: 1, assignments: [], configs: [] }
  expect(decode(metadata, 9, { topics: times(990_000, { name: 't' }) })).toContain('990000 elements')
  expect(decode(createTopics, 7, { topics: times(990_000, topic) })).toContain('990000 elements')
})

it('charges a long group id for each of its partitions', () => {
  const commit = (count: number) => ({
    groupId: 'g'.repeat(30_000),
    memberId: '',
    topics: [{ name, partitions: times(count, offset) }],
  })
  expect(decode(offsetCommit, 8, commit(100))).toBe('admitted')
  expect(decode(offsetCommit, 8, commit(3_000))).toContain('long names')
})

it('admits the longest subscription pattern with any number of owned partitions', () => {
  const heartbeat = {
    groupId: 'g',
    memberId: 'm',
    memberEpoch: 1,
    subscribedTopicRegex: 'a'.repeat(4_096),
    topicPartitions: [{ topicId, partitions: times(PARTITIONS, 0) }],
  }
  expect(decode(consumerGroupHeartbeat, 1, heartbeat)).toBe('admitted')
})
