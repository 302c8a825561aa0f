/** Sluice-specific tagged fields in the records of `__consumer_offsets`. Kafka and earlier releases skip them. */
import type { Tagged } from './forwarding-tags.ts'

interface CountTag {
  /** Zero is stored as no field. */
  write(count: number): Tagged
  read(struct: Tagged): number
}

const INT32_BYTES = 4

function countTag(tag: number): CountTag {
  return {
    write(count) {
      if (count === 0) return {}
      const data = Buffer.alloc(INT32_BYTES)
      data.writeInt32BE(count)
      return { _unknownTaggedFields: [{ tag, data }] }
    },
    read({ _unknownTaggedFields: fields }) {
      const data = fields?.find((field) => field.tag === tag)?.data
      return data?.length === INT32_BYTES ? data.readInt32BE() : 0
    },
  }
}

/** Of a member in GroupMetadata: how long the member has been absent. */
export const absentMsTag: CountTag = countTag(10_001)

/** Of an OffsetCommit: the partitions from this index on did not exist when the group was reading the topic. */
export const partitionCountTag: CountTag = countTag(10_001)
