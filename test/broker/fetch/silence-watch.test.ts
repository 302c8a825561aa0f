/** Detection of a follower that stops fetching. */
import { expect, it } from 'vitest'
import { FOLLOWER_SILENCE_GRACE_MS, SilenceWatch } from '../../../src/broker/fetch/silence-watch.ts'
import { limits } from '../../../src/runtime/limits.ts'
import { TestClock } from '../../storage/support/world.ts'

const FLOOR_MS = 500

function setUp(floorMs: number | null = FLOOR_MS) {
  const clock = new TestClock()
  const reports: boolean[] = []
  const watch = new SilenceWatch(clock, floorMs, (isSilent) => reports.push(isSilent))
  /** The follower fetches `tookMs` after each of `times` responses. */
  const fetchAfter = (tookMs: number, times = 1, sizeBytes = 0): void => {
    for (let i = 0; i < times; i++) {
      watch.onResponse(sizeBytes)
      clock.advance(tookMs)
      watch.onFetch()
    }
  }
  return { clock, reports, watch, fetchAfter }
}

const SILENT_MS = FLOOR_MS + FOLLOWER_SILENCE_GRACE_MS

it('reports a follower that does not fetch in time, and its return', () => {
  const { clock, reports, watch, fetchAfter } = setUp()
  fetchAfter(2, 1_000)
  watch.onResponse(0)
  clock.advance(SILENT_MS - 1)
  expect([reports, watch.isSilent]).toEqual([[], false])
  clock.advance(1)
  expect([reports, watch.isSilent]).toEqual([[true], true])
  clock.advance(60_000)
  watch.onFetch()
  expect([reports, watch.isSilent]).toEqual([[true, false], false])
})

it('never reports silence when it is disabled', () => {
  const { clock, reports, watch } = setUp(null)
  watch.onResponse(0)
  clock.advance(60_000)
  expect(reports).toEqual([])
})

it('ignores a follower whose fetch is parked or whose session is closed', () => {
  const { clock, reports, watch, fetchAfter } = setUp()
  fetchAfter(2)
  clock.advance(60_000)
  watch.onResponse(0)
  watch.close()
  clock.advance(60_000)
  expect(reports).toEqual([])
})

it('ignores a delay caused by a pause of the leader', () => {
  const { clock, reports, watch } = setUp()
  watch.onResponse(0)
  // After a pause, timers run before the sockets are read.
  clock.nowMs += 5_000
  clock.advance(0)
  watch.onFetch()
  clock.advance(60_000)
  expect(reports).toEqual([])
})

it('waits for a configured floor', () => {
  const { reports, fetchAfter } = setUp(5_000)
  fetchAfter(5_000)
  expect(reports).toEqual([])
})

it('adapts to a slow follower, and back when it speeds up', () => {
  const { clock, reports, watch, fetchAfter } = setUp()
  fetchAfter(2_000, 1_000)
  expect(reports).toEqual([true, false])
  fetchAfter(2, 1_000)
  watch.onResponse(0)
  clock.advance(SILENT_MS)
  expect(reports).toEqual([true, false, true])
})

it('allows time to receive a large response', () => {
  const { reports, fetchAfter } = setUp()
  const sizeBytes = 8 * 1024 * 1024
  fetchAfter(2, 1_000)
  fetchAfter(sizeBytes / limits.followerBytesPerMsMin + FLOOR_MS - 1, 1, sizeBytes)
  expect(reports).toEqual([])
})
