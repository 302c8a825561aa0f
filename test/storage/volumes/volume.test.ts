import { expect, it } from 'vitest'
import { MemoryDisk } from '../../../src/runtime/memory/memory-disk.ts'
import { SPILL_FILE } from '../../../src/storage/cleanup/spill-file.ts'
import { catchDiskError } from '../../../src/storage/disk-errors.ts'
import { Volumes } from '../../../src/storage/volumes/volumes.ts'
import { TestClock } from '../support/world.ts'

const MB = 1_000_000
const RESERVE_FILE = '/data/reserved-space'

/** A disk of 20 MB: producers leave 2 MB, and the reserve file has 1 MB. */
function monitored(reserveBytes = -1, capacityBytes = 20 * MB) {
  const clock = new TestClock()
  const state = { isHung: false, held: [] as (() => void)[] }
  const later = (callback: () => void) =>
    state.isHung ? state.held.push(callback) : clock.schedule(0, callback)
  const raw = new MemoryDisk({ later, tracksDurability: false, wallMs: () => 0 })
  raw.capacityBytes = capacityBytes
  for (const name of ['t-0', '__consumer_offsets-0', '__cluster_metadata-0'])
    raw.makeDirectory(`/data/${name}`)
  const world = { clock, disk: raw, random: { bytes: (size: number) => Buffer.alloc(size, 1) } }
  const isInternalTopic = (topic: string) => topic === '__consumer_offsets'
  const volumes = new Volumes(['/data'], world, {
    reserveBytes: () => reserveBytes,
    stallTimeoutMs: () => 5_000,
    isInternalTopic,
  })
  volumes.start()
  clock.advance(1_000)
  const volume = volumes.of('/data')
  return {
    clock,
    raw,
    state,
    volume,
    disk: volumes.disk,
    reserveFileBytes: () => raw.status(RESERVE_FILE)?.sizeBytes ?? 0,
    admits: (origin: string, sizeBytes: number, topic = 't') =>
      volume.admit(topic, origin, Buffer.alloc(sizeBytes)) === null,
    /** Another program leaves this much space. */
    leave(usableBytes: number) {
      const file = raw.open('/foreign', 'create')
      file.truncateSync(0)
      file.truncateSync(raw.space('/').usableBytes - usableBytes)
    },
    append(path: string, sizeBytes: number) {
      const file = volumes.disk.open(`/data/${path}`, 'create')
      return catchDiskError(() => file.writeSync([Buffer.alloc(sizeBytes)], file.sizeBytes()))?.code ?? 'OK'
    },
  }
}

it('has spare space only above the reserve, and never frees the reserve file for a spill file', () => {
  const { leave, clock, volume, append, reserveFileBytes } = monitored()
  const spareAt = (usableBytes: number) => {
    leave(usableBytes)
    clock.advance(250)
    return volume.spareBytes
  }
  expect(spareAt(12 * MB) - spareAt(11 * MB)).toBe(MB)
  expect([spareAt(2.5 * MB), spareAt(0)]).toEqual([0, 0])
  expect([append(`t-0/${SPILL_FILE}`, 20), reserveFileBytes()]).toEqual(['ENOSPC', MB])
})

it('refuses producers at the reserve, and followers at half of it', () => {
  const { admits, leave, clock, volume } = monitored()
  leave(2.3 * MB)
  clock.advance(250)
  expect([admits('client', 200_000), admits('client', 200_000), admits('client', 1)]).toEqual([
    true,
    false,
    false,
  ])
  expect(volume.isFull).toBe(true)
  expect([admits('replica', MB), admits('replica', 200_000)]).toEqual([true, false])
  expect(admits('replica', MB, '__consumer_offsets')).toBe(true)
  expect(admits('replica', MB, '__cluster_metadata')).toBe(true)
  expect(admits('coordinator', MB)).toBe(true)
})

it('refuses only a batch that is too large for the space that is left', () => {
  const { admits, leave, clock } = monitored()
  leave(4 * MB)
  clock.advance(250)
  expect([admits('client', 3 * MB), admits('client', MB)]).toEqual([false, true])
})

it('resumes only with some room above the reserve', () => {
  const { leave, clock, volume } = monitored()
  const isFullWith = (usableBytes: number) => {
    leave(usableBytes)
    clock.advance(250)
    return volume.isFull
  }
  expect([2.1 * MB, 1.9 * MB, 2.1 * MB, 2.6 * MB].map(isFullWith)).toEqual([false, true, true, false])
})

it('frees the reserve file only on demand: half for internal topics, and the rest for the quorum', () => {
  const { leave, clock, append, reserveFileBytes } = monitored()
  leave(0)
  clock.advance(5_000)
  expect(append('t-0/0.log', 2_000)).toBe('ENOSPC')
  expect(append('__consumer_offsets-0/0.log.cleaned', 2_000)).toBe('ENOSPC')
  expect(reserveFileBytes()).toBe(MB)

  expect(append('__consumer_offsets-0/0.log', 400_000)).toBe('OK')
  expect(append('__consumer_offsets-0/0.log', 200_000)).toBe('ENOSPC')
  expect(reserveFileBytes()).toBe(MB / 2)
  expect(append('__cluster_metadata-0/0.log', 200_000)).toBe('OK')
  expect(append('recovery-point-offset-checkpoint.tmp', 200_000)).toBe('OK')

  leave(10 * MB)
  clock.advance(1_000)
  expect(reserveFileBytes()).toBe(MB)
})

it('repeats an asynchronous write after it has freed space', () => {
  const { leave, clock, disk } = monitored()
  leave(0)
  const results: unknown[] = []
  disk
    .open('/data/__cluster_metadata-0/quorum-state.tmp', 'create')
    .write([Buffer.alloc(100)], 0, (error) => results.push(error))
  clock.advance(1)
  expect(results).toEqual([null])
})

it('stays full under a quota that the measured space does not show', () => {
  const { raw, clock, append, volume, reserveFileBytes } = monitored()
  raw.fault = (operation) => (operation === 'write' ? 'EDQUOT' : null)
  expect(append('t-0/0.log', 2_000)).toBe('EDQUOT')
  clock.advance(5_000)
  expect(volume.isFull).toBe(true)

  raw.fault = () => null
  clock.advance(1_000)
  expect([volume.isFull, reserveFileBytes()]).toEqual([false, MB])
})

it.each([
  [0, 20 * MB],
  [-1, Number.POSITIVE_INFINITY],
])('reserves nothing with disk.reserve.bytes=%d on a disk of %d bytes', (reserveBytes, capacityBytes) => {
  const { raw, admits } = monitored(reserveBytes, capacityBytes)
  expect(raw.status(RESERVE_FILE)).toBeNull()
  expect(admits('client', 19.9 * MB)).toBe(true)
})

it('removes deleted files early only when the disk is full, and only once', () => {
  const { leave, clock, volume } = monitored()
  let removals = 0
  volume.scheduleRemoval(60_000, () => removals++)
  clock.advance(10_000)
  expect(removals).toBe(0)
  leave(0)
  clock.advance(250)
  expect(removals).toBe(1)
  clock.advance(60_000)
  expect(removals).toBe(1)
})

it('measures a stall, remembers it for a while, and bounds what followers queue during it', () => {
  const { clock, state, disk, volume, admits } = monitored(-1, Number.POSITIVE_INFINITY)
  state.isHung = true
  disk.open('/data/t-0/0.log', 'create').sync(() => {})
  clock.advance(5_000)
  expect(volume.isStalled).toBe(false)
  clock.advance(250)
  expect(volume.isStalled).toBe(true)
  expect([admits('replica', 40 * MB), admits('replica', 1), admits('client', 1)]).toEqual([true, false, true])

  for (const complete of state.held) complete()
  clock.advance(250)
  expect([volume.isStalled, volume.stalls.recentDelayMs, admits('replica', 1)]).toEqual([false, 5_000, true])
  clock.advance(40_000)
  expect(volume.stalls.recentDelayMs).toBe(-1)
})

it.each([
  ['a fast sync', 'sync', 0, 0],
  ['a slower sync', 'sync', 1_000, 750],
  ['a write, which the page cache can complete', 'write', 0, 11_750],
])('reports its present delay once a stall is followed by %s', (_, operation, durationMs, delayMs) => {
  const { clock, state, disk, volume } = monitored()
  const file = disk.open('/data/t-0/0.log', 'create')
  const completeAfter = (ms: number) => {
    clock.advance(ms)
    for (const complete of state.held.splice(0)) complete()
  }
  state.isHung = true
  file.sync(() => {})
  completeAfter(12_000)
  if (operation === 'sync') file.sync(() => {})
  else file.write([Buffer.alloc(1)], 0, () => {})
  completeAfter(durationMs)

  clock.advance(3_000)
  expect(volume.stalls.recentDelayMs).toBe(11_750)
  clock.advance(5_000)
  expect(volume.stalls.recentDelayMs).toBe(delayMs)
})
