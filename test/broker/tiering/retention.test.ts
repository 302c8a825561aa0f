/** What leaves the disks and the bucket, and when. */
import { describe, expect, it } from 'vitest'
import { range, SEGMENT_BYTES, SWEPT_MS, startArchive, startEmpty, TIERED } from './support/archive.ts'

const REPLICATED = { nodes: 3, replicas: [[1, 2, 3]] }
const ALL = ['0-10', '10-20', '20-30', '30-40', '40-50']

describe('a local segment', () => {
  it('stays until its upload is committed, and an upload that hangs is repeated', async () => {
    using archive = await startArchive({ settings: { 'log.retention.check.interval.ms': '1000' } })
    archive.store.faults = { isDown: true }
    await archive.write(55, 85)
    await archive.simulation.pass(20_000)
    expect(await archive.offsets()).toEqual([0, 50, 49, 50])
    expect(await archive.warnings()).toEqual([expect.stringContaining('did not respond')])

    archive.store.faults = {}
    await archive.untilLocalStart(70)
    expect(await archive.numbers()).toEqual(range(0, 85))
  })

  it('stays if the bucket is down from the start', async () => {
    using archive = await startEmpty({ configs: { 'remote.storage.enable': 'false' } })
    archive.store.faults = { isDown: true }
    await archive.alter({ 'remote.storage.enable': true })
    await archive.write(0, 35)
    await archive.simulation.pass(20_000)
    expect(await archive.offsets()).toEqual([0, 0, -1, -1])
  })

  it('goes early when the disk is nearly full, so that no producer is refused', async () => {
    using archive = await startEmpty({ configs: { 'local.retention.bytes': '-2' } })
    archive.simulation.node(1).disk.capacityBytes = 16 * SEGMENT_BYTES
    const via = archive.client.producer({ retries: 0, idempotent: false })
    for (const from of range(0, 30)) {
      await archive.write(10 * from, 10 * from + 10, { via })
      await archive.simulation.pass(1_000)
    }
    expect(await archive.numbers()).toEqual(range(0, 300))
  })
})

describe('total retention', () => {
  it('deletes from the bucket by size', async () => {
    using archive = await startArchive()
    await archive.alter({ 'retention.bytes': 3 * SEGMENT_BYTES })
    await archive.until(() => expect(archive.storedRanges()).toEqual(ALL.slice(2)))
    expect(await archive.numbers()).toEqual(range(20, 55))
    await archive.simulation.pass(SWEPT_MS)
    expect(archive.keys('.manifest')).toHaveLength(1)
  })

  it('deletes from both tiers by age', async () => {
    using archive = await startArchive()
    await archive.alter({ 'retention.ms': 30_000 })
    await archive.simulation.pass(10_000)
    expect(await archive.offsetAt(-2)).toBe(0)

    await archive.until(async () => expect(await archive.offsetAt(-2)).toBe(55))
    await archive.until(() => expect(archive.keys('.segment')).toEqual([]))
    await archive.write(55, 56)
    expect(await archive.numbers()).toEqual([55])
  })

  it('counts records in both tiers once, also on a new leader', async () => {
    const configs = { 'retention.bytes': String(5 * SEGMENT_BYTES), 'local.retention.bytes': '-2' }
    using archive = await startEmpty({ ...REPLICATED, configs })
    await archive.write(0, 55)
    await archive.until(async () => (await archive.offsetAt(-6)) === 50)
    await archive.run(archive.simulation.node(1).stop())
    await archive.simulation.pass(SWEPT_MS)
    expect(await archive.numbers()).toEqual(range(0, 55))
  })

  it('does not count failed uploads, and their objects are swept', async () => {
    using archive = await startEmpty({ configs: { 'retention.bytes': String(5 * SEGMENT_BYTES) } })
    const { store } = archive
    await archive.until(() => archive.stateOf() !== null)
    // The segments arrive, and then their manifest does not.
    store.onChanged = (key) => {
      if (key.endsWith('.segment')) store.faults = { lostResponseChance: 1 }
    }
    await archive.write(0, 55)
    await archive.until(() => {
      store.faults = {}
      return archive.storedRanges().length > 10
    }, 200_000)
    store.onChanged = () => {}
    store.faults = {}

    await archive.until(() => expect(archive.storedRanges()).toEqual(ALL))
    expect(await archive.numbers()).toEqual(range(0, 55))
  })

  it('deletes the objects of leaders that rolled their segments at different offsets', async () => {
    using archive = await startEmpty({ nodes: 3, configs: { 'min.insync.replicas': '1' } })
    const { admin, run } = archive
    await archive.write(0, 25)
    await archive.until(async () => (await archive.offsetAt(-6)) === 20)
    await run(admin.alterReassignments([{ topic: 't', partition: 0, replicas: [1, 2] }]))
    await archive.until(async () => (await archive.partition()).isr.includes(2))
    // Only the first leader rolls here.
    await run(admin.alterConfigs([{ type: 'topic', name: 't', set: { 'segment.ms': 1_000 } }]))
    await run(archive.simulation.node(2).stop())
    await archive.simulation.pass(2_000)
    await archive.write(25, 26)
    await archive.until(async () => (await archive.offsetAt(-6)) === 25)
    await run(admin.alterConfigs([{ type: 'topic', name: 't', delete: ['segment.ms'] }]))
    await run(archive.simulation.node(2).start())
    await run(admin.alterReassignments([{ topic: 't', partition: 0, replicas: [2] }]))
    await archive.until(async () => (await archive.partition()).leader === 2)

    await archive.write(26, 45)
    await archive.until(() =>
      expect(archive.storedRanges()).toEqual(['0-10', '10-20', '20-25', '25-30', '30-40']),
    )
    await archive.untilLocalStart(30)
    expect(await archive.numbers()).toEqual(range(0, 45))
    await archive.deleteBefore(45)
    await archive.until(() => expect(archive.storedRanges()).toEqual([]))
  })
})

describe('DeleteRecords', () => {
  it('works while the bucket is down, and survives a restart', async () => {
    using archive = await startArchive()
    archive.store.faults = { isDown: true }
    expect(await archive.deleteBefore(25)).toMatchObject([{ offset: 25 }])
    archive.simulation.node(1).losePower()
    await archive.simulation.start()
    expect(await archive.offsetAt(-2)).toBe(25)

    archive.store.faults = {}
    await archive.until(() => expect(archive.storedRanges()).toEqual(ALL.slice(2)))
    expect(await archive.numbers()).toEqual(range(25, 55))
  })
})

describe('the objects of a deleted topic', () => {
  it('are deleted, although the controller and the sweeping broker fail', async () => {
    using archive = await startArchive(REPLICATED)
    const { admin, simulation, store, run } = archive
    store.faults = { isDown: true }
    await run(admin.deleteTopics(['t']))
    for (const node of simulation.nodes) node.kill()
    await run(Promise.all([2, 3].map((id) => simulation.node(id).start())))
    store.faults = {}
    await archive.until(() => expect(archive.keys('tiered/')).toEqual([expect.stringMatching(/owner$/)]))
  })

  it('are not those of a new topic with its name', async () => {
    using archive = await startArchive()
    const { admin, run } = archive
    await run(admin.deleteTopics(['t']))
    await run(admin.createTopics([{ name: 't', partitions: 1, configs: TIERED }]))
    await archive.write(100, 125, { via: archive.client.producer() })
    await archive.until(() => expect(archive.storedRanges()).toEqual(ALL.slice(0, 2)))
    await archive.simulation.pass(SWEPT_MS)
    expect(await archive.numbers()).toEqual(range(100, 125))
  })
})

describe('a sweep', () => {
  it('leaves alone the objects of another cluster with the same id and bucket', async () => {
    using first = await startArchive()
    using second = await startArchive({ seed: 2, objects: first.store.objects })
    await second.run(second.admin.deleteTopics(['t']))
    await second.until(() => expect(second.keys('.segment')).toEqual(first.keys('.segment')))
  })

  it('continues past a partition whose manifest is corrupt', async () => {
    using archive = await startArchive({ replicas: [[1], [1]] })
    const { admin, simulation, store, run } = archive
    await archive.write(0, 25, { partition: 1 })
    await archive.untilLocalStart(10, 1)
    store.objects.set(archive.stateOf().manifestKey, Buffer.alloc(100))
    store.objects.delete(archive.keys('.40-50.segment')[0])
    await run(simulation.node(1).stop())
    await simulation.start()
    await run(admin.deleteRecords([{ topic: 't', partition: 1, offset: 25 }]))
    await archive.until(() => expect(archive.storedRanges()).toEqual(ALL.slice(0, 4)))
  })

  it('reports objects that someone else deleted', async () => {
    using archive = await startArchive()
    const [key] = archive.keys('.10-20.segment')
    archive.store.objects.delete(key)
    await archive.until(async () => expect(await archive.warnings()).toEqual([expect.stringContaining(key)]))
  })
})

it('drops an uploaded segment with a record from the future, and retains that record', async () => {
  const configs = { 'local.retention.bytes': '-2', 'local.retention.ms': '1000', 'retention.ms': '20000' }
  using archive = await startEmpty({ configs, settings: { 'log.retention.check.interval.ms': '1000' } })
  const futureMs = Math.floor(archive.clock.wallMs()) + 1_800_000
  await archive.write(0, 25, { timestampOf: (number) => (number === 2 ? futureMs : undefined) })
  await archive.untilLocalStart(25)
  await archive.simulation.pass(40_000)
  expect(await archive.numbers()).toEqual(range(0, 25))
})
