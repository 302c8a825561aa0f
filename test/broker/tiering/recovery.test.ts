/** Tiered partitions after the loss of a disk, of the ISR, of the quorum, and of the whole cluster. */
import { describe, expect, it } from 'vitest'
import { recover } from '../../../src/broker/node/offline/recover.ts'
import { topicByName } from '../../../src/coordination/metadata/image/image.ts'
import { deleteRecords } from '../../../src/protocol/messages/delete-records.ts'
import { DATA } from '../../../src/simulation/simulated-node.ts'
import { URL } from '../backup/support/stage.ts'
import { createArchive, RECORD_BYTES, range, SWEPT_MS, startArchive, startEmpty } from './support/archive.ts'

const PAIR = { nodes: 3, replicas: [[1, 2]] }
const BACKED_UP = { settings: { 'backup.enable': 'true' } }

const localRecordCount = ({ simulation }, nodeId: number) =>
  Math.floor(simulation.node(nodeId).segmentBytes('t', 0).length / RECORD_BYTES)
const untilInSync = (archive, isr: number[]) =>
  archive.until(async () => expect((await archive.partition()).isr.toSorted()).toEqual(isr))

describe('a replaced replica', () => {
  it.each([
    ['false', 15],
    ['true', 5],
  ])('with follower.fetch.last.tiered.offset.enable=%s copies %i records', async (isOn, count) => {
    using archive = await startArchive({
      ...PAIR,
      settings: { 'follower.fetch.last.tiered.offset.enable': isOn },
    })
    const { simulation, store, run } = archive
    store.faults = { isDown: true }
    simulation.node(2).wipe()
    await untilInSync(archive, [1])
    await run(simulation.node(2).start())
    await untilInSync(archive, [1, 2])
    expect(localRecordCount(archive, 2)).toBe(count)

    store.faults = {}
    await run(simulation.node(1).stop())
    expect(await archive.numbers()).toEqual(range(0, 55))
  })

  it('knows the producers whose records are all in the bucket', async () => {
    using archive = await startEmpty(PAIR)
    const { admin, simulation, run } = archive
    await archive.write(0, 5, { via: archive.client.producer() })
    await archive.write(5, 55)
    await archive.untilLocalStart(40)
    const producers = async () =>
      (await run(admin.describeProducers([{ topic: 't', partition: 0 }])))
        .map(({ lastSequence }) => lastSequence)
        .sort((a, b) => a - b)
    expect(await producers()).toEqual([4, 49])

    simulation.node(2).wipe()
    await untilInSync(archive, [1])
    await run(simulation.node(2).start())
    await untilInSync(archive, [1, 2])
    await run(simulation.node(1).stop())
    expect(await producers()).toEqual([4, 49])
  })
})

describe('an uploaded offset is not assigned again', () => {
  it('after an unclean election', async () => {
    const configs = { 'unclean.leader.election.enable': 'true', 'min.insync.replicas': '1' }
    using archive = await startEmpty({ ...PAIR, configs })
    const { simulation, run } = archive
    await archive.write(0, 5)
    await run(simulation.node(2).stop())
    await archive.write(5, 35)
    await archive.until(async () => (await archive.offsetAt(-6)) === 30)

    simulation.node(1).kill()
    await run(simulation.node(2).start())
    await archive.until(async () => (await archive.partition()).leader === 2)
    await archive.write(100, 102, { via: archive.client.producer() })
    expect(await archive.numbers()).toEqual([...range(0, 30), 100, 101])

    await run(simulation.node(1).start())
    await untilInSync(archive, [1, 2])
    await run(simulation.node(2).stop())
    expect(await archive.numbers()).toEqual([...range(0, 30), 100, 101])
  })

  it('after a second unclean election brings back other records at uploaded offsets', async () => {
    const configs = {
      'unclean.leader.election.enable': 'true',
      'min.insync.replicas': '1',
      'local.retention.bytes': '-2',
    }
    using archive = await startEmpty({ ...PAIR, configs })
    const { simulation, store, run } = archive
    await archive.write(0, 5)
    await run(simulation.node(2).stop())
    store.faults = { isDown: true }
    await archive.write(5, 25)
    await run(simulation.node(1).stop())

    store.faults = {}
    await run(simulation.node(2).start())
    await archive.write(105, 115, { via: archive.client.producer() })
    await archive.until(async () => (await archive.offsetAt(-6)) === 10)
    await run(simulation.node(2).stop())
    await run(simulation.node(1).start())
    await archive.until(async () => (await archive.partition()).leader === 1)
    expect(await archive.numbers()).toEqual([...range(0, 5), ...range(105, 110)])
  })

  it('after the only replica lost its disk', async () => {
    using archive = await startArchive({ nodes: 3 })
    archive.simulation.node(1).wipe()
    await archive.run(archive.simulation.node(1).start())
    await archive.write(100, 101, { via: archive.client.producer() })
    expect(await archive.numbers()).toEqual([...range(0, 50), 100])
  })

  it.each([
    ['the first uploads', 15],
    ['every upload', 0],
  ])('after a recovery from a node that has missed all but %s', async (_, seenCount) => {
    using archive = await startEmpty({ nodes: 3, replicas: [[1, 2, 3]] })
    const { simulation, run } = archive
    const survivor = simulation.node(3)
    await archive.write(0, seenCount)
    await archive.until(() => archive.stateOf(3)?.endOffset === Math.floor(seenCount / 10) * 10)
    await run(survivor.stop())
    await archive.write(seenCount, 45)
    await archive.until(async () => (await archive.offsetAt(-6)) === 40)
    await simulation.pass(SWEPT_MS)

    for (const id of [1, 2]) simulation.node(id).wipe()
    await run(survivor.offline((world) => recover(world, { directories: [DATA], keep: [], execute: true })))
    await simulation.start()
    await archive.write(100, 101, { via: archive.client.producer() })
    await simulation.pass(SWEPT_MS)
    expect(await archive.numbers()).toEqual([...range(0, 40), 100])
  })

  it.each([
    ['has seen', true],
    ['has missed', false],
  ])('after a recovery from a node that %s the retry of a failed upload', async (_, hasSeen) => {
    const settings = { 'remote.log.manager.task.interval.ms': '30000' }
    using archive = await startEmpty({ nodes: 3, settings })
    const { simulation, store, run } = archive
    const survivor = simulation.node(3)
    await archive.until(() => archive.stateOf(3) !== null)
    if (!hasSeen) await run(survivor.stop())

    // The first manifest is stored and never committed. The retry has the same revision and more segments.
    store.onChanged = (key) => {
      if (key.endsWith('.manifest')) store.faults = { isDown: true }
    }
    await archive.write(0, 15)
    await archive.until(() => store.faults.isDown === true)
    await archive.write(15, 35)
    await simulation.pass(3_000)
    store.onChanged = () => {}
    store.faults = {}
    await archive.until(() => archive.stateOf(hasSeen ? 3 : 1).endOffset === 30)
    expect(archive.keys('.manifest')).toHaveLength(2)

    if (hasSeen) await run(survivor.stop())
    for (const id of [1, 2]) simulation.node(id).wipe()
    await run(survivor.offline((world) => recover(world, { directories: [DATA], keep: [], execute: true })))
    await simulation.start()
    await archive.write(100, 101, { via: archive.client.producer() })
    expect(await archive.numbers()).toEqual([...range(0, 30), 100])
  })
})

describe('a DeleteRecords request that was never committed', () => {
  it('does not delete the records that take its offsets after an unclean election', async () => {
    const configs = { 'unclean.leader.election.enable': 'true', 'min.insync.replicas': '1' }
    using archive = await startEmpty({ ...PAIR, configs })
    const { simulation, run } = archive
    await archive.until(() => archive.stateOf() !== null)
    await archive.write(0, 2)
    await run(simulation.node(2).stop())
    await archive.write(2, 6)

    for (const id of [2, 3]) {
      simulation.links.cut(simulation.node(1).host, simulation.node(id).host)
      simulation.links.cut(simulation.node(id).host, simulation.node(1).host)
    }
    const topics = [{ name: 't', partitions: [{ partitionIndex: 0, offset: 6n }] }]
    // The leader cannot commit its own deletion, and sends its clients away before it would give up.
    const deletion = archive.cluster.request(1, deleteRecords, { topics, timeoutMs: 100 })
    await expect(run(deletion)).rejects.toThrow('closed the connection')
    await run(simulation.node(2).start())
    await archive.until(() => topicByName(archive.imageOf(2), 't').partitions.get(0).leader === 2)
    // Until the former leader has fenced itself, it would take the records.
    await simulation.pass(15_000)
    await archive.write(100, 105, { via: archive.client.producer() })

    simulation.links.heal()
    await untilInSync(archive, [1, 2])
    await run(simulation.node(2).stop())
    await simulation.pass(2_000)
    expect(await archive.numbers()).toEqual([0, 1, ...range(100, 105)])
  })
})

it('a recovery keeps the objects before a missing one', async () => {
  using archive = await startArchive({ nodes: 3 })
  const { simulation, store, run } = archive
  const [key] = archive.keys('.20-30.segment')
  const body = store.objects.get(key)
  store.objects.delete(key)
  await run(simulation.node(1).stop())
  for (const id of [2, 3]) simulation.node(id).wipe()
  await run(
    simulation.node(1).offline((world) => recover(world, { directories: [DATA], keep: [], execute: true })),
  )
  await simulation.start()
  await simulation.pass(SWEPT_MS)
  expect(await archive.warnings()).toContainEqual(expect.stringContaining(key))

  store.objects.set(key, body)
  expect(await archive.numbers()).toEqual(range(0, 55))
})

describe('a backup', () => {
  const bytesOf = (archive, part: string) =>
    archive.keys(part).reduce((sum, key) => sum + archive.store.objects.get(key).length, 0)

  it('does not store tiered records, and a restore does not download them', async () => {
    using archive = await startArchive()
    await archive.run(archive.admin.alterConfigs([{ type: 'broker', name: '', set: BACKED_UP.settings }]))
    await archive.json('backup create')
    expect(bytesOf(archive, 'backups/')).toBeLessThan(6 * RECORD_BYTES)

    using next = createArchive({ ...BACKED_UP, seed: 2, objects: archive.store.objects })
    const { errors } = await next.sluice(`restore --from ${URL} --data-dir ${DATA} --execute`)
    expect(errors).toContain('5 MB stay in tiered storage')
    expect(localRecordCount(next, 1)).toBe(5)
    await next.simulation.start()
    await next.write(55, 85)
    await next.untilLocalStart(70)
    expect(await next.numbers()).toEqual(range(0, 85))

    // The source may be alive.
    await next.run(next.admin.deleteTopics(['t']))
    await next.simulation.pass(2 * SWEPT_MS)
    expect(next.keys('.segment')).toEqual(expect.arrayContaining(archive.keys('.segment')))
  })

  it('restores a cluster that outlives the manifest of its source', async () => {
    using archive = await startArchive(BACKED_UP)
    await archive.json('backup create')
    using next = createArchive({ seed: 2, objects: archive.store.objects })
    await next.sluice(`restore --from ${URL} --data-dir ${DATA} --execute`)
    await next.simulation.start()
    await next.simulation.pass(2_000)

    // A source that is alive replaces it with its next upload, long before any record expires.
    next.store.objects.delete(archive.stateOf().manifestKey)
    await next.run(next.simulation.node(1).stop())
    await next.simulation.start()
    await next.write(55, 85)
    await next.untilLocalStart(70)
    expect(await next.numbers()).toEqual(range(0, 85))
  })

  it.each([
    ['the topic', ({ admin, run }) => run(admin.deleteTopics(['t']))],
    ['its records', (archive) => archive.deleteBefore(55)],
  ])('keeps the objects of a point after %s went', async (_, remove) => {
    using archive = await startArchive({
      settings: { ...BACKED_UP.settings, 'backup.interval.ms': '3600000' },
    })
    const point = await archive.json('backup create')
    await remove(archive)
    await archive.simulation.pass(2 * SWEPT_MS)
    await archive.json(`topic restore t --as copy --point ${point.id}`)
    expect(await archive.numbers('copy')).toEqual(range(0, 55))
  })

  it('lets the objects go with the last point that needs them', async () => {
    const settings = {
      'backup.enable': 'true',
      'backup.interval.ms': '10000',
      'backup.retention.ms': '30000',
    }
    using archive = await startArchive({ settings })
    await archive.json('backup create')
    await archive.run(archive.admin.deleteTopics(['t']))
    await archive.until(() => expect(archive.keys('.segment')).toEqual([]), 400_000)
  })

  it('encrypts tiered objects with its key', async () => {
    using archive = await startArchive({ settings: { 'backup.key.file': '/key' } })
    expect([...archive.store.objects.values()].filter((body) => body.includes('xxxxxxxx'))).toEqual([])
    expect(await archive.numbers()).toEqual(range(0, 55))
  })
})
