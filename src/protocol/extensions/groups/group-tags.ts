/** Sluice-specific tagged fields in the records of `__consumer_offsets` and in the requests of groups. Kafka and earlier releases skip them. */
import { PRIVATE_TAGS } from '../../private-tags.ts'
import { type CountTag, countTag, type Tagged } from '../forwarding-tags.ts'

/** Of a member in GroupMetadata: how long the member has been absent. */
export const absentMsTag: CountTag = countTag(PRIVATE_TAGS.groupMetadataMember.absentMs)

/** Of an OffsetCommit: the partitions from this index on did not exist when the group began to read the topic. */
export const partitionCountTag: CountTag = countTag(PRIVATE_TAGS.offsetCommitRecord.partitionCount)

const INT64_BYTES = 8

interface OffsetTag {
  write(offset: bigint): Tagged
  read(tagged: Tagged): bigint
}

/** -1 is stored as no field. */
function offsetTag(tag: number): OffsetTag {
  return {
    write(offset) {
      if (offset === -1n) return {}
      const data = Buffer.alloc(INT64_BYTES)
      data.writeBigInt64BE(offset)
      return { _unknownTaggedFields: [{ tag, data }] }
    },
    read({ _unknownTaggedFields: fields }) {
      const data = fields?.find((field) => field.tag === tag)?.data
      return data?.length === INT64_BYTES ? data.readBigInt64BE() : -1n
    },
  }
}

/** Of an OffsetCommit, and of a partition in an OffsetFetch response: the group's start offset. */
export const startOffsetTag: OffsetTag = offsetTag(PRIVATE_TAGS.offsetCommitRecord.startOffset)

/** Of an OffsetCommit with a start offset: its index in `START_POLICIES`. */
export const startPolicyTag: CountTag = countTag(PRIVATE_TAGS.offsetCommitRecord.startPolicy)

/** Of an OffsetCommit with a start offset: 1 if the group has read on without a commit. */
export const commitlessTag: CountTag = countTag(PRIVATE_TAGS.offsetCommitRecord.commitless)

/** Of an OffsetCommit that skipped records: the first of them. */
export const skippedFromTag: OffsetTag = offsetTag(PRIVATE_TAGS.offsetCommitRecord.skippedFrom)

/** Of SyncGroup and ConsumerGroupHeartbeat: 1 if the member starts at the end of partitions, and so needs the group's start offsets. */
export const usesStartsTag: CountTag = countTag(PRIVATE_TAGS.assignmentRequest.usesStarts)

/** Of JoinGroup: 1 if an empty group should not wait for other members, because a later one interrupts little. */
export const startsAtOnceTag: CountTag = countTag(PRIVATE_TAGS.joinGroupRequest.startsAtOnce)
