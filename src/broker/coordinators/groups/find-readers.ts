/** Searches this broker's groups for those in which a client owns a partition, and stores the proof for the ones that the query names. */
import { keepsStart, ownersAmong } from '../../../coordination/groups/start-offsets.ts'
import { type MetadataImage, topicByName } from '../../../coordination/metadata/image/image.ts'
import { OFFSETS_TOPIC } from '../../../coordination/metadata/topic-name.ts'
import type {
  FoundReaders,
  ReaderGroup,
  ReadersQuery,
} from '../../../protocol/extensions/groups/commitless-reads.ts'
import type { GroupCoordinators } from './group-coordinators.ts'

export interface ReaderServices {
  readonly groups: Pick<GroupCoordinators, 'at' | 'context' | 'memberConnections'>
  readonly quorum: { readonly image: MetadataImage }
}

export function findOwnReaders({ groups, quorum }: ReaderServices, query: ReadersQuery): FoundReaders {
  const context = groups.context()
  const [{ topicId = '', partition = 0 } = {}] = query.queried
  const id = { topic: context.topics.nameOf(topicId) ?? '', partition }
  const found = { groups: [] as ReaderGroup[], searched: [] as number[] }
  for (const index of topicByName(quorum.image, OFFSETS_TOPIC)?.partitions.keys() ?? []) {
    const coordinator = groups.at(index)
    if (typeof coordinator === 'number' || coordinator.unavailableCode !== 0) continue

    found.searched.push(index)
    for (const { groupId, memberId } of ownersAmong(coordinator.state, query, id, context.topics)) {
      if (query.provenGroupIds.includes(groupId))
        coordinator.execute({ type: 'commitless-read', groupId, ...id })
      found.groups.push({
        groupId,
        keepsStart: keepsStart(coordinator.state, groupId, context),
        commitlessMs: groups.memberConnections.commitlessMsOf(memberId, query.principal),
      })
    }
  }
  return found
}
