/** Reads from a restore point where the consumer groups and the share groups stood in one topic. */

import type { Loss } from '../../../common/reports/restore-losses.ts'
import { rewoundOffsets } from '../../../coordination/backup/stale-positions.ts'
import { NO_OFFSET } from '../../../coordination/groups/start-offsets.ts'
import { isOfDeletedTopic } from '../../../coordination/groups/state.ts'
import type { TopicImage } from '../../../coordination/metadata/image/image.ts'
import { SHARE_STATE_TOPIC, UNSET } from '../../../coordination/share/coordinator/state.ts'
import type { BackupResponse } from '../../../protocol/extensions/backup.ts'
import type { Clock } from '../../../runtime/clock.ts'
import { nextTurn } from '../../../runtime/scheduling/waiting.ts'
import { ExtentReader } from '../../../storage/backup/extent-reader.ts'
import { LogRebuilder } from '../../../storage/backup/log-rebuilder.ts'
import { groupReplayer } from '../../coordinators/groups/group-state-machine.ts'
import { BatchReplay } from '../../coordinators/runtime/batch-replay.ts'
import type { Replayer } from '../../coordinators/runtime/state-machine.ts'
import { shareReplayer } from '../../coordinators/share/share-state-machine.ts'
import type { PointReader } from './point-reader.ts'
import type { OpenedPoint } from './points.ts'
import { lossesOf } from './verification.ts'

/** The losses are those of the internal topics. With any, an offset may be older than it was, or absent. */
export type SavedOffsets = Pick<BackupResponse, 'groupOffsets' | 'shareOffsets' | 'losses'>

export async function readSavedOffsets(
  reader: PointReader,
  clock: Clock,
  { point, manifest, image }: OpenedPoint,
  topic: TopicImage,
): Promise<SavedOffsets> {
  const losses: Loss[][] = []
  async function* replayPartitions<State>(name: string, replayer: Replayer<State>): AsyncGenerator<State> {
    const copies = manifest.partitions.filter(({ topicId }) => topicId === image.topicIds.get(name))
    const extents = new ExtentReader(
      copies.flatMap((copy) => copy.extents),
      (extent) => reader.read(extent),
    )
    for (const copy of copies) {
      const replay = new BatchReplay(replayer)
      const rebuilder = new LogRebuilder({ nextOffset: copy.startOffset })
      for (const _ of copy.extents) {
        const { buffers, lost } = await rebuilder.add(await extents.next())
        losses.push(lossesOf(image, copy, lost))
        for (const batches of buffers) {
          const problem = replay.add(batches)
          if (problem !== null)
            throw new Error(`Cannot read ${name}-${copy.partition} of ${point.id}: ${problem}`)
          await nextTurn(clock)
        }
      }
      yield replay.state
    }
  }

  const groupOffsets: SavedOffsets['groupOffsets'][number][] = []
  for await (const state of replayPartitions('__consumer_offsets', groupReplayer))
    for (const [groupId, offsets] of state.offsets)
      for (const [partition, committed] of offsets.get(topic.name) ?? [])
        if (committed.offset !== NO_OFFSET && !isOfDeletedTopic(committed, topic.id))
          groupOffsets.push({ groupId, partition, offset: committed.offset, metadata: committed.metadata })

  const shareOffsets: SavedOffsets['shareOffsets'][number][] = []
  for await (const states of replayPartitions(SHARE_STATE_TOPIC, shareReplayer))
    for (const { id, startOffset } of states.values())
      if (id.topicId === topic.id && startOffset !== UNSET)
        shareOffsets.push({ groupId: id.groupId, partition: id.partition, offset: BigInt(startOffset) })

  return {
    groupOffsets: rewoundOffsets(groupOffsets, manifest.partitions, topic.id),
    shareOffsets: rewoundOffsets(shareOffsets, manifest.partitions, topic.id),
    losses: losses.flat(),
  }
}
