/**
 * Repairs the metadata log before storage opens: corrects flipped bits, or sets a corrupt log aside to copy the quorum's.
 *
 * A voter that gives up its log has lost entries that it acknowledged, and could help to elect a leader that lacks them. So
 * it first takes a new directory id, as after the loss of its disk. No ballot counts it until it has caught up and the
 * leader has added it to the voters again (KIP-853). As a broker it keeps the old id, because its partitions are intact.
 */
import { type Disk, joinPath } from '../../../runtime/disk.ts'
import { randomUuid } from '../../../runtime/random.ts'
import type { World } from '../../../runtime/world.ts'
import { replaceFileSync } from '../../../storage/atomic-file.ts'
import { encodeMetaProperties, META_PROPERTIES_FILE } from '../../../storage/directories/meta-properties.ts'
import { METADATA_LOG_NAME } from '../../../storage/directories/partition-dir-names.ts'
import { catchDiskError } from '../../../storage/disk-errors.ts'
import { MetadataSnapshots } from '../../../storage/log/metadata-snapshots.ts'
import type { BrokerConfig } from '../../config/broker-config.ts'
import type { MetadataCorruption } from '../../quorum/errors.ts'
import { correctFlippedBits } from '../../quorum/log/flipped-bits.ts'
import {
  commitReplacement,
  prepareReplacement,
  REPLACEMENT_NAME,
  settleReplacement,
} from '../../quorum/log/log-replacement.ts'
import { votersIn } from '../../quorum/log/metadata-batches.ts'
import { loadedSnapshot } from '../../quorum/log/snapshot-manager.ts'
import { batchesOfLog } from '../../quorum/log/stored-batches.ts'
import {
  checkDirectories,
  hasConfiguredPeers,
  type StoredNode,
  separateMetadataDirectory,
} from '../startup-checks/directory-check.ts'

type RepairWorld = Pick<World, 'disk' | 'random' | 'log'>

/** Skips the work if another process holds the lock. Opening the storage then reports that. */
function whileLocked(disk: Disk, path: string, work: () => void): void {
  const lock = disk.lock(path)
  if (lock === null) return
  try {
    work()
  } finally {
    lock.release()
  }
}

/** Call before the directories are checked, because a crash between two renames leaves no metadata log. */
export function resumeMetadataRepair(disk: Disk, config: BrokerConfig): void {
  // The check of the directories reports one that has failed.
  for (const path of [...config.logDirectories, separateMetadataDirectory(config)])
    catchDiskError(() => {
      if (path !== null && disk.status(joinPath(path, REPLACEMENT_NAME)) !== null)
        whileLocked(disk, path, () => settleReplacement(disk, path))
    })
}

/**
 * `corruption` is what ended the previous attempt to run. Returns what the directories hold afterwards. Throws an error that
 * names the remedy if the log is corrupt and no peer has a copy.
 */
export function repairMetadataLog(
  world: RepairWorld,
  config: BrokerConfig,
  stored: StoredNode,
  corruption: MetadataCorruption | null,
): StoredNode {
  const { disk, log } = world
  const holder = stored.directories.find(({ metadataLog }) => metadataLog === 'present')
  if (holder === undefined || typeof holder.properties === 'string') {
    if (corruption?.isFoundAtStartup) throw new Error(corruption.message)
    return stored
  }

  const { path, properties } = holder
  const dir = joinPath(path, METADATA_LOG_NAME)
  whileLocked(disk, path, () => {
    const corrected = correctFlippedBits(disk, dir)
    for (const batch of corrected)
      log.warn('Corrected a flipped bit in the metadata log; check the disk', {
        path: batch.path,
        position: batch.position,
      })
    if (corrected.length > 0 || !corruption?.isFoundAtStartup) return

    if (!hasConfiguredPeers(config) || isSoleVoter(disk, dir, config.nodeId))
      throw new Error(
        [
          `${corruption.message}. This node knows no other voter to copy it from. Nothing was changed.`,
          'If the cluster has other voters, list them in controller.quorum.bootstrap.servers.',
          `Otherwise restore a backup, or run \`sluice recover --data-dir ${path}\`, which shows what the metadata before the corruption holds.`,
        ].join('\n'),
      )

    const renewed = encodeMetaProperties({ ...properties, voterDirectoryId: randomUuid(world.random) })
    replaceFileSync(disk, joinPath(path, META_PROPERTIES_FILE), renewed)
    prepareReplacement(disk, path)
    const keptAt = commitReplacement(world, path)
    log.warn(
      `Copying the metadata log from the quorum; the corrupt one is kept in ${keptAt}. If no voter has a valid log, stop all nodes, put that directory in place of ${dir}, and run \`sluice recover\` here.`,
    )
  })
  return corruption === null ? stored : checkDirectories(disk, config)
}

/** Judges by the last voter set that is still readable. */
function isSoleVoter(disk: Disk, dir: string, nodeId: number): boolean {
  const snapshot = new MetadataSnapshots(disk, dir, () => 0).latest()
  let voters = snapshot === null ? null : loadedSnapshot(snapshot).voters
  for (const { bytes } of batchesOfLog(disk, dir))
    for (const set of votersIn(bytes)) if (set.offset >= (snapshot?.endOffset ?? 0)) voters = set.voters
  return voters?.every(({ id }) => id === nodeId) ?? false
}
