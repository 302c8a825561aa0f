/**
 * Reads a consumer's backlog from the gateway's own replica, so that those records do not cross the network twice.
 *
 * A read counts only if the size limit ends it before the replica's last readable record. The leader would then return the same
 * batches, and the consumer cannot take the replica's high watermark, which may be old, for the end of the log.
 */
import { assert } from '../../common/assert.ts'
import type { Clock } from '../../runtime/clock.ts'
import type { Settings } from '../config/settings.ts'
import type { FetchTarget } from '../fetch/fetch-sessions.ts'
import { type FetchedPartition, type FetchParams, fetchPartitions } from '../fetch/partition-fetch.ts'
import { isFollowerFetchingEnabled } from '../fetch/preferred-replica.ts'
import type { Partition } from '../partitions/partition.ts'
import type { PartitionRegistry } from '../partitions/partition-registry.ts'
import { FORWARDED_READ_WAIT_MS } from './leader-fetch.ts'
import type { ReadLimit, RemotePartition } from './remote-partition.ts'

interface BacklogServices {
  readonly config: { readonly nodeId: number }
  readonly partitions: PartitionRegistry
  readonly settings: Pick<Settings, 'text'>
  readonly world: { readonly clock: Clock }
}

/** The reads that a fetch has stopped waiting for, by broker. While one is pending, the disk may be hung, and gets no further read. */
const lateReadCounts = new WeakMap<PartitionRegistry, number>()

/** Serves one pass of a fetch over its partitions. */
export class LocalBacklog {
  readonly #services: BacklogServices
  readonly #params: FetchParams
  readonly #rackId: string
  /** Whether each read has filled its limit. */
  readonly #reads = new Map<RemotePartition, boolean>()
  readonly #releases: Array<() => void> = []

  constructor(services: BacklogServices, params: FetchParams, rackId: string) {
    this.#services = services
    this.#params = params
    this.#rackId = rackId
  }

  /** Whether `read` is likely to succeed. It judges by the log's average record, and a wrong guess costs only that read. */
  mayFill(target: FetchTarget, remote: RemotePartition, { sizeBytesMax }: ReadLimit): boolean {
    if (remote.heldBytes > 0 || remote.isRejected || this.#reads.has(remote)) return false
    const { partitions } = this.#services
    const replica = partitions.byName(target.topic, target.index)
    if (typeof replica === 'number' || lateReadCounts.get(partitions)) return false

    const { log } = replica
    // Only the leader reads from tiered storage.
    if (target.fetchOffset < log.logStartOffset) return false
    const lag = this.#endOffsetOf(replica) - Number(target.fetchOffset)
    const isFarBehind =
      lag > 0 && lag * log.sizeBytes > sizeBytesMax * (log.logEndOffset - log.logStartOffset)
    return isFarBehind && this.#respondsLikeLeader(replica)
  }

  /** Calls back with null if the leader must be read instead, also after an error or if the disk is slow. */
  read(
    target: FetchTarget,
    remote: RemotePartition,
    { sizeBytesMax: maxBytes, atLeastOneBatch }: ReadLimit,
    done: (part: FetchedPartition | null) => void,
  ): void {
    const { partitions, world } = this.#services
    const replica = partitions.byName(target.topic, target.index)
    assert(typeof replica !== 'number', 'a backlog is read from a replica that `mayFill` has found')
    const endOffset = this.#endOffsetOf(replica)
    const reader = { ...this.#params.reader, acceptsFollowers: true }

    let isLate = false
    const timer = world.clock.schedule(FORWARDED_READ_WAIT_MS, () => {
      isLate = true
      this.#countLateReads(1)
      this.#reads.set(remote, false)
      done(null)
    })

    // A late read must not claim memory for its fetch, which may have responded and would never release it.
    const admitsOversized = (sizeBytes: number): boolean =>
      !isLate && this.#params.gate?.admitsOversized(sizeBytes) !== false
    const gate = atLeastOneBatch ? { admitsOversized } : undefined
    const params = { ...this.#params, reader, gate, maxBytes, atLeastOneBatch }
    fetchPartitions(partitions, [target], params, ({ parts, release }) => {
      timer.cancel()
      if (isLate) {
        this.#countLateReads(-1)
        release()
        return
      }

      const part = parts[0] as FetchedPartition
      const isRead =
        part.errorCode === 0 && part.remote === undefined && (part.sizeBytes > 0 || !atLeastOneBatch)
      const isFilled = isRead && part.nextOffset < endOffset
      this.#releases.push(release)
      this.#reads.set(remote, isFilled)
      done(isFilled ? remote.onReadLocally(part) : null)
    })
  }

  hasFilled(remote: RemotePartition): boolean {
    return this.#reads.get(remote) === true
  }

  /** Frees the memory of the records that were read. */
  release(): void {
    for (const release of this.#releases) release()
  }

  #countLateReads(change: number): void {
    const { partitions } = this.#services
    lateReadCounts.set(partitions, (lateReadCounts.get(partitions) ?? 0) + change)
  }

  #endOffsetOf(replica: Partition): number {
    return replica.readableOffset(this.#params.readCommitted, this.#params.includesDelayed)
  }

  #respondsLikeLeader({ assigned, log }: Partition): boolean {
    const { config, settings } = this.#services
    const { reader } = this.#params
    // Outside the ISR, the log may have records that an unclean election has replaced.
    if (!assigned.isr.includes(config.nodeId)) return false
    // DeleteRecords waits for every unfenced replica. Only the lease shows that this broker is still one.
    if (reader.kind !== 'consumer' || !reader.holdsLease()) return false
    // Each replica compacts at its own time, so this one may still have a value that the leader has deleted.
    if (log.config.compacts) return false
    // The leader may send the consumer to a replica in its rack.
    return this.#rackId === '' || !isFollowerFetchingEnabled(settings)
  }
}
