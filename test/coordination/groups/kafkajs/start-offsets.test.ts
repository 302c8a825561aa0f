/** The offsets that the coordinator commits for a kafkajs group's empty and added partitions. */
import { describe, expect, it } from 'vitest'
import { groupChanges } from '../../../../src/coordination/explain/group-changes.ts'
import { applyTransactionEnd } from '../../../../src/coordination/groups/apply.ts'
import { errorCode } from '../../../../src/protocol/errors.ts'
import { idOf } from '../consumer/coordinator.ts'
import { KafkajsGroup } from './kafkajs-group.ts'

const OFF = { 'group.start.offsets.enable': 'false' }
const RETENTION_MS = 7 * 24 * 3_600_000

class Reader extends KafkajsGroup {
  partitionCount = 4

  constructor(configs = {}, assignment: Record<string, number[]> = { a: [0, 1], b: [2, 3] }) {
    super({ t: 4 }, configs)
    this.stabilize(assignment)
  }

  get offsets(): Record<number, number> {
    const partitions = [...(this.state.offsets.get('g')?.get('t') ?? [])]
    return Object.fromEntries(partitions.map(([partition, { offset }]) => [partition, Number(offset)]))
  }

  observe(empty: Record<number, number>, topicId = idOf('t')): this {
    const emptyPartitions = new Map(Object.entries(empty).map(([index, at]) => [Number(index), BigInt(at)]))
    const starts = new Map([['t', { topicId, partitionCount: this.partitionCount, emptyPartitions }]])
    this.execute({ type: 'partitions-observed', groupId: 'g', starts })
    return this
  }

  commit(offsets: Record<number, number>, { type = 'offset-commit', ...fields } = {}): this {
    const partitions = Object.entries(offsets).map(([index, offset]) => ({
      partitionIndex: Number(index),
      committedOffset: BigInt(offset),
      committedLeaderEpoch: -1,
    }))
    const topics = [{ name: 't', partitions }]
    const response = this.send(type, 'a', { topics, retentionTimeMs: -1n, producerId: 9n, ...fields })
    expect(response.topics[0].partitions[0].errorCode).toBe(0)
    return this
  }

  grow(partitionCount: number): this {
    this.partitionCount = partitionCount
    this.setTopic('t', partitionCount)
    return this
  }

  /** A rebalance in which member a gets `partitions`, and b none. */
  assign(partitions = Array.from({ length: this.partitionCount }, (_, index) => index)): this {
    if (this.classic.members.has(this.idOf('b'))) this.send('leave-group', 'b')
    return this.stabilize({ a: partitions, b: [] })
  }

  leave(): this {
    for (const name of ['a', 'b']) this.send('leave-group', name)
    return this
  }
}

const OUTSIDER = { memberId: '', generationIdOrMemberEpoch: -1 }

describe('an empty partition', () => {
  it('gets its offset with the first commit, and one with older records gets none', () => {
    const group = new Reader().observe({ 0: 0, 1: 0, 2: 40 })
    group.beat('a')
    expect(group.offsets).toEqual({})
    group.commit({ 0: 5 }).reload()
    expect(group.offsets).toEqual({ 0: 5, 1: 0, 2: 40 })
  })

  it('keeps the offset of the first observation, also if it has records at the next', () => {
    const group = new Reader().observe({ 1: 0, 2: 40 }).observe({ 2: 50, 3: 7 }).commit({ 0: 5 })
    expect(group.offsets).toEqual({ 0: 5, 1: 0, 2: 40, 3: 7 })
  })

  it('gets its offset at once in a group that has committed before', () => {
    expect(new Reader().commit({ 0: 5, 2: 1 }).observe({ 1: 0, 2: 0 }).offsets).toEqual({ 0: 5, 1: 0, 2: 1 })
  })

  it('is forgotten when the group stops without a commit', () => {
    const group = new Reader().observe({ 1: 0 }).leave().observe({ 2: 0 })
    group
      .stabilize({ a: [0, 1, 2, 3] })
      .observe({})
      .commit({ 0: 5 })
    expect(group.offsets).toEqual({ 0: 5 })
  })

  it('is forgotten when its topic is recreated', () => {
    expect(new Reader().observe({ 1: 9 }, idOf('former')).commit({ 0: 5 }).offsets).toEqual({ 0: 5 })
  })

  it('gets none from a reset, and keeps its own reset', () => {
    const group = new Reader().observe({ 1: 0, 2: 0 }).commit({ 1: -1 })
    group.beat('a')
    expect(group.offsets).toEqual({ 1: -1 })
    expect(group.commit({ 0: 0 }).offsets).toEqual({ 0: 0, 1: -1, 2: 0 })
  })

  it('gets its offset in place of a reset from before the observation, but not of a later one', () => {
    const group = new Reader().commit({ 0: -1, 1: -2, 2: -1, 3: -1 }).observe({ 1: 0, 2: 40 })
    group.beat('a')
    expect(group.offsets).toEqual({ 0: -1, 1: -2, 2: -1, 3: -1 })
    expect(group.commit({ 2: -1 }).commit({ 0: 5 }).offsets).toEqual({ 0: 5, 1: 0, 2: -1, 3: -1 })
  })

  it("gets its offset after a transaction's commit, unless another transaction has one for it", () => {
    const group = new Reader().observe({ 1: 0, 2: 0 })
    group.commit({ 0: 5 }, { type: 'txn-offset-commit' })
    group.commit({ 2: 3 }, { type: 'txn-offset-commit', producerId: 10n })
    group.beat('a')
    expect(group.offsets).toEqual({})

    group.state = applyTransactionEnd(group.state, 9n, true)
    expect(group.offsets).toEqual({ 0: 5 })
    group.beat('a')
    group.state = applyTransactionEnd(group.state, 10n, true)
    expect(group.offsets).toEqual({ 0: 5, 1: 0, 2: 3 })
  })
})

describe('a partition that no member is assigned', () => {
  const EMPTY = { 0: 0, 1: 0, 2: 0, 3: 0 }
  const pinned = () => new Reader({}, { a: [0], b: [1] }).observe(EMPTY).commit({ 0: 5 })

  it('gets no offset until it is assigned', () => {
    const group = pinned()
    group.beat('a')
    expect(group.assign([0, 1]).offsets).toEqual({ 0: 5, 1: 0 })
    expect(group.assign([0, 3]).offsets).toEqual({ 0: 5, 1: 0, 3: 0 })
  })

  it('gets none after it was added, or after a move of the coordinator', () => {
    const group = pinned().grow(6).assign([0, 1])
    group.reload()
    expect(group.observe({ ...EMPTY, 4: 0 }).commit({ 0: 6 }).offsets).toEqual({ 0: 6, 1: 0 })
  })

  it('starts at 0 under a later coordinator if it was the last, and had never had a record', () => {
    const group = new Reader({}, { a: [0, 1], b: [2] }).observe({ 3: 0 }).commit({ 0: 5 })
    expect(group.offsets).toEqual({ 0: 5 })
    group.reload()
    expect(group.observe({}).assign().offsets).toEqual({ 0: 5, 3: 0 })
  })

  it('still counts as added after a later partition has got its offset', () => {
    const group = pinned().grow(7).assign([0, 6]).commit({ 0: 6 }).assign([0, 4]).commit({ 6: 1 }).leave()
    group.reload()
    expect(group.assign([2, 5]).offsets).toEqual({ 0: 6, 1: 0, 2: 0, 4: 0, 5: 0, 6: 1 })
  })

  it("gets its offset if its member has left just before the group's first commit", () => {
    const group = new Reader().observe(EMPTY)
    group.send('leave-group', 'b')
    expect(group.commit({ 0: 5 }).offsets).toEqual({ 0: 5, 1: 0, 2: 0, 3: 0 })
  })
})

describe('an added partition', () => {
  it('gets its offset although the latest commit is a seek to the end', () => {
    const group = new Reader().observe({}).commit({ 0: 5 }).commit({ 1: -1 }).grow(5).assign()
    expect(group.offsets).toEqual({ 0: 5, 1: -1, 4: 0 })
  })

  const committed = (configs = {}) => new Reader(configs).observe({}).commit({ 0: 5 })

  it('starts at 0 in a group that has stopped, after a move of the coordinator', () => {
    const group = committed().leave()
    group.reload()
    expect(group.grow(5).grow(7).offsets).toEqual({ 0: 5 })
    group.reload()
    expect(group.assign().offsets).toEqual({ 0: 5, 4: 0, 5: 0, 6: 0 })
  })

  it('starts at 0 in a group that has committed on every partition', () => {
    const group = committed().commit({ 1: 1, 2: 2, 3: 3 }).commit({ 0: 6 }).leave()
    expect(group.grow(5).assign().offsets).toEqual({ 0: 6, 1: 1, 2: 2, 3: 3, 4: 0 })
  })

  it('starts at 0 if the coordinator moves before the rebalance, and it has records by then', () => {
    const group = committed().grow(6)
    group.reload()
    expect(group.observe({}).commit({ 0: 6 }).assign().offsets).toEqual({ 0: 6, 4: 0, 5: 0 })
  })

  it('starts at 0 although an operator has moved another offset while the group was stopped', () => {
    const group = committed().leave().grow(5).commit({ 1: 5 }, OUTSIDER)
    group.join('a')
    expect(group.observe({}).assign().offsets).toEqual({ 0: 5, 1: 5, 4: 0 })
  })

  it('starts at 0 although an operator has moved all offsets', () => {
    const group = committed().leave().grow(5).commit({ 0: 4 }, OUTSIDER)
    group.join('a')
    expect(group.observe({}).assign().offsets).toEqual({ 0: 4, 4: 0 })
  })

  it('starts at 0 if it was added before the first commit', () => {
    const group = new Reader().observe({}).grow(5).observe({}).assign()
    expect(group.offsets).toEqual({})
    expect(group.commit({ 0: 5 }).offsets).toEqual({ 0: 5, 4: 0 })
  })

  it('starts at 0 in a running group whose commits have no partition count', () => {
    expect(new Reader().commit({ 0: 5 }).observe({}).grow(5).assign().offsets).toEqual({ 0: 5, 4: 0 })
  })

  it('gets no offset again after an operator has deleted it', () => {
    const group = committed().grow(5).assign().commit({ 0: 6 }).leave()
    group.request('offset-delete', 0, { topics: [{ name: 't', partitions: [{ partitionIndex: 4 }] }] })
    expect(group.grow(6).assign().offsets).toEqual({ 0: 6, 5: 0 })
  })

  it("expires with the group's other offsets", () => {
    const group = committed().grow(5).assign().leave()
    group.advance(RETENTION_MS)
    group.execute({ type: 'expire-offsets' })
    expect(group.offsets).toEqual({})
  })

  it.each([
    ['of another client', () => new Reader().commit({ 0: 5 })],
    ['that another client has taken over', () => committed().leave().assign().commit({ 1: 5 })],
    ['that was reset', () => committed().commit({ 0: -1 }).leave()],
    ['with the config off', () => committed(OFF)],
  ])('gets no offset in a group %s', (_, group) => {
    expect(group().grow(5).assign().offsets[4]).toBeUndefined()
  })

  it("causes one rebalance at the leader's heartbeat, also if the assigner leaves it out", () => {
    const group = committed()
    expect(group.beat('a')).toBe(0)
    expect(group.grow(5).beat('b')).toBe(0)
    const before = group.state
    expect(group.beat('a')).toBe(errorCode.REBALANCE_IN_PROGRESS)
    const command = { type: 'heartbeat', request: { groupId: 'g', memberId: group.idOf('a') } }
    expect(groupChanges(before, group.state, command)).toMatchObject([{ cause: 'topics-changed' }])

    group.stabilize({ a: [0, 1], b: [2, 3] })
    expect(group.beat('a')).toBe(0)
    expect(group.grow(6).beat('a')).toBe(errorCode.REBALANCE_IN_PROGRESS)
    group.stabilize({ a: [0, 1, 4], b: [2, 3, 5] })
    expect(group.beat('a')).toBe(0)
  })

  it.each([
    ['that never commits', () => new Reader().observe({})],
    ['of another client', () => new Reader().commit({ 0: 5 })],
    ['with the config off', () => committed(OFF)],
  ])('causes no rebalance in a group %s', (_, group) => {
    expect(group().grow(5).beat('a')).toBe(0)
  })
})
