/** The configs and offsets of KIP-405, KIP-950 and KIP-1023. */
import { describe, expect, it } from 'vitest'
import { decideUpdateTiers } from '../../../src/coordination/tiering/update-tiers.ts'
import { createArchive, range, SWEPT_MS, startArchive, startEmpty, TIERED } from './support/archive.ts'

const INVALID = { code: 'INVALID_CONFIG' }

describe('ListOffsets', () => {
  it('follows uploads, DeleteRecords and disabling', async () => {
    using archive = await startEmpty()
    const row = async () => [...(await archive.offsets()), await archive.offsetAt(0)]
    expect(await row()).toEqual([0, 0, -1, -1, -1])

    await archive.write(0, 55)
    await archive.until(async () => expect(await row()).toEqual([0, 40, 49, 50, 0]))
    await archive.deleteBefore(15)
    expect(await row()).toEqual([15, 40, 49, 50, 15])

    await archive.alter({ 'remote.storage.enable': false, 'remote.log.delete.on.disable': true })
    await archive.until(async () => expect(await row()).toEqual([40, 40, -1, -1, 40]))
    await archive.until(() => expect(archive.keys('.segment')).toEqual([]))
    expect(await archive.numbers()).toEqual(range(40, 55))
  })

  it('finds timestamps in both tiers, also out of order', async () => {
    using archive = await startEmpty({ configs: { 'retention.ms': '-1' } })
    await archive.write(0, 55, { timestampOf: (number) => (number === 27 ? 9_000 : 100 * number) })
    await archive.untilLocalStart(40)
    const found = []
    for (const timestamp of [1, 1_000, 2_650, 5_300, 9_001, -3]) found.push(await archive.offsetAt(timestamp))
    expect(found).toEqual([1, 10, 27, 27, -1, 27])

    await archive.deleteBefore(30)
    expect([await archive.offsetAt(3_850), await archive.offsetAt(5_300)]).toEqual([39, 53])
  })
})

describe('the configs', () => {
  it.each([
    { 'cleanup.policy': 'compact' },
    { 'cleanup.policy': 'compact,delete' },
    { 'retention.bytes': '1000' },
    { 'retention.ms': '1000', 'local.retention.ms': '2000' },
    { 'retention.ms': '1000', 'local.retention.ms': '-1' },
    { 'remote.log.copy.disable': 'true' },
  ])('refuse %j for a new and an existing topic', async (configs) => {
    using archive = await startEmpty()
    const created = archive.admin.createTopics([{ name: 'new', configs: { ...TIERED, ...configs } }])
    await expect(archive.run(created)).rejects.toMatchObject(INVALID)
    await expect(archive.alter(configs)).rejects.toMatchObject(INVALID)
  })

  it('refuse to disable tiering unless its records may be deleted', async () => {
    using archive = await startEmpty()
    await expect(archive.alter({ 'remote.storage.enable': false })).rejects.toThrow('delete.on.disable')
    const removed = archive.admin.alterConfigs([
      { type: 'topic', name: 't', delete: ['remote.storage.enable'] },
    ])
    await expect(archive.run(removed)).rejects.toMatchObject(INVALID)
  })

  it('keep the state of an enabled topic from a leader that takes it for disabled', async () => {
    using archive = await startArchive()
    const image = archive.imageOf()
    const topicId = image.topicIds.get('t')
    const { leaderEpoch } = image.topics.get(topicId).partitions.get(0)
    const change = {
      topicId,
      partition: 0,
      leaderEpoch,
      before: JSON.stringify(archive.stateOf()),
      after: null,
    }
    const request = { brokerId: 1, ownerId: null, releasesOwner: false, problem: null, changes: [change] }
    expect(decideUpdateTiers(image, request, {}, 1_000).records).toEqual([])
  })

  it('refuse tiering on brokers without it', async () => {
    using archive = createArchive({ settings: { 'remote.log.storage.system.enable': 'false' } })
    await archive.simulation.start()
    const created = archive.admin.createTopics([{ name: 't', configs: TIERED }])
    await expect(archive.run(created)).rejects.toThrow('disabled in the broker')
  })

  it('tier an existing topic, and tier it again after it was disabled', async () => {
    using archive = await startEmpty({ configs: { 'remote.storage.enable': 'false' } })
    await archive.write(0, 25)
    await archive.simulation.pass(2_000)
    expect(archive.store.requestCounts.put).toBe(0)

    await archive.alter({ 'remote.storage.enable': true })
    await archive.untilLocalStart(10)
    expect(await archive.numbers()).toEqual(range(0, 25))

    await archive.alter({ 'remote.storage.enable': false, 'remote.log.delete.on.disable': true })
    await archive.until(async () => (await archive.offsetAt(-2)) === 10)
    await archive.alter({ 'remote.storage.enable': true })
    await archive.write(25, 45)
    await archive.untilLocalStart(30)
    await archive.simulation.pass(SWEPT_MS)
    expect(archive.storedRanges()).toEqual(['10-20', '20-30', '30-40'])
    expect(await archive.numbers()).toEqual(range(10, 45))
  })

  it('stop the uploads and keep the history with remote.log.copy.disable', async () => {
    using archive = await startArchive()
    await archive.alter({ 'remote.log.copy.disable': true, 'local.retention.bytes': -2 })
    await archive.write(55, 75)
    await archive.simulation.pass(3_000)
    expect(await archive.offsets()).toEqual([0, 40, 49, 50])
    expect(await archive.numbers()).toEqual(range(0, 75))

    await archive.alter({ 'retention.bytes': 1_000_000 })
    await archive.until(async () => expect(await archive.offsetAt(-2)).toBe(60))
  })

  it('report a topic that the default of the cluster has made compacted', async () => {
    using archive = await startArchive()
    await archive.run(
      archive.admin.alterConfigs([{ type: 'broker', name: '', set: { 'log.cleanup.policy': 'compact' } }]),
    )
    await archive.write(55, 65)
    await archive.until(async () =>
      expect(await archive.warnings()).toEqual([expect.stringContaining('cleanup.policy=delete')]),
    )
  })

  it('throttle uploads and reads', async () => {
    const rate = '1000000'
    const settings = {
      'remote.log.manager.copy.max.bytes.per.second': rate,
      'remote.log.manager.fetch.max.bytes.per.second': rate,
    }
    using archive = await startEmpty({ settings })
    const { queue } = archive.simulation
    const startedMs = queue.nowMs
    await archive.write(0, 55)
    await archive.until(async () => (await archive.offsetAt(-6)) === 50)
    expect(queue.nowMs - startedMs).toBeGreaterThan(3_500)

    await archive.untilLocalStart(40)
    const readMs = queue.nowMs
    expect(await archive.numbers()).toEqual(range(0, 55))
    expect(queue.nowMs - readMs).toBeGreaterThan(2_500)
  })
})

it('sluice apply warns before it deletes tiered records', async () => {
  using archive = await startEmpty()
  const file =
    'topics: [{ name: t, configs: { remote.storage.enable: false, remote.log.delete.on.disable: true } }]'
  const { errors } = await archive.sluice('apply -f -', 1, file)
  expect(errors).toContain('in topic t, tiered storage is deleted, and only the local records stay')
})
