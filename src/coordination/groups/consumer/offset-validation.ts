/** Fences the offset commits and fetches of a member whose epoch is out of date. */

import { partitionKey } from '../../../common/partitions.ts'
import { errorCode } from '../../../protocol/errors.ts'
import type { CurrentAssignment } from './consumer-group.ts'
import type { TopicIdPartition } from './partitions.ts'

/** The first version of OffsetCommit that can carry a member epoch. */
const FIRST_VERSION_WITH_MEMBER_EPOCH = 9

export interface Committer {
  readonly memberId: string
  readonly groupInstanceId: string | null
  readonly generationIdOrMemberEpoch: number
}

type Member = Pick<CurrentAssignment, 'epoch' | 'assignmentEpochs'> & { readonly classic?: object | null }

/** A consumer group or a streams group. */
interface Group {
  readonly members: { readonly size: number; get(memberId: string): Member | undefined }
}

function staleCode(member: Member): number {
  return member.classic ? errorCode.ILLEGAL_GENERATION : errorCode.STALE_MEMBER_EPOCH
}

/**
 * Returns 0 if the client may commit. For a streams group, `partitions` holds tasks, with the subtopology id as
 * `topicId`. `apiVersion` is null for a transactional commit.
 */
export function validateOffsetCommit(
  group: Group,
  { memberId, groupInstanceId, generationIdOrMemberEpoch: epoch }: Committer,
  partitions: readonly TopicIdPartition[],
  apiVersion: number | null,
): number {
  const isAnonymous = memberId === '' && groupInstanceId === null
  if (epoch < 0 && (group.members.size === 0 || (apiVersion === null && isAnonymous))) return 0
  const member = group.members.get(memberId)
  if (member === undefined) return errorCode.UNKNOWN_MEMBER_ID
  if (!member.classic && apiVersion !== null && apiVersion < FIRST_VERSION_WITH_MEMBER_EPOCH)
    return errorCode.UNSUPPORTED_VERSION
  if (epoch === member.epoch) return 0
  // A heartbeat may raise the member epoch while a commit is in flight. The commit is still safe if the member has
  // owned all of its partitions since the commit's epoch (KIP-1251).
  const hasOwnedSince = (partition: TopicIdPartition): boolean =>
    (member.assignmentEpochs.get(partitionKey(partition)) ?? Number.POSITIVE_INFINITY) <= epoch
  if (epoch < member.epoch && partitions.every(hasOwnedSince)) return 0
  return apiVersion === null ? errorCode.ILLEGAL_GENERATION : staleCode(member)
}

/**
 * A client that sends no member epoch may always fetch offsets. The classic members of @platformatic/kafka send a
 * member id without an epoch.
 */
export function validateOffsetFetch(group: Group, memberId: string | null, memberEpoch: number): number {
  if (memberEpoch < 0) return 0
  const member = group.members.get(memberId ?? '')
  if (member === undefined) return errorCode.UNKNOWN_MEMBER_ID
  return memberEpoch === member.epoch ? 0 : staleCode(member)
}
