import { describe, expect, it } from 'vitest'
import { shareLimits } from '../../../src/coordination/share/limits.ts'
import { acknowledgeType } from '../../../src/coordination/share/partition/acknowledgements.ts'
import { Acquisition } from '../../../src/coordination/share/partition/acquisition.ts'
import { InFlightRecords, unlocked } from '../../../src/coordination/share/partition/in-flight-records.ts'
import { SharePartition } from '../../../src/coordination/share/partition/share-partition.ts'
import { deliveryState, mergeBatches } from '../../../src/coordination/share/state-batches.ts'
import { errorCode } from '../../../src/protocol/errors.ts'
import { SeededRandom } from '../../../src/runtime/seeded-random.ts'

const { accept, release, reject, renew } = acknowledgeType
const RULES = {
  deliveryCountLimit: 2,
  backoffMs: 0,
  recordLocksMax: 100,
  lockDurationMs: 1_000,
  allowsRenewal: true,
  deadLetterTopic: null,
}

/** Offers batches, given as first offset, last offset and whether they are deliverable. */
function reserve(partition: SharePartition, memberId: string, batches, maxRecords = 500) {
  const acquisition = new Acquisition(
    partition,
    { memberId, maxRecords, batchSize: 500, isRecordLimit: false },
    RULES,
  )
  if (acquisition.nextRead() === null) return []
  for (const [baseOffset, lastOffset, isDeliverable = true] of batches)
    if (!acquisition.isFull) acquisition.offer({ baseOffset, lastOffset, isDeliverable })
  return acquisition.ranges
}

function deliver(partition: SharePartition, memberId: string, batches): string {
  const ranges = reserve(partition, memberId, batches)
  partition.lock(ranges, RULES.lockDurationMs)
  return ranges.map((one) => `${one.firstOffset}-${one.lastOffset}#${one.deliveryCount}`).join(' ')
}

function acknowledge(partition, memberId, firstOffset, lastOffset, type, rules = RULES, nowMs = 0): number {
  return partition.acknowledge(memberId, [{ firstOffset, lastOffset, type }], rules, nowMs)?.errorCode ?? 0
}

describe('in-flight records', () => {
  it('agree with an array of offsets, in the fewest ranges', () => {
    const random = new SeededRandom(1)
    for (let round = 0; round < 200; round++) {
      const records = new InFlightRecords(0)
      const model: number[] = []
      for (let step = 0; step < 30; step++) {
        const first = records.startOffset + random.below(10)
        const last = first + random.below(5)
        const state = random.pick([0, 0, 2, 3, 4])
        records.set(first, last, unlocked(state, 0))
        while (model.length <= last) model.push(0)
        model.fill(state, first, last + 1)
        const open = model.findIndex((one) => one === 0 || one === 3)
        const expected = open < 0 ? [] : model.slice(open)
        const actual = records.ranges.flatMap((one) =>
          Array(one.lastOffset - one.firstOffset + 1).fill(one.deliveryState),
        )
        const runs = expected.filter((one, index) => one !== expected[index - 1]).length
        expect(`${records.endOffset} ${records.ranges.length} ${actual}`).toBe(
          `${model.length} ${runs} ${expected}`,
        )
      }
    }
  })
})

describe('a share partition', () => {
  it('archives compacted offsets and undeliverable batches, without spending locks on them', () => {
    const partition = new SharePartition(0, [])
    const batches = [
      [5, 6],
      [7, 7, false],
      [1_000, 1_001],
    ]
    expect(deliver(partition, 'a', batches)).toBe('5-6#1 1000-1001#1')
    expect(partition.takeUpdate()).toMatchObject({ startOffset: 5, deliveryCompleteCount: 993 })
  })

  it('archives a released record that compaction has removed', () => {
    const partition = new SharePartition(0, [])
    deliver(partition, 'a', [
      [0, 0],
      [1, 1],
    ])
    acknowledge(partition, 'a', 0, 1, release)
    expect(deliver(partition, 'a', [[1, 1]])).toBe('1-1#2')
    expect(partition.startOffset).toBe(1)
  })

  it('bounds what a huge batch adds to the in-flight records', () => {
    const lastOffset = RULES.recordLocksMax + shareLimits.lockOvershootMax - 1
    expect(deliver(new SharePartition(0, []), 'a', [[0, 999_999]])).toBe(`0-${lastOffset}#1`)
  })

  it('neither times, releases nor counts a reservation that was not sent', () => {
    const partition = new SharePartition(0, [])
    const reserved = reserve(partition, 'a', [[0, 2]])
    expect(partition.expireLocks(1e12, RULES)).toBe(0)
    partition.releaseAll('a', RULES, 0)
    expect(acknowledge(partition, 'a', 0, 0, accept)).toBe(errorCode.INVALID_RECORD_STATE)
    expect(deliver(partition, 'b', [[0, 2]])).toBe('')
    partition.cancel(reserved)
    expect(deliver(partition, 'b', [[0, 2]])).toBe('0-2#1')
  })

  it('expires only the locks that were not renewed, and archives at the delivery limit', () => {
    const partition = new SharePartition(0, [])
    deliver(partition, 'a', [[0, 2]])
    acknowledge(partition, 'a', 2, 2, renew, RULES, 500)
    expect([partition.expireLocks(1_000, RULES), partition.nextDeadlineMs]).toEqual([2, 1_500])
    expect(deliver(partition, 'b', [[0, 2]])).toBe('0-1#2')
    partition.expireLocks(1_000, RULES)
    expect(partition.startOffset).toBe(2)
  })

  it('keeps the start offset at a pending dead letter, even if its record is deleted', () => {
    const partition = new SharePartition(0, [])
    deliver(partition, 'a', [[0, 4]])
    acknowledge(partition, 'a', 1, 3, reject, { ...RULES, deadLetterTopic: 'dlq.jobs' })
    partition.onLogStartOffset(10)
    expect([partition.startOffset, partition.nextAvailableOffset()]).toEqual([1, 10])
    partition.archive(partition.deadLetters(2))
    expect(partition.deadLetters(2)).toEqual([{ firstOffset: 3, lastOffset: 3, deliveryCount: 1 }])
    partition.archive(partition.deadLetters(2))
    expect(partition.startOffset).toBe(10)
  })

  it('resumes from its updates, including one that failed, without its locks', () => {
    const partition = new SharePartition(0, [])
    deliver(partition, 'a', [[0, 5]])
    acknowledge(partition, 'a', 2, 2, accept)
    partition.restoreUpdate(partition.takeUpdate())
    acknowledge(partition, 'a', 0, 0, accept)
    const { startOffset, stateBatches } = partition.takeUpdate()
    expect(deliver(new SharePartition(startOffset, stateBatches), 'b', [[0, 7]])).toBe('1-1#2 3-5#2 6-7#1')
  })
})

describe('merging state batches', () => {
  it('gives the same result in any order, so a delayed write undoes nothing', () => {
    const batch = (firstOffset, lastOffset, state, deliveryCount) => ({
      firstOffset,
      lastOffset,
      deliveryState: deliveryState[state],
      deliveryCount,
    })
    const writes = [batch(0, 9, 'available', 1), batch(2, 5, 'available', 2), batch(4, 7, 'acknowledged', 1)]
    const expected = [
      batch(1, 1, 'available', 1),
      batch(2, 3, 'available', 2),
      batch(4, 7, 'acknowledged', 1),
      batch(8, 9, 'available', 1),
    ]
    for (const order of [writes, writes.toReversed()])
      expect(order.reduce((state, write) => mergeBatches(state, [write], 1), [])).toEqual(expected)
  })
})
