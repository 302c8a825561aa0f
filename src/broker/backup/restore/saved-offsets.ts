/** Reads from a restore point what the groups had committed for one topic. */
import { rewoundOffsets } from '../../../coordination/backup/stale-positions.ts'
import { isOfDeletedTopic } from '../../../coordination/groups/state.ts'
import type { TopicImage } from '../../../coordination/metadata/image/image.ts'
import type { BackupResponse } from '../../../protocol/extensions/backup.ts'
import type { Clock } from '../../../runtime/clock.ts'
import { nextTurn } from '../../../runtime/waiting.ts'
import type { BackupStore } from '../../../storage/backup/backup-store.ts'
import { ExtentReader } from '../../../storage/backup/extent-reader.ts'
import { groupReplayer } from '../../coordinators/groups/group-state-machine.ts'
import { BatchReplay } from '../../coordinators/runtime/batch-replay.ts'
import type { OpenedPoint } from './points.ts'

export async function readSavedOffsets(
  store: BackupStore,
  clock: Clock,
  { point, manifest, image }: OpenedPoint,
  topic: TopicImage,
): Promise<BackupResponse['groupOffsets']> {
  const copies = manifest.partitions.filter(
    ({ topicId }) => topicId === image.topicIds.get('__consumer_offsets'),
  )
  const reader = new ExtentReader(
    store,
    point.backupId,
    copies.flatMap(({ extents }) => extents),
  )
  const saved: BackupResponse['groupOffsets'][number][] = []
  for (const { partition: index, extents } of copies) {
    const replay = new BatchReplay(groupReplayer)
    for (const _ of extents)
      for (const block of await reader.next()) {
        const problem = replay.add(block)
        if (problem !== null)
          throw new Error(`Cannot read __consumer_offsets-${index} of ${point.id}: ${problem}`)
        await nextTurn(clock)
      }

    for (const [groupId, offsets] of replay.state.offsets)
      for (const [partition, committed] of offsets.get(topic.name) ?? [])
        if (!isOfDeletedTopic(committed, topic.id))
          saved.push({ groupId, partition, offset: committed.offset, metadata: committed.metadata })
  }
  return rewoundOffsets(saved, manifest.partitions, topic.id)
}
