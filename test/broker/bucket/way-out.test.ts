/** A lost marker, a bucket that is full or append-only, and the documented ways to leave a bucket. */
import { readFileSync } from 'node:fs'
import { describe, expect, it } from 'vitest'
import { tierOwnerOf } from '../../../src/coordination/tiering/tier-state.ts'
import { MemoryStore } from '../../../src/runtime/objects/memory-store.ts'
import { RESTORE } from '../backup/support/shop.ts'
import { createArchive, range, SWEPT_MS, startArchive, startEmpty } from '../tiering/support/archive.ts'
import {
  BACKED_UP,
  bucketStatus,
  fill,
  flipBit,
  restart,
  untilQuiet,
  untilWarning,
  watchDeletions,
} from './support.ts'

/** The commands of the first block under a heading of the manual. */
function commandsUnder(page: string, heading: string) {
  const text = readFileSync(`docs/operate/${page}.md`, 'utf8').split(`# ${heading}\n`)[1]
  return /```sh\n(.*?)\n```/s
    .exec(text)[1]
    .split('\n')
    .map((line) => line.replace(/^sluice | +#.*/g, ''))
}

describe('the marker', () => {
  it.each([
    ['deleted', (archive, key) => archive.store.objects.delete(key)],
    ['altered', flipBit],
  ])('is written again when it was %s', async (_, damage) => {
    using archive = await startArchive()
    const [key] = archive.keys('/owner')
    const body = archive.store.objects.get(key)
    damage(archive, key)
    await archive.write(55, 85)
    await archive.untilLocalStart(70)
    expect(archive.store.objects.get(key)).toEqual(body)
    expect(await archive.warnings()).toEqual([])
  })

  it('is replaced with its prefix if it was the only object', async () => {
    using archive = await startEmpty()
    await archive.until(() => archive.stateOf() !== null)
    const before = tierOwnerOf(archive.imageOf())
    archive.store.objects.clear()
    await archive.write(0, 35)
    await archive.untilLocalStart(20)
    expect(tierOwnerOf(archive.imageOf())).not.toBe(before)
    expect(await archive.numbers()).toEqual(range(0, 35))
  })

  it('is not written to a bucket that lacks every object, until an operator accepts their loss', async () => {
    using archive = await startArchive({ settings: BACKED_UP })
    await archive.alter({ 'local.retention.bytes': '-2' })
    for (const key of archive.keys('tiered/')) archive.store.objects.delete(key)
    await restart(archive)
    await archive.write(55, 85)
    await archive.simulation.pass(SWEPT_MS)
    await untilWarning(archive, 'with which tiered storage began')
    expect(archive.keys('tiered/')).toEqual([])

    await archive.json('bucket accept-loss --execute')
    await archive.until(() => archive.stateOf().endOffset === 80)
    await archive.alter({ 'local.retention.bytes': '1000000' })
    await archive.write(85, 95)
    await archive.simulation.pass(SWEPT_MS)
    await archive.untilLocalStart(80)
    await untilQuiet(archive)
    expect(await archive.numbers()).toEqual(range(40, 95))
  })

  it('is not written by a broker with another bucket', async () => {
    let other = null
    using archive = await startEmpty({
      nodes: 3,
      replicas: [[2]],
      wrapStore: (store) => (store.url === 's3://other' ? other.connect(archive.clock) : store),
    })
    other = new MemoryStore(archive.clock, archive.simulation.random)
    const node = archive.simulation.node(2)
    await archive.until(() => archive.stateOf() !== null)
    await archive.run(node.stop())
    node.ownSettings = { 'object.store.url': 's3://other' }
    await archive.run(node.start())
    await archive.write(0, 15)
    await untilWarning(archive, 'with which tiered storage began')
    expect(other.objects.size).toBe(0)
  })
})

describe('a full bucket', () => {
  const sizeOf = ({ store }) => [...store.objects.values()].reduce((sum, { length }) => sum + length, 0)

  it.each([
    ['', () => {}],
    [', also after a restart', restart],
  ])('is emptied by deleting topics and lowering the retention%s', async (_, interrupt) => {
    using archive = await startArchive({ settings: BACKED_UP })
    const { admin, run, store } = archive
    await run(admin.createTopics(['plain', 'kept'].map((name) => ({ name, partitions: 1 }))))
    await fill(archive, 'plain', 0, 20)
    await archive.json('backup create')
    await fill(archive, 'kept', 0, 2)
    const point = await archive.json('backup create')

    store.faults = { refuses: ['put'] }
    await interrupt(archive)
    await run(admin.deleteTopics(['t', 'plain']))
    await archive.simulation.pass(60_000)
    expect(sizeOf(archive)).toBeGreaterThan(7_500_000)
    await run(admin.alterConfigs([{ type: 'broker', name: '', set: { 'backup.retention.ms': '60000' } }]))
    await archive.until(() => sizeOf(archive) < 300_000, 80_000)
    expect(await archive.json('backup list')).toMatchObject([{ id: point.id }])
    await archive.json('topic restore kept --as copy')
    expect(await archive.numbers('copy')).toEqual([0, 1])

    store.faults = {}
    await untilQuiet(archive)
    await archive.json('backup verify')
  })

  it('is emptied of a backup that was turned off', async () => {
    using archive = await startArchive({ settings: BACKED_UP })
    const discard = `bucket discard --prefix backups/data/${(await archive.json('backup create')).backupId}/`
    const enable = (value) =>
      archive.run(archive.admin.alterConfigs([{ type: 'broker', name: '', set: { 'backup.enable': value } }]))
    archive.store.faults = { refuses: ['put'] }
    expect((await archive.sluice(discard)).errors).toContain('backup.enable=false')
    await enable('false')
    expect((await archive.json(discard))[0].prefixes).toMatchObject([
      { role: 'earlier', objectCount: archive.keys('backups/').length },
    ])
    await archive.json(`${discard} --execute`)
    expect(archive.keys('backups/')).toEqual([])

    archive.store.faults = {}
    await enable('true')
    await archive.sluice('backup create')
    await archive.json('backup verify')
  })
})

it('an append-only bucket gets points and few marks, with a warning and a good status', async () => {
  using archive = createArchive({ settings: { ...BACKED_UP, 'backup.retention.ms': '4000' } })
  archive.store.faults = { refuses: ['delete'] }
  await archive.simulation.start()
  await archive.simulation.pass(30_000)
  await untilWarning(archive, 'expired objects of the backup stay')
  expect((await archive.json('backup status')).problem).toBe(null)
  expect(archive.keys('writers/')).toHaveLength(16)
  await untilWarning(archive, 'No marks are stored')

  archive.store.faults = {}
  await untilQuiet(archive)
  expect(archive.keys('writers/').length).toBeLessThan(4)
})

it("a backup's sweep deletes failed uploads, and leaves other files and the previous catalog", async () => {
  using archive = await startEmpty({ settings: BACKED_UP })
  const { backupId } = await archive.json('backup create')
  const [failed, notes] = [`packs/${'A'.repeat(22)}`, 'notes.txt'].map(
    (name) => `backups/data/${backupId}/${name}`,
  )
  for (const key of [failed, notes]) archive.store.objects.set(key, Buffer.alloc(1))
  await archive.until(() => !archive.store.objects.has(failed))
  expect(archive.store.objects.has(notes)).toBe(true)
  expect(archive.keys('/catalogs/')).toHaveLength(2)
})

describe('a restored cluster', () => {
  const SETTINGS = { ...BACKED_UP, 'backup.retention.ms': '4000' }
  const refuse = () => Promise.reject(new Error('AccessDenied'))

  async function restoreBeside(source, options) {
    await source.json('backup create')
    const restored = createArchive({ seed: 2, beside: source, ...options })
    expect((await restored.sluice(`${RESTORE} --execute`)).exitCode).toBe(0)
    await restored.simulation.start()
    return restored
  }

  it('rehearses with keys that only get and list, and notices when its source deletes shared objects', async () => {
    using source = await startArchive({ settings: SETTINGS })
    using rehearsal = await restoreBeside(source, {
      wrapStore: (store) => ({ ...store, put: refuse, delete: refuse }),
    })
    const { manifestKey } = source.stateOf()
    await source.write(55, 75)
    await source.until(() => !source.store.objects.has(manifestKey))
    await restart(rehearsal)
    expect(await rehearsal.numbers()).toEqual(range(0, 55))
    expect(await source.warnings()).toEqual([])

    await source.deleteBefore(20)
    await untilWarning(rehearsal, 'the cluster that this one was restored from')
    await restart(rehearsal)
    expect((await rehearsal.fetch([0])).results).toEqual(['KAFKA_STORAGE_ERROR'])
    expect((await rehearsal.fetch([20])).results).toEqual(['records'])
    expect((await bucketStatus(rehearsal)).unreadable).toMatchObject([
      { topic: 't', fromOffset: 0, toOffset: 20 },
    ])
  })

  it('rebuilds a manifest that lists segments of its source', async () => {
    using source = await startArchive({ settings: SETTINGS })
    using restored = await restoreBeside(source, {})
    await source.write(155, 175)
    await restored.write(55, 85)
    await restored.simulation.pass(SWEPT_MS)
    restored.store.objects.delete(restored.stateOf().manifestKey)
    await restart(restored)
    expect(await restored.numbers()).toEqual(range(0, 85))
  })

  it('deletes what its source left, as the manual says', async () => {
    using source = await startArchive({ settings: SETTINGS })
    using restored = await restoreBeside(source, { settings: SETTINGS })
    const [status, ...discards] = commandsUnder('bucket', 'Delete what an earlier cluster left')
    const { backupId } = await source.json('backup create')
    const ownerId = tierOwnerOf(source.imageOf())
    const [backup, tiered] = discards.map((words) =>
      words.replace('BACKUP', backupId).replace('OWNER', ownerId),
    )
    const roleOf = async (id) =>
      (await restored.json(status)).prefixes.find(({ prefix }) => prefix.includes(id))?.role
    expect([await roleOf(backupId), await roleOf(ownerId)]).toEqual(['running', 'running'])

    source.simulation.node(1).kill()
    await restored.simulation.pass(SWEPT_MS)
    expect(await roleOf(tierOwnerOf(restored.imageOf()))).toBe('live')
    await restored.json(backup)
    const deleted = watchDeletions(restored)
    expect((await restored.sluice(tiered)).errors).toContain('needs its objects')
    expect(deleted.filter((key) => key.includes(ownerId))).toEqual([])

    await restored.deleteBefore(50)
    await restored.until(async () => (await roleOf(ownerId)) === 'unused')
    await restored.json(tiered)
    expect([...restored.keys(ownerId), ...restored.keys(backupId)]).toEqual([])
    expect((await restored.sluice(tiered)).errors).toContain('no such prefix')
    await untilQuiet(restored)
  })
})

it('a cluster stops using tiered storage as the manual says', async () => {
  using archive = await startArchive()
  const [disable, features] = commandsUnder('tiered-storage', 'Turn it off')
  const isShown = async () => (await archive.sluice(features)).output.includes('sluice.tiered.storage')
  expect((await archive.sluice(`${disable.replace('orders', 't')} --execute`)).exitCode).toBe(0)
  expect(await isShown()).toBe(true)
  await archive.until(async () => !(await isShown()))
  expect(archive.keys('.segment')).toEqual([])

  archive.simulation.node(1).ownSettings = { 'remote.log.storage.system.enable': null }
  await restart(archive)
  expect(await archive.numbers()).toEqual(range(40, 55))
})
