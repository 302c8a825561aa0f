/** Connects the application's assigners to the client's JoinGroup and SyncGroup. */
import { ClientError } from '../../../client/index.ts'
import type { JoinedGroup, PartitionReader } from '../../../client/internal.ts'
import { subscribedTopicsOf } from './assigner-protocol.ts'
import type { ClusterView } from './cluster-view.ts'
import type { Assigner, GroupState } from './types.ts'

export class AssignerAdapter {
  readonly #assigners: readonly Assigner[]
  readonly #topics: readonly string[]
  readonly #view: ClusterView
  readonly #watcher: PartitionReader['topics']
  /** The partition counts that this member has assigned. Empty unless it is the leader. */
  #assignedCounts: (readonly [string, number | undefined])[] = []
  #isOnlyMember = false

  constructor(
    assigners: readonly Assigner[],
    topics: readonly string[],
    view: ClusterView,
    watcher: PartitionReader['topics'],
  ) {
    this.#assigners = assigners
    this.#topics = topics
    this.#view = view
    this.#watcher = watcher
  }

  get isOnlyMember(): boolean {
    return this.#isOnlyMember
  }

  /** Whether a topic was created, deleted or has grown since this member assigned it. */
  get isOutdated(): boolean {
    return this.#assignedCounts.some(([topic, count]) => this.#watcher.partitionCount(topic) !== count)
  }

  protocols(): GroupState[] {
    this.#assignedCounts = []
    this.#isOnlyMember = false
    return this.#assigners.map((assigner) => assigner.protocol({ topics: [...this.#topics] }))
  }

  async assign(group: JoinedGroup): Promise<Map<string, Buffer>> {
    const assigner = this.#assigners.find(({ name }) => name === group.protocol)
    if (assigner === undefined)
      throw new ClientError(
        'UNSUPPORTED',
        `the group uses the assigner ${group.protocol}, which is not in partitionAssigners`,
        false,
      )
    this.#isOnlyMember = group.members.length === 1

    const topics = [
      ...new Set([
        ...this.#topics,
        ...group.members.flatMap(({ metadata }) => subscribedTopicsOf(metadata) ?? []),
      ]),
    ]
    const counts = await this.#watcher.watch(topics)
    this.#assignedCounts = topics.map((topic) => [topic, counts.get(topic)])
    for (const topic of topics) this.#view.update(topic, this.#watcher.get(topic))

    const members = group.members.map(({ memberId, groupInstanceId, metadata }) => ({
      memberId,
      groupInstanceId,
      memberMetadata: metadata,
    }))
    const assigned = await assigner.assign({ members, topics: [...this.#topics] })
    return new Map(assigned.map(({ memberId, memberAssignment }) => [memberId, memberAssignment]))
  }
}
