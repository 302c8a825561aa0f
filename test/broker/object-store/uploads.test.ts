/** When a broker uploads, and how much. */
import { describe, expect, it, vi } from 'vitest'
import { retainedPoints } from '../../../src/coordination/backup/point-retention.ts'
import {
  extentsAfter,
  mergeOffset,
  pacedMs,
  sizeOf,
  spreadMsOf,
} from '../../../src/coordination/backup/upload-plan.ts'
import { Log } from '../../../src/storage/log/log.ts'
import { json, keysIn } from '../backup/support/shop.ts'
import { startStage } from '../backup/support/stage.ts'
import { range, startEmpty } from '../tiering/support/archive.ts'

const MEGABYTE = 'x'.repeat(1_000_000)

/** Collects the times at which matching objects are stored. */
function watchPuts({ store, clock }, part: string): number[] {
  const timesMs = []
  store.onChanged = (key) => key.includes(part) && store.objects.has(key) && timesMs.push(clock.monotonicMs())
  return timesMs
}

describe('merging', () => {
  it('stores 200 slowly growing partitions about once in 48 points', async () => {
    using stage = await startStage({ nodes: 1, keepsLines: false })
    await stage.run(stage.admin.createTopics([{ name: 'slow', partitions: 200 }]))
    const producer = stage.client.producer()
    const records = range(0, 200).map((partition) => ({ partition, value: 'x'.repeat(1_000) }))
    for (const _ of range(0, 48)) {
      await stage.run(producer.send('slow', records))
      await json(stage, 'backup create')
    }
    const storedBytes = keysIn(stage, '/packs/').reduce(
      (sum, key) => sum + stage.store.objects.get(key).length,
      0,
    )
    expect(storedBytes / (48 * 200 * 1_000)).toBeCloseTo(1.1, 1)
  })

  it.each([100, 4_000, 30_000, 300_000])('bounds a week of 200 partitions at %i bytes a minute', (bytes) => {
    let extents = []
    let points = []
    let uploadedBytes = 0
    for (const offset of range(0, 7 * 24 * 60)) {
      const fromOffset = mergeOffset(extents, new Set(), 200)
      const extent = {
        baseOffset: fromOffset,
        endOffset: offset + 1,
        sizeBytes: (offset + 1 - fromOffset) * bytes,
      }
      extents = extentsAfter(extents, { startOffset: 0, fromOffset, extents: [extent] })
      uploadedBytes += extent.sizeBytes
      const nowMs = offset * 60_000
      points = retainedPoints([...points, { timeMs: nowMs, extents }], {
        nowMs,
        retentionMs: 604_800_000,
        pinnedIds: [],
      })
    }
    const storedBytes = sizeOf([...new Set(points.flatMap((point) => point.extents))])
    expect(extents.length).toBeLessThan(256 + sizeOf(extents) / 4e6)
    expect(storedBytes / sizeOf(extents)).toBeLessThan(bytes < 1_000 ? 2 : 1.5)
    expect(uploadedBytes / sizeOf(extents)).toBeLessThan(bytes < 1_000 ? 3 : 2.5)
  })

  it.each([
    [1, 64],
    [1_024, 16],
    [100_000, 8],
  ])('among %i partitions waits for %i extents', (partitionCount, length) => {
    const extents = range(0, length).map((offset) => ({
      baseOffset: offset,
      endOffset: offset + 1,
      sizeBytes: 100,
    }))
    expect(mergeOffset(extents.slice(1), new Set(), partitionCount)).toBe(length)
    expect(mergeOffset(extents, new Set(), partitionCount)).toBe(0)
  })
})

describe('packs', () => {
  async function startLoad() {
    const stage = await startStage({ nodes: 2, keepsLines: false })
    await stage.run(stage.admin.createTopics([{ name: 'load', replicas: [[2]] }]))
    await json(stage, 'backup create')
    const producer = stage.client.producer()
    return Object.assign(stage, {
      write: (count: number) => stage.run(producer.send('load', Array(count).fill({ value: MEGABYTE }))),
    })
  }

  it('leave at about the rate at which their records arrive', async () => {
    using stage = await startLoad()
    const timesMs = watchPuts(stage, '/packs/')
    while (timesMs.length < 5) {
      await stage.write(1)
      await stage.simulation.pass(70)
    }
    const gapsMs = timesMs.slice(1).map((timeMs, index) => timeMs - timesMs[index])
    expect(gapsMs[0]).toBeGreaterThan(400)
    expect(Math.max(...gapsMs)).toBeLessThan(1_200)
  })

  it('are not paced for a requested point', async () => {
    using stage = await startLoad()
    await stage.write(20)
    const startMs = stage.clock.monotonicMs()
    await json(stage, 'backup create')
    expect(stage.clock.monotonicMs() - startMs).toBeLessThan(1_000)
  })

  it('of a backlog wait no longer than others, and a small upload hardly waits', () => {
    expect([spreadMsOf(60_000), spreadMsOf(1_000)]).toEqual([1_600, 250])
    expect([pacedMs(1_600, 5e11, 1e12), pacedMs(1_600, 9e7, 1e7), pacedMs(1_600, 2 ** 17, 2 ** 17)]).toEqual([
      800, 1_600, 25,
    ])
  })
})

describe('a tiered segment', () => {
  /** The time from the first step of the upload until a segment of 12 MB is stored. */
  async function uploadMs({ recordCount = 13, partitionCount = 1, isGrowing = false, isNearlyFull = false }) {
    using _ = vi.spyOn(Log.prototype, 'isDiskNearlyFull', 'get').mockReturnValue(isNearlyFull)
    const configs = { 'segment.bytes': '12050000', 'remote.storage.enable': 'false' }
    using archive = await startEmpty({ configs, replicas: Array(partitionCount).fill([1]) })
    const producer = archive.client.producer()
    const write = (partition: number, count: number) =>
      archive.run(producer.send('t', Array(count).fill({ partition, value: MEGABYTE })))
    for (const partition of range(0, partitionCount)) await write(partition, recordCount)

    const timesMs = watchPuts(archive, '.segment')
    await archive.alter({ 'remote.storage.enable': 'true' })
    while (!archive.stateOf()) await archive.simulation.pass(10)
    const startMs = archive.clock.monotonicMs()
    await archive.simulation.pass(100)
    if (isGrowing) await write(0, 10)
    await archive.until(() => timesMs.length > 0)
    return timesMs[0] - startMs
  }

  it('is paced while its log is quiet', async () => {
    const tookMs = await uploadMs({})
    expect(tookMs).toBeGreaterThan(600)
    expect(tookMs).toBeLessThan(900)
  })

  it.each([
    ['its log grows fast', { isGrowing: true }],
    ['the next one is closed', { recordCount: 25 }],
    ['the disk is nearly full', { isNearlyFull: true }],
    ['other partitions wait', { partitionCount: 5 }],
  ])('is uploaded at once if %s', async (_, options) => {
    expect(await uploadMs(options)).toBeLessThan(400)
  })
})
