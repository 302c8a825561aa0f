/** Planning the change to one partition: elections, the ELR and reassignments. */
import { describe, expect, it } from 'vitest'
import type { PartitionImage } from '../../../../src/coordination/metadata/image/image.ts'
import {
  type ChangeFacts,
  changePartition,
  type Election,
  type PartitionTarget,
} from '../../../../src/coordination/metadata/partitions/partition-change.ts'
import { uuid } from '../support.ts'

function partition(change: Partial<PartitionImage> = {}): PartitionImage {
  const replicas = change.replicas ?? [1, 2, 3]
  return {
    replicas,
    directories: replicas.map((id) => uuid(id)),
    isr: replicas,
    removingReplicas: [],
    addingReplicas: [],
    eligibleLeaderReplicas: [],
    lastKnownEligibleLeaderReplicas: [],
    leader: replicas[0] ?? -1,
    leaderRecoveryState: 0,
    leaderEpoch: 5,
    partitionEpoch: 9,
    ...change,
  }
}

function facts(
  active: readonly number[],
  election: Election = 'online',
  change: Partial<ChangeFacts> = {},
): ChangeFacts {
  return {
    isActive: (broker) => active.includes(broker),
    election,
    insyncReplicasMin: 2,
    keepsEligible: false,
    directoryOf: (broker) => uuid(100 + broker),
    ...change,
  }
}

/** Returns the fields that the record changes, or null if there is no record. */
function changes(before: PartitionImage, target: PartitionTarget, with_: ChangeFacts) {
  const record = changePartition(uuid(7), 4, before, target, with_)
  if (record === null) return null
  if (record.type !== 'PartitionChangeRecord') throw new Error(record.type)
  const { partitionId, topicId, ...rest } = record.value
  expect([partitionId, topicId]).toEqual([4, uuid(7)])
  return Object.fromEntries(
    Object.entries(rest).filter(
      ([name, value]) =>
        value !== null &&
        !(name === 'leader' && value === -2) &&
        !(name === 'leaderRecoveryState' && value === -1),
    ),
  )
}

describe('a reassignment removes replicas', () => {
  const shrinking = { replicas: [1, 2, 3], removingReplicas: [3] }
  const moving = { replicas: [1, 4, 3], isr: [1, 3, 4], addingReplicas: [4], removingReplicas: [3] }

  it.each([
    ['not before a scrub', shrinking, {}, false],
    ['after the scrub of a remaining replica', shrinking, { scrubbedReplica: 2 }, true],
    ['not after the scrub of a removed one', shrinking, { scrubbedReplica: 3 }, false],
    [
      'at once if the remaining brokers run an earlier release',
      shrinking,
      { scrubs: (id) => id === 3 },
      true,
    ],
    ['at once after a new copy', moving, { reportsCorruption: (id) => id === 1 }, true],
    ['not if that copy is corrupt', moving, { reportsCorruption: (id) => id === 4 }, false],
  ])('%s', (_, before, known, completes) => {
    const changed = changes(
      partition(before),
      {},
      facts([1, 2, 3, 4], 'online', { scrubs: () => true, ...known }),
    )
    expect(changed?.removingReplicas).toEqual(completes ? [] : undefined)
  })
})

describe('elections', () => {
  it('keep a valid leader', () => {
    expect(changes(partition({ leader: 2 }), {}, facts([1, 2, 3]))).toBeNull()
    expect(changes(partition(), { isr: [1, 2] }, facts([1, 2]))).toEqual({ isr: [1, 2] })
  })

  it('choose the first ISR member in assignment order', () => {
    expect(changes(partition({ isr: [3, 2, 1] }), { isr: [3, 2] }, facts([2, 3]))).toEqual({
      isr: [3, 2],
      leader: 2,
    })
    expect(changes(partition(), { isr: [3] }, facts([2, 3]))).toEqual({ isr: [3], leader: 3 })
  })

  it('never choose an out-of-sync replica by default', () => {
    expect(changes(partition({ isr: [1] }), { isr: [1] }, facts([2, 3]))).toEqual({ leader: -1 })
    expect(changes(partition({ isr: [1], leader: -1 }), {}, facts([2, 3]))).toBeNull()
    expect(changes(partition({ isr: [1], leader: -1 }), {}, facts([1, 2, 3]))).toEqual({ leader: 1 })
  })

  it('choose any active replica if unclean election is allowed, and set RECOVERING', () => {
    const unclean = changes(partition({ isr: [1], leader: -1 }), {}, facts([2, 3], 'unclean'))
    expect(unclean).toEqual({ leader: 2, isr: [2], leaderRecoveryState: 1 })
    expect(changes(partition({ isr: [1], leader: -1 }), {}, facts([1, 2], 'unclean'))).toEqual({ leader: 1 })
  })

  it('clear the ELR after an unclean election', () => {
    const lost = partition({ isr: [], eligibleLeaderReplicas: [1], leader: -1 })
    const change = changes(lost, {}, facts([2, 3], 'unclean', { keepsEligible: true }))
    expect(change).toEqual({ leader: 2, isr: [2], leaderRecoveryState: 1, eligibleLeaderReplicas: [] })
  })

  it('choose the preferred leader only if it is in the ISR', () => {
    expect(changes(partition({ leader: 2 }), {}, facts([1, 2, 3], 'preferred'))).toEqual({ leader: 1 })
    expect(changes(partition({ leader: 2, isr: [2, 3] }), {}, facts([1, 2, 3], 'preferred'))).toBeNull()
    expect(changes(partition({ leader: 2 }), {}, facts([2, 3], 'preferred'))).toBeNull()
  })

  it('bump the leader epoch for a restarted leader', () => {
    expect(changes(partition(), {}, facts([1, 2, 3], 'online', { bumpsLeaderEpoch: true }))).toEqual({
      leader: 1,
    })
  })
})

describe('eligible leader replicas (KIP-966)', () => {
  const kept = (active: readonly number[], change: Partial<ChangeFacts> = {}): ChangeFacts =>
    facts(active, 'online', { keepsEligible: true, ...change })

  it('gain the replicas that leave an ISR below the minimum', () => {
    expect(changes(partition(), { isr: [1, 2] }, kept([1, 2]))).toEqual({ isr: [1, 2] })
    expect(changes(partition({ isr: [1, 2] }), { isr: [1] }, kept([1]))).toEqual({
      isr: [1],
      eligibleLeaderReplicas: [2],
    })
  })

  it('are cleared when the ISR reaches the minimum', () => {
    const small = partition({ isr: [1], eligibleLeaderReplicas: [2], lastKnownEligibleLeaderReplicas: [3] })
    expect(changes(small, { isr: [1, 3] }, kept([1, 3]))).toEqual({
      isr: [1, 3],
      eligibleLeaderReplicas: [],
      lastKnownElr: [],
    })
  })

  it('stay empty during a reassignment while the original replicas suffice', () => {
    const growing = { replicas: [1, 2, 3], addingReplicas: [2, 3], isr: [1, 2] }
    const only = changes(partition(growing), { isr: [1] }, facts([1, 2], 'online', { keepsEligible: true }))
    expect(only).toEqual({ isr: [1] })
  })

  it('gain the last ISR member, which is also recorded as the last known leader', () => {
    const small = partition({ isr: [1], eligibleLeaderReplicas: [2] })
    expect(changes(small, { isr: [] }, kept([]))).toEqual({
      isr: [],
      leader: -1,
      eligibleLeaderReplicas: [2, 1],
      lastKnownElr: [1],
    })
  })

  it('elect the first active member as the only ISR member', () => {
    const empty = partition({
      isr: [],
      leader: -1,
      eligibleLeaderReplicas: [2, 1],
      lastKnownEligibleLeaderReplicas: [2],
    })
    expect(changes(empty, {}, kept([1]))).toEqual({
      leader: 1,
      isr: [1],
      eligibleLeaderReplicas: [2],
      lastKnownElr: [],
    })
  })

  it('exclude brokers that may have lost data', () => {
    const small = partition({ isr: [1], eligibleLeaderReplicas: [2] })
    const lost = kept([1], { lossOf: (id) => (id === 2 ? 'tail' : 'none') })
    expect(changes(small, {}, lost)).toEqual({ eligibleLeaderReplicas: [] })
  })

  it('fall back to the last known leader, and set RECOVERING', () => {
    const nobody = partition({ isr: [], leader: -1, lastKnownEligibleLeaderReplicas: [1] })
    expect(changes(nobody, {}, kept([1, 2]))).toMatchObject({ leader: 1, isr: [1], leaderRecoveryState: 1 })
    expect(changes(nobody, {}, kept([2]))).toBeNull()
  })

  it('do not fall back to a broker with a replaced disk, unless it is the only replica', () => {
    const disk = kept([1, 2], { lossOf: () => 'everything' })
    expect(changes(partition({ isr: [1] }), { isr: [] }, disk)).toEqual({ isr: [], leader: -1 })
    const alone = partition({ replicas: [1], isr: [1] })
    expect(changes(alone, { isr: [] }, { ...disk, isActive: () => false })).toEqual({
      isr: [],
      leader: -1,
      lastKnownElr: [1],
    })
  })
})

describe('reassignments', () => {
  const moving = partition({
    replicas: [4, 5, 1, 2],
    isr: [1, 2],
    addingReplicas: [4, 5],
    removingReplicas: [1, 2],
    leader: 1,
  })

  it('wait until all adding replicas are in the ISR', () => {
    expect(changes(moving, { isr: [1, 2, 4] }, facts([1, 2, 4, 5]))).toEqual({ isr: [1, 2, 4] })
  })

  it('complete with the last adding replica, and remove the old replicas and leader', () => {
    expect(changes(moving, { isr: [1, 2, 4, 5] }, facts([1, 2, 4, 5]))).toEqual({
      isr: [4, 5],
      leader: 4,
      replicas: [4, 5],
      addingReplicas: [],
      removingReplicas: [],
      directories: [uuid(4), uuid(5)],
    })
  })

  it('wait for all target replicas if the replication factor decreases', () => {
    const shrinking = partition({ replicas: [2, 3, 1], isr: [1, 2], leader: 1, removingReplicas: [1] })
    const requested = { replicas: [2, 3, 1], removingReplicas: [1] }
    expect(changes(partition({ isr: [1, 2] }), requested, facts([1, 2]))).toMatchObject({
      removingReplicas: [1],
    })
    expect(changes(shrinking, { isr: [2] }, facts([2]))).toEqual({ isr: [2], leader: 2 })
    expect(changes(shrinking, { isr: [1, 2, 3] }, facts([1, 2, 3]))).toMatchObject({
      replicas: [2, 3],
      isr: [2, 3],
      leader: 2,
      removingReplicas: [],
    })
    const one = { ...shrinking, replicas: [4, 3, 1, 2], addingReplicas: [4], removingReplicas: [1, 2] }
    expect(changes(one, { isr: [1, 2, 4] }, facts([1, 2, 4]))).toEqual({ isr: [1, 2, 4] })
  })

  it('wait only for the adding replicas if the replication factor is unchanged', () => {
    const replacing = partition({
      replicas: [2, 3, 4, 1],
      isr: [1, 2],
      leader: 1,
      addingReplicas: [4],
      removingReplicas: [1],
    })
    expect(changes(replacing, { isr: [1, 2, 4] }, facts([1, 2, 4]))).toMatchObject({
      replicas: [2, 3, 4],
      isr: [2, 4],
      leader: 2,
    })
  })

  it('wait while the remaining ISR would be below the minimum', () => {
    const replacing = partition({
      replicas: [4, 2, 3, 1],
      isr: [1],
      leader: 1,
      addingReplicas: [4],
      removingReplicas: [1],
    })
    expect(changes(replacing, { isr: [1, 4] }, facts([1, 4]))).toEqual({ isr: [1, 4] })
    const ended = { replicas: [4, 2, 3], removingReplicas: [] }
    expect(changes(replacing, { isr: [1, 4, 2] }, facts([1, 2, 4]))).toMatchObject({ ...ended, isr: [4, 2] })
    // With a min ISR of 1, a single replica is enough.
    const one = facts([1, 4], 'online', { insyncReplicasMin: 1 })
    expect(changes(replacing, { isr: [1, 4] }, one)).toMatchObject({ ...ended, isr: [4] })
  })

  it('complete when the awaited replica is elected, because the removing replicas may never return', () => {
    const leaderless = { isr: [], eligibleLeaderReplicas: [3], leader: -1 }
    const leaving = partition({ replicas: [3, 4], removingReplicas: [4], ...leaderless })
    const kept = facts([3], 'online', { keepsEligible: true, insyncReplicasMin: 1 })
    expect(changes(leaving, {}, kept)).toEqual({
      leader: 3,
      isr: [3],
      eligibleLeaderReplicas: [],
      replicas: [3],
      removingReplicas: [],
      directories: [uuid(3)],
    })
  })

  it('bump the leader epoch when replicas are removed', () => {
    const shrinking = partition({ removingReplicas: [3] })
    expect(changes(shrinking, {}, facts([1, 2, 3]))).toMatchObject({
      leader: 1,
      replicas: [1, 2],
      isr: [1, 2],
    })
  })

  it("assign new replicas to their broker's log directory", () => {
    const target = { replicas: [1, 4], addingReplicas: [4] }
    expect(changes(partition({ replicas: [1] }), target, facts([1, 4]))).toMatchObject({
      directories: [uuid(1), uuid(104)],
    })
  })
})
