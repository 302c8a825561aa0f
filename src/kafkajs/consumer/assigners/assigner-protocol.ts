/** Encodes what assigners exchange. */
import { basicAssignment, basicSubscription } from '../../../client/internal.ts'
import type { ISerializer, MemberAssignment, MemberMetadata } from './types.ts'

/** Programs also pass text. */
function toBytes(userData: unknown = ''): Buffer | null {
  return userData === null || Buffer.isBuffer(userData) ? userData : Buffer.from(String(userData))
}

export const AssignerProtocol: {
  MemberMetadata: ISerializer<MemberMetadata>
  MemberAssignment: ISerializer<MemberAssignment>
} = {
  MemberMetadata: {
    encode: ({ version, topics, userData }) =>
      basicSubscription.encode(version, { topics, userData: toBytes(userData) }),
    decode(bytes) {
      const decoded = basicSubscription.decode(bytes)
      if (decoded === null) throw new RangeError("the member's metadata is malformed")
      const { topics, userData } = decoded.fields
      return { version: decoded.version, topics: [...topics], userData: userData as Buffer }
    },
  },
  MemberAssignment: {
    encode: ({ version, assignment, userData }) =>
      basicAssignment.encode(version, {
        assignedPartitions: Object.entries(assignment).map(([topic, partitions]) => ({ topic, partitions })),
        userData: toBytes(userData),
      }),
    decode(bytes) {
      // The leader has left the member out.
      if (bytes.length === 0) return null
      const decoded = basicAssignment.decode(bytes)
      if (decoded === null) throw new RangeError("the member's assignment is malformed")
      const { assignedPartitions, userData } = decoded.fields
      const assignment = Object.fromEntries(
        assignedPartitions.map(({ topic, partitions }) => [topic, [...partitions]]),
      )
      return { version: decoded.version, assignment, userData: userData as Buffer }
    },
  },
}

/** Undefined if a custom assigner has a format of its own. */
export function subscribedTopicsOf(metadata: Buffer | undefined): readonly string[] | undefined {
  return metadata && basicSubscription.decode(metadata)?.fields.topics
}
