/**
 * Membership in a classic consumer group: join, sync, heartbeat, commit and leave.
 *
 * The member uses the consumer protocol with the range assignor, so it can share a group with any client that
 * supports `range`. Apart from heartbeats, it has one request in flight at a time.
 */
import { compile, encodeToBuffer } from '../protocol/codec/compile.ts'
import { consumerProtocolAssignment, consumerProtocolSubscription } from '../protocol/consumer-protocol.ts'
import { errorCode } from '../protocol/errors.ts'
import { heartbeat } from '../protocol/messages/heartbeat.ts'
import { type JoinGroupResponse, joinGroup } from '../protocol/messages/join-group.ts'
import { leaveGroup } from '../protocol/messages/leave-group.ts'
import { offsetCommit } from '../protocol/messages/offset-commit.ts'
import { syncGroup } from '../protocol/messages/sync-group.ts'
import { brokerError, ClientError } from './client-error.ts'
import type { Cluster } from './cluster.ts'
import { assignRanges } from './range-assignor.ts'

export interface GroupMemberOptions {
  readonly groupId: string
  readonly topics: readonly string[]
  readonly sessionTimeoutMs: number
  readonly rebalanceTimeoutMs: number
}

export interface AssignedPartition {
  readonly topic: string
  readonly partition: number
}

const PROTOCOL_TYPE = 'consumer'
const PROTOCOL = 'range'
/** The last version that names topics. */
const COMMIT_VERSION_BY_NAME = 9
const SUBSCRIPTION_VERSION = 0
const REBALANCING: readonly number[] = [
  errorCode.REBALANCE_IN_PROGRESS,
  errorCode.ILLEGAL_GENERATION,
  // The group was deleted or expired while empty. Joining recreates it.
  errorCode.GROUP_ID_NOT_FOUND,
  errorCode.UNKNOWN_MEMBER_ID,
  errorCode.MEMBER_ID_REQUIRED,
]

/** Prefixes a consumer protocol message with its version. */
function withVersion(bytes: Buffer): Buffer {
  return Buffer.concat([Buffer.from([0, SUBSCRIPTION_VERSION]), bytes])
}

export class GroupMember {
  readonly #cluster: Cluster
  readonly #options: GroupMemberOptions
  #memberId = ''
  #generationId = -1
  /** The partition counts that this member assigned as group leader. Null if it is not the leader. */
  #assignedCounts: ReadonlyMap<string, number> | null = null

  constructor(cluster: Cluster, options: GroupMemberOptions) {
    this.#cluster = cluster
    this.#options = options
  }

  get memberId(): string {
    return this.#memberId
  }

  get generationId(): number {
    return this.#generationId
  }

  /** Joins the next generation and returns this member's assignment. */
  async join(): Promise<AssignedPartition[]> {
    return this.#cluster.retrying(async () => {
      // The first attempt may only return a member id.
      const joined = (await this.#sendJoin()) ?? (await this.#sendJoin())
      const assigned = joined === null ? null : await this.#sync(joined)
      // Retry with back-off and a deadline, because the group may never become stable.
      if (assigned === null) throw this.#rebalanceError()
      return assigned
    }, this.#options.rebalanceTimeoutMs)
  }

  /** Returns false if the member must rejoin. */
  async heartbeat(): Promise<boolean> {
    return this.#retrying(async (node) => {
      const { errorCode: code } = await this.#cluster.request(node, heartbeat, {
        groupId: this.#options.groupId,
        generationId: this.#generationId,
        memberId: this.#memberId,
      })
      return this.#checkMembership(code)
    })
  }

  /**
   * True if this member is the leader and a topic has gained partitions since the assignment. It must then
   * rejoin.
   */
  async hasNewPartitions(): Promise<boolean> {
    if (this.#assignedCounts === null) return false
    const { topics } = await this.#cluster.refresh([...this.#assignedCounts.keys()])
    return topics.some(
      ({ name, partitions }) => partitions.length > (this.#assignedCounts?.get(name ?? '') ?? 0),
    )
  }

  /** Commits the offsets of the next records to read. Returns false if the member must rejoin. */
  async commit(offsets: readonly { topic: string; partition: number; offset: number }[]): Promise<boolean> {
    if (offsets.length === 0) return true
    return this.#retrying(async (node) => {
      const response = await this.#cluster.request(
        node,
        offsetCommit,
        {
          groupId: this.#options.groupId,
          generationIdOrMemberEpoch: this.#generationId,
          memberId: this.#memberId,
          topics: offsets.map(({ topic, partition, offset }) => ({
            name: topic,
            partitions: [
              { partitionIndex: partition, committedOffset: BigInt(offset), committedMetadata: '' },
            ],
          })),
        },
        { versionMax: COMMIT_VERSION_BY_NAME },
      )
      const failed = response.topics
        .flatMap(({ name, partitions }) => partitions.map((partition) => ({ name, ...partition })))
        .find((partition) => partition.errorCode !== 0)
      if (failed?.errorCode === errorCode.UNKNOWN_TOPIC_OR_PARTITION) {
        // The coordinator's metadata may be stale. But if the topic was deleted, this lookup throws and ends
        // the retries.
        this.#cluster.forget(failed.name)
        await this.#cluster.leader(failed.name, failed.partitionIndex)
      }
      return failed === undefined || this.#checkMembership(failed.errorCode)
    })
  }

  /** Releases the assignment without waiting for the session timeout. */
  async leave(): Promise<void> {
    if (this.#memberId === '') return
    const { groupId } = this.#options
    const left = { groupId, memberId: this.#memberId }
    await this.#cluster.atCoordinator(groupId, (node) =>
      this.#cluster.request(node, leaveGroup, left, { versionMax: 2 }),
    )
    this.#memberId = ''
  }

  /** Returns false for a rebalance error, and throws for any other error. */
  #checkMembership(code: number): boolean {
    if (code === 0) return true
    if (code === errorCode.UNKNOWN_MEMBER_ID) this.#memberId = ''
    if (REBALANCING.includes(code)) return false
    throw brokerError(code, `group ${this.#options.groupId}`)
  }

  #rebalanceError(): ClientError {
    const { groupId } = this.#options
    return new ClientError('REBALANCE_IN_PROGRESS', `group ${groupId} is rebalancing`, true)
  }

  #retrying<T>(send: (node: number) => Promise<T>): Promise<T> {
    return this.#cluster.retrying(() => this.#cluster.atCoordinator(this.#options.groupId, send))
  }

  /** Returns null if the member must join again with the id that it just received (KIP-394). */
  async #sendJoin(): Promise<JoinGroupResponse | null> {
    const { groupId, topics, sessionTimeoutMs, rebalanceTimeoutMs } = this.#options
    const metadata = withVersion(
      encodeToBuffer(consumerProtocolSubscription, SUBSCRIPTION_VERSION, { topics }),
    )
    const body = {
      groupId,
      sessionTimeoutMs,
      rebalanceTimeoutMs,
      memberId: this.#memberId,
      protocolType: PROTOCOL_TYPE,
      protocols: [{ name: PROTOCOL, metadata }],
    }
    const response = await this.#cluster.atCoordinator(groupId, (node) =>
      this.#cluster.request(node, joinGroup, body, { timeoutMs: rebalanceTimeoutMs + 5_000 }),
    )
    if (response.errorCode === errorCode.MEMBER_ID_REQUIRED) {
      this.#memberId = response.memberId
      return null
    }
    if (response.errorCode === errorCode.UNKNOWN_MEMBER_ID) {
      this.#memberId = ''
      // Retry without the id, after a back-off: a coordinator that keeps returning this error would cause a
      // busy loop.
      throw new ClientError('UNKNOWN_MEMBER_ID', `group ${groupId} does not know this member`, true)
    }
    // The coordinator returns this when a later JoinGroup from the same member has replaced this one.
    if (response.errorCode === errorCode.REBALANCE_IN_PROGRESS) throw this.#rebalanceError()
    if (response.errorCode !== 0) {
      this.#cluster.forgetCoordinator(groupId)
      throw brokerError(response.errorCode, `group ${groupId}`)
    }
    this.#memberId = response.memberId
    this.#generationId = response.generationId
    return response
  }

  async #sync(joined: JoinGroupResponse): Promise<AssignedPartition[] | null> {
    const { groupId } = this.#options
    this.#assignedCounts = null
    const assignments = joined.leader === joined.memberId ? await this.#assignments(joined) : []
    const body = {
      groupId,
      generationId: joined.generationId,
      memberId: joined.memberId,
      protocolType: PROTOCOL_TYPE,
      protocolName: joined.protocolName,
      assignments,
    }
    return this.#cluster.atCoordinator(groupId, async (node) => {
      const response = await this.#cluster.request(node, syncGroup, body)
      return this.#checkMembership(response.errorCode) ? decodeAssignment(response.assignment) : null
    })
  }

  /** Computes the group's assignment, as its leader. */
  async #assignments(joined: JoinGroupResponse): Promise<{ memberId: string; assignment: Buffer }[]> {
    const members = joined.members.map(({ memberId, metadata }) => {
      const version = metadata.length >= 2 ? metadata.readInt16BE(0) : 0
      const decoded = compile(consumerProtocolSubscription, Math.min(version, 3)).decode(metadata, 2)
      return { memberId, topics: decoded.ok ? decoded.value.topics : [] }
    })
    const topics = new Set(members.flatMap((member) => member.topics))
    const counts = await this.#partitionCounts(topics)
    this.#assignedCounts = new Map([...topics].map((topic) => [topic, counts.get(topic) ?? 0]))
    return [...assignRanges(members, counts)].map(([memberId, assigned]) => {
      const assignedPartitions = [...assigned].map(([topic, partitions]) => ({ topic, partitions }))
      const bytes = encodeToBuffer(consumerProtocolAssignment, SUBSCRIPTION_VERSION, { assignedPartitions })
      return { memberId, assignment: withVersion(bytes) }
    })
  }

  /**
   * Refreshes the metadata, because topics gain partitions. A missing topic is an error only if this member
   * subscribes to it.
   */
  async #partitionCounts(topics: ReadonlySet<string>): Promise<Map<string, number>> {
    const counts = new Map<string, number>()
    for (const { name, errorCode: code, partitions } of (await this.#cluster.refresh([...topics])).topics)
      if (name !== null && code === 0) counts.set(name, partitions.length)
    for (const topic of this.#options.topics)
      if (!counts.has(topic)) counts.set(topic, (await this.#cluster.topic(topic)).partitions.length)
    return counts
  }
}

/** An assignment is empty if the group has more members than partitions. */
function decodeAssignment(assignment: Buffer): AssignedPartition[] {
  if (assignment.length < 2) return []
  const decoded = compile(consumerProtocolAssignment, Math.min(assignment.readInt16BE(0), 3)).decode(
    assignment,
    2,
  )
  if (!decoded.ok)
    throw new ClientError('BAD_ANSWER', `malformed assignment: ${decoded.error.message}`, false)
  return decoded.value.assignedPartitions.flatMap(({ topic, partitions }) =>
    partitions.map((partition) => ({ topic, partition })),
  )
}
