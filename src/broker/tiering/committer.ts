/**
 * Sends a broker's changes of tier states to the controller: one request at a time, with all changes that have waited for it.
 *
 * A change is a function of the state at the time of its request, so the changes of one partition never conflict.
 */
import {
  encodeTierState,
  type TieredPartition,
  type TierState,
  tierOwnerOf,
} from '../../coordination/tiering/tier-state.ts'
import { errorCode, errorName } from '../../protocol/errors.ts'
import type { UpdateTiersRequest } from '../../protocol/extensions/tier.ts'
import { pause } from '../../runtime/scheduling/waiting.ts'
import { updateTiersCommand } from '../controller/commands/object-store-commands.ts'
import { RetryableBackupError } from '../object-store/errors.ts'
import type { StoreServices } from '../object-store/services.ts'
import type { Partition } from '../partitions/partition.ts'

/** Keeps a metadata batch small. */
const CHANGES_PER_REQUEST_MAX = 1_000
const APPLY_POLL_MS = 5
const APPLY_WAIT_MS_MAX = 5_000

type TierUpdate = (state: TierState | null) => TierState | null

interface QueuedChange {
  readonly partition: Partition
  readonly leaderEpoch: number
  readonly update: TierUpdate
  readonly done: PromiseWithResolvers<void>
}

export class Committer {
  /** Sent with every request. */
  problem: string | null = null
  readonly #services: StoreServices
  #queue: QueuedChange[] = []
  #isSending = false

  constructor(services: StoreServices) {
    this.#services = services
  }

  /**
   * Resolves when the partition has the new state. If it rejects, the change may still commit. `update` may throw, or return its
   * argument to change nothing.
   */
  commit(partition: Partition, leaderEpoch: number, update: TierUpdate): Promise<void> {
    const done = Promise.withResolvers<void>()
    this.#queue.push({ partition, leaderEpoch, update, done })
    if (!this.#isSending) void this.#sendAll()
    return done.promise
  }

  /** Removes the states of deleted topics. */
  async forget(partitions: readonly TieredPartition[]): Promise<void> {
    for (let index = 0; index < partitions.length; index += CHANGES_PER_REQUEST_MAX) {
      const changes = partitions
        .slice(index, index + CHANGES_PER_REQUEST_MAX)
        .map(({ state, ...id }) => ({ ...id, leaderEpoch: -1, before: encodeTierState(state), after: null }))
      await this.send({ changes })
    }
  }

  /** Returns the error code of each change. */
  async send(fields: Partial<UpdateTiersRequest>): Promise<readonly number[]> {
    const { controller, config } = this.#services
    const defaults = { ownerId: null, releasesOwner: false, changes: [] }
    const request = { ...defaults, brokerId: config.nodeId, problem: this.problem, ...fields }
    const {
      errorCode: code,
      errorMessage,
      errorCodes = [],
    } = await controller.call(updateTiersCommand, 0, request)
    if (code === errorCode.NONE) return errorCodes

    const message = errorMessage ?? errorName(code)
    throw code === errorCode.UNSUPPORTED_VERSION ? new Error(message) : new RetryableBackupError(message)
  }

  async #sendAll(): Promise<void> {
    this.#isSending = true
    while (this.#queue.length > 0) {
      const taken = new Map<Partition, QueuedChange>()
      this.#queue = this.#queue.filter((change) => {
        const mustWait = taken.has(change.partition) || taken.size === CHANGES_PER_REQUEST_MAX
        if (!mustWait) taken.set(change.partition, change)
        return mustWait
      })
      await this.#sendBatch([...taken.values()]).catch((error: unknown) => {
        for (const { done } of taken.values()) done.reject(error)
      })
    }
    this.#isSending = false
  }

  async #sendBatch(batch: readonly QueuedChange[]): Promise<void> {
    const planned = batch.flatMap((change) => this.#plan(change) ?? [])
    if (planned.length === 0) return
    const { quorum, world } = this.#services
    const ownerId = tierOwnerOf(quorum.image)
    const codes = await this.send({ ownerId, changes: planned.map(({ request }) => request) })

    const deadlineMs = world.clock.monotonicMs() + APPLY_WAIT_MS_MAX
    for (const [index, { partition, done, request }] of planned.entries()) {
      const code = codes[index] ?? errorCode.UNKNOWN_SERVER_ERROR
      const isStale = (): boolean =>
        code === errorCode.NONE &&
        encodeTierState(partition.records.state) === request.before &&
        partition.isElected
      while (isStale() && world.clock.monotonicMs() < deadlineMs) await pause(world.clock, APPLY_POLL_MS)

      if (code !== errorCode.NONE)
        done.reject(new RetryableBackupError(`The controller refused the change: ${errorName(code)}`))
      else if (isStale()) done.reject(new RetryableBackupError("The broker's metadata is stale"))
      else done.resolve()
    }
  }

  /** Returns null after it has settled a change that needs no request. */
  #plan(
    change: QueuedChange,
  ): (QueuedChange & { readonly request: UpdateTiersRequest['changes'][number] }) | null {
    const { partition, leaderEpoch, update, done } = change
    try {
      const before = encodeTierState(partition.records.state)
      const after = encodeTierState(update(partition.records.state))
      const { topicId, index } = partition
      if (after !== before)
        return { ...change, request: { topicId, partition: index, leaderEpoch, before, after } }
      done.resolve()
    } catch (error) {
      done.reject(error)
    }
    return null
  }
}
