/** The schedule of the background check, with logs that only record what is read. */
import { expect, it } from 'vitest'
import { startBackgroundCheck } from '../../../src/broker/scrub/background-check.ts'
import { PROGRESS_FILE, readProgress, writeProgress } from '../../../src/broker/scrub/progress-file.ts'
import { DiskError } from '../../../src/runtime/disk.ts'
import { MetricsRegistry } from '../../../src/runtime/metrics/metrics.ts'
import { manualClock } from '../../support/manual-clock.ts'

const MiB = 1024 * 1024
const MINUTE = 60_000
const HOUR = 60 * MINUTE

function oneFileDisk() {
  const disk = {
    content: Buffer.alloc(0),
    isFull: false,
    writes: 0,
    open: () => ({
      readSync: (target) => disk.content.copy(target),
      write([content], _position, done) {
        disk.writes++
        if (!disk.isFull) disk.content = content
        done(disk.isFull ? new DiskError('ENOSPC', PROGRESS_FILE, 'full') : null)
      },
      close() {},
    }),
  }
  return disk
}

/** Each segment has one offset. */
function stage(segmentCounts, segmentBytes = MiB) {
  const clock = manualClock()
  const disk = oneFileDisk()
  const checked = []
  const configs = { 'log.verification.interval.ms': HOUR, 'log.verification.bytes.per.second': MiB }
  const logs = new Map()
  for (const [name, count] of Object.entries(segmentCounts)) {
    const log = {
      logEndOffset: count,
      sizeBytes: count * segmentBytes,
      failingOffset: -1,
      segmentAt: (offset) => ({ baseOffset: offset, nextOffset: offset + 1 }),
      integrity: {
        async checkSegment(offset, pace) {
          if (!(await pace(segmentBytes)) || offset === log.failingOffset) return null
          checked.push(`${name}@${offset}`)
          return { nextOffset: offset + 1, sizeBytes: segmentBytes, isLast: offset + 1 >= log.logEndOffset }
        },
      },
    }
    logs.set(name, log)
  }

  let running = null
  let metrics = null
  function restart(wallMs = clock.wallMs) {
    running?.close()
    metrics = new MetricsRegistry()
    const world = { clock: { ...clock, wallMs }, disk, log: { warn() {} } }
    const directory = { path: '/data', logs, environment: { volume: {} } }
    running = startBackgroundCheck([directory], world, { number: (name) => configs[name] }, metrics, {
      compare: async () => {},
      recheck: async () => {},
    })
  }
  restart()
  const metric = (suffix) =>
    metrics.snapshot().find(({ name }) => name === `sluice_log_verification_${suffix}`).samples[0].value
  return { clock, disk, logs, configs, checked, restart, metric }
}

it('checks every segment once in each interval, also across a restart', async () => {
  const { clock, checked, restart, metric } = stage({ 'b-0': 1, 'a-0': 2, 'empty-0': 0 })
  await clock.advance(30 * MINUTE)
  restart()
  await clock.advance(30 * MINUTE)
  expect(checked).toEqual(['a-0@0', 'a-0@1', 'b-0@0'])
  expect(metric('age_seconds')).toBeCloseTo(3_537, -1)
  await clock.advance(2 * MINUTE)
  expect(checked).toHaveLength(6)
  expect(metric('age_seconds')).toBeLessThan(60)
})

it('keeps to its rate, and resumes a pass after a restart', async () => {
  const { clock, checked, restart, metric } = stage({ 'a-0': 50, 'b-0': 50 })
  await clock.advance(MINUTE + 74_500)
  expect(metric('bytes_total')).toBe(75 * MiB)
  expect(metric('progress_ratio')).toBe(0.75)
  restart()
  await clock.advance(5 * MINUTE)
  expect(new Set(checked).size).toBe(100)
  expect(checked.length).toBeLessThanOrEqual(110)
})

it('pauses while it is turned off', async () => {
  const { clock, checked, configs } = stage({ 'a-0': 50 })
  await clock.advance(MINUTE + 9_500)
  configs['log.verification.interval.ms'] = -1
  await clock.advance(2 * HOUR)
  expect(checked).toHaveLength(10)
  configs['log.verification.interval.ms'] = 10 * HOUR
  await clock.advance(MINUTE)
  expect(new Set(checked).size).toBe(50)
})

it.each([-1e12, 1e12])('checks at once after a restart with a clock that is off by %i ms', async (skewMs) => {
  const { clock, checked, restart } = stage({ 'a-0': 1 })
  await clock.advance(2 * MINUTE)
  restart(() => clock.wallMs() + skewMs)
  await clock.advance(10 * MINUTE)
  expect(checked).toHaveLength(2)
})

it('counts uptime if the wall clock stands still and the node keeps restarting', async () => {
  const { clock, checked, restart } = stage({ 'a-0': 1 })
  for (let count = 0; count < 4; count++) {
    restart(() => 1_000)
    await clock.advance(25 * MINUTE)
  }
  expect(checked).toHaveLength(2)
})

it('continues if it cannot save its progress', async () => {
  const { clock, checked, disk } = stage({ 'a-0': 2 })
  disk.isFull = true
  await clock.advance(HOUR + 2 * MINUTE)
  expect(checked).toHaveLength(4)
})

it('ignores a progress file with any flipped bit', async () => {
  const disk = oneFileDisk()
  const cursor = { name: `${'t'.repeat(249)}-99999`, offset: Number.MAX_SAFE_INTEGER }
  const progress = { savedWallMs: 1_700_000_000_000, sinceStartMs: 5, sinceCompletionMs: 7, cursor }
  await writeProgress(disk, '/data', progress, true)
  expect(readProgress(disk, '/data')).toEqual(progress)
  for (let bit = 0; bit < 8 * disk.content.length; bit++) {
    disk.content[bit >> 3] ^= 1 << (bit & 7)
    expect(readProgress(disk, '/data')).toBeNull()
    disk.content[bit >> 3] ^= 1 << (bit & 7)
  }
})

it('gets past a log that outgrows it, and a segment that it cannot check', async () => {
  const { clock, checked, logs, metric } = stage({ 'a-0': 5, 'b-0': 2 })
  logs.get('b-0').failingOffset = 0
  await clock.advance(MINUTE + 1_000)
  logs.get('a-0').logEndOffset = 1e9
  await clock.advance(MINUTE)
  expect(checked.at(-1)).toBe('b-0@1')
  expect(metric('skipped_segments_total')).toBe(1)
})

it('spreads 10,000 small logs over time, with two timers and few writes', async () => {
  const counts = Object.fromEntries(Array.from({ length: 10_000 }, (_, index) => [`a-${index}`, 1]))
  const { clock, checked, disk, configs } = stage(counts, 100)
  configs['log.verification.bytes.per.second'] = 8 * MiB
  await clock.advance(MINUTE + 1_000)
  expect(checked.length).toBeLessThan(150)
  expect(clock.timerCount).toBe(2)
  await clock.advance(2 * MINUTE)
  expect(checked).toHaveLength(10_000)
  expect(disk.writes).toBeLessThan(12)
})
