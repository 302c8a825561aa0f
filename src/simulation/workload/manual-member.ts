/**
 * A member of a classic consumer group that acts only when it is called. Unlike a `Consumer`, it can stall past its
 * session and then act on a stale generation, which the coordinator must refuse.
 */
import {
  assignors,
  ClientError,
  type GroupMetadata,
  type PartitionOffset,
  type TopicPartition,
} from '../../client/index.ts'
import {
  assignPartitions,
  ClassicMember,
  type Cluster,
  CONSUMER_PROTOCOL_TYPE,
  commitOffsets,
  decodeAssignment,
  decodeSubscriptions,
  encodeSubscription,
  isFenced,
  isRebalancing,
  type JoinProtocol,
} from '../../client/internal.ts'

export interface ManualMemberOptions {
  readonly groupId: string
  readonly topics: readonly string[]
  readonly sessionTimeoutMs: number
  readonly rebalanceTimeoutMs: number
}

export class ManualMember {
  readonly #cluster: Cluster
  readonly #options: ManualMemberOptions
  readonly #member: ClassicMember
  /** As of the last join. It stays when the coordinator rejects it. */
  #metadata: GroupMetadata

  constructor(cluster: Cluster, options: ManualMemberOptions) {
    this.#cluster = cluster
    this.#options = options
    this.#member = new ClassicMember(cluster, { ...options, instanceId: null })
    this.#metadata = this.#member.metadata
  }

  get metadata(): GroupMetadata {
    return this.#metadata
  }

  get memberId(): string {
    return this.#metadata.memberId
  }

  get generationId(): number {
    return this.#metadata.generation
  }

  /** Joins the next generation and returns this member's assignment. Gives up after the rebalance timeout. */
  join(): Promise<readonly TopicPartition[]> {
    return this.#cluster.retrying(async () => {
      try {
        const { assignment } = await this.#member.join(this.#protocol())
        this.#metadata = this.#member.metadata
        return decodeAssignment(assignment).partitions
      } catch (error) {
        if (!isFenced(error) && !isRebalancing(error)) throw error
        throw new ClientError('REBALANCE_IN_PROGRESS', `group ${this.#options.groupId} is rebalancing`, true)
      }
    }, this.#options.rebalanceTimeoutMs)
  }

  /** Returns false if the member must rejoin. */
  heartbeat(): Promise<boolean> {
    return this.#isAccepted(() => this.#member.heartbeat())
  }

  /** Returns false if the member must rejoin. */
  async commit(offsets: readonly PartitionOffset[]): Promise<boolean> {
    return (
      offsets.length === 0 || this.#isAccepted(() => commitOffsets(this.#cluster, this.#metadata, offsets))
    )
  }

  leave(): Promise<void> {
    return this.#member.leave()
  }

  /** Disconnects without leaving the group. */
  close(): void {
    this.#member.link.close()
  }

  async #isAccepted(send: () => Promise<void>): Promise<boolean> {
    try {
      await this.#cluster.retrying(send)
      return true
    } catch (error) {
      if (isFenced(error) || isRebalancing(error)) return false
      throw error
    }
  }

  #protocol(): JoinProtocol {
    const { topics } = this.#options
    const metadata = encodeSubscription({ topics, owned: [], generation: -1, rack: null, userData: null })
    return {
      type: CONSUMER_PROTOCOL_TYPE,
      protocols: () => [{ name: assignors.range.name, metadata }],
      assign: async (group) => {
        const counts = new Map<string, number>()
        for (const topic of topics) counts.set(topic, (await this.#cluster.topic(topic)).partitions.length)
        return assignPartitions(assignors.range, decodeSubscriptions(group), counts)
      },
    }
  }
}
