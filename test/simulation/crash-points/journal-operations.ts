/** Operations in each state of the journal. */
import { nothing } from '../../../src/runtime/memory/crash-survival.ts'
import { type Operation, prepareLogs } from './operation.ts'
import type { Scene } from './scene.ts'
import * as storage from './storage-operations.ts'

/** A ring of six frames. */
const JOURNAL_BYTES = 32 * 1024
const LARGE_SEGMENTS = { segmentBytes: 100_000, indexIntervalBytes: 100_000, fileDeleteDelayMs: 20 }

async function appendToBoth(scene: Scene): Promise<void> {
  for (const partition of [0, 1]) scene.append(partition, 'k0', 1)
  await scene.pass(5)
}

/** Only the journal has synced the last record of each log. */
async function prepareJournal(scene: Scene): Promise<void> {
  scene.world.journalBytes = JOURNAL_BYTES
  await prepareLogs(scene)
  await appendToBoth(scene)
  const log = scene.log()
  log.setHighWatermark(log.logEndOffset)
  await scene.world.checkpoint()
  if (log.syncer.journalTail.heldSegments.length !== 1) throw new Error('the journal holds nothing')
}

/** No crash may look like a corrupt, missing or stale journal. */
function journaled(operation: Omit<Operation, 'prepare'>, prepare = prepareJournal): Operation {
  return {
    ...operation,
    setting: { config: { ...operation.setting?.config, ...LARGE_SEGMENTS } },
    prepare,
    check(scene, loaded) {
      const [alarm] = scene.world.errors.filter((error) => error.includes('journal'))
      if (alarm !== undefined) throw new Error(alarm)
      operation.check?.(scene, loaded)
    },
  }
}

export const creation = journaled(
  {
    async run(scene) {
      scene.world.journalBytes = JOURNAL_BYTES
      scene.append(0, 'a', 1)
      await scene.pass(30)
      await appendToBoth(scene)
    },
  },
  prepareLogs,
)

export const append = journaled({ run: appendToBoth })

export const laps = journaled({
  async run(scene) {
    for (let frame = 0; frame < 7; frame++) {
      scene.append(frame % 2, 'a', 1)
      await scene.pass(3)
    }
    await scene.pass(10)
  },
})

export const truncation = journaled({
  async run(scene) {
    const log = scene.log()
    scene.ledger.truncating(0, 5)
    await storage.truncateAndAppend(scene, log, (done) => log.truncateTo(5, done))
  },
})

export const fullTruncation = journaled(storage.fullTruncation)
export const retention = journaled(storage.retention, prepareRolled)
export const deletion = journaled(storage.deletion)
export const cleanStop = journaled(storage.cleanStop)

async function prepareRolled(scene: Scene): Promise<void> {
  await prepareJournal(scene)
  scene.log().roll(scene.world.clock.nowMs)
  scene.append(0, 'next', 1)
  await scene.pass(10)
}

export const compaction = journaled(storage.compaction, (scene) => {
  scene.ledger.compacts = true
  return prepareRolled(scene)
})

/** The new log gives the journaled positions to other records at once. */
export const replacement = journaled(
  {
    // The new log's marker is created before its segment.
    needsOrder: true,
    async run(scene) {
      for (let turn = 0; turn < 6; turn++) scene.append(0, 'new', 2)
      await scene.pass(10)
    },
  },
  async (scene) => {
    await prepareJournal(scene)
    scene.ledger.deleting(0)
    scene.world.manager.delete('t', 0)
    scene.world.disk.syncDirectorySync('/data')
    scene.create(0)
  },
)

export const replay = journaled({ run: async (scene) => void (await scene.start()) }, async (scene) => {
  await prepareJournal(scene)
  scene.world.kill()
  scene.world.disk.crashLeaving({ keepsNames: () => false, content: () => nothing })
  scene.world.journalBytes = 0
})
