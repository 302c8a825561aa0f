/** What the descriptions of all types of groups have in common. */
import type { TopicPartition } from '../../types.ts'

export const GROUP_TYPES = ['classic', 'consumer', 'share', 'streams'] as const

export interface GroupListing {
  readonly groupId: string
  readonly protocolType: string
  readonly state: string
  /** `classic`, `consumer`, `share` or `streams`. Brokers before Kafka 3.8 have only classic groups. */
  readonly type: string
}

export interface GroupMember {
  readonly memberId: string
  /** Null unless the member is static (KIP-345). */
  readonly instanceId: string | null
  readonly clientId: string
  readonly host: string
  /** Empty in a classic group whose protocol type is not `consumer`. */
  readonly assignment: readonly TopicPartition[]
  /** What the member is converging to. Null in classic and share groups. */
  readonly targetAssignment: readonly TopicPartition[] | null
}

export interface GroupDetails extends GroupListing {
  readonly coordinator: number
  /** The assignor, or the chosen protocol of another protocol type. */
  readonly assignor: string
  /** Null for a classic group. */
  readonly groupEpoch: number | null
  readonly members: readonly GroupMember[]
}
