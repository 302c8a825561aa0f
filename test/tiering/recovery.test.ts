/** Tiered partitions after the loss of a disk, of the ISR, of the quorum, and of the whole cluster. */
import { describe, expect, it } from 'vitest'
import { recover } from '../../src/broker/node/recover.ts'
import { DATA } from '../../src/simulation/simulated-node.ts'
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
