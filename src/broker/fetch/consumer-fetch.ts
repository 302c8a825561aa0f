/**
 * A consumer's fetch, from its first read to its response.
 *
 * It completes immediately if it has `min_bytes`, an error, or no time to wait. Otherwise it is parked until a high watermark advances
 * or a delayed record is due. Only bytes that the consumer may read count towards `min_bytes`. A response holds whole batches, and
 * includes the first one whatever its size (KIP-74). If there is no memory for that batch, the fetch waits for it as it would for records.
 *
 * A partition whose records are being loaded from tiered storage is empty in this attempt, and wakes the fetch when they arrive.
 * It knows nothing of the client. Its `FetchStage` turns the result into a response.
 */

import { assert } from '../../common/assert.ts'
import type { MetadataImage } from '../../coordination/metadata/image/image.ts'
import { INCLUDES_DELAYED } from '../../protocol/delayed-records.ts'
import { errorCode } from '../../protocol/errors.ts'
import {
  allowedBytesTag,
  type ForwardedRead,
  readForwardedRead,
} from '../../protocol/extensions/forwarding-tags.ts'
import type { FetchRequest } from '../../protocol/messages/fetch.ts'
import { BATCH_HEADER_BYTES } from '../../protocol/records/batch.ts'
import type { Timer } from '../../runtime/clock.ts'
import { limits } from '../../runtime/limits.ts'
import type { World } from '../../runtime/world.ts'
import type { BatchClaim } from '../../storage/log/read/oversized-batches.ts'
import type { OversizedBatchGate } from '../../storage/log/read/read-outcome.ts'
import type { Settings } from '../config/settings.ts'
import type { Partition } from '../partitions/partition.ts'
import type { PartitionRegistry } from '../partitions/partition-registry.ts'
import type { PartitionWatcher } from '../partitions/partition-watchers.ts'
import type { Call } from '../requests/call.ts'
import { type FetchTarget, FIRST_VERSION_WITH_TOPIC_IDS } from './fetch-sessions.ts'
import {
  emptyPart,
  type FetchedPartition,
  type FetchOutcome,
  type FetchParams,
  fetchPartitions,
} from './partition-fetch.ts'
import { preferredReplicaFor } from './preferred-replica.ts'
import type { QuietPartitions } from './quiet-partitions.ts'

/** Minimum interval between reads for a delayed consumer fetch with a large `min_bytes`. */
const FETCH_RECHECK_MS = 10

const READ_COMMITTED = 1
/** From this version a consumer sends its rack and accepts reading from a follower (KIP-392). */
const FIRST_VERSION_WITH_RACK = 11

interface Services {
  readonly world: Pick<World, 'clock'>
  readonly config: { readonly nodeId: number }
  readonly settings: Settings
  readonly quorum: { readonly image: MetadataImage }
  readonly partitions: PartitionRegistry
  readonly controllerLease: { holds(nowMs: number, sessionMs: number): boolean }
}

type FetchCall = Pick<Call<never, Services>, 'apiVersion' | 'connection' | 'broker'>

/** The consumer's fetch that is in flight. */
export interface WaitingFetch {
  readonly request: Pick<FetchRequest, 'minBytes' | 'maxWaitMs' | 'isolationLevel' | 'rackId' | 'replicaId'>
  readonly startMs: number
  wake(): void
}

/** Also reads the partitions that other brokers lead (`forwarding/fetch-forwarder.ts`). */
export interface GatewayReader {
  read(
    fetch: WaitingFetch,
    targets: readonly FetchTarget[],
    bounds: FetchParams,
    onRead: (outcome: FetchOutcome) => void,
  ): void
  /** The part of the missing bytes that this broker's own logs must gain before the next read. */
  shareOf(missingBytes: number): number
  onResponded(outcome: FetchOutcome): void
}

export interface FetchOptions {
  /** Null if the consumer sees the true leaders. */
  readonly gateway: GatewayReader | null
  /** Null if every read must have all partitions. */
  readonly quiet: QuietPartitions | null
  /** Returns an error code unless the client may read the topic. Null if it may read all topics. */
  readonly topicError: ((target: FetchTarget) => number) | null
  /** The request comes from the consumer's gateway. */
  readonly isForwarded: boolean
  /** The stage does not look into the records, so they may stay in their file. */
  readonly acceptsRegions: boolean
}

export interface FetchResult {
  readonly parts: readonly FetchedPartition[]
  /** A partition may have failed because another broker leads it. */
  readonly mayLackLeader: boolean
  /** The size of a batch for which the consumer's gateway must reserve more memory, or 0. */
  readonly neededBytes: number
  /** Call when the records have been sent. */
  readonly release: () => void
}

export interface FetchStage {
  /** Converts the records that are about to be sent, and releases `stored`. Returns null if they stay as they are. */
  convert(stored: FetchOutcome, maxBytes: number, gate: OversizedBatchGate): Promise<FetchOutcome> | null
  /** Called once. */
  respond(result: FetchResult): void
}

/** The state of a partition when the fetch was parked. */
interface WatchedPartition {
  /** The log size up to which bytes have been counted. */
  sizeBytes: number
  /**
   * The log had bytes that the consumer could not read yet. The fetch has not counted them towards `min_bytes`, and they can become
   * readable without the log growing.
   */
  readonly hadUnreadable: boolean
  readonly highWatermark: number
  readonly leaderEpoch: number
  /** The handle for `PartitionWatchers.remove`. */
  readonly slot: number
}

/** Whether the response is empty only because tiered or repaired records have not arrived yet. */
function isLoading({ sizeBytes, parts }: FetchOutcome): boolean {
  return sizeBytes === 0 && parts.some(({ remote }) => typeof remote === 'object')
}

/**
 * Reports an object store failure or a corrupt range only if every partition of the fetch is waiting for a load or a
 * repair. Some clients discard a whole response for one error, and would stop consuming the healthy partitions.
 */
function withRemoteFailures({ parts }: FetchOutcome): readonly FetchedPartition[] {
  if (!parts.every(({ remote }) => typeof remote === 'object')) return parts
  return parts.map((part) =>
    typeof part.remote === 'object' && part.remote.failure !== null
      ? emptyPart(part.target, errorCode.KAFKA_STORAGE_ERROR)
      : part,
  )
}

export class ConsumerFetch implements PartitionWatcher<Partition>, OversizedBatchGate, WaitingFetch {
  readonly request: FetchRequest
  readonly startMs: number
  readonly #deadlineMs: number
  readonly #call: FetchCall
  readonly #stage: FetchStage
  readonly #targets: readonly FetchTarget[]
  readonly #bounds: FetchParams
  /** The request's limit. The memory budget may grant less. */
  readonly #maxBytes: number
  readonly #minBytes: number
  readonly #gateway: GatewayReader | null
  readonly #isForwarded: boolean
  readonly #forwardedRead: ForwardedRead | null
  /** The memory that the consumer's gateway has for the response. */
  readonly #allowedBytes: number
  /** The largest batch that exceeded it. The gateway must learn of that at once, to reserve more. */
  #neededBytes = 0
  readonly #quiet: QuietPartitions | null
  readonly #watched = new Map<Partition, WatchedPartition>()
  /** Null until the fetch meets an oversized batch. */
  #claim: BatchClaim | null = null
  #timer: Timer | null = null
  #recheckTimer: Timer | null = null
  #unsubscribeClose: (() => void) | null = null
  #unsubscribeNextRequest: (() => void) | null = null
  /** The fetch reads again when its logs have grown by this much. */
  #missingBytes = 0
  #isWakeScheduled = false
  #isReading = false
  #isEnded = false
  #isDone = false

  constructor(
    call: FetchCall,
    request: FetchRequest,
    targets: readonly FetchTarget[],
    stage: FetchStage,
    options: FetchOptions,
  ) {
    this.request = request
    this.#call = call
    this.#stage = stage
    this.#gateway = options.gateway
    this.#isForwarded = options.isForwarded
    this.#forwardedRead = readForwardedRead(request)
    this.#allowedBytes = allowedBytesTag.read(request) || Number.POSITIVE_INFINITY
    this.#quiet = options.quiet
    this.#targets = targets
    this.#minBytes = request.minBytes
    const allowedBytes = Math.min(
      limits.fetchResponseBytesMax,
      this.#allowedBytes,
      call.broker.settings.number('fetch.max.bytes'),
    )
    this.#maxBytes = Math.min(Math.max(0, request.maxBytes), allowedBytes)
    this.#bounds = {
      maxBytes: this.#maxBytes,
      readCommitted: request.isolationLevel === READ_COMMITTED,
      includesDelayed: request.replicaId === INCLUDES_DELAYED,
      byTopicId: call.apiVersion >= FIRST_VERSION_WITH_TOPIC_IDS,
      acceptsRegions:
        call.connection.sendsRegions &&
        options.acceptsRegions &&
        !call.broker.settings.boolean('log.read.verify.enable'),
      gate: this,
      atLeastOneBatch: this.#forwardedRead?.atLeastOneBatch,
      reader: {
        kind: 'consumer',
        acceptsFollowers: call.apiVersion >= FIRST_VERSION_WITH_RACK && !this.#isForwarded,
        preferredReplica: preferredReplicaFor(call.broker, request.rackId),
        topicError: options.topicError,
        holdsLease: () => {
          const { controllerLease, settings, world } = call.broker
          return controllerLease.holds(
            world.clock.monotonicMs(),
            settings.number('broker.session.timeout.ms'),
          )
        },
      },
    }
    this.startMs = call.broker.world.clock.monotonicMs()
    this.#deadlineMs = this.startMs + Math.max(0, request.maxWaitMs)
    call.connection.longPoll = this
  }

  end(): void {
    this.#isEnded = true
    this.wake()
  }

  read(): void {
    assert(!this.#isReading && !this.#isDone, 'a fetch has one read in flight, and none after its response')
    this.#isReading = true
    const { connection, broker } = this.#call
    const reservedBytes = connection.reserveMemory(this.#maxBytes)
    this.#bounds.maxBytes = reservedBytes
    const targets = this.#selectTargets()
    const finish = (outcome: FetchOutcome, waitMs: number): void => {
      this.#isReading = false
      connection.releaseMemory(reservedBytes)
      if (waitMs > 0) this.#park(outcome, waitMs)
      else if (outcome.sizeBytes > 0 || targets.length === this.#targets.length) this.#respond(outcome)
      else this.#readAllInstead(outcome)
    }
    const onRead = (stored: FetchOutcome): void => {
      this.#quiet?.onRead(stored.parts)
      // `min_bytes` counts stored bytes, so that a fetch converts only what it is about to send.
      const waitMs = this.#waitMs(stored, reservedBytes)
      const converting = waitMs > 0 ? null : this.#stage.convert(stored, reservedBytes, this)
      if (converting === null) finish(stored, waitMs)
      // The fetch waits after all if it is refused the memory for its first batch.
      else void converting.then((outcome) => finish(outcome, this.#waitMs(stored, reservedBytes)))
    }
    if (this.#gateway === null) fetchPartitions(broker.partitions, targets, this.#bounds, onRead)
    else this.#gateway.read(this, targets, this.#bounds, onRead)
  }

  #selectTargets(): readonly FetchTarget[] {
    if (this.#quiet === null) return this.#targets
    const { broker, connection } = this.#call
    const { readCommitted, includesDelayed = false } = this.#bounds
    const conditions = {
      image: broker.quorum.image,
      principal: connection.principal,
      rackId: this.request.rackId,
      readCommitted,
      includesDelayed,
    }
    return this.#quiet.select(this.#targets, conditions, broker.world.clock.monotonicMs(), () => this.wake())
  }

  /** A response without records has every partition, because an error is judged by the state of the others. */
  #readAllInstead(partial: FetchOutcome): void {
    partial.release()
    this.#quiet?.clear()
    this.read()
  }

  /** How much longer the fetch may wait for a better outcome. */
  #waitMs(outcome: FetchOutcome, reservedBytes: number): number {
    if (this.#call.connection.closed || this.#isEnded || this.#neededBytes > 0) return 0
    const nowMs = this.#call.broker.world.clock.monotonicMs()
    const hasMinBytes =
      outcome.parts.some(({ remote, sizeBytes }) => remote === 'read' && sizeBytes > 0) ||
      (outcome.sizeBytes >= this.#minBytes && !isLoading(outcome)) ||
      (outcome.sizeBytes > 0 && reservedBytes < this.#minBytes)
    // A fetch that was refused memory for an oversized batch parks even if it has `min_bytes`. Only parked fetches
    // queue for that memory, so a busy partition would otherwise starve the batch.
    const isEnough =
      outcome.mustRespondNow || (hasMinBytes && !this.#claim?.isRefused()) || this.#targets.length === 0
    return isEnough ? 0 : this.#deadlineOf(outcome) - nowMs
  }

  /**
   * Extends the deadline while records are loading. A consumer with a short `max_wait_ms` would otherwise take the empty response
   * for the end of the log. A gateway's read is not extended, because it holds up the partitions of other leaders.
   */
  #deadlineOf(outcome: FetchOutcome): number {
    if (!isLoading(outcome) || this.#forwardedRead !== null) return this.#deadlineMs
    return Math.max(
      this.#deadlineMs,
      this.startMs + this.#call.broker.settings.number('remote.fetch.max.wait.ms'),
    )
  }

  admitsOversized(sizeBytes: number): boolean {
    if (sizeBytes > this.#allowedBytes) {
      this.#neededBytes = Math.max(this.#neededBytes, sizeBytes)
      return false
    }
    this.#claim ??= this.#call.connection.oversizedBatches.claim(this.#call.connection)
    return this.#claim.admitsOversized(sizeBytes)
  }

  onAdvanced(partition: Partition): void {
    const watched = this.#watched.get(partition)
    if (watched === undefined) return
    const { sizeBytes, hadUnreadable, highWatermark, leaderEpoch } = watched
    const sizeBytesNow = partition.log.sizeBytes
    // With the usual `min_bytes`, any batch is enough, so compare high watermarks. The log size can hide a new batch if
    // retention or compaction removed as many bytes.
    const isEnough = this.#minBytes <= BATCH_HEADER_BYTES && this.#highWatermarkOf(partition) > highWatermark
    if (isEnough || sizeBytesNow < sizeBytes || leaderEpoch !== partition.leaderEpoch) {
      this.wake()
      return
    }

    this.#missingBytes -= sizeBytesNow - sizeBytes
    watched.sizeBytes = sizeBytesNow
    if (this.#missingBytes <= 0 || partition.replicaError(-1) !== 0) this.wake()
    else if (hadUnreadable) this.#scheduleRecheck()
  }

  /** As the response reports it. */
  #highWatermarkOf(partition: Partition): number {
    return partition.readableOffset(false, this.#bounds.includesDelayed)
  }

  /**
   * Enough bytes may be readable now. Check after a delay, to avoid reading everything again for each batch.
   */
  #scheduleRecheck(): void {
    this.#recheckTimer ??= this.#call.broker.world.clock.schedule(FETCH_RECHECK_MS, () => {
      this.#recheckTimer = null
      this.wake()
    })
  }

  #park(outcome: FetchOutcome, leftMs: number): void {
    const missingBytes = this.#minBytes - outcome.sizeBytes
    this.#missingBytes = this.#gateway?.shareOf(missingBytes) ?? missingBytes
    outcome.release()
    const clock = this.#call.broker.world.clock
    this.#unsubscribeClose ??= this.#call.connection.onClosed(() => this.wake())
    this.#timer ??= clock.schedule(leftMs, () => {
      this.#timer = null
      this.wake()
    })

    let hasAdvanced = this.#quiet?.hasAdvanced === true
    for (const part of outcome.parts) {
      if (part.partition === null) continue
      if (typeof part.remote === 'object') void part.remote.retry?.then(() => this.wake())
      const { log } = part.partition
      const { readCommitted, includesDelayed } = this.#bounds
      const highWatermark = this.#highWatermarkOf(part.partition)
      this.#watched.set(part.partition, {
        sizeBytes: log.sizeBytes,
        hadUnreadable: part.partition.readableOffset(readCommitted, includesDelayed) !== log.logEndOffset,
        highWatermark,
        leaderEpoch: part.partition.leaderEpoch,
        slot: part.partition.watchers.add(this),
      })
      // The high watermark may have advanced while another partition was being read from disk.
      hasAdvanced ||= highWatermark !== part.highWatermark
    }

    // Wake only after the loop: waking removes the watchers, and any added afterwards would leak.
    this.#claim?.waitIfRefused(() => this.wake())
    if (hasAdvanced) this.wake()
    // A gateway sends its next request only if it has given up this one.
    if (this.#isForwarded)
      this.#unsubscribeNextRequest ??= this.#call.connection.onRequestWaiting(() => this.end())
  }

  wake(): void {
    if (this.#isWakeScheduled || this.#isReading || this.#isDone) return
    this.#isWakeScheduled = true
    this.#unwatch()
    this.#call.broker.world.clock.endOfTurn(() => {
      this.#isWakeScheduled = false
      if (!this.#isDone) this.read()
    })
  }

  #unwatch(): void {
    this.#recheckTimer?.cancel()
    this.#recheckTimer = null
    for (const [partition, { slot }] of this.#watched) partition.watchers.remove(slot)
    this.#watched.clear()
  }

  #respond(outcome: FetchOutcome): void {
    assert(!this.#isDone, 'a fetch gets one response')
    this.#isDone = true
    this.#call.connection.longPoll = null
    this.#unwatch()
    this.#timer?.cancel()
    this.#unsubscribeClose?.()
    this.#unsubscribeNextRequest?.()
    this.#gateway?.onResponded(outcome)

    const claim = this.#claim
    claim?.stopWaiting()
    this.#stage.respond({
      parts: withRemoteFailures(outcome),
      mayLackLeader: outcome.mustRespondNow,
      neededBytes: this.#neededBytes,
      release() {
        outcome.release()
        claim?.release()
      },
    })
  }
}
