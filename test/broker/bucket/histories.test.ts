/** A bucket that knows more than the metadata: after a recovery, on rolled-back disks, and beside a copy of the cluster. */

import { describe, expect, it } from 'vitest'
import { RESTORE } from '../backup/support/shop.ts'
import {
  createArchive,
  range,
  SWEPT_MS,
  startArchive,
  startEmpty,
  TIERED,
} from '../tiering/support/archive.ts'
import {
  BACKED_UP,
  bucketStatus,
  copyOf,
  fill,
  flipBit,
  logOf,
  recoverFromThird,
  restart,
  snapshotOf,
  untilQuiet,
  untilWarning,
  watchDeletions,
} from './support.ts'

const untilUploaded = (archive, offset: number) =>
  archive.until(() => archive.stateOf()?.endOffset === offset)

describe('a recovery from a node that has missed the tiering of two topics', () => {
  it.each([
    ['with', true],
    ['without', false],
  ])('adopts one and keeps the other, %s an earlier tiered topic', async (_, hasOwner) => {
    using archive = createArchive({ nodes: 3 })
    const { simulation, admin, run } = archive
    await simulation.start()
    await run(
      admin.createTopics([{ name: 't', replicas: [[1, 2, 3]], configs: { 'segment.bytes': '1048576' } }]),
    )
    if (hasOwner) await run(admin.createTopics([{ name: 'old', replicas: [[3]], configs: TIERED }]))
    await archive.write(0, 15)
    await simulation.pass(2_000)
    await run(simulation.node(3).stop())

    await archive.alter(TIERED)
    await run(admin.createTopics([{ name: 'new', replicas: [[1], [2]], configs: TIERED }]))
    await archive.write(15, 35)
    await fill(archive, 'new', 0, 25, 1)
    await simulation.pass(2_000)
    const topicId = archive.imageOf().topicIds.get('new')
    const deleted = watchDeletions(archive)

    expect((await recoverFromThird(archive)).usesTiering).toBe(true)
    await fill(archive, 't', 100, 101)
    await simulation.pass(SWEPT_MS)
    expect(await archive.numbers()).toEqual([...range(0, 30), 100])
    expect(deleted).toEqual([])
    await untilWarning(archive, 'newer history')
    await untilWarning(archive, 'cannot account for')
    expect(logOf(archive)).toContain('Adopted uploads of t-0')
    expect((await bucketStatus(archive)).unknown).toMatchObject([
      { topic: null, topicId, partition: 1, fromOffset: 0, toOffset: 20 },
    ])

    expect((await archive.sluice(`bucket adopt --as t -- ${topicId}`)).errors).toContain('already exists')
    expect((await archive.sluice('bucket adopt nothing --as saved')).errors).toContain('No unknown segment')
    expect((await archive.sluice(`bucket adopt --as saved -- ${topicId}`)).output).toMatch(
      /Created saved.*1 +0 to 19/s,
    )
    expect((await archive.sluice(`bucket adopt --as twice -- ${topicId}`)).errors).toContain(
      'No unknown segment',
    )
    await archive.json('bucket discard --execute')
    await simulation.pass(SWEPT_MS)
    expect(await archive.numbers('saved', 1)).toEqual(range(0, 20))
    expect((await archive.sluice('bucket status')).exitCode).toBe(0)
  })
})

describe('a recovery', () => {
  async function startBehind() {
    const archive = await startEmpty({ nodes: 3, replicas: [[1, 2, 3]] })
    await archive.write(0, 15)
    await archive.until(() => archive.stateOf(3)?.endOffset === 10)
    await archive.run(archive.simulation.node(3).stop())
    await archive.write(15, 35)
    await untilUploaded(archive, 30)
    return archive
  }

  it('adopts the segments when every manifest and the marker are lost', async () => {
    using archive = await startBehind()
    for (const key of [...archive.keys('.manifest'), ...archive.keys('/owner')])
      archive.store.objects.delete(key)
    await recoverFromThird(archive)
    await fill(archive, 't', 100, 101)
    expect(await archive.numbers()).toEqual([...range(0, 30), 100])
  })

  it.each([
    ['missing', ({ store }, key) => store.objects.delete(key)],
    ['corrupt', flipBit],
  ])('saves a %s segment from the log that it is about to empty', async (_, damage) => {
    using archive = await startBehind()
    damage(archive, archive.keys('.0-10.segment')[0])
    await recoverFromThird(archive)
    expect(await archive.numbers()).toEqual(range(0, 30))
  })

  it('saves the part of a lost segment that the log has', async () => {
    using archive = await startBehind()
    archive.store.objects.delete(archive.keys('.10-20.segment')[0])
    await recoverFromThird(archive)
    await untilWarning(archive, 'unreadable records')
    await archive.json('bucket accept-loss --execute')
    expect(await archive.numbers()).toEqual([...range(0, 15), ...range(20, 30)])
  })

  it('applies an outdated retention only when an operator has resumed it, even without marks', async () => {
    using archive = await startEmpty({
      nodes: 3,
      replicas: [[1, 2, 3]],
      configs: { 'retention.bytes': '1000000' },
    })
    await archive.until(() => archive.stateOf(3) !== null)
    await archive.run(archive.simulation.node(3).stop())
    await archive.alter({ 'retention.bytes': '-1' })
    await archive.write(0, 35)
    await untilUploaded(archive, 30)
    for (const key of archive.keys('writers/')) archive.store.objects.delete(key)
    await recoverFromThird(archive)
    await archive.simulation.pass(SWEPT_MS)
    expect(await archive.numbers()).toEqual(range(0, 30))

    expect((await archive.sluice('bucket discard --execute')).output).toContain(
      'retention of tiered topics applies again',
    )
    await archive.until(async () => (await archive.offsetAt(-2)) === 20)
  })

  it('adopts the segments behind a lost one, and reports the gap', async () => {
    using archive = await startBehind()
    await archive.write(35, 45)
    await untilUploaded(archive, 40)
    for (const key of [...archive.keys('.manifest'), ...archive.keys('.20-30.')])
      archive.store.objects.delete(key)
    await recoverFromThird(archive)
    await untilUploaded(archive, 40)
    await untilWarning(archive, 'unreadable records')
    expect((await bucketStatus(archive)).unreadable).toMatchObject([{ fromOffset: 20, toOffset: 30 }])
  })

  it('follows the deletions that a manifest records', async () => {
    using archive = await startBehind()
    await archive.deleteBefore(20)
    await archive.simulation.pass(SWEPT_MS)
    await recoverFromThird(archive)
    expect(await archive.numbers()).toEqual(range(20, 30))
  })

  it('adopts the newest generation, after tiering was disabled and enabled', async () => {
    using archive = await startBehind()
    await archive.untilLocalStart(20)
    archive.store.faults = { refuses: ['delete'] }
    await archive.alter({ 'remote.storage.enable': 'false', 'remote.log.delete.on.disable': 'true' })
    await archive.until(() => archive.stateOf() === null)
    await archive.alter({ 'remote.storage.enable': 'true' })
    await archive.write(35, 45)
    await untilUploaded(archive, 40)
    await recoverFromThird(archive)
    expect(await archive.numbers()).toEqual(range(20, 40))
  })
})

describe('disks that were rolled back', () => {
  it('continue after the uploads, and delete nothing until an operator agrees', async () => {
    using archive = await startArchive()
    const rollBack = snapshotOf(archive)
    await archive.write(55, 85)
    await archive.simulation.pass(SWEPT_MS)
    const deleted = watchDeletions(archive)
    await rollBack()
    await fill(archive, 't', 100, 101)
    expect(await archive.numbers()).toEqual([...range(0, 80), 100])

    await archive.deleteBefore(20)
    await restart(archive)
    await archive.simulation.pass(SWEPT_MS)
    await untilWarning(archive, 'newer history')
    expect((await archive.sluice('bucket discard')).output).toMatch(
      /delete 2 tiered objects.*Nothing was changed/s,
    )
    expect(deleted).toEqual([])

    await archive.json('bucket discard --execute')
    await archive.simulation.pass(SWEPT_MS)
    expect(archive.storedRanges()[0]).toBe('20-30')
    expect(await archive.warnings()).toEqual([])
  })

  it.each([
    ['retention.ms', '60000'],
    ['retention.bytes', '2000000'],
  ])('continue after the uploads when %s has passed their whole log', async (name, value) => {
    using archive = await startEmpty({ configs: { [name]: value } })
    await archive.write(0, 15)
    await untilUploaded(archive, 10)
    const rollBack = snapshotOf(archive)
    await archive.write(15, 30)
    await archive.simulation.pass(50_000)
    await archive.write(30, 55)
    await archive.until(() => archive.stateOf().startOffset === 30 && archive.stateOf().segmentCount === 2)
    await archive.until(() => archive.storedRanges().length === 2)
    await rollBack()
    expect(await archive.numbers()).toEqual(range(30, 50))
  })

  it('keep the uploads that new records have displaced, even without a mark', async () => {
    using archive = await startArchive()
    const rollBack = snapshotOf(archive)
    await archive.write(55, 65)
    await untilUploaded(archive, 60)
    const [displaced] = archive.keys('.50-60.segment')
    for (const key of archive.keys('writers/')) archive.store.objects.delete(key)
    await rollBack()
    await fill(archive, 't', 155, 165)
    await untilWarning(archive, displaced)
    await archive.sluice(`bucket adopt --as saved -- ${archive.imageOf().topicIds.get('t')}`)
    expect(await archive.numbers('saved')).toEqual(range(50, 60))

    await archive.deleteBefore(60)
    await archive.simulation.pass(SWEPT_MS)
    expect(archive.keys('.segment')).toContain(displaced)
  })

  it('start while the bucket is down, and say that they have not looked', async () => {
    using archive = await startArchive()
    archive.store.faults = { isDown: true }
    await restart(archive)
    await fill(archive, 't', 55, 56)
    expect(logOf(archive)).toContain('Starting without looking for a newer history')
  })

  it('leave the points of their lost future as they are', async () => {
    using archive = await startArchive({ settings: BACKED_UP })
    await archive.json('backup create')
    const rollBack = snapshotOf(archive)
    await archive.run(archive.admin.createTopics([{ name: 'later', partitions: 1, configs: TIERED }]))
    await fill(archive, 'later', 0, 15)
    await archive.simulation.pass(2_000)
    const lost = await archive.json('backup create')
    const topicId = archive.imageOf().topicIds.get('later')
    archive.store.faults = { refuses: ['put'] }
    for (const key of archive.keys('writers/')) archive.store.objects.delete(key)
    await rollBack()
    await untilWarning(archive, 'newer history')
    expect((await archive.sluice(`bucket discard --prefix backups/data/${lost.backupId}`)).errors).toContain(
      'no complete point yet',
    )
    expect((await bucketStatus(archive)).held).toMatchObject([{ topicId, toOffset: 10 }])
    archive.store.faults = {}
    await archive.until(async () => (await archive.json('backup create')).backupId !== lost.backupId)

    await archive.simulation.pass(SWEPT_MS)
    await archive.json('bucket discard --execute')
    await archive.simulation.pass(SWEPT_MS)
    await archive.json('topic restore later')
    expect(await archive.numbers('later')).toEqual(range(0, 15))
  })
})

describe('a copy that runs beside its original', () => {
  it.each([
    ['deletes the topic', (copy) => copy.run(copy.admin.deleteTopics(['t']))],
    ['deletes records', (copy) => copy.deleteBefore(55)],
    ['writes other records', (copy) => copy.write(155, 195)],
  ])('costs it nothing when it %s', async (_, act) => {
    const settings = { ...BACKED_UP, 'backup.retention.ms': '4000' }
    using original = await startArchive({ settings })
    await original.json('backup create')
    using copy = copyOf(original, settings)
    await copy.simulation.start()
    await act(copy)
    await original.write(55, 75)
    for (const one of [original, copy]) await untilWarning(one, 'Another writer uses the bucket')

    const deleted = watchDeletions(original)
    await original.simulation.pass(2 * SWEPT_MS)
    await restart(original)
    expect(await original.numbers()).toEqual(range(0, 75))
    const [own, other] = [await original.json('backup create'), await copy.json('backup create')]
    expect(own.backupId).not.toBe(other.backupId)
    await original.json(`backup verify --point ${own.id}`)
    expect((await copy.sluice('bucket discard --execute')).errors).toContain('Another writer may still use')
    expect(
      (await original.sluice(`bucket discard --execute --prefix backups/data/${other.backupId}`)).errors,
    ).toContain('Another cluster writes there')
    expect(deleted).toEqual([])
  })

  it('leaves objects that the original lists, and deletes on request', async () => {
    using original = await startArchive()
    using copy = copyOf(original)
    await copy.simulation.start()
    await original.write(55, 65)
    for (const from of [155, 165, 175]) {
      await copy.write(from, from + 10)
      await untilUploaded(copy, from - 95)
    }
    copy.simulation.node(1).kill()
    await original.simulation.pass(SWEPT_MS)

    const status = await original.sluice('bucket status')
    expect(status.output).toMatch(/cannot account for:.*\nt +\S+ +0 +50 to 79 +5\n.*Another writer/s)
    expect(status.exitCode).toBe(1)
    expect((await original.sluice('bucket discard --execute')).output).toMatch(/50 to 79.*Deleted 5 objects/s)
    await original.write(65, 85)
    await original.simulation.pass(SWEPT_MS)
    expect(original.storedRanges()).toEqual(range(0, 8).map((index) => `${10 * index}-${10 * index + 10}`))
    expect(await original.numbers()).toEqual(range(0, 85))
    expect(await original.warnings()).toEqual([])
  })

  it.each([
    ['is still running', async () => {}, () => {}, 55],
    [
      'has replaced records of the log',
      (original) => original.write(55, 57),
      (copy) => copy.simulation.node(1).kill(),
      57,
    ],
  ])('is not adopted by the original if it %s', async (_, before, after, count) => {
    const settings = { 'remote.log.manager.task.interval.ms': '5000' }
    using original = await startArchive({ settings })
    using copy = copyOf(original, settings)
    await before(original)
    original.simulation.node(1).kill()
    await copy.simulation.start()
    await copy.write(155, 175)
    await untilUploaded(copy, 70)
    after(copy)
    await original.simulation.start()
    expect(await original.numbers()).toEqual(range(0, count))
    await untilWarning(original, 'stopped deleting')
  })

  it.each([20, 60])('does not pass its deletion below %i on to the original', async (offset) => {
    using original = await startArchive()
    using copy = copyOf(original)
    original.simulation.node(1).kill()
    await copy.simulation.start()
    await copy.write(155, 175)
    await untilUploaded(copy, 70)
    await copy.deleteBefore(offset)
    await copy.until(() => copy.stateOf().segmentCount === 7 - offset / 10)
    copy.simulation.node(1).kill()
    await original.simulation.start()
    expect((await original.numbers()).slice(0, 55)).toEqual(range(0, 55))
  })

  it('that takes over the backup id hides no point, and does not pass for the original', async () => {
    const settings = { 'backup.enable': 'true', 'backup.interval.ms': '10000' }
    using original = await startArchive({ settings })
    await original.json('backup create')
    await original.run(original.admin.deleteTopics(['t']))
    const { backupId } = await original.json('backup create')
    using copy = copyOf(original, { ...settings, 'backup.retention.ms': '1000' })
    await copy.simulation.start()
    await original.simulation.pass(30_000)
    expect((await copy.json('backup create')).backupId).toBe(backupId)
    await original.json('topic restore t')
    expect(await original.numbers()).toEqual(range(0, 55))

    original.simulation.node(1).wipe()
    await copy.run(
      copy.admin.alterConfigs([{ type: 'broker', name: '', set: { 'backup.retention.ms': '600000' } }]),
    )
    await copy.simulation.pass(90_000)
    expect((await original.sluice(RESTORE)).errors).toContain('Two clusters have written')
  })

  it('has the time to find the next mark before it deletes', async () => {
    const settings = {
      'backup.enable': 'true',
      'backup.retention.ms': '1000',
      'remote.log.manager.task.interval.ms': '30000',
    }
    using original = await startEmpty({ settings })
    await original.json('backup create')
    await original.simulation.pass(2_000)
    using copy = copyOf(original, settings)
    const deleted = watchDeletions(original)
    await copy.simulation.start()
    await copy.json('backup create')
    await untilWarning(copy, 'stopped deleting')
    expect(deleted).toEqual([])
  })
})

describe('a sweep', () => {
  it('keeps and reports a directory without a record, and goes on deleting elsewhere', async () => {
    using archive = await startArchive()
    const [key] = archive.keys('.0-10.segment')
    const stray = key.replace(/\/0\/\d+\//, '/0/1/')
    archive.store.objects.set(stray, archive.store.objects.get(key))
    await archive.run(archive.admin.deleteTopics(['t']))
    await archive.simulation.pass(2 * SWEPT_MS)
    expect(archive.keys('.segment')).toEqual([stray])
    await untilWarning(archive, `keeps: 1, such as ${stray}`)

    await archive.json('bucket discard --execute')
    expect(archive.keys('.segment')).toEqual([])
    await untilQuiet(archive)
    expect((await archive.sluice('bucket discard --execute')).output).toContain('nothing to discard')
  })

  it('deletes in its second look, the manifests first and then the oldest segments', async () => {
    using archive = await startArchive()
    await archive.simulation.pass(SWEPT_MS)
    archive.store.faults = { latencyMsMax: 0 }
    const deleted = watchDeletions(archive)
    await archive.run(archive.admin.deleteTopics(['t']))
    await archive.simulation.pass(4_900)
    expect(deleted).toEqual([])
    await archive.until(() => deleted.length === 6)
    expect(deleted.map((key) => /(\d+)-\d+\.segment$/.exec(key)?.[1] ?? 'manifest')).toEqual([
      'manifest',
      '0',
      '10',
      '20',
      '30',
      '40',
    ])
  })

  it('deletes an upload that takes effect after its topic was swept', async () => {
    using archive = await startArchive()
    const [key] = archive.keys('.40-50.segment')
    const body = archive.store.objects.get(key)
    await archive.run(archive.admin.deleteTopics(['t']))
    await archive.simulation.pass(2 * SWEPT_MS)
    archive.store.objects.set(key, body)
    await archive.until(() => !archive.store.objects.has(key))
    expect(await archive.warnings()).toEqual([])
  })

  it('keeps a failed upload while the committed copy of its records is corrupt, and repairs that from it', async () => {
    using archive = await startEmpty({ settings: { 'object.store.verify.interval.ms': '-1' } })
    const { store, simulation } = archive
    store.onChanged = (key) => {
      if (key.endsWith('.segment')) store.faults = { refuses: ['put'] }
    }
    await archive.write(0, 15)
    await untilWarning(archive, 'refuses')
    store.onChanged = () => {}
    store.faults = {}
    await untilUploaded(archive, 10)

    const [failed, committed] = archive.keys('.segment')
    flipBit(archive, committed)
    await simulation.pass(2 * SWEPT_MS)
    expect(archive.keys('.segment')).toContain(failed)

    // The log drops the records, so only the failed upload can repair the object.
    await archive.write(15, 25)
    await archive.untilLocalStart(10)
    store.objects.delete(committed)
    await archive.until(() => expect(archive.keys('.0-10.segment')).toEqual([committed]))
    expect(await archive.numbers()).toEqual(range(0, 25))
  })
})
