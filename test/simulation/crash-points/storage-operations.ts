/** Operations on logs and log directories. */

import { decodeRecordSet } from '../../../src/client/consumer/record-set.ts'
import { firstSteps, nothing } from '../../../src/runtime/memory/crash-survival.ts'
import { SPILL_FILE } from '../../../src/storage/cleanup/spill-file.ts'
import { ReplicaMove } from '../../../src/storage/directories/replica-move.ts'
import { catchDiskError } from '../../../src/storage/disk-errors.ts'
import type { Log } from '../../../src/storage/log/log.ts'
import { snapshotProducers } from '../../../src/storage/log/metadata-files.ts'
import { retain } from '../../storage/support/cleaning.ts'
import { appendAgain, type Operation, prepareLogs } from './operation.ts'
import type { Scene } from './scene.ts'

const logOf = (scene: Scene, partition = 0) => {
  const log = scene.log(partition)
  if (log === null) throw new Error(`there is no partition ${partition}`)
  return log
}

export const append: Operation = {
  prepare: prepareLogs,
  async run(scene) {
    scene.append(0, 'a', 1)
    scene.append(1, 'b', 1)
    await scene.pass(5)
    scene.append(0, 'c', 1)
    await scene.pass(5)
  },
}

export const checkpoint: Operation = {
  async prepare(scene) {
    await prepareLogs(scene)
    scene.append(0, 'a', 1)
    await scene.pass(5)
  },
  async run(scene) {
    logOf(scene).setHighWatermark(6)
    void scene.world.manager.checkpoint()
    await scene.pass(40)
  },
}

export const epochCheckpoint: Operation = {
  prepare: prepareLogs,
  async run(scene) {
    logOf(scene).assignLeaderEpoch(4)
    scene.append(0, 'a', 4)
    await scene.pass(5)
    void scene.world.manager.checkpoint()
    await scene.pass(40)
  },
}

export const producerSnapshot: Operation = {
  async prepare(scene) {
    await prepareLogs(scene)
    scene.append(0, 'a', 1)
    await scene.pass(5)
  },
  async run(scene) {
    const log = logOf(scene)
    const failure = catchDiskError(() => snapshotProducers(log.state))
    if (failure !== null) scene.errors.push(failure.message)
    void scene.world.manager.checkpoint()
    await scene.pass(40)
  },
}

export const segmentRoll: Operation = {
  setting: { config: { segmentBytes: 100_000, indexIntervalBytes: 300, fileDeleteDelayMs: 20 } },
  prepare: prepareLogs,
  async run(scene) {
    scene.append(0, 'a', 1)
    await scene.pass(2)
    logOf(scene).roll(scene.world.clock.nowMs)
    scene.append(0, 'b', 1)
    await scene.pass(10)
    void scene.world.manager.checkpoint()
    await scene.pass(30)
  },
}

export const retention: Operation = {
  // Segments are deleted oldest first. One that reappeared without its successor would leave a gap.
  needsOrder: true,
  setting: {
    config: { segmentBytes: 1_000, indexIntervalBytes: 300, fileDeleteDelayMs: 20, retentionBytes: 100 },
  },
  prepare: prepareLogs,
  async run(scene) {
    const log = logOf(scene)
    scene.ledger.dropping(0, log.logEndOffset)
    retain(scene.world, log)
    if (scene.failures.length === 0 && log.logStartOffset === 0) scene.errors.push('nothing was dropped')
    await scene.pass(60)
  },
}

export const compaction: Operation = {
  setting: {
    config: {
      segmentBytes: 1_000,
      indexIntervalBytes: 300,
      fileDeleteDelayMs: 20,
      compacts: true,
      deletes: false,
      minCleanableDirtyRatio: 0,
    },
  },
  async prepare(scene) {
    scene.ledger.compacts = true
    await prepareLogs(scene)
  },
  async run(scene) {
    const log = logOf(scene)
    const plan = log.cleanup.planCleaning(null)
    if (plan === null) {
      scene.errors.push('nothing can be cleaned')
      return
    }
    let isDone = false
    const cleaning = log.cleanup.clean(plan).then((result) => {
      isDone = true
      const { cleanedOffset } = result ?? { cleanedOffset: null }
      if (cleanedOffset === null) scene.errors.push('the cleaning was aborted')
      else scene.world.manager.directoryOf(log)?.setCleanerOffset('t-0', cleanedOffset)
    })
    while (!isDone) await scene.pass(60)
    await cleaning
    void scene.world.manager.checkpoint()
    await scene.pass(30)
  },
}

/** The smallest offset map holds 12 keys. */
export const spillingCompaction: Operation = {
  setting: { config: { ...compaction.setting?.config, segmentBytes: 4_000 } },
  async prepare(scene) {
    await compaction.prepare(scene)
    for (let turn = 0; turn < 16; turn++) scene.append(0, `k${turn % 14}`, 1)
    logOf(scene).roll(scene.world.clock.nowMs)
    await scene.pass(30)
    logOf(scene).setHighWatermark(logOf(scene).logEndOffset)
    await scene.world.checkpoint()
  },
  async run(scene) {
    const log = logOf(scene)
    const plan = log.cleanup.planCleaning(null)
    if (plan === null) {
      scene.errors.push('nothing can be cleaned')
      return
    }
    let isDone = false
    const cleaning = log.cleanup.clean(plan, 1).finally(() => {
      isDone = true
    })
    while (!isDone) await scene.pass(1)
    if ((await cleaning)?.cleanedOffset !== plan.endOffset)
      scene.errors.push('one pass did not clean the log')
    await scene.pass(30)
  },
  check(scene) {
    if (scene.world.disk.status(`/data/t-0/${SPILL_FILE}`) !== null) throw new Error('the spill file is left')
  },
}

/** Truncates the log and, once that completes, appends in a new leader epoch. */
export async function truncateAndAppend(
  scene: Scene,
  log: Log,
  cut: (done: () => void) => void,
): Promise<void> {
  let isDone = false
  cut(() => {
    isDone = true
  })
  await scene.pass(40)
  if (!isDone) scene.errors.push('the log was not truncated')
  else if (!log.isOffline) {
    log.assignLeaderEpoch(2)
    scene.append(0, 'new', 2)
  }
  await scene.pass(30)
}

export const truncation: Operation = {
  prepare: prepareLogs,
  async run(scene) {
    const log = logOf(scene)
    scene.ledger.truncating(0, 1)
    await truncateAndAppend(scene, log, (done) => log.truncateTo(1, done))
  },
}

export const fullTruncation: Operation = {
  prepare: prepareLogs,
  async run(scene) {
    const log = logOf(scene)
    scene.ledger.truncating(0, 0)
    scene.ledger.dropping(0, 50)
    await truncateAndAppend(scene, log, (done) => log.truncateFullyAndStartAt(50, done))
  },
}

export const creation: Operation = {
  prepare: prepareLogs,
  async run(scene) {
    if (scene.create(2) !== null) scene.append(2, 'first', 1)
    await scene.pass(20)
  },
}

const DELETING = 'partition 0 is being deleted'

export const deletion: Operation = {
  prepare: prepareLogs,
  async run(scene) {
    scene.ledger.deleting(0)
    scene.ledger.notes.set(DELETING, String(logOf(scene).logEndOffset))
    scene.world.manager.delete('t', 0)
    await scene.pass(60)
  },
  check(scene) {
    const log = scene.log()
    const wholeCount = scene.ledger.notes.get(DELETING)
    // A log that is marked corrupt or is empty cannot be mistaken for a complete one.
    if (wholeCount === undefined || log === null || log.corruption !== null || log.logEndOffset === 0) return
    // The partition may be reassigned to this broker, which would then treat the log as complete.
    const { records } = decodeRecordSet(scene.world.read(log, log.logStartOffset), log.logStartOffset)
    if (String(records.length) !== wholeCount)
      throw new Error(
        `only ${records.length} of ${wholeCount} records survived, but the log appears complete`,
      )
  },
  async again(scene) {
    // The broker knows from the metadata that the partition is deleted, and deletes it again before serving
    // it.
    if (scene.log() !== null) scene.world.manager.delete('t', 0)
    scene.ledger.notes.delete(DELETING)
    const log = scene.create(0)
    if (log === null || log.logEndOffset !== 0) throw new Error(`not recreated: ${scene.errors.join()}`)
    await appendAgain(scene)
    await scene.pass(60)
  },
}

/** A rename can fail on a full disk, which is exactly when operators delete topics. */
export const deletionOnFullDisk: Operation = {
  ...deletion,
  behaviour: (operation) => (operation === 'rename' ? 'ENOSPC' : null),
}

export const move: Operation = {
  setting: { directories: ['/data', '/other'] },
  async prepare(scene) {
    await prepareLogs(scene)
    const there = scene.world.manager.directoryOf(logOf(scene))?.path
    if (there !== '/data') throw new Error('the first partition is in the first directory')
  },
  async run(scene) {
    const { manager, clock } = scene.world
    const created = manager.createFuture('t', 0, '/other')
    if (!created.ok) {
      scene.errors.push(created.message)
      return
    }
    new ReplicaMove(manager, clock, 't', 0, (outcome) => {
      if (outcome.kind === 'given-up') scene.errors.push(outcome.reason)
    }).start()
    await scene.pass(150)
    scene.follow(0)
  },
}

export const format: Operation = {
  async prepare() {},
  async run(scene) {
    await scene.start()
    const id = scene.world.manager.directories[0]?.properties?.directoryId
    if (id !== undefined && scene.failures.length === 0) scene.ledger.notes.set('directory id', id)
  },
  check(scene) {
    const id = scene.world.manager.directories[0]?.properties?.directoryId
    const noted = scene.ledger.notes.get('directory id')
    if (noted !== undefined && noted !== id) throw new Error(`the directory was ${noted}, and is ${id}`)
    scene.ledger.notes.set('directory id', id ?? '')
  },
  async again(scene) {
    if (scene.ledger.partitions.length === 0) scene.ledger.created(0)
    await appendAgain(scene)
  },
}

export const cleanStop: Operation = {
  async prepare(scene) {
    await prepareLogs(scene)
    scene.append(0, 'late', 1)
  },
  async run(scene) {
    scene.isOver = true
    void scene.world.manager.stop(5)
    await scene.pass(80)
  },
}

export const startClean: Operation = {
  async prepare(scene) {
    await prepareLogs(scene)
    await scene.world.stop()
  },
  async run(scene) {
    await scene.start()
    scene.append(0, 'a', 1)
    await scene.pass(20)
  },
}

export const startTorn: Operation = {
  async prepare(scene) {
    await prepareLogs(scene)
    for (let turn = 0; turn < 4; turn++) scene.append(0, `t${turn}`, 1)
    scene.world.clock.turn()
    scene.world.kill()
    // All directory entries survive, and each file loses the end of its last write.
    scene.world.disk.crashLeaving({
      keepsNames: () => true,
      content: (_file, steps) => {
        const last = steps.at(-1)
        return last?.kind === 'write' ? firstSteps(steps.length - 1, last.bytes.length >> 1) : nothing
      },
    })
  },
  async run(scene) {
    await scene.start()
    scene.append(0, 'a', 2)
    await scene.pass(20)
  },
}

export const startDuringSwap: Operation = {
  ...(compaction.setting !== undefined && { setting: compaction.setting }),
  async prepare(scene) {
    await compaction.prepare(scene)
    scene.world.disk.fault = (operation, path) =>
      operation === 'rename' && path.endsWith('.log.swap') ? 'EIO' : null
    await compaction.run(scene)
    scene.world.disk.fault = () => null
    scene.world.kill()
    scene.errors.length = 0
    const left = scene.world.disk.list('/data/t-0').filter(({ name }) => name.endsWith('.swap'))
    if (left.length === 0) throw new Error('no swap was interrupted')
  },
  async run(scene) {
    await scene.start()
    scene.append(0, 'a', 2)
    await scene.pass(20)
  },
}

export const startDuringDeletion: Operation = {
  ...deletion,
  async prepare(scene) {
    await prepareLogs(scene)
    // One segment remains in a directory that still has the partition's name.
    scene.world.disk.fault = (operation, path) => {
      if (operation === 'rename') return 'ENOSPC'
      return operation === 'remove' && path.endsWith('2.log') ? 'EIO' : null
    }
    await deletion.run(scene)
    scene.world.disk.fault = () => null
    // The next checkpoint omits the partition, so nothing marks the partial log as corrupt.
    scene.append(1, 'late', 1)
    await scene.pass(5)
    await scene.world.checkpoint()
    scene.world.kill()
    const left = scene.world.disk.list('/data/t-0').filter(({ name }) => name.endsWith('.log'))
    if (left.length !== 1) throw new Error(`${left.length} segments are left`)
  },
  async run(scene) {
    await scene.start()
    await scene.pass(20)
  },
}
