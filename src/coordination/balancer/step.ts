/**
 * One step of executing a plan: finishes the balancer's completed reassignments and starts further ones.
 *
 * A plan is only a proposal. Each move is checked against the current image, and dropped if the cluster has changed.
 * A reassignment removes a replica only after its successor is in sync, so redundancy never drops.
 */

import { coordinationLimits } from '../limits.ts'
import type { NodeFacts } from '../metadata/config-layers.ts'
import type { MetadataDecision } from '../metadata/decision.ts'
import { colocatedPair, hostsOf } from '../metadata/hosts.ts'
import type { MetadataImage, PartitionImage, TopicImage } from '../metadata/image/image.ts'
import { topicElection } from '../metadata/partitions/election-rules.ts'
import { changePartition, type PartitionTarget } from '../metadata/partitions/partition-change.ts'
import { isReassigning, planReassignment } from '../metadata/partitions/reassignment.ts'
import type { MetadataRecord } from '../metadata/record.ts'
import { OFFSETS_TOPIC } from '../metadata/topic-name.ts'
import { isFull, mobilityOf, takesReplicas } from './cluster-facts.ts'
import { allMarks, markOf, markRecord, marksOf } from './marks.ts'
import type { Move } from './plan.ts'
import { endedThrottleRecords } from './reassignment-throttles.ts'

export interface StepFacts {
  readonly node: NodeFacts
  readonly lostBrokers: ReadonlySet<number>
  /** `auto.leader.rebalance.enable` */
  readonly movesLeaders: boolean
}

export interface StepResult {
  readonly started: readonly Move[]
  /** The moves that wait for a free slot. */
  readonly waiting: readonly Move[]
  readonly finishedCount: number
  readonly runningCount: number
}

class Step {
  readonly records: MetadataRecord[] = []
  /** The running copies by receiving broker. */
  readonly incoming = new Map<number, number>()
  finishedCount = 0
  runningCount = 0
  readonly #image: MetadataImage
  readonly #facts: StepFacts

  constructor(image: MetadataImage, facts: StepFacts) {
    this.#image = image
    this.#facts = facts
  }

  followRunning(): void {
    for (const { topicId, key, mark } of allMarks(this.#image)) {
      const topic = this.#image.topics.get(topicId)
      const index = Number(key)
      const partition = topic?.partitions.get(index)
      if (topic === undefined) this.records.push(markRecord(topicId, key, null))
      else if (mark !== 'moving' || partition === undefined) continue
      else if (isReassigning(partition)) this.#follow(topic, index, partition)
      else {
        this.#change(topic, index, partition, {})
        this.records.push(markRecord(topicId, key, null))
        this.finishedCount++
      }
    }
  }

  /** A copy to a lost broker would never end. It is cancelled, unless that would drop the replicas that are in sync. */
  #follow(topic: TopicImage, index: number, partition: PartitionImage): void {
    const { replicas, addingReplicas, removingReplicas, isr } = partition
    this.#count(addingReplicas)
    const isStuck = addingReplicas.some((id) => this.#facts.lostBrokers.has(id))
    const original = replicas.filter((id) => !addingReplicas.includes(id))
    // A cancellation that is waiting for the ISR lists the new replicas as both adding and removing.
    const isCancelled = addingReplicas.every((id) => removingReplicas.includes(id))
    if (isStuck && !isCancelled && original.some((id) => isr.includes(id)))
      this.#reassign(topic, index, partition, original)
  }

  start(move: Move): 'started' | 'waiting' | 'stale' {
    const image = this.#image
    const adding = move.after.filter((id) => !move.before.includes(id))
    const hasSlot = adding.every(
      (id) => (this.incoming.get(id) ?? 0) < coordinationLimits.balancerCopiesPerBrokerMax,
    )
    if (!hasSlot || this.records.length >= coordinationLimits.balancerRecordsPerStepMax) return 'waiting'
    const topic = image.topics.get(move.topicId)
    const partition = topic?.partitions.get(move.partition)
    if (topic === undefined || partition === undefined || partition.replicas.join() !== move.before.join())
      return 'stale'
    const mobility = mobilityOf(partition, markOf(marksOf(image, topic.id), move.partition), false)
    const removing = move.before.filter((id) => !move.after.includes(id))
    const isRelief = removing.length > 0 && removing.every((id) => isFull(image, id))
    // Leaders also gather while a broker is down. Otherwise half of the writes would be forwarded until it returned.
    const isReordering =
      adding.length + removing.length === 0 && partition.isr.includes(move.after[0] as number)
    // A repair is pointless once the broker has returned. It removes no replica that is in sync.
    const mayMove =
      move.reason === 'lost broker'
        ? mobility !== 'none' && removing.every((id) => this.#facts.lostBrokers.has(id))
        : mobility === 'any' || (mobility === 'repair' && (isRelief || isReordering))
    if (!mayMove || !adding.every((id) => takesReplicas(image, id))) return 'stale'
    if (colocatedPair(hostsOf(image), move.after, move.before) !== undefined) return 'stale'
    this.#reassign(topic, move.partition, partition, move.after)
    if (adding.length > 0) {
      this.records.push(markRecord(topic.id, move.partition, 'moving'))
      this.#count(adding)
    }
    return 'started'
  }

  #count(adding: readonly number[]): void {
    this.runningCount++
    for (const id of adding) this.incoming.set(id, (this.incoming.get(id) ?? 0) + 1)
  }

  #reassign(topic: TopicImage, index: number, partition: PartitionImage, target: readonly number[]): void {
    const { insyncReplicasMin, hosts } = topicElection(this.#image, this.#facts.node, topic.name)
    this.#change(topic, index, partition, planReassignment(partition, target, insyncReplicasMin, hosts))
  }

  /**
   * Also elects the preferred leader if it is in sync. A group coordinator must first see the change and store its delayed commits, so
   * the periodic election moves it.
   */
  #change(topic: TopicImage, index: number, partition: PartitionImage, target: PartitionTarget): void {
    const rules = topicElection(this.#image, this.#facts.node, topic.name)
    const election = this.#facts.movesLeaders && topic.name !== OFFSETS_TOPIC ? 'preferred' : 'online'
    const record = changePartition(topic.id, index, partition, target, { ...rules, election })
    if (record !== null) this.records.push(record)
  }
}

/** For moves that copy nothing. It leaves out those that cannot start now. */
export function leaderMoveRecords(
  image: MetadataImage,
  moves: readonly Move[],
  facts: StepFacts,
): MetadataRecord[] {
  const step = new Step(image, facts)
  for (const move of moves) step.start(move)
  return step.records
}

export function decideBalancerStep(
  image: MetadataImage,
  moves: readonly Move[],
  facts: StepFacts,
): MetadataDecision<StepResult> {
  const step = new Step(image, facts)
  step.followRunning()
  const { started = [], waiting = [] } = Object.groupBy(moves, (move) => step.start(move))
  const { records, finishedCount, runningCount } = step
  // In the same batch as the new moves, which must not inherit a throttle.
  return {
    records: [...endedThrottleRecords(image), ...records],
    reply: { started, waiting, finishedCount, runningCount },
  }
}
