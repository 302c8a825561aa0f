/**
 * The invariants that a random history checks after every decision, and a model of which replicas have all
 * committed records.
 *
 * A leader must have all committed records, unless the topic or an operator allows unclean election, or the
 * controller cannot know of a replica that has them.
 */

import type {
  MetadataImage,
  PartitionImage,
  TopicImage,
} from '../../../src/coordination/metadata/image/image.ts'
import { topicElection } from '../../../src/coordination/metadata/partitions/election-rules.ts'
import { keepsEligibleLeaders } from '../../../src/coordination/metadata/partitions/eligible-leaders.ts'
import { isActive, isStopping } from '../../../src/coordination/metadata/partitions/new-partition.ts'
import { insyncReplicasNeeded } from '../../../src/coordination/replication/insync-replicas.ts'
import { errorCode } from '../../../src/protocol/errors.ts'
import { node } from './support.ts'

/** Identifies a partition by topic id. Requests use the name. */
export interface PartitionRef {
  readonly topicId: string
  readonly name: string
  readonly index: number
}

/** A broker's actual state, which the controller may not know yet. */
export interface BrokerState {
  readonly id: number
  epoch: bigint
  isUp: boolean
  isLeaving: boolean
  directory: number
  /** It lost data and has not registered since. */
  hasLost: boolean
  cleanEpoch: bigint
}

interface Epochs {
  readonly leaderEpoch: number
  readonly partitionEpoch: number
}

interface Pending extends Epochs {
  readonly leader: number
  readonly isr: readonly number[]
}

/**
 * These codes are not final rejections. The leader learns the outcome from the metadata, or retries after the
 * last two.
 */
const NOT_REJECTED: ReadonlySet<number> = new Set([
  0,
  errorCode.NEW_LEADER_ELECTED,
  errorCode.FENCED_LEADER_EPOCH,
  errorCode.INVALID_UPDATE_VERSION,
  errorCode.STALE_BROKER_EPOCH,
  errorCode.NOT_CONTROLLER,
])

export function keyOf({ topicId, index }: Pick<PartitionRef, 'topicId' | 'index'>): string {
  return `${topicId}-${index}`
}

export class AdministrationChecks {
  problem: string | null = null
  commits = 0
  readonly #brokers: ReadonlyMap<number, BrokerState>
  /** The replicas that have all committed records. */
  readonly #complete = new Map<string, Set<number>>()
  /** The last requested assignment of each partition. */
  readonly #requested = new Map<string, readonly number[]>()
  /** The proposed ISR, which the leader also waits for until it learns the outcome. */
  readonly #pending = new Map<string, Pending>()

  constructor(brokers: ReadonlyMap<number, BrokerState>, image: MetadataImage) {
    this.#brokers = brokers
    this.changed(image, image, false)
  }

  requested(place: PartitionRef, replicas: readonly number[]): void {
    this.#requested.set(keyOf(place), replicas)
  }

  /** Returns false while an earlier proposal is pending. */
  proposes(
    place: PartitionRef,
    { leader, leaderEpoch, partitionEpoch }: PartitionImage,
    isr: readonly number[],
  ): boolean {
    const key = keyOf(place)
    if (this.#pending.has(key)) return false
    this.#pending.set(key, { leader, leaderEpoch, partitionEpoch, isr })
    // A replica is added only once it has caught up.
    for (const id of isr) this.#complete.get(key)?.add(id)
    return true
  }

  forgets(place: PartitionRef): void {
    this.#pending.delete(keyOf(place))
  }

  answered(place: PartitionRef, requested: Epochs, code: number): void {
    const pending = this.#pending.get(keyOf(place))
    if (pending?.partitionEpoch === requested.partitionEpoch && !NOT_REJECTED.has(code)) this.forgets(place)
  }

  died({ id }: BrokerState): void {
    for (const [key, { leader }] of this.#pending) if (leader === id) this.#pending.delete(key)
  }

  lost({ id }: BrokerState): void {
    for (const whole of this.#complete.values()) whole.delete(id)
  }

  /** Commits records on every partition that can accept them. */
  commit(image: MetadataImage): void {
    for (const topic of image.topics.values()) {
      const { insyncReplicasMin } = topicElection(image, node, topic.name)
      for (const [index, partition] of topic.partitions) {
        const key = keyOf({ topicId: topic.id, index })
        const { leader, isr } = partition
        if (leader < 0 || isr.length < insyncReplicasNeeded(partition, insyncReplicasMin)) continue
        const awaited = [...isr, ...(this.#pending.get(key)?.isr ?? [])]
        if (!awaited.every((id) => this.#hasCopy(image, id))) continue
        this.commits++
        this.#complete.set(key, new Set(awaited))
      }
    }
  }

  #hasCopy(image: MetadataImage, id: number): boolean {
    const broker = this.#brokers.get(id)
    return broker?.isUp === true && !broker.hasLost && image.brokers.get(id)?.epoch === broker.epoch
  }

  /** `isUnclean`: an operator requested an unclean election. */
  changed(before: MetadataImage, after: MetadataImage, isUnclean: boolean): void {
    // The controller cannot know that a broker which registers after a crash still has its records.
    const crashed = [...this.#brokers.values()].find(
      ({ id, cleanEpoch }) =>
        cleanEpoch < 0n && before.brokers.get(id)?.epoch !== after.brokers.get(id)?.epoch,
    )
    for (const topic of after.topics.values()) {
      const was = before.topics.get(topic.id)
      if (was === topic && before.brokers === after.brokers) continue
      for (const [index, partition] of topic.partitions) {
        const key = keyOf({ topicId: topic.id, index })
        const earlier = was?.partitions.get(index)
        const why =
          shapeProblem(partition) ??
          leaderProblem(after, partition) ??
          (earlier && epochProblem(earlier, partition)) ??
          this.#dataProblem(key, after, topic, earlier, partition, { isUnclean, crashedId: crashed?.id })
        if (why !== null && why !== undefined) this.problem ??= `${topic.name}-${index}: ${why}`
      }
    }
  }

  #dataProblem(
    key: string,
    image: MetadataImage,
    topic: TopicImage,
    before: PartitionImage | undefined,
    after: PartitionImage,
    { isUnclean, crashedId }: { isUnclean: boolean; crashedId: number | undefined },
  ): string | null {
    const whole = this.#complete.get(key)
    if (before === undefined || whole === undefined) {
      this.#complete.set(key, new Set(after.replicas))
      this.#requested.set(key, after.replicas)
      return null
    }
    if (after.partitionEpoch !== before.partitionEpoch) this.#pending.delete(key)
    const trusted = [...before.isr, ...before.eligibleLeaderReplicas]
    const candidates = trusted.filter((id) => whole.has(id))
    for (const id of [...whole]) if (!after.replicas.includes(id)) whole.delete(id)
    const isKnown = (id: number): boolean => this.#brokers.get(id)?.hasLost !== true
    if (
      after.leader >= 0 &&
      after.leader !== before.leader &&
      !whole.has(after.leader) &&
      isKnown(after.leader)
    ) {
      const { allowsUnclean } = topicElection(image, node, topic.name)
      if (candidates.some((id) => id !== crashedId) && !isUnclean && !allowsUnclean)
        return `${after.leader} was elected but lacks records that ${candidates.join(' ')} had`
      this.#complete.set(key, new Set(after.isr))
      return null
    }
    if (candidates.length === 0 || (isUnclean && before !== after)) {
      // From here on, the new leader's log defines what is committed.
      this.#complete.set(key, new Set([...after.isr, ...after.eligibleLeaderReplicas].filter(isKnown)))
      return null
    }
    const stray = [...after.isr, ...after.eligibleLeaderReplicas].find((id) => !whole.has(id) && isKnown(id))
    if (stray !== undefined && keepsEligibleLeaders(image))
      return `${stray} is in the ISR or ELR but lacks committed records`
    return null
  }

  /** `gone` lists brokers that never restart. Partitions that need them may stay unhealthy. */
  unhealed(image: MetadataImage, gone: readonly number[]): string | null {
    for (const topic of image.topics.values()) {
      for (const [index, partition] of topic.partitions) {
        const requested = this.#requested.get(keyOf({ topicId: topic.id, index })) ?? []
        const why = unhealedPartition(partition, topic.name === '__consumer_offsets' ? null : requested, gone)
        if (why !== null) return `${topic.name}-${index} ${why}`
      }
    }
    return null
  }
}

/** `asked` is null if the controller may have added replicas itself. */
function unhealedPartition(
  partition: PartitionImage,
  requested: readonly number[] | null,
  gone: readonly number[],
): string | null {
  const { leader, isr, replicas, addingReplicas, removingReplicas } = partition
  const alive = replicas.filter((id) => !gone.includes(id))
  if (alive.length === 0) return null
  if (leader < 0) return 'has no leader at the end'
  if (isr.length < alive.length) return 'is not in sync at the end'
  const target = replicas.filter((id) => !removingReplicas.includes(id))
  if (target.some((id) => gone.includes(id))) return null
  if (addingReplicas.length + removingReplicas.length > 0) return 'never completes its reassignment'
  if (requested === null || replicas.join() === requested.join()) return null
  return `is assigned to ${replicas.join(' ')} instead of ${requested.join(' ')}`
}

function shapeProblem(partition: PartitionImage): string | null {
  const {
    replicas,
    isr,
    eligibleLeaderReplicas: eligible,
    addingReplicas,
    removingReplicas,
    leader,
  } = partition
  const isSubset = (ids: readonly number[]): boolean =>
    ids.every((id) => replicas.includes(id)) && new Set(ids).size === ids.length
  if (replicas.length === 0 || !isSubset(replicas)) return `invalid replicas ${replicas.join(' ')}`
  if (!isSubset(isr)) return `invalid ISR ${isr.join(' ')} for replicas ${replicas.join(' ')}`
  if (!isSubset(eligible) || eligible.some((id) => isr.includes(id)))
    return `invalid ELR ${eligible.join(' ')}`
  if (!isSubset(addingReplicas) || !isSubset(removingReplicas))
    return 'an adding or removing replica is not assigned'
  if (partition.directories.length !== replicas.length) return 'a replica has no directory'
  return leader < 0 || isr.includes(leader) ? null : `leader ${leader} is not in the ISR`
}

function leaderProblem(image: MetadataImage, partition: PartitionImage): string | null {
  const { leader, isr, eligibleLeaderReplicas: eligible } = partition
  const broker = image.brokers.get(leader)
  if (leader >= 0) return isActive(broker) || isStopping(broker) ? null : `leader ${leader} is not active`
  const able = [...isr, ...eligible].find((id) => isActive(image.brokers.get(id)))
  return able === undefined ? null : `no leader, although ${able} could lead`
}

function epochProblem(before: PartitionImage, after: PartitionImage): string | null {
  if (after.partitionEpoch < before.partitionEpoch || after.leaderEpoch < before.leaderEpoch)
    return 'an epoch decreased'
  if (after.leader !== before.leader && after.leaderEpoch === before.leaderEpoch)
    return 'two leaders in one epoch'
  return null
}
