/**
 * Membership of a share group (KIP-932). Locks, not assignments, keep members apart, so a new assignment applies at
 * once, and the old one stays in use while the coordinator is unreachable.
 */
import { bestEffort } from '../../common/errors.ts'
import { errorCode } from '../../protocol/errors.ts'
import { shareGroupHeartbeat } from '../../protocol/messages/share-group-heartbeat.ts'
import { randomUuid } from '../../runtime/random.ts'
import { ClientError } from '../client-error.ts'
import type { Cluster } from '../cluster.ts'
import { Condition, isRetriableError } from '../group/condition.ts'
import { CoordinatorLink, coordinatorError } from '../group/coordinator-link.ts'
import type { PartitionId } from './acknowledgements.ts'

export interface ShareSubscription {
  readonly groupId: string
  readonly rack: string | null
  readonly topics: readonly string[]
  onAssignment(): void
  /** Reports each exchange with the coordinator: null, or the error that will be retried. */
  onContact(error: ClientError | null): void
}

const JOIN_EPOCH = 0
const LEAVE_EPOCH = -1
const REQUEST_TIMEOUT_MS = 10_000
/** A new group gets its partitions only after the coordinator has initialized their state. */
const UNASSIGNED_INTERVAL_MS = 100
const FENCED: readonly number[] = [
  errorCode.FENCED_MEMBER_EPOCH,
  errorCode.UNKNOWN_MEMBER_ID,
  errorCode.GROUP_ID_NOT_FOUND,
]

export class ShareMembership {
  readonly memberId: string
  assignment: readonly PartitionId[] = []
  readonly #cluster: Cluster
  readonly #subscription: ShareSubscription
  readonly #link: CoordinatorLink
  readonly #lifetime: Condition
  #epoch = JOIN_EPOCH
  #hasSent = false

  constructor(cluster: Cluster, subscription: ShareSubscription) {
    this.memberId = randomUuid(cluster.world.random)
    this.#cluster = cluster
    this.#subscription = subscription
    this.#link = new CoordinatorLink(cluster, subscription.groupId)
    this.#lifetime = new Condition(cluster.world.clock)
  }

  /** Resolves after `leave`. Rejects with an error that retrying cannot fix. */
  async run(): Promise<void> {
    let failures = 0
    let unassignedMs = UNASSIGNED_INTERVAL_MS
    while (!this.#lifetime.isClosed) {
      let waitMs: number
      try {
        waitMs = await this.#heartbeat(failures > 0)
        failures = 0
        if (this.assignment.length === 0) {
          waitMs = Math.min(waitMs, unassignedMs)
          unassignedMs = waitMs * 1.5
        }
      } catch (error) {
        if (this.#lifetime.isClosed) return
        if (!isRetriableError(error)) throw explain(error)
        this.#subscription.onContact(error)
        waitMs = this.#cluster.retryDelayMs(++failures)
      }
      await this.#lifetime.sleep(waitMs)
    }
  }

  async leave(timeoutMs: number): Promise<void> {
    this.#lifetime.close()
    if (this.#hasSent) {
      const body = { groupId: this.#subscription.groupId, memberId: this.memberId, memberEpoch: LEAVE_EPOCH }
      const leaving = this.#link.request(shareGroupHeartbeat, body, { timeoutMs })
      // Otherwise the session timeout removes the member.
      await bestEffort(new Condition(this.#cluster.world.clock).race(leaving, timeoutMs))
    }
    this.#link.close()
  }

  /** Returns the heartbeat interval. A full request makes the coordinator repeat an assignment that was lost. */
  async #heartbeat(isFull: boolean): Promise<number> {
    const { groupId, rack, topics } = this.#subscription
    const isJoining = this.#epoch === JOIN_EPOCH
    const body = {
      groupId,
      memberId: this.memberId,
      memberEpoch: this.#epoch,
      ...(isFull || isJoining ? { rackId: rack, subscribedTopicNames: topics } : {}),
    }
    this.#hasSent = true
    const response = await this.#lifetime.race(
      this.#link.request(shareGroupHeartbeat, body, { timeoutMs: REQUEST_TIMEOUT_MS }),
    )
    if (response.errorCode !== errorCode.NONE) {
      const error = coordinatorError(this.#cluster, groupId, response.errorCode, response.errorMessage)
      if (isJoining || !FENCED.includes(response.errorCode)) throw error
      this.#epoch = JOIN_EPOCH
      throw new ClientError(error.code, error.message, true)
    }
    this.#epoch = response.memberEpoch
    this.#subscription.onContact(null)
    if (response.assignment !== null) {
      this.assignment = response.assignment.topicPartitions.flatMap(({ topicId, partitions }) =>
        partitions.map((partition) => ({ topicId, partition })),
      )
      this.#subscription.onAssignment()
    }
    return response.heartbeatIntervalMs
  }
}

function explain(error: unknown): unknown {
  if (!(error instanceof ClientError)) return error
  if (error.code === 'UNSUPPORTED' || error.code === 'UNSUPPORTED_VERSION')
    error.message += '; share groups need the feature share.version 1, of Sluice or of Kafka 4.1 or later'
  if (error.code === 'GROUP_ID_NOT_FOUND') error.message += '; use an id that no group of another type has'
  return error
}
