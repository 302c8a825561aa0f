/** Which groups without members lose their offsets. */
import { expect, it } from 'vitest'
import { idOf, TestCoordinator } from './consumer/coordinator.ts'

const DAY_MS = 86_400_000

class Groups extends TestCoordinator {
  constructor(configs = {}) {
    super({ t: 1, wide: 2_000 }, configs)
  }

  commit(groupId: string, offset = 1n, retentionTimeMs = -1n): this {
    const topics = [
      { name: 't', partitions: [{ partitionIndex: 0, committedOffset: offset, committedLeaderEpoch: -1 }] },
    ]
    this.request('offset-commit', 2, {
      groupId,
      generationIdOrMemberEpoch: -1,
      memberId: '',
      groupInstanceId: null,
      topics,
      retentionTimeMs,
    })
    return this
  }

  /** Runs a whole check after `days`, and returns the groups that are left. */
  after(days: number): string[] {
    this.advance(days * DAY_MS)
    this.execute({ type: 'expire-offsets' })
    while (this.lastDecision.timers.length > 0) this.advance(0)
    return [...this.state.groups.keys()]
  }
}

it('keeps offsets for years, unless the operator or the commit sets a retention time', () => {
  const start = (configs) => new Groups(configs).commit('plain').commit('limited', 1n, BigInt(DAY_MS))
  expect(start({}).after(3_000)).toEqual(['plain'])
  const explicit = start({ 'offsets.retention.minutes': '10080' })
  expect([explicit.after(6), explicit.after(1)]).toEqual([['plain'], []])
})

it('deletes the longest idle groups above the limit, but none within seven days', () => {
  const groups = new Groups({ 'offsets.retention.groups.max': '2' })
  for (const id of ['d', 'a', 'c', 'b']) groups.commit(id).advance(DAY_MS)
  expect(groups.after(2)).toEqual(['a', 'b', 'c', 'd'])
  expect(groups.after(1)).toEqual(['a', 'b', 'c'])
  expect(groups.lastDecision.evictedGroupIds).toEqual(['d'])
  expect(groups.after(100)).toEqual(['b', 'c'])
})

it('deletes many in short decisions, and spares a group that has returned since the check', () => {
  const groups = new Groups({ 'offsets.retention.groups.max': '10' })
  for (let index = 0; index < 1_500; index++) groups.commit(`g${index}`).advance(1)
  groups.advance(8 * DAY_MS)
  groups.execute({ type: 'expire-offsets' })
  // Each decision's timer starts the next.
  const step = () => groups.execute(groups.lastDecision.timers[0].command)
  while (groups.lastDecision.evictedGroupIds === undefined) step()
  expect(groups.lastDecision.records).toHaveLength(100)
  const next = groups.lastDecision.timers[0].command
  groups.commit('g1000').execute(next)
  while (groups.lastDecision.timers.length > 0) step()
  expect([...groups.state.offsets.keys()]).toEqual([
    'g1000',
    ...Array.from({ length: 10 }, (_, index) => `g${1_490 + index}`),
  ])
})

/** Gives an existing group a start offset in that many more partitions. */
function start(groups: Groups, groupId: string, length: number): void {
  const bounds = { topic: 'wide', topicId: idOf('wide'), logStartOffset: 0n, endOffset: 5n }
  groups.execute({
    type: 'starts-found',
    groupId,
    starts: Array.from({ length }, (_, partition) => ({ ...bounds, partition })),
  })
}

it('counts the groups that never committed apart from the others', () => {
  const groups = new Groups({ 'offsets.retention.groups.max': '1' })
  groups.commit('oldest').advance(DAY_MS)
  for (const id of ['throwaway 1', 'throwaway 2']) {
    start(groups.commit(id, -1n), id, 1)
    groups.advance(DAY_MS)
  }
  expect([groups.after(5), groups.after(1)]).toEqual([
    ['oldest', 'throwaway 2'],
    ['oldest', 'throwaway 2'],
  ])
})

it.each([
  [9, 1, ['g']],
  [10, 1, []],
  [1_999, 99, []],
  [1_999, 100, ['g']],
])(
  'counts a group once for each ten offsets, and at most 100 times: %i more, limit %i',
  (count, limit, left) => {
    const groups = new Groups({ 'offsets.retention.groups.max': String(limit) })
    start(groups.commit('g'), 'g', count)
    expect(groups.after(7)).toEqual(left)
  },
)

it('applies no limit beside an explicit retention time', () => {
  const groups = new Groups({ 'offsets.retention.groups.max': '0', 'offsets.retention.minutes': '144000' })
  expect(groups.commit('g').after(99)).toEqual(['g'])
})

it('does not keep a group whose records have no position', () => {
  expect(new Groups().commit('at the end', -1n).commit('at the beginning', -2n).after(0)).toEqual([
    'at the beginning',
  ])
})
