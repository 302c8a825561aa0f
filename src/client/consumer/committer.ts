/** Commits a consumer's offsets, one request at a time so that an older offset never overwrites a newer one. */

import { bestEffort, reportedElsewhere } from '../../common/errors.ts'
import { partitionName } from '../../common/partitions.ts'
import { limits } from '../../runtime/limits.ts'
import { ClientError } from '../client-error.ts'
import { Condition, isRetriableError } from '../group/condition.ts'
import { isMembershipError, type Membership } from '../group/membership.ts'
import { commitOffsets, fetchOffsets } from '../group/offsets.ts'
import { reportPositions } from '../group/report-positions.ts'
import type { GroupMetadata, OffsetToCommit } from '../types.ts'
import type { ConsumerContext } from './consumer-context.ts'
import type { PartitionState } from './partition-state.ts'

const COMMIT_TIMEOUT_MS = 60_000
/** The coordinator's metadata may lag, but more likely the topic was deleted. */
const UNKNOWN_TOPIC_TIMEOUT_MS = 1_000

export class Committer {
  readonly #context: ConsumerContext
  readonly #groupId: string
  readonly #membership: () => Membership | null
  readonly #changed: Condition
  #lastRequest: Promise<unknown> = Promise.resolve()
  /** Counts the commits, and remembers the latest of each partition, so that a retry omits what is superseded. */
  #sequence = 0
  readonly #latest = new Map<string, number>()
  #identity: GroupMetadata
  #isRequested = false
  #isClosing = false
  #closeTimeoutMs = Number.POSITIVE_INFINITY

  constructor(context: ConsumerContext, groupId: string, membership: () => Membership | null) {
    this.#context = context
    this.#groupId = groupId
    this.#membership = membership
    this.#identity = { groupId, memberId: '', generation: -1, instanceId: null }
    this.#changed = new Condition(context.cluster.world.clock)
  }

  /**
   * A member that has left or was fenced keeps its last identity. The coordinator would accept the transactional
   * commits of an anonymous one unchecked (KIP-447).
   */
  get groupMetadata(): GroupMetadata {
    this.updateIdentity()
    return this.#identity
  }

  /** A member that starts at the end and does not commit by itself shows its coordinator that it reads on. */
  get reportsPositions(): boolean {
    const { autoCommit, offsetReset, topics, keepsStarts } = this.#context.config
    return !autoCommit && offsetReset === 'latest' && topics !== undefined && !keepsStarts
  }

  updateIdentity(): void {
    const current = this.#membership()?.metadata
    if (current !== undefined && current.generation >= 0) this.#identity = current
  }

  /** The loop of automatic commits or reports. */
  async run(): Promise<void> {
    const { assignment, config, cluster } = this.#context
    const { calendar } = cluster
    let renewedMs = calendar.monotonicMs()
    while (!this.#changed.isClosed && !this.#isClosing) {
      if (!this.#isRequested) await this.#changed.wait(config.autoCommitIntervalMs)
      this.#isRequested = false
      if (!this.#isClosing) await this.commitFinished(assignment.states, config.autoCommitIntervalMs)

      const isRenewalDue = calendar.monotonicMs() - renewedMs >= limits.offsetRenewalMs
      if (config.topics !== undefined || !isRenewalDue || this.#isClosing) continue
      renewedMs = calendar.monotonicMs()
      // The next renewal repeats a failed one.
      this.#lastRequest = this.#lastRequest.then(() => bestEffort(this.#renewOffsets()))
    }
  }

  /**
   * Commits the stored offsets again, with their metadata. Without a membership, the offset of a quiet partition would expire.
   * An offset that another client has changed is left alone.
   */
  async #renewOffsets(): Promise<void> {
    const { assignment, cluster } = this.#context
    const stored = await fetchOffsets(cluster, this.#groupId, assignment.states, true)
    const own = stored.flatMap((offset) => {
      const state = assignment.get(offset)
      const isOwn = offset.offset >= 0 && offset.offset === state?.committedOffset
      return isOwn ? [{ ...offset, topicId: state.assumedTopicId }] : []
    })
    await this.#send(own, 0)
  }

  /** Starts an automatic commit now. */
  requestCommit(): void {
    this.#isRequested = true
    this.#changed.notify()
  }

  /** From now on a commit gives up after `timeoutMs` at the latest. */
  beginClose(timeoutMs: number): void {
    this.#isClosing = true
    this.#closeTimeoutMs = timeoutMs
  }

  close(): void {
    this.#changed.close()
  }

  /** An automatic commit, or without those a report of the positions. A transient failure only means that records may be delivered again. */
  async commitFinished(states: readonly PartitionState[], timeoutMs: number): Promise<void> {
    const { cluster, config, errors } = this.#context
    if (!config.autoCommit) {
      const assigned = states.filter(({ isAssigned }) => isAssigned)
      if (this.reportsPositions)
        await bestEffort(
          this.#changed.race(
            reportPositions(cluster, this.groupMetadata, assigned),
            Math.min(timeoutMs, this.#closeTimeoutMs),
          ),
        )
      return
    }
    // An unchanged offset is not committed again, which would erase its metadata.
    const offsets = () =>
      states
        .filter((state) => state.isAssigned && state.finishedOffset >= 0)
        .filter((state) => state.finishedOffset !== state.committedOffset)
        .map((state) => state.committable)
    try {
      await this.#commit(offsets, timeoutMs)
      errors.onSuccess(this)
    } catch (error) {
      if (!this.#changed.isClosed && !isMembershipError(error)) errors.onFailure(this, error)
    }
  }

  /** A member may only commit the partitions that it has owned since the call. */
  async commit(offsets: readonly OffsetToCommit[], signal?: AbortSignal): Promise<void> {
    const { assignment, config } = this.#context
    const states = offsets.map((offset) => assignment.get(offset))
    const sequence = ++this.#sequence
    const current = (): OffsetToCommit[] => {
      const lost = offsets.find((_, index) => config.topics !== undefined && !states[index]?.isAssigned)
      if (lost === undefined)
        return offsets.filter((one) => (this.#latest.get(partitionName(one)) ?? 0) <= sequence)
      const message = `cannot commit ${partitionName(lost)}: group ${this.#groupId} does not assign it to this consumer`
      throw new ClientError('ILLEGAL_GENERATION', message, false)
    }
    const timeoutMs = Math.min(config.retryTimeoutMs ?? COMMIT_TIMEOUT_MS, COMMIT_TIMEOUT_MS)
    await this.#changed.race(this.#commit(current, timeoutMs, sequence, signal), undefined, signal)
  }

  async #commit(
    offsets: () => readonly OffsetToCommit[],
    timeoutMs: number,
    sequence = 0,
    signal?: AbortSignal,
  ): Promise<void> {
    const { clock } = this.#context.cluster.world
    const startedMs = clock.monotonicMs()
    for (let failures = 1; ; failures++) {
      signal?.throwIfAborted()
      const request = this.#lastRequest.then(() => this.#send(offsets(), sequence))
      this.#lastRequest = reportedElsewhere(request)
      try {
        return await this.#changed.race(request, this.#closeTimeoutMs)
      } catch (error) {
        const membership = this.#membership()
        const mayRecover = isMembershipError(error) && membership !== null
        const isUnknown = error instanceof ClientError && error.code === 'UNKNOWN_TOPIC_OR_PARTITION'
        const limitMs = Math.min(isUnknown ? UNKNOWN_TOPIC_TIMEOUT_MS : timeoutMs, this.#closeTimeoutMs)
        const isLate = clock.monotonicMs() - startedMs >= limitMs
        if (mayRecover) membership.requestHeartbeat()
        if (isLate || !(mayRecover || isRetriableError(error))) throw error
        // Throws if the partitions are gone.
        offsets()
      }
      await this.#changed.sleep(this.#context.cluster.retryDelayMs(failures))
    }
  }

  async #send(wanted: readonly OffsetToCommit[], sequence: number): Promise<void> {
    const { cluster, assignment } = this.#context
    // The offsets of a deleted topic are deleted with it, so there is nothing left to commit.
    const offsets = wanted.filter((offset) => !assignment.get(offset)?.isReplaced(offset.topicId))
    if (offsets.length === 0 || this.#changed.isClosed) return
    const states = offsets.map((offset) => assignment.get(offset))
    await commitOffsets(cluster, this.groupMetadata, offsets)
    for (const [index, offset] of offsets.entries()) {
      const state = states[index]
      if (state !== undefined && !state.isReplaced(offset.topicId)) state.committedOffset = offset.offset
      if (sequence > 0) this.#latest.set(partitionName(offset), sequence)
    }
    cluster.world.publish?.('consumer:commit', () => ({ groupId: this.#groupId, offsets }))
  }
}
