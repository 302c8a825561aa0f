/** A decision's records are split into batches that the log accepts, however many there are. */
import { describe, expect, it } from 'vitest'
import { groupStateMachine } from '../../../../src/broker/coordinators/groups/group-state-machine.ts'
import { buildBatches } from '../../../../src/broker/coordinators/runtime/record-batches.ts'
import { newGroup } from '../../../../src/coordination/groups/classic-group.ts'
import { decideDeleteGroups } from '../../../../src/coordination/groups/decide/delete-groups.ts'
import { decideExpireOffsets } from '../../../../src/coordination/groups/decide/expire-offsets.ts'
import { decideOffsetCommit } from '../../../../src/coordination/groups/decide/offset-commit.ts'
import type { GroupRecord } from '../../../../src/coordination/groups/record.ts'
import {
  emptyGroups,
  type GroupOffsets,
  type GroupsState,
} from '../../../../src/coordination/groups/state.ts'
import { offsetTombstone } from '../../../../src/coordination/groups/tombstones.ts'
import { OrderedMap } from '../../../../src/coordination/ordered-map.ts'
import { errorCode } from '../../../../src/protocol/errors.ts'
import { batchSizeBytes, isCrcValid, recordCount } from '../../../../src/protocol/records/batch.ts'
import { StoryHost } from '../../../coordination/groups/story-host.ts'

const OFFSETS = 200_000

/** A group with more offsets than fit into one batch or one argument list. */
function largeGroup(): GroupsState {
  const committed = {
    offset: 1n,
    leaderEpoch: -1,
    metadata: '',
    commitTimestampMs: 0,
    expireTimestampMs: -1,
    topicId: 'AAAAAAAAAAAAAAAAAAAAAA',
    logOffset: 0n,
  }
  const partitions = OrderedMap.of(
    Array.from({ length: OFFSETS }, (_, partition) => [partition, committed] as const),
  )
  const offsets: GroupOffsets = OrderedMap.of([['orders', partitions]])
  return {
    ...emptyGroups,
    groups: OrderedMap.of([['g', newGroup('g')]]),
    offsets: OrderedMap.of([['g', offsets]]),
  }
}

function sizesOf(batches: Buffer): { sizes: number[]; records: number } {
  const sizes: number[] = []
  let records = 0
  for (let at = 0; at < batches.length; at += batchSizeBytes(batches, at)) {
    expect(isCrcValid(batches, at)).toBe(true)
    sizes.push(batchSizeBytes(batches, at))
    records += recordCount(batches, at)
  }
  return { sizes, records }
}

const { encode } = groupStateMachine(() => expect.unreachable())

function groupBatches(records: readonly GroupRecord[], nowMs: number, batchBytesMax: number): Buffer {
  return buildBatches(records.map(encode), nowMs, batchBytesMax)
}

describe('a group with more offsets than one batch holds', () => {
  const { context } = new StoryHost({ decided() {}, replied() {}, timerFired() {}, lost() {} })

  it('is deleted completely', () => {
    const command = { type: 'delete-groups', token: 1, apiVersion: 2, groupIds: ['g'] } as const
    const { records } = decideDeleteGroups(largeGroup(), command)
    const { sizes, records: count } = sizesOf(groupBatches(records, 0, 1_048_588))
    expect(count).toBe(OFFSETS + 1)
    expect(sizes.length).toBeGreaterThan(1)
    expect(Math.max(...sizes)).toBeLessThanOrEqual(1_048_588)
  })

  it('cannot grow if its id is very long, or deleting it would write gigabytes', () => {
    const groupId = 'g'.repeat(30_000)
    const state = { ...emptyGroups, offsets: OrderedMap.of([[groupId, largeGroup().offsets.get('g')]]) }
    const topics = [{ name: 'orders', partitions: [{ partitionIndex: 0, committedOffset: 1n }] }]
    const request = { groupId, generationIdOrMemberEpoch: -1, topics }
    const known = { ...context, topics: { ...context.topics, hasPartition: () => true } }
    expect(decideOffsetCommit(state, { token: 1, apiVersion: 8, request }, known)).toMatchObject({
      records: [],
      replies: [
        { body: { topics: [{ partitions: [{ errorCode: errorCode.INVALID_COMMIT_OFFSET_SIZE }] }] } },
      ],
    })
  })

  it('expires all its offsets together', () => {
    const { records } = decideExpireOffsets(largeGroup(), { ...context, nowMs: 1e15 })
    const { sizes, records: count } = sizesOf(groupBatches(records, 0, 1_048_588))
    expect(count).toBe(OFFSETS + 1)
    expect(Math.max(...sizes)).toBeLessThanOrEqual(1_048_588)
  })
})

describe('the batches of a decision', () => {
  const records: GroupRecord[] = Array.from({ length: 40 }, (_, index) =>
    offsetTombstone('g', 'orders', index),
  )

  it('are a single batch if the records fit', () => {
    expect(sizesOf(groupBatches(records, 7, 1_048_588)).sizes).toHaveLength(1)
  })

  it('hold one record each if the limit is smaller than a record', () => {
    expect(sizesOf(groupBatches(records, 7, 1)).sizes).toHaveLength(40)
  })

  it.each([100, 200, 500, 1_000])('stay within %i bytes', (bound) => {
    const { sizes, records: count } = sizesOf(groupBatches(records, 7, bound))
    expect(count).toBe(40)
    expect(Math.max(...sizes)).toBeLessThanOrEqual(Math.max(bound, 100))
  })
})
