/** Sluice-specific tagged fields in the records of `__consumer_offsets` and in the requests of groups. Kafka and earlier releases skip them. */
import { type CountTag, countTag, type Tagged } from './forwarding-tags.ts'

/** Of a member in GroupMetadata: how long the member has been absent. */
export const absentMsTag: CountTag = countTag(10_001)

/** Of an OffsetCommit: the partitions from this index on did not exist when the group began to read the topic. */
export const partitionCountTag: CountTag = countTag(10_001)

const START_OFFSET_TAG = 10_002
const INT64_BYTES = 8

/** Of an OffsetCommit, and of a partition in an OffsetFetch response: the group's start offset. -1 is stored as no field. */
export const startOffsetTag = {
  write(offset: bigint): Tagged {
    if (offset === -1n) return {}
    const data = Buffer.alloc(INT64_BYTES)
    data.writeBigInt64BE(offset)
    return { _unknownTaggedFields: [{ tag: START_OFFSET_TAG, data }] }
  },
  read({ _unknownTaggedFields: fields }: Tagged): bigint {
    const data = fields?.find((field) => field.tag === START_OFFSET_TAG)?.data
    return data?.length === INT64_BYTES ? data.readBigInt64BE() : -1n
  },
}

/** Of SyncGroup and ConsumerGroupHeartbeat: 1 if the member starts at the end of partitions, and so needs the group's start offsets. */
export const usesStartsTag: CountTag = countTag(10_002)
