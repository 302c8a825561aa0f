/** A power cut may keep any one file of a new partition directory, and lose those that were created before it. */
import { describe, expect, it } from 'vitest'
import { nothing } from '../../../src/runtime/memory/crash-survival.ts'
import { testBatch } from '../support/batches.ts'
import { ManagedWorld } from '../support/managed-world.ts'

const NEW_TOPIC_ID = 'BBBBBBBBBBBBBBBBBBBBBQ'

/** Keeps the partition directories, and of the other unsynced names only those that match. */
function cutPowerKeeping(world: ManagedWorld, pattern: RegExp): void {
  const directories = [...world.disk.unsynced()].filter(({ kind }) => kind === 'names')
  const changes = new Map(directories.map(({ node }) => [node.id, [...node.unsynced]]))
  const keepsNames = (id: number, index: number) =>
    changes.get(id)[index].every(([name]) => name.startsWith('t-0') || pattern.test(name))
  world.kill()
  world.disk.crashLeaving({ keepsNames, content: () => nothing })
}

it.each([
  'gapless-from-0.deleted',
  'purged-offset-checkpoint.tmp',
  'purged-offset-checkpoint',
  'first-segment-0',
])('takes a directory with only %s for that of a log', async (name) => {
  const world = await ManagedWorld.started()
  world.disk.makeDirectory('/data/t-0')
  world.disk.open(`/data/t-0/${name}`, 'create').close()
  expect(world.manager.create('t', 0, NEW_TOPIC_ID)).toMatchObject({ ok: true })
})

describe.each([/^gapless/, /\.log$/])('if only %s survives', (pattern) => {
  const EMPTY = { logStartOffset: 0, logEndOffset: 0, corruption: null }

  /** All checkpoint entries of its log are 5. */
  async function checkpointedWorld(): Promise<ManagedWorld> {
    const world = await ManagedWorld.started()
    const log = world.create()
    for (let count = 0; count < 5; count++) world.append(testBatch())
    world.settle()
    log.setHighWatermark(5)
    log.deleteRecordsBefore(5)
    world.settle()
    await world.stop()
    await world.start()
    return world
  }

  it("a recreated log does not get the deleted log's offsets", async () => {
    const world = await checkpointedWorld()
    world.manager.delete('t', 0)
    world.manager.create('t', 0, NEW_TOPIC_ID)
    cutPowerKeeping(world, pattern)
    await world.start()
    expect(world.manager.log('t', 0)).toMatchObject(EMPTY)
  })

  it("a log whose creation was killed does not get the deleted log's offsets", async () => {
    const world = await checkpointedWorld()
    world.manager.delete('t', 0)
    world.manager.create('t', 0, NEW_TOPIC_ID)
    world.kill()
    await world.start()
    cutPowerKeeping(world, pattern)
    await world.start()
    expect(world.manager.log('t', 0)).toMatchObject(EMPTY)
  })

  it("a log that was opened in an empty directory does not get the old log's offsets", async () => {
    const world = await checkpointedWorld()
    world.kill()
    for (const { name } of world.disk.list('/data/t-0')) world.disk.remove(`/data/t-0/${name}`)
    world.disk.syncDirectorySync('/data/t-0')
    await world.start()
    cutPowerKeeping(world, pattern)
    await world.start()
    expect(world.manager.log('t', 0)).toMatchObject(EMPTY)
  })
})
