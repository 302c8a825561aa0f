/**
 * The storage operations that make more than one change to the disk. The crash point test covers each of
 * them.
 */
import type { DiskFault, DiskOperation } from '../../../src/runtime/memory/memory-disk.ts'
import type { LoadedLogs } from '../../../src/storage/directories/log-manager.ts'
import type { Scene, Setting } from './scene.ts'

export const OPERATIONS = [
  'append',
  'checkpoint',
  'leader-epoch checkpoint',
  'producer snapshot',
  'segment roll',
  'retention',
  'compaction swap',
  'compaction with a spill file',
  'log truncation',
  'full truncation',
  'topic creation',
  'topic deletion',
  'topic deletion on a full disk',
  'move to another directory',
  'directory format',
  'clean shutdown',
  'start after a clean shutdown',
  'start after a power cut',
  'start during a compaction swap',
  'start during a deletion on a full disk',
  'journal creation',
  'journaled append',
  'journal checkpoint and second lap',
  'truncation of journaled records',
  'full truncation of journaled records',
  'compaction of journaled records',
  'retention of journaled records',
  'deletion of a journaled log',
  'replacement of a journaled log',
  'clean shutdown with a journal',
  'journal replay',
  'vote',
  'start during a vote',
  'metadata snapshot',
  'snapshot installation',
  'start during a snapshot installation',
] as const

export type OperationName = (typeof OPERATIONS)[number]

/** Injects disk faults. A healthy disk always returns null. */
export type Behaviour = (operation: DiskOperation, path: string) => DiskFault | null

export interface Operation {
  readonly setting?: Partial<Setting>
  /** Faults that are active throughout the operation. */
  readonly behaviour?: Behaviour
  /** The operation relies on the file system persisting directory changes in order. */
  readonly needsOrder?: boolean
  /** Creates the operation's initial state, fully acknowledged. */
  prepare(scene: Scene): Promise<void>
  /** Runs the operation, and updates the ledger at the moment of each acknowledgement. */
  run(scene: Scene): Promise<void>
  /** Checks state other than the logs after a restart. Throws on a violation. */
  check?(scene: Scene, loaded: LoadedLogs): void
  /** Checks that the storage is still usable. The default appends to every partition. */
  again?(scene: Scene): Promise<void>
}

const AGAIN_MS_MAX = 20

/** Creates missing partitions and appends to each. Throws unless the appends are acknowledged. */
export async function appendAgain(scene: Scene): Promise<void> {
  for (const partition of scene.ledger.partitions) {
    const log = scene.log(partition) ?? scene.create(partition)
    if (log === null) throw new Error(`cannot create partition ${partition}: ${scene.errors.join()}`)
    const epoch = log.latestLeaderEpoch + 1
    log.assignLeaderEpoch(epoch)
    const endOffset = log.logEndOffset
    scene.append(partition, 'again', epoch)
    for (let ms = 0; ms < AGAIN_MS_MAX && log.durableOffset <= endOffset; ms++) await scene.pass(1)
    if (log.logEndOffset !== endOffset + 1 || log.durableOffset !== log.logEndOffset)
      throw new Error(`cannot append to partition ${partition}: ${scene.errors.join()}`)
  }
}

/** Two partitions with acknowledged records, checkpointed. */
export async function prepareLogs(scene: Scene): Promise<void> {
  await scene.start()
  for (const partition of [0, 1]) scene.create(partition)
  for (let turn = 0; turn < 5; turn++)
    for (const partition of [0, 1]) scene.append(partition, `k${turn % 3}`, 1)
  await scene.pass(30)
  for (const partition of [0, 1]) {
    const log = scene.log(partition)
    log?.setHighWatermark(log.logEndOffset)
  }
  await scene.world.checkpoint()
}
