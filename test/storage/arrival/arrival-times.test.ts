import { expect, it } from 'vitest'
import { ArrivalTimes } from '../../../src/storage/arrival/arrival-times.ts'
import { dice } from '../support/managed-world.ts'

const HOUR_MS = 3_600_000

function timesOf(...marks: [endOffset: number, timeMs: number][]): ArrivalTimes {
  const times = new ArrivalTimes()
  for (const [endOffset, timeMs] of marks) times.add(endOffset, timeMs, true)
  return times
}

const pairsOf = (marks) => marks.map(({ endOffset, timeMs }) => [endOffset, timeMs])

it('lets close appends share a mark, but not across the start of a segment', () => {
  const times = new ArrivalTimes()
  for (const offset of [1, 2, 3, 4, 5]) times.add(offset, offset, offset === 1 || offset === 4)
  times.add(6, 20_000, false)
  expect(pairsOf(times.between(0, 9))).toEqual([
    [1, 1],
    [3, 3],
    [4, 4],
    [5, 5],
    [6, 20_000],
  ])
  expect(times.timeOf(6)).toBeNull()
})

it('returns the marks of a range, merged on request', () => {
  const times = timesOf([10, 100], [20, 150], [30, 200], [40, 400])
  expect(pairsOf(times.between(10, 35))).toEqual([
    [20, 150],
    [30, 200],
    [35, 400],
  ])
  expect(pairsOf(times.between(0, 40, 100))).toEqual([
    [20, 150],
    [30, 200],
    [40, 400],
  ])
})

it('does not follow a clock that is set back, until retention lowers the times in the future', () => {
  const times = timesOf([10, 100], [20, 9_000], [21, 200])
  expect(times.timeOf(20)).toBe(9_000)
  times.limitTo(300)
  expect(pairsOf(times.between(0, 21))).toEqual([
    [10, 100],
    [21, 300],
  ])
})

it("replaces a guess with the source's earlier time, for the offsets that were appended", () => {
  const times = timesOf([10, 100], [20, 9_000])
  times.inherit(
    [
      { endOffset: 15, timeMs: 1 },
      { endOffset: 40, timeMs: 200 },
    ],
    30,
  )
  expect(pairsOf(times.between(0, 99))).toEqual([
    [10, 100],
    [30, 200],
  ])
})

it('keeps few marks for a week of writes, never too early, and exact at the end of a segment', () => {
  const times = new ArrivalTimes()
  const stepMs = 5_000
  const count = (7 * 24 * HOUR_MS) / stepMs
  const baseOffsets = [0, 50_000, 100_000]
  for (let offset = 0; offset < count; offset++) {
    times.add(offset + 1, offset * stepMs, baseOffsets.includes(offset))
    if (offset % 60 === 0) times.thin(0, baseOffsets, offset * stepMs)
  }

  expect(times.between(0, count).length).toBeLessThan(250)
  expect(times.timeOf(49_999)).toBe(49_999 * stepMs)
  for (let offset = 0; offset < count; offset += 97) {
    const lateMs = times.timeOf(offset) - offset * stepMs
    expect(lateMs).toBeGreaterThanOrEqual(0)
    expect(lateMs).toBeLessThanOrEqual(Math.max(10_000, ((count - offset) * stepMs) / 16))
  }
})

it.each([1, 2, 3])(
  'no history of truncations and copies dates a record before its arrival (seed %i)',
  (seed) => {
    const roll = dice(seed)
    const [leader, follower] = [new ArrivalTimes(), new ArrivalTimes()]
    const arrivals: number[] = []
    let nowMs = 0
    for (let step = 0; step < 500; step++) {
      nowMs += roll(30_000)
      arrivals.push(...Array(1 + roll(3)).fill(nowMs))
      leader.add(arrivals.length, nowMs, roll(20) === 0)
      if (roll(10) === 0)
        follower.inherit(leader.between(follower.endOffset, arrivals.length), roll(arrivals.length))
      if (roll(10) === 0) leader.thin(0, [0], nowMs)
      if (roll(20) === 0) {
        arrivals.length = Math.max(0, arrivals.length - roll(20))
        for (const times of [leader, follower]) times.truncateTo(arrivals.length)
      }
      const isEarly = (timeMs, offset) =>
        [leader, follower].some((times) => (times.timeOf(offset) ?? nowMs) < timeMs)
      expect(arrivals.findIndex(isEarly)).toBe(-1)
    }
  },
)

it.each([3_000, 3_600_000])(
  'keeps a bounded number of marks, and none early, with a delay of %i ms',
  (delayMs) => {
    const times = new ArrivalTimes()
    const stepMs = delayMs / 100_000
    for (let offset = 0; offset < 200_000; offset++) {
      const nowMs = offset * stepMs
      times.add(offset + 1, nowMs, false, delayMs)
      if (offset % 1_000 !== 0) continue
      times.thin(0, [0], nowMs - delayMs)
      const dueCount = Math.max(0, offset + 1 - 100_000)
      const lateMs = (dueCount - times.endOffsetAt(nowMs - delayMs)) * stepMs
      expect(lateMs).toBeGreaterThanOrEqual(0)
      expect(lateMs).toBeLessThanOrEqual(Math.max(10, delayMs / 4_096) + 2 * stepMs)
    }
    expect(times.between(0, 200_000).length).toBeLessThan(8_500)
  },
)
