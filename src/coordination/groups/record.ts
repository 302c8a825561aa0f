/**
 * The record types of `__consumer_offsets`, and the version at which each is written.
 *
 * Kafka's brokers and tools can read all of these versions.
 */
import type { GroupRecord, OffsetCommitValue } from '../../protocol/stored/groups.ts'

export type {
  GroupMetadataValue,
  GroupRecord,
  OffsetCommitValue,
} from '../../protocol/stored/groups.ts'

/** A commit, as opposed to a tombstone. */
export type OffsetRecord = Extract<GroupRecord, { readonly type: 'OffsetCommit' }> & {
  readonly value: OffsetCommitValue
}

const OFFSET_WITH_EXPIRY = 1
const OFFSET_WITH_TOPIC_ID = 4
const GROUP_METADATA = 3
const GROUP_METADATA_WITH_TAGS = 4

/** Undefined means the latest version. */
export function storedValueVersion(record: GroupRecord): number | undefined {
  switch (record.type) {
    case 'OffsetCommit':
      // Only version 1 has an expiry timestamp, which only old clients request.
      return (record.value?.expireTimestamp ?? -1n) >= 0n ? OFFSET_WITH_EXPIRY : OFFSET_WITH_TOPIC_ID
    case 'GroupMetadata':
      return record.value?.members.some((member) => member._unknownTaggedFields !== undefined)
        ? GROUP_METADATA_WITH_TAGS
        : GROUP_METADATA
    default:
      return undefined
  }
}
