/** What a restore does about the stale copies of a partial point (`coordination/backup/stale-copies.ts`). */
import { partitionName } from '../../../common/partitions.ts'
import { isStale } from '../../../coordination/backup/stale-copies.ts'
import { groupRewinds, positionLimitOf, shareRewinds } from '../../../coordination/backup/stale-positions.ts'
import { SHARE_STATE_TOPIC } from '../../../coordination/share/coordinator/state.ts'
import { encodeShareStateRecord } from '../../../protocol/stored/share-state.ts'
import type { Clock } from '../../../runtime/clock.ts'
import type { PartitionLog } from '../../../storage/log/partition-log.ts'
import { encodeStoredRecord, groupReplayer } from '../../coordinators/groups/group-state-machine.ts'
import { type LoadResult, loadState } from '../../coordinators/runtime/loader.ts'
import { buildBatches } from '../../coordinators/runtime/record-batches.ts'
import type { EncodedRecord, Replayer } from '../../coordinators/runtime/state-machine.ts'
import { shareReplayer } from '../../coordinators/share/share-state-machine.ts'
import type { OpenedPoint } from './points.ts'

type SavedState = Pick<OpenedPoint, 'manifest' | 'image'>

export interface StalePartition {
  readonly topic: string
  readonly partition: number
  readonly endOffset: number
  readonly asOfMs: number
}

export function stalePartitionsOf({ manifest, image }: SavedState): StalePartition[] {
  return manifest.partitions.filter(isStale).map(({ topicId, partition, endOffset, asOfMs }) => ({
    topic: image.topics.get(topicId)?.name ?? topicId,
    partition,
    endOffset,
    asOfMs,
  }))
}

async function load<State>(log: PartitionLog, clock: Clock, replayer: Replayer<State>): Promise<State> {
  const loaded = await new Promise<LoadResult<State>>((done) => loadState(log, clock, replayer, done))
  if (!loaded.ok) throw new Error(`Cannot read the positions in ${partitionName(log)}: ${loaded.reason}`)
  return loaded.state
}

async function readRewinds(
  log: PartitionLog,
  clock: Clock,
  { manifest, image }: SavedState,
): Promise<EncodedRecord[]> {
  if (log.topic === '__consumer_offsets') {
    const groups = await load(log, clock, groupReplayer)
    return Array.from(groupRewinds(groups, image, positionLimitOf(manifest.partitions)), encodeStoredRecord)
  }
  if (log.topic !== SHARE_STATE_TOPIC) return []

  const states = await load(log, clock, shareReplayer)
  const rewinds = shareRewinds(states, positionLimitOf(manifest.partitions), clock.wallMs())
  return Array.from(rewinds, (record) => encodeShareStateRecord(record))
}

/** If the restored log holds positions of groups or share groups, moves back those that are ahead of a copy. */
export async function rewindPositions(
  log: PartitionLog,
  clock: Clock,
  saved: SavedState,
  leaderEpoch: number,
): Promise<void> {
  const records = await readRewinds(log, clock, saved)
  if (records.length === 0) return

  const nowMs = clock.wallMs()
  const batches = buildBatches(records, nowMs, log.config.maxMessageBytes)
  const outcome = log.append(batches, { origin: 'coordinator', leaderEpoch, nowMs })
  if (!outcome.ok) throw new Error(`Cannot write to ${partitionName(log)}: ${outcome.message}`)
}
