/** Where a group starts in the partitions in which it has not committed. */
import { describe, expect, it } from 'vitest'
import { groupRewinds } from '../../../src/coordination/backup/stale-positions.ts'
import { groupChanges } from '../../../src/coordination/explain/group-changes.ts'
import { applyRecord, applyTransactionEnd } from '../../../src/coordination/groups/apply.ts'
import { decideExpireOffsets } from '../../../src/coordination/groups/decide/expire-offsets.ts'
import { fetchOffsets } from '../../../src/coordination/groups/describe/offset-fetch.ts'
import {
  allSubscribedTopics,
  offsetInPlaceOfEnd,
  positionRecord,
  positionsOf,
  withoutStart,
} from '../../../src/coordination/groups/start-offsets.ts'
import { errorCode } from '../../../src/protocol/errors.ts'
import { startOffsetTag } from '../../../src/protocol/extensions/groups/group-tags.ts'
import { idOf } from './consumer/coordinator.ts'
import { KafkajsGroup } from './rejoin/kafkajs-group.ts'

class Reader extends KafkajsGroup {
  constructor(assignment: Record<string, number[]> = { a: [0, 1], b: [2] }, protocol = 'RoundRobinAssigner') {
    super({ t: 3 })
    this.protocol = protocol
    this.stabilize(assignment)
  }

  /** Each partition's committed offset, or else its start offset: in square brackets if it suits every consumer. */
  get positions(): string {
    const positionOf = positionsOf(this.state, 'g', this.context)
    return Array.from({ length: this.context.topics.partitionCount('t') }, (_, partition) => {
      const position = positionOf({ topic: 't', partition })
      if (position.kind === 'committed') return position.offset
      return position.policy === 'any' ? `[${position.offset}]` : `(${offsetInPlaceOfEnd(position)})`
    }).join(' ')
  }

  get missing(): number[] {
    const { topics } = this.context
    const subscribed = allSubscribedTopics(this.state, 'g', topics).flatMap((topic) =>
      Array.from({ length: topics.partitionCount(topic) }, (_, partition) => ({ topic, partition })),
    )
    return withoutStart(this.state, 'g', subscribed, this.context).map(({ partition }) => partition)
  }

  /** `bounds` has each partition's log start offset and end. */
  find(bounds: Record<number, [number, number]>, topicId = idOf('t')): this {
    const starts = Object.entries(bounds).map(([index, [start, end]]) => ({
      topic: 't',
      topicId,
      partition: Number(index),
      logStartOffset: BigInt(start),
      endOffset: BigInt(end),
    }))
    this.execute({ type: 'starts-found', groupId: 'g', starts })
    return this
  }

  commit(offsets: Record<number, number>, type = 'offset-commit'): this {
    const partitions = Object.entries(offsets).map(([index, offset]) => ({
      partitionIndex: Number(index),
      committedOffset: BigInt(offset),
      committedLeaderEpoch: -1,
    }))
    const response = this.send(type, 'a', {
      topics: [{ name: 't', partitions }],
      retentionTimeMs: -1n,
      producerId: 9n,
    })
    expect(response.topics[0].partitions[0].errorCode).toBe(0)
    return this
  }

  lookUpEnd(partition: number): this {
    this.execute({ type: 'end-looked-up', groupId: 'g', partitions: [{ topic: 't', partition }] })
    return this
  }

  readOn(partition: number): this {
    this.execute({ type: 'commitless-read', groupId: 'g', topic: 't', partition })
    return this
  }

  policyOf(partition: number): string {
    return positionsOf(this.state, 'g', this.context)({ topic: 't', partition }).policy
  }

  /** The committed offsets that a client gets. */
  fetched(shown = 'none'): string {
    const topics = [{ name: 't', topicId: '', partitionIndexes: [0, 1, 2, 3] }]
    const body = fetchOffsets(this.state, { groupId: 'g', topics }, false, 5, this.context, shown)
    return body.topics[0].partitions.map(({ committedOffset }) => committedOffset).join(' ')
  }

  /** With a null count, the topic stays deleted. */
  recreate(partitionCount: number | null, { isNoticed = true } = {}): this {
    this.setTopic('t', partitionCount, idOf('successor'))
    if (isNoticed) this.execute({ type: 'topics-deleted', topics: ['t'] })
    return this
  }

  grow(partitionCount: number): this {
    this.setTopic('t', partitionCount)
    return this
  }
}

const started = () => new Reader().find({ 0: [0, 5], 1: [3, 3], 2: [2, 9] })

describe('a start offset', () => {
  it('is the end at the first subscription, and never a commit', () => {
    expect(new Reader().missing).toEqual([0, 1, 2])
    expect(started()).toMatchObject({ positions: '(5) (3) (9)', missing: [] })
    expect(started().lookUpEnd(0).fetched('beginnings')).toBe('-1 -1 -1 -1')
  })

  it('outlasts a later lookup and a move of the coordinator, until the group commits', () => {
    const group = started().find({ 0: [0, 50], 1: [3, 30] })
    group.reload()
    expect(group.commit({ 2: 12 }).positions).toBe('(5) (3) 12')
  })

  it('gives way to the true end in every partition once the group reads on, until its first commit', () => {
    const group = started().grow(4).readOn(0)
    group.reload()
    expect(group.positions).toBe('(-1) (-1) (-1) (-1)')
    expect(group.commit({ 1: 4 }).positions).toBe('(5) 4 (9) [0]')
  })

  it('stays if the group reads on after a commit, or in an open transaction', () => {
    const aborted = started().commit({ 2: 10 }, 'txn-offset-commit').readOn(0)
    aborted.state = applyTransactionEnd(aborted.state, 9n, false)
    const reset = started().commit({ 2: 10 }).readOn(0).commit({ 2: -1 })
    expect([aborted.positions, reset.positions]).toEqual(['(5) (3) (9)', '(5) (3) (-1)'])
  })

  it("records the members' reset policy once", () => {
    const group = started().lookUpEnd(0)
    group.reload()
    const before = group.state
    expect([group.policyOf(0), group.policyOf(1)]).toEqual(['end', 'unknown'])
    expect(group.lookUpEnd(0).state.offsets).toBe(before.offsets)
  })

  it('is a commit for a consumer of another client, if the group has commits and starts at the end', () => {
    const group = started().lookUpEnd(0)
    expect(group.fetched('after-commit-all')).toBe('-1 -1 -1 -1')
    group.commit({ 2: 12 })
    expect([group.fetched('after-commit'), group.fetched('after-commit-all')]).toEqual([
      '-1 -1 12 -1',
      '5 -1 12 -1',
    ])
  })

  it('is no commit either if 0.7.0 has stored it as one', () => {
    const group = new Reader()
    const stored = { offset: 5n, startOffset: 5n, topicId: idOf('t'), partitionCount: 3 }
    const record = positionRecord('g', { topic: 't', partition: 0 }, stored, 0)
    group.state = applyRecord(group.state, record, { offset: 99n, producerId: -1n })
    expect([group.positions, group.fetched('beginnings')]).toEqual(['(5) (-1) (-1)', '-1 -1 -1 -1'])
  })

  it('ends with a reset: the next assignment finds the end again, and the beginning needs no lookup', () => {
    const group = started().commit({ 0: -1, 2: -2 })
    expect(group).toMatchObject({ positions: '(-1) (3) (-2)', missing: [0] })
    expect(group.find({ 0: [0, 50], 2: [2, 90] }).positions).toBe('(50) (3) (-2)')
  })

  it('does not override the offset of an open transaction, and outlasts an abort', () => {
    const open = new Reader().commit({ 0: 4 }, 'txn-offset-commit').find({ 0: [0, 5] })
    open.state = applyTransactionEnd(open.state, 9n, true)
    const aborted = started().commit({ 0: 7 }, 'txn-offset-commit')
    aborted.state = applyTransactionEnd(aborted.state, 9n, false)
    expect([open.positions, aborted.positions]).toEqual(['4 (-1) (-1)', '(5) (3) (9)'])
  })

  it('is not stored for a topic that was recreated, or a group that was deleted, during the lookup', () => {
    expect(new Reader().find({ 0: [0, 5] }, idOf('earlier')).state.offsets.size).toBe(0)
    const deleted = new Reader()
    deleted.state = { ...deleted.state, groups: deleted.state.groups.without('g') }
    expect(deleted.find({ 0: [0, 5] }).state.offsets.size).toBe(0)
  })

  it('is needed in every partition of the subscribed topics, whatever is assigned', () => {
    expect(new Reader({ a: [1, 7], b: [] }).missing).toEqual([0, 1, 2])
  })

  it('is neither stored nor used with the group config off, but commits are', () => {
    const [earlier, later] = [started().commit({ 2: 12 }).grow(4), new Reader()]
    for (const group of [earlier, later]) group.setGroupConfig('start.offsets.enable', 'false')
    expect([earlier.positions, later.missing]).toEqual(['(-1) (-1) 12 (-1)', []])
  })

  it('moves back to the end of a restored log', () => {
    const rewinds = [...groupRewinds(started().state, { topicIds: new Map() }, () => 6)]
    expect(
      rewinds.map(({ key, value }) => [key.partition, value.offset, startOffsetTag.read(value)]),
    ).toEqual([[2, -1n, 6n]])
  })
})

describe('an added partition', () => {
  it.each([
    ['start offsets', () => started(), '(5) (3) (9)'],
    ['a commit', () => new Reader().commit({ 1: 4 }), '(-1) 4 (-1)'],
    [
      'the record of a client without start offsets',
      () => new Reader().find({ 1: [-1, -1] }),
      '(-1) (-1) (-1)',
    ],
  ])('starts at its beginning in a group with %s', (_, start, positions) => {
    const group = start().grow(4)
    group.reload()
    expect(group.positions).toBe(`${positions} [0]`)
  })

  it('stays added while the group commits in the other partitions', () => {
    expect(new Reader().commit({ 0: 1 }).grow(5).commit({ 0: 2, 1: 2, 4: 2 }).positions).toBe(
      '2 2 (-1) [0] 2',
    )
  })

  it('gets its log start offset when it is assigned, unless it was reset', () => {
    expect(
      started()
        .grow(5)
        .commit({ 4: -1 })
        .find({ 3: [2, 8], 4: [2, 8] }).positions,
    ).toBe('(5) (3) (9) [2] (8)')
  })

  it('is one that has appeared between the assignment and its start offsets', () => {
    expect(new Reader().grow(4).find({ 0: [0, 5] }).positions).toBe('(5) (-1) (-1) [0]')
  })

  it('shows its beginning as a commit only to a consumer that cannot return there for ever', () => {
    const group = started().grow(4)
    const shown = () => ['none', 'beginnings', 'after-commit'].map((one) => group.fetched(one).split(' ')[3])
    expect(shown()).toEqual(['-1', '0', '-1'])
    group.readOn(0)
    expect(shown()).toEqual(['-1', '-1', '-1'])
    group.commit({ 0: 6 })
    expect(shown()).toEqual(['-1', '0', '0'])
  })

  it('is an ordinary one for a group that begins later', () => {
    const group = new Reader({ a: [0, 1], b: [2, 3] }).grow(4)
    expect(group.find({ 3: [0, 8] }).positions).toBe('(-1) (-1) (-1) (8)')
  })

  it("causes one rebalance at a kafkajs leader's heartbeat, also if the assigner leaves it out", () => {
    const group = new Reader(undefined, 'pinned').find({ 0: [0, 5] })
    expect(group.beat('a')).toBe(0)
    expect(group.grow(4).beat('b')).toBe(0)
    const before = group.state
    expect(group.beat('a')).toBe(errorCode.REBALANCE_IN_PROGRESS)
    const command = { type: 'heartbeat', request: { groupId: 'g', memberId: group.idOf('a') } }
    expect(groupChanges(before, group.state, command)).toMatchObject([{ cause: 'topics-changed' }])

    group.stabilize({ a: [0, 1], b: [2] })
    expect(group.beat('a')).toBe(0)
    expect(group.grow(5).beat('a')).toBe(errorCode.REBALANCE_IN_PROGRESS)
    group.stabilize({ a: [0, 1, 4], b: [2, 3] })
    expect(group.beat('a')).toBe(0)
  })

  it('causes a few more if a stock assigner leaves it out, because its metadata may be stale', () => {
    const group = started().grow(4)
    let count = 0
    for (; group.beat('a') !== 0; count++) group.stabilize({ a: [0, 1], b: [2] })
    expect(count).toBe(4)
  })

  it('is not mistaken for one that the assigner has always left out', () => {
    expect(new Reader({ a: [0], b: [] }, 'pinned').find({ 0: [0, 5] }).beat('a')).toBe(0)
  })

  it('causes no rebalance in a group of another client', () => {
    const group = Object.assign(started(), { needsRejoinHelp: false })
    expect(group.grow(4).beat('a')).toBe(0)
  })
})

describe('a recreated topic', () => {
  const committed = () => started().commit({ 0: 10, 2: 12 })

  it.each([true, false])('starts at its beginning (deletion noticed: %s)', (isNoticed) => {
    const group = committed().recreate(2, { isNoticed })
    group.reload()
    expect([group.positions, group.fetched(), group.fetched('beginnings')]).toEqual([
      '[0] [0]',
      '-1 -1 -1 -1',
      '0 0 -1 -1',
    ])
  })

  it('leaves a group without commits at the true end', () => {
    expect(started().readOn(1).recreate(2).positions).toBe('(-1) (-1)')
  })

  it('makes the members rejoin, and ignores their commits until then', () => {
    const group = committed().recreate(3)
    expect(group.commit({ 0: 11, 1: 4 }).positions).toBe('[0] [0] [0]')
    expect(group.beat('b')).toBe(errorCode.REBALANCE_IN_PROGRESS)
    expect(group.stabilize({ a: [0, 1], b: [2] }).commit({ 1: 4 }).positions).toBe('[0] 4 [0]')
  })

  it('keeps the commits that it already has when the deletion is noticed', () => {
    const group = committed().recreate(3, { isNoticed: false }).commit({ 0: 2 })
    group.execute({ type: 'topics-deleted', topics: ['t'] })
    expect([group.positions, group.beat('a')]).toEqual(['2 [0] [0]', 0])
  })

  it('interrupts no member that keeps its partitions in a rebalance', () => {
    const group = new Reader(undefined, 'cooperative-sticky').commit({ 0: 10 }).recreate(3)
    expect([group.beat('a'), group.commit({ 1: 4 }).positions]).toEqual([0, '[0] 4 [0]'])
  })

  it.each([
    [null, false],
    [3, true],
  ])('is awaited for the retention time of offsets (%s partitions)', (partitionCount, isKept) => {
    const group = committed().recreate(partitionCount)
    const hasRecordAfter = (ms: number): boolean => {
      const context = { ...group.context, nowMs: group.context.nowMs + ms }
      return decideExpireOffsets(group.state, context).records.length === 0
    }
    const { offsetsRetentionMs } = group.context.config
    expect([hasRecordAfter(offsetsRetentionMs - 1), hasRecordAfter(offsetsRetentionMs)]).toEqual([
      true,
      isKept,
    ])
  })
})
