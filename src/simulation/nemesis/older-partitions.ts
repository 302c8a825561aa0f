/**
 * An operator restores partition directories from an older copy, with or without the log directory's checkpoint files.
 *
 * The metadata log and the vote stay current. So the quorum is safe whatever happened since the copy, and nothing in it
 * shows that the partitions are old.
 */
import { joinPath } from '../../runtime/disk.ts'
import type { MemoryDisk } from '../../runtime/memory/memory-disk.ts'
import { CLOCK_JUMP_FILE } from '../../storage/directories/clock-jump-file.ts'
import { inspectDirectory } from '../../storage/directories/directory-inspection.ts'
import { METADATA_LOG_NAME } from '../../storage/directories/partition-dir-names.ts'
import { alterationsInPlace } from '../altered-batches.ts'
import { contentOf } from '../observers/replica-tracker.ts'
import { DATA, type SimulatedNode } from '../simulated-node.ts'
import { withoutFaults } from '../without-faults.ts'
import type { FaultContext } from './fault-context.ts'

/** Contents by file name. */
type Files = ReadonlyMap<string, Buffer>

export interface PartitionsCopy {
  readonly source: MemoryDisk
  readonly partitions: ReadonlyMap<string, Files>
  readonly checkpoints: Files
}

export function copyPartitions({ disk }: SimulatedNode): PartitionsCopy {
  return withoutFaults(disk, () => ({
    source: disk,
    partitions: new Map(
      inspectDirectory(disk, DATA).partitions.map((name) => [name, readFiles(disk, joinPath(DATA, name))]),
    ),
    checkpoints: readFiles(disk, DATA, isCheckpoint),
  }))
}

/** The node must be stopped. Returns false if the fault atlas allows no partition, or the disk was replaced or is full. */
export function restorePartitions(context: FaultContext, node: SimulatedNode, copy: PartitionsCopy): boolean {
  const { random, atlas, simulation } = context
  const { disk } = node
  if (disk !== copy.source || Number.isFinite(disk.capacityBytes)) return false

  return withoutFaults(disk, () => {
    const { partitions } = inspectDirectory(disk, DATA)
    // Older checkpoints affect every log. Above an older recovery point, garbled metadata would look like a torn write.
    const withCheckpoints =
      random.chance(0.5) &&
      alterationsInPlace(node, METADATA_LOG_NAME).length === 0 &&
      partitions.every((name) => atlas.tryCorrupt(node.id, name))
    const affected = withCheckpoints
      ? partitions
      : partitions.filter(
          (name) => copy.partitions.has(name) && random.chance(0.7) && atlas.tryCorrupt(node.id, name),
        )
    if (affected.length === 0) return false

    for (const name of affected) {
      context.recordLoss(node, name)
      const files = copy.partitions.get(name)
      if (files !== undefined) replaceFiles(disk, joinPath(DATA, name), files)
    }
    if (withCheckpoints) replaceFiles(disk, DATA, copy.checkpoints, isCheckpoint)
    simulation.transcript.note(
      'operator',
      `restores ${affected.join(', ')} on ${node.host}, ${withCheckpoints ? 'with' : 'without'} the checkpoints`,
    )
    return true
  })
}

/** The record of a clock jump describes the node, not its logs. */
function isCheckpoint(name: string): boolean {
  return name.endsWith('-checkpoint') && name !== CLOCK_JUMP_FILE
}

function readFiles(disk: MemoryDisk, directory: string, selects = (_name: string): boolean => true): Files {
  const names = disk
    .list(directory)
    .flatMap(({ name, kind }) => (kind === 'file' && selects(name) ? name : []))
  return new Map(names.map((name) => [name, contentOf(disk, joinPath(directory, name)) as Buffer]))
}

export function replaceFiles(
  disk: MemoryDisk,
  directory: string,
  files: Files,
  selects = (_name: string): boolean => true,
): void {
  for (const { name } of disk.list(directory)) if (selects(name)) disk.remove(joinPath(directory, name))
  for (const [name, content] of files) {
    const file = disk.open(joinPath(directory, name), 'create')
    file.writeSync([content], 0)
    file.syncSync()
    file.close()
  }
  disk.syncDirectorySync(directory)
}
