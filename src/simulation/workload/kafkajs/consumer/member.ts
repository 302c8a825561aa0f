/** A kafkajs consumer's membership from its start to its crash or stop: joins, heartbeats and fetches. */
import {
  assignedPartitions,
  encodeSubscription,
} from '../../../../coordination/groups/consumer/classic-protocol.ts'
import { encodeToBuffer } from '../../../../protocol/codec/compile.ts'
import { consumerProtocolAssignment } from '../../../../protocol/consumer-protocol.ts'
import { errorCode } from '../../../../protocol/errors.ts'
import { fetch } from '../../../../protocol/messages/fetch.ts'
import { heartbeat } from '../../../../protocol/messages/heartbeat.ts'
import { joinGroup } from '../../../../protocol/messages/join-group.ts'
import { leaveGroup } from '../../../../protocol/messages/leave-group.ts'
import { syncGroup } from '../../../../protocol/messages/sync-group.ts'
import type { Clock } from '../../../../runtime/clock.ts'
import { pause } from '../../../../runtime/scheduling/waiting.ts'
import { Assignment, type AssignmentOptions, type Offsets, READ_COMMITTED } from './assignment.ts'
import { type Batch, toBatch } from './batch.ts'
import { type Broker, type BrokerPool, ConnectionClosed } from './broker-pool.ts'
import {
  asFailure,
  Failure,
  type FailureType,
  needsRejoin,
  type Retrier,
  shared,
  throwFirstError,
} from './retries.ts'

export interface MemberOptions extends AssignmentOptions {
  readonly sessionTimeoutMs: number
  readonly rebalanceTimeoutMs: number
  readonly heartbeatIntervalMs: number
  readonly minBytes: number
  readonly maxBytes: number
  readonly maxBytesPerPartition: number
  readonly maxWaitMs: number
  /** Whether the application has called `pause` for the topic. */
  readonly isPaused?: () => boolean
  readonly onJoining?: () => void
  /** A fetch is about to go beyond records without a commit. */
  readonly onReadingOn?: () => void
  readonly onFetched?: (offsets: Offsets) => void
  /** `partitionCount` is that of the cached metadata. The member does not fetch the partitions beyond it. */
  readonly onJoined?: (memberId: string, partitions: readonly number[], partitionCount: number) => void
}

const STALE_METADATA: readonly FailureType[] = [
  'LEADER_NOT_AVAILABLE',
  'NOT_LEADER_OR_FOLLOWER',
  'FENCED_LEADER_EPOCH',
  'UNKNOWN_LEADER_EPOCH',
  'UNKNOWN_TOPIC_OR_PARTITION',
]

/** Version 0, without user data. */
function encodeAssignment(topic: string, partitions: readonly number[]): Buffer {
  const assignment = { assignedPartitions: [{ topic, partitions }], userData: Buffer.alloc(0) }
  return Buffer.concat([Buffer.alloc(2), encodeToBuffer(consumerProtocolAssignment, 0, assignment)])
}

export class Member {
  readonly #clock: Clock
  readonly #pool: BrokerPool
  readonly #retrier: Retrier
  readonly #options: MemberOptions
  #coordinator: Broker | null = null
  #assignment: Assignment | null = null
  #memberId = ''
  #generationId = -1
  /** As of the last SyncGroup. */
  #partitionCount = 0
  #heartbeatMs: number

  /** There is no timer. The consumer calls this between its fetches and records. */
  readonly heartbeatIfDue = shared(() => this.#heartbeat())

  constructor(clock: Clock, pool: BrokerPool, retrier: Retrier, options: MemberOptions) {
    this.#clock = clock
    this.#pool = pool
    this.#retrier = retrier
    this.#options = options
    this.#heartbeatMs = clock.monotonicMs()
  }

  /** A rejoin replaces it, also while the batches of earlier fetches are still being handled. */
  get assignment(): Assignment {
    if (this.#assignment === null) throw new Error('The member has not joined')
    return this.#assignment
  }

  /** `cause` is the failure that calls for a rejoin. Several fetchers may be joining at once. */
  async join(cause?: Failure): Promise<void> {
    if (cause?.type === 'UNKNOWN_MEMBER_ID') this.#memberId = ''
    this.#options.onJoining?.()
    const attempt = async (): Promise<void> => {
      try {
        await this.#joinAndSync()
      } catch (error) {
        const failure = asFailure(error)
        if (failure.type === 'UNKNOWN_MEMBER_ID') this.#memberId = ''
        else if (!needsRejoin(failure)) throw failure
        throw new Failure('REBALANCE_IN_PROGRESS', failure.message)
      }
    }
    await this.#retrier.run(attempt, needsRejoin)
  }

  async leave(): Promise<void> {
    if (this.#memberId === '') return
    const request = { groupId: this.#options.groupId, members: [{ memberId: this.#memberId }] }
    await this.#coordinator?.request(leaveGroup, request).catch(asFailure)
  }

  /** Returns no batches if it has recovered from a failure. */
  async fetch(brokerId: number): Promise<readonly Batch[]> {
    try {
      return await this.#fetch(brokerId)
    } catch (error) {
      const failure = asFailure(error)
      const isStale = STALE_METADATA.includes(failure.type)
      if (isStale || failure.type === 'broker not found') await this.#pool.refresh()

      if (isStale || failure.type === 'topic grown') await this.join()
      else if (failure instanceof ConnectionClosed) this.#pool.remove(failure)
      else if (failure.type !== 'broker not found') throw failure
      return []
    }
  }

  async #fetch(brokerId: number): Promise<readonly Batch[]> {
    const { topic, minBytes, maxBytes, maxBytesPerPartition, maxWaitMs } = this.#options
    await this.#pool.refreshIfExpired()
    if (this.#pool.leaders.length > this.#partitionCount) throw new Failure('topic grown')
    const led = this.assignment.partitions.filter((partition) => this.#pool.leaders[partition] === brokerId)
    await this.assignment.resolveOffsets()

    const offsets = new Map<number, number>()
    for (const partition of led) {
      const offset = this.assignment.fetchOffset(partition)
      if (offset !== undefined) offsets.set(partition, offset)
    }
    if (offsets.size === 0 || this.#options.isPaused?.()) {
      await pause(this.#clock, maxWaitMs)
      return []
    }

    if (offsets.keys().some((partition) => this.assignment.hasAdvanced(partition)))
      this.#options.onReadingOn?.()
    const broker = await this.#pool.findBroker(brokerId)
    const partitions = this.#pool.shuffled([...offsets]).map(([partition, offset]) => ({
      partition,
      fetchOffset: BigInt(offset),
      partitionMaxBytes: maxBytesPerPartition,
    }))
    const request = {
      maxWaitMs,
      minBytes,
      maxBytes,
      isolationLevel: READ_COMMITTED,
      topics: [{ topic, partitions }],
    }
    const results = (await broker.request(fetch, request)).responses.flatMap(
      (response) => response.partitions,
    )

    const failed = results.find((result) => result.errorCode !== 0)
    if (failed?.errorCode === errorCode.OFFSET_OUT_OF_RANGE) {
      await this.assignment.reset(failed.partitionIndex)
      return []
    }
    throwFirstError('Fetch', results)
    this.#options.onFetched?.(offsets)
    if (this.#options.isPaused?.()) return []
    return results.map((result) => toBatch(result, offsets.get(result.partitionIndex) ?? 0))
  }

  async #heartbeat(): Promise<void> {
    const { groupId, heartbeatIntervalMs } = this.#options
    const isDue = this.#clock.monotonicMs() >= this.#heartbeatMs + heartbeatIntervalMs
    if (!isDue || this.#memberId === '' || this.#coordinator === null) return
    const request = { groupId, generationId: this.#generationId, memberId: this.#memberId }
    throwFirstError('Heartbeat', [await this.#coordinator.request(heartbeat, request)])
    this.#heartbeatMs = this.#clock.monotonicMs()
  }

  async #joinAndSync(): Promise<void> {
    const { groupId, topic, sessionTimeoutMs, rebalanceTimeoutMs } = this.#options
    const coordinator = await this.#pool.findCoordinator(groupId)
    this.#coordinator = coordinator

    const protocols = [{ name: 'RoundRobinAssigner', metadata: encodeSubscription([topic]) }]
    const request = { groupId, sessionTimeoutMs, rebalanceTimeoutMs, protocolType: 'consumer', protocols }
    let joined = await coordinator.request(joinGroup, { ...request, memberId: this.#memberId })
    if (joined.errorCode === errorCode.MEMBER_ID_REQUIRED)
      joined = await coordinator.request(joinGroup, { ...request, memberId: joined.memberId })
    throwFirstError('JoinGroup', [joined])
    const { generationId, memberId, leader, members } = joined
    this.#generationId = generationId
    this.#memberId = memberId

    if (leader === memberId) await this.#pool.refresh()
    const assignments = leader === memberId ? this.#assign(members.map((member) => member.memberId)) : []
    this.#partitionCount = this.#pool.leaders.length
    const synced = await coordinator.request(syncGroup, { groupId, generationId, memberId, assignments })
    throwFirstError('SyncGroup', [synced])

    const partitions = [...(assignedPartitions(synced.assignment).get(topic) ?? [])]
    if (partitions.some((partition) => partition >= this.#partitionCount)) {
      await this.#pool.refresh()
      this.#partitionCount = this.#pool.leaders.length
    }
    this.#assignment = new Assignment(this.#pool, this.#options, {
      generationId,
      memberId,
      coordinator,
      partitions,
    })
    this.#options.onJoined?.(memberId, partitions, this.#partitionCount)
  }

  /** Round robin. A member without partitions gets no entry. */
  #assign(memberIds: readonly string[]): { readonly memberId: string; readonly assignment: Buffer }[] {
    const sorted = memberIds.toSorted()
    const byMember = Map.groupBy(
      this.#pool.leaders.keys(),
      (partition) => sorted[partition % sorted.length] ?? '',
    )
    return [...byMember].map(([memberId, partitions]) => ({
      memberId,
      assignment: encodeAssignment(this.#options.topic, partitions),
    }))
  }
}
