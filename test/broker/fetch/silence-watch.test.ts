/** When a follower that owes its next fetch is taken for silent. */
import { expect, it } from 'vitest'
import { SilenceWatch } from '../../../src/broker/fetch/silence-watch.ts'
import { limits } from '../../../src/runtime/limits.ts'
import { TestClock } from '../../storage/support/world.ts'

function scene(floorMs: number | null = limits.followerSilenceMsMin) {
  const clock = new TestClock()
  const told: boolean[] = []
  const watch = new SilenceWatch(clock, floorMs, (isSilent) => told.push(isSilent))
  /** It asks `tookMs` after each of `times` answers. */
  const asks = (tookMs: number, times = 1, sizeBytes = 0): void => {
    for (let i = 0; i < times; i++) {
      watch.onResponse(sizeBytes)
      clock.advance(tookMs)
      watch.onFetch()
    }
  }
  return { clock, told, watch, asks }
}

const SILENT_MS = limits.followerSilenceMsMin + limits.followerSilenceGraceMs

it('is one that does not ask again in time, until it does', () => {
  const { clock, told, watch, asks } = scene()
  asks(2, 1_000)
  watch.onResponse(0)
  clock.advance(SILENT_MS - 1)
  expect([told, watch.isSilent]).toEqual([[], false])
  clock.advance(1)
  expect([told, watch.isSilent]).toEqual([[true], true])
  clock.advance(60_000)
  watch.onFetch()
  expect([told, watch.isSilent]).toEqual([[true, false], false])
})

it('never reports silence when it is disabled', () => {
  const { clock, told, watch } = scene(null)
  watch.onResponse(0)
  clock.advance(60_000)
  expect(told).toEqual([])
})

it('is not one whose fetch is parked here, nor one whose session is over', () => {
  const { clock, told, watch, asks } = scene()
  asks(2)
  clock.advance(60_000)
  watch.onResponse(0)
  watch.close()
  clock.advance(60_000)
  expect(told).toEqual([])
})

it('is not one whose fetch came while this process stood still', () => {
  const { clock, told, watch } = scene()
  watch.onResponse(0)
  // The timer of a process that wakes up comes before what is to be read.
  clock.nowMs += 5_000
  clock.advance(0)
  watch.onFetch()
  clock.advance(60_000)
  expect(told).toEqual([])
})

it('waits for a configured floor', () => {
  const { told, asks } = scene(5_000)
  asks(5_000)
  expect(told).toEqual([])
})

it('is not one that always takes long, after it was mistaken once; and it may become quick again', () => {
  const { clock, told, watch, asks } = scene()
  asks(2_000, 1_000)
  expect(told).toEqual([true, false])
  asks(2, 1_000)
  watch.onResponse(0)
  clock.advance(SILENT_MS)
  expect(told).toEqual([true, false, true])
})

it('is not one that still takes in what it was sent', () => {
  const { told, asks } = scene()
  const sizeBytes = 8 * 1024 * 1024
  asks(2, 1_000)
  asks(sizeBytes / limits.followerBytesPerMsMin + limits.followerSilenceMsMin - 1, 1, sizeBytes)
  expect(told).toEqual([])
})
