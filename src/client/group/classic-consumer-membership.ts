/** A consumer's membership in a classic group, with eager or cooperative rebalances. */
import { ClientError } from '../client-error.ts'
import type { Cluster } from '../cluster.ts'
import type { Assignor } from './assignor.ts'
import type { Generation, JoinedGroup } from './classic-member.ts'
import { ClassicMembership, type GroupProtocol } from './classic-membership.ts'
import {
  assignPartitions,
  CONSUMER_PROTOCOL_TYPE,
  decodeAssignment,
  decodeSubscriptions,
  encodeSubscription,
} from './consumer-protocol.ts'
import type { Membership, MembershipOptions, PartitionOwner, SubscribedTopics } from './membership.ts'
import { without } from './partitions.ts'

export class ClassicConsumerMembership implements Membership {
  readonly #options: MembershipOptions
  readonly #topics: SubscribedTopics
  readonly #owner: PartitionOwner
  readonly #membership: ClassicMembership
  #assignedGeneration = -1
  /** The topics of the last JoinGroup. */
  #joinedTopics: readonly string[] | null = null
  /** The partition counts that this member assigned. Empty if it is not the leader. */
  #assignedCounts: ReadonlyMap<string, number> = new Map()

  constructor(cluster: Cluster, options: MembershipOptions, topics: SubscribedTopics, owner: PartitionOwner) {
    this.#options = options
    this.#topics = topics
    this.#owner = owner
    // The coordinator may select any of the assignors, and an eager one assumes that no member owns anything.
    const isCooperative = options.assignors.every((assignor) => assignor.cooperative)
    this.#membership = new ClassicMembership(cluster, options, {
      type: CONSUMER_PROTOCOL_TYPE,
      protocols: () => this.#protocols(),
      assign: (group) => this.#assign(group),
      onJoinPrepare: async () => {
        if (!isCooperative) await owner.revoke(owner.owned())
      },
      onJoinComplete: (generation) => this.#onJoinComplete(generation),
      onFenced: () => {
        this.#assignedGeneration = -1
        return owner.lose()
      },
      onContact: (error) => owner.onContact(error),
    })
  }

  get metadata(): Membership['metadata'] {
    return this.#membership.metadata
  }

  get sessionEndMs(): number {
    return this.#membership.sessionEndMs
  }

  run(): Promise<void> {
    return this.#membership.run()
  }

  /** Every member watches its pattern, and the leader watches the partition counts. */
  onMetadata(): void {
    const hasOtherTopics =
      this.#joinedTopics !== null && this.#joinedTopics.join() !== this.#topics.names.join()
    const hasOtherCounts = [...this.#assignedCounts].some(
      ([topic, count]) => (this.#topics.partitionCount(topic) ?? 0) !== count,
    )
    if (hasOtherTopics || hasOtherCounts) this.requestRejoin()
  }

  requestHeartbeat(): void {
    this.#membership.requestHeartbeat()
  }

  requestRejoin(): void {
    this.#membership.requestRejoin()
  }

  stop(): void {
    this.#membership.stop()
  }

  leave(timeoutMs: number): Promise<void> {
    return this.#membership.leave(timeoutMs)
  }

  #protocols(): ReturnType<GroupProtocol['protocols']> {
    const topics = this.#topics.names
    const generation = this.#assignedGeneration
    const subscription = { topics, generation, owned: this.#owner.owned(), rack: this.#options.rack }
    this.#joinedTopics = topics
    this.#assignedCounts = new Map()
    return this.#options.assignors.map((assignor) => ({
      name: assignor.name,
      metadata: encodeSubscription({
        ...subscription,
        userData: assignor.userData?.({ topics, generation }) ?? null,
      }),
    }))
  }

  async #assign(group: JoinedGroup): Promise<ReadonlyMap<string, Buffer>> {
    const members = decodeSubscriptions(group)
    const topics = [...new Set(members.flatMap((member) => member.topics))]
    const counts = await this.#topics.watch(topics)
    this.#assignedCounts = new Map(topics.map((topic) => [topic, counts.get(topic) ?? 0]))
    return group.skipAssignment
      ? new Map()
      : assignPartitions(this.#assignor(group.protocol), members, counts)
  }

  async #onJoinComplete({ generation, protocol, assignment: bytes }: Generation): Promise<void> {
    const assignment = decodeAssignment(bytes)
    // A kafkajs leader assigns its own topics to every member.
    const partitions = assignment.partitions.filter(({ topic }) => this.#topics.includes(topic))
    this.#assignedGeneration = generation
    const revoked = without(this.#owner.owned(), partitions)
    if (revoked.length > 0) {
      await this.#owner.revoke(revoked)
      this.requestRejoin()
      // The member was fenced while it revoked.
      if (this.#assignedGeneration !== generation) return
    }
    this.#assignor(protocol).onAssignment?.(assignment, this.metadata)
    await this.#owner.assign(without(partitions, this.#owner.owned()))
  }

  #assignor(name: string): Assignor {
    const found = this.#options.assignors.find((assignor) => assignor.name === name)
    if (found !== undefined) return found
    throw new ClientError(
      'BAD_ANSWER',
      `group ${this.#options.groupId} selected the unknown assignor ${name}`,
      false,
    )
  }
}
