/**
 * Repairs this broker's corrupt replicas from the other replicas, and retries for as long as a range is left.
 *
 * Where a range cannot be replaced although another replica is intact, the whole log is copied again:
 * 1. The intact replica verifies its whole log.
 * 2. This log is marked as unusable, so its replica resigns and leaves the ISR.
 * 3. The follower keeps the log as a stray directory, and copies the leader's.
 */
import { assert } from '../../common/assert.ts'
import { backoffMs } from '../../common/backoff.ts'
import type { OffsetRange } from '../../common/reports/corruption.ts'
import type { Timer } from '../../runtime/clock.ts'
import { limits } from '../../runtime/limits.ts'
import type { Counter, MetricsRegistry } from '../../runtime/metrics/metrics.ts'
import type { LogManager } from '../../storage/directories/log-manager.ts'
import type { Log } from '../../storage/log/log.ts'
import { Semaphore } from '../../storage/semaphore.ts'
import type { Partition } from '../partitions/partition.ts'
import type { PartitionRegistry } from '../partitions/partition-registry.ts'
import type { ChannelServices } from '../peers/broker-channel.ts'
import { type DiscardOptions, type LostRange, RepairRound } from './repair-round.ts'
import { ReplicaSources } from './replica-sources.ts'

const REPAIR_RETRY_MS_MAX = 5_000

export interface ReplicaCorruption extends OffsetRange {
  readonly topic: string
  readonly partition: number
  readonly reason: string
  /**
   * - `repairing`: no attempt has failed yet.
   * - `waiting`: a replica that may have a copy is unreachable, the write has failed, or the whole log must be copied.
   * - `no-copy`: every replica has responded, and none has these offsets.
   */
  readonly state: 'repairing' | 'waiting' | 'no-copy'
  /** The replica takes no writes until the range is repaired or discarded. */
  readonly isUnusable: boolean
}

export interface DiscardOutcome {
  /** The offsets that no reachable replica has. The other parts of the corrupt ranges are repaired. */
  readonly lost: readonly LostRange[]
  readonly unreachable: readonly number[]
  readonly warnings: readonly string[]
  /** Why the discard was refused or is incomplete. */
  readonly error: string | null
}

interface RepairServices extends ChannelServices {
  readonly partitions: PartitionRegistry
  readonly logs: LogManager
}

interface CorruptReplica {
  readonly partition: Partition
  /** By the first offset of a range. */
  states: ReadonlyMap<number, ReplicaCorruption['state']>
  /** Settles after the last round that was started. Rounds of one replica run in turn. */
  lastRound: Promise<unknown>
  timer: Timer | null
  retries: number
  /** The offset of the log's corruption at the start of the last round, or -1 if the log was usable. */
  locatedOffset: number
  needsRecovery: boolean
  /** How far another replica has verified its log, so that a retry does not begin again. */
  verified: { readonly source: string; readonly offset: number } | null
}

const BACKOFF = { initialMs: limits.repairRetryMsMin, maxMs: REPAIR_RETRY_MS_MAX }

function isCorrupt({ log }: Partition): boolean {
  return !log.isOffline && (log.corruption !== null || log.integrity.corruptRanges.length > 0)
}

export class LogRepairs {
  readonly #services: () => RepairServices
  readonly #replicas = new Map<Partition, CorruptReplica>()
  readonly #slots = new Semaphore(limits.concurrentRepairsMax)
  readonly #openSources = new Set<ReplicaSources>()
  /** By broker id. See `ReplicaSources`. */
  readonly #skippedUntilMs = new Map<number, number>()
  readonly #repairedRanges: Counter
  readonly #repairedBytes: Counter
  #isClosed = false

  constructor(services: () => RepairServices, metrics: MetricsRegistry) {
    this.#services = services
    this.#repairedRanges = metrics.counter(
      'sluice_log_repaired_ranges_total',
      'Corrupt ranges of segments that were repaired.',
    )
    this.#repairedBytes = metrics.counter(
      'sluice_log_repaired_bytes_total',
      'Bytes of the batches that replaced corrupt ranges.',
    )
  }

  /** Call before the first partition is opened. */
  start(): void {
    const { logs, partitions } = this.#services()
    partitions.onOpened = (partition) => this.#maybeRepair(partition)
    logs.onCorruptionFound = (topic, index) => {
      const partition = partitions.byName(topic, index)
      if (typeof partition !== 'number') this.#maybeRepair(partition)
    }
  }

  get corruptions(): ReplicaCorruption[] {
    return [...this.#replicas.values()]
      .filter(({ partition }) => isCorrupt(partition))
      .flatMap(({ partition: { topic, index, log }, states }) => {
        const { corruption, integrity, logEndOffset } = log
        const unlocated = corruption && {
          ...corruption,
          fromOffset: corruption.offset,
          toOffset: Math.max(logEndOffset, corruption.offset + 1),
        }
        const ranges =
          unlocated !== null && integrity.corruptRanges.length === 0 ? [unlocated] : integrity.corruptRanges
        return ranges.map(({ fromOffset, toOffset, reason }) => {
          const state = states.get(fromOffset) ?? 'repairing'
          return {
            topic,
            partition: index,
            fromOffset,
            toOffset,
            reason,
            state,
            isUnusable: corruption !== null,
          }
        })
      })
  }

  /** Repairs what it can, and lists the rest. With `execute`, the rest becomes empty batches. */
  async discard(partition: Partition, options: DiscardOptions): Promise<DiscardOutcome> {
    const replica = this.#replicas.get(partition)
    const outcome = replica && (await this.#enqueueRound(replica, options))
    return outcome ?? { lost: [], unreachable: [], warnings: [], error: null }
  }

  close(): void {
    this.#isClosed = true
    for (const { timer } of this.#replicas.values()) timer?.cancel()
    for (const sources of this.#openSources) sources.close()
  }

  #maybeRepair(partition: Partition): void {
    if (!isCorrupt(partition)) return
    const replica = this.#replicas.get(partition) ?? {
      partition,
      states: new Map(),
      lastRound: Promise.resolve(),
      timer: null,
      retries: 0,
      locatedOffset: -1,
      needsRecovery: false,
      verified: null,
    }
    this.#replicas.set(partition, replica)
    this.#schedule(replica, 0)
  }

  #schedule(replica: CorruptReplica, delayMs: number): void {
    replica.timer?.cancel()
    if (!this.#isClosed)
      replica.timer = this.#services().world.clock.schedule(
        delayMs,
        () => void this.#enqueueRound(replica, null),
      )
  }

  #enqueueRound(replica: CorruptReplica, discard: DiscardOptions | null): Promise<DiscardOutcome | null> {
    const round = replica.lastRound.then(async () => {
      // A discard gives up records, so it tries every broker itself.
      const skippedUntilMs = discard === null ? this.#skippedUntilMs : undefined
      const sources = new ReplicaSources(this.#services(), replica.partition, skippedUntilMs)
      this.#openSources.add(sources)
      try {
        return await this.#runRound(replica, sources, discard)
      } finally {
        sources.close()
        this.#openSources.delete(sources)
        if (this.#replicas.get(replica.partition) === replica) this.#afterRound(replica)
      }
    })
    replica.lastRound = round
    return round
  }

  #afterRound(replica: CorruptReplica): void {
    replica.timer?.cancel()
    if (isCorrupt(replica.partition)) this.#schedule(replica, backoffMs(BACKOFF, replica.retries++))
    else this.#replicas.delete(replica.partition)
  }

  async #runRound(
    replica: CorruptReplica,
    sources: ReplicaSources,
    discard: DiscardOptions | null,
  ): Promise<DiscardOutcome | null> {
    const { partition } = replica
    const { logs, world } = this.#services()
    const log = logs.log(partition.topic, partition.index)
    if (this.#isClosed || log === null || log !== partition.log || this.#replicas.get(partition) !== replica)
      return null
    const isNewlyUnusable = log.corruption !== null && log.corruption.offset !== replica.locatedOffset
    replica.locatedOffset = log.corruption?.offset ?? -1
    if (isNewlyUnusable) await this.#locate(log, replica.locatedOffset)

    const round = new RepairRound(log, sources, world.log, discard)
    await new Promise<void>((resolve) => this.#slots.acquire(resolve))
    await round.run().finally(() => this.#slots.release())
    this.#repairedRanges.add(round.repairedRanges)
    this.#repairedBytes.add(round.repairedBytes)
    const hadObstacles = replica.states.size > 0
    const isFinal = sources.unreachable.size === 0
    replica.states = new Map(
      [...round.obstacles].map(([offset, obstacle]) => [
        offset,
        obstacle === 'no-copy' && isFinal ? obstacle : 'waiting',
      ]),
    )

    // A range can vanish without a repair: a read error was transient, or a check has found the bytes restored.
    const hasVanished = (isNewlyUnusable || hadObstacles) && round.obstacles.size === 0
    replica.needsRecovery =
      log.corruption !== null && (replica.needsRecovery || round.hasWritten || hasVanished)
    if (this.#isClosed) return null
    if (replica.needsRecovery) this.#recoverAgain(replica, log)
    else if (discard === null) await this.#maybeCopyAgain(replica, log, round, sources)
    return {
      lost: round.lost,
      unreachable: [...sources.unreachable],
      warnings: [...round.warnings],
      error: round.error,
    }
  }

  /**
   * Finds the corrupt ranges around `offset`. Recovery did not know the topic's config, and a truncation does not search for
   * ranges.
   */
  async #locate(log: Log, offset: number): Promise<void> {
    if (log.segmentAt(offset - 1).baseOffset < log.segmentAt(offset).baseOffset)
      await log.integrity.checkSegment(offset - 1, undefined, 'cache')
    await log.integrity.checkSegment(offset, undefined, 'cache')
  }

  #recoverAgain(replica: CorruptReplica, log: Log): void {
    const { logs, partitions } = this.#services()
    assert(log.corruption !== null, 'only an unusable log is recovered again')
    const recovered = logs.recoverAgain(log)
    if (recovered === null) return
    replica.needsRecovery = false
    partitions.onLogRepaired(replica.partition, recovered)
  }

  async #maybeCopyAgain(
    replica: CorruptReplica,
    log: Log,
    { obstacles }: RepairRound,
    sources: ReplicaSources,
  ): Promise<void> {
    const { leader, leaderEpoch, isr } = replica.partition.assigned
    const inSync = sources.brokerIds.filter((id) => isr.includes(id) && !sources.unreachable.has(id))
    const { isElected } = replica.partition

    // Followers cannot fetch past an uncommitted corrupt range. This leader resigns, so that the range is truncated under a new
    // one.
    const isUncommitted = (range: OffsetRange): boolean =>
      range.fromOffset >= log.highWatermark &&
      inSync.some((id) => (sources.logEndOffsets.get(id) ?? Number.POSITIVE_INFINITY) <= range.fromOffset)
    const uncommitted = log.integrity.corruptRanges.find(
      (range) => obstacles.get(range.fromOffset) === 'no-copy' && isUncommitted(range),
    )
    if (isElected && uncommitted !== undefined)
      return log.markUnusable(uncommitted.fromOffset, uncommitted.reason)

    const range = log.integrity.corruptRanges.find(
      ({ fromOffset }) => obstacles.get(fromOffset) === 'needs-full-copy',
    )
    const isStuck = log.corruption !== null && ![...obstacles.values()].includes('failed')
    if ((range === undefined && !isStuck) || log.corruption?.replaceableEpoch === leaderEpoch) return
    const brokerId = isElected ? inSync[replica.retries % inSync.length] : inSync.find((id) => id === leader)
    if (brokerId === undefined) return
    assert(isr.includes(brokerId), 'a log is given up only for that of an ISR member')

    const source = `${brokerId}/${leaderEpoch}`
    const offset = await sources.verifyFrom(
      brokerId,
      replica.verified?.source === source ? replica.verified.offset : 0,
    )
    const wasResumed = replica.verified?.source === source
    replica.verified = offset === null ? null : { source, offset }
    // A resumed verification may have checked the first part long ago, so the next round verifies the whole log again.
    if (offset !== null || wasResumed || log.isOffline) return
    if (range !== undefined && log.integrity.corruptRanges.includes(range))
      log.markUnusable(range.fromOffset, range.reason)
    if (!isElected) log.markReplaceable(leaderEpoch)
  }
}
