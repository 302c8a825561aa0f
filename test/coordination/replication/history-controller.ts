/**
 * The controller of a random history, with the real decisions on a real image. It reports each election, so
 * that unclean ones can be checked against the topic's config.
 */
import { decideAlterPartition } from '../../../src/coordination/metadata/decide/alter-partition.ts'
import { decideAlterPartitionReassignments } from '../../../src/coordination/metadata/decide/alter-partition-reassignments.ts'
import { decideBrokerHeartbeat } from '../../../src/coordination/metadata/decide/broker-heartbeat.ts'
import { decideElectLeaders } from '../../../src/coordination/metadata/decide/elect-leaders.ts'
import { decideFenceBroker } from '../../../src/coordination/metadata/decide/fence-broker.ts'
import { decideIncrementalAlterConfigs } from '../../../src/coordination/metadata/decide/incremental-alter-configs.ts'
import { decideRegisterBroker } from '../../../src/coordination/metadata/decide/register-broker.ts'
import type { MetadataDecision } from '../../../src/coordination/metadata/decision.ts'
import {
  type MetadataImage,
  type PartitionImage,
  topicByName,
} from '../../../src/coordination/metadata/image/image.ts'
import { topicElection } from '../../../src/coordination/metadata/partitions/election-rules.ts'
import type { LeaderEffect } from '../../../src/coordination/replication/partition-leader.ts'
import {
  applied,
  CLUSTER_ID,
  cluster,
  heartbeat,
  node,
  registration,
  uuid,
  withoutEligible,
  withTopic,
} from '../metadata/support.ts'

export type Proposal = Omit<Extract<LeaderEffect, { type: 'propose-isr' }>, 'type' | 'reason'>

const TOPIC = 't'
/** Broker epochs are offsets, and the initial registrations lie below this one. */
const FIRST_OFFSET = 100

/** The only partition of the image. */
export function partitionOf(image: MetadataImage): PartitionImage {
  const partition = topicByName(image, TOPIC)?.partitions.get(0)
  if (partition === undefined) throw new Error('the partition is gone')
  return partition
}

export function rulesOf(image: MetadataImage) {
  return topicElection(image, node, TOPIC)
}

export class HistoryController {
  /** Every committed image, oldest first. */
  readonly images: MetadataImage[]
  readonly #topicId: string
  readonly #committed: (before: PartitionImage, after: PartitionImage, byLeader: boolean) => void

  constructor(
    facts: { readonly replicas: readonly number[]; readonly keepsEligible: boolean; readonly min: number },
    committed: (before: PartitionImage, after: PartitionImage, byLeader: boolean) => void,
  ) {
    const empty = cluster(null, null, null, null)
    const configs = { 'min.insync.replicas': String(facts.min) }
    const image = withTopic(facts.keepsEligible ? empty : withoutEligible(empty), TOPIC, {
      assignments: [facts.replicas],
      configs,
    })
    this.images = [image]
    this.#topicId = topicByName(image, TOPIC)?.id ?? ''
    this.#committed = committed
  }

  get image(): MetadataImage {
    return this.images.at(-1) as MetadataImage
  }

  get partition(): PartitionImage {
    return partitionOf(this.image)
  }

  register(id: number, life: number, directory: number, previousBrokerEpoch: bigint): bigint {
    const request = { ...registration(id, 10_000 + life * 10 + id), previousBrokerEpoch }
    const context = { clusterId: CLUSTER_ID, hasLiveSession: false, relaxesFlushing: false, ...node }
    const nextOffset = BigInt(FIRST_OFFSET + this.images.length)
    const logDirs = [directory === 0 ? uuid(1000 + id) : uuid(20_000 + directory * 10 + id)]
    const decision = decideRegisterBroker(this.image, { ...request, logDirs }, { ...context, nextOffset })
    return this.#commit(decision).brokerEpoch ?? -1n
  }

  /** Returns whether the broker may shut down. */
  heartbeat(id: number, epoch: bigint, served: number, shutDown: boolean): boolean {
    const offset = BigInt(FIRST_OFFSET + served)
    const request = heartbeat(id, epoch, { offset, shutDown })
    return this.#commit(decideBrokerHeartbeat(this.image, request, node)).shouldShutDown ?? false
  }

  fence(id: number): void {
    const brokerEpoch = this.image.brokers.get(id)?.epoch ?? -1n
    this.#commit(decideFenceBroker(this.image, { brokerId: id, brokerEpoch }, node))
  }

  /** Returns the request's or the partition's error code. */
  alterPartition(brokerId: number, brokerEpoch: bigint, { isr, lost, ...epochs }: Proposal): number {
    const asked = { partitionIndex: 0, newIsr: [], newIsrWithEpochs: isr, leaderRecoveryState: 0, ...epochs }
    const request = { brokerId, brokerEpoch, topics: [{ topicId: this.#topicId, partitions: [asked] }] }
    const reply = this.#commit(
      decideAlterPartition(this.image, request, { ...node, lostBy: () => lost }),
      true,
    )
    return reply.errorCode || (reply.topics[0]?.partitions[0]?.errorCode ?? 0)
  }

  /** `null` cancels the reassignment. */
  reassign(replicas: readonly number[] | null): void {
    const partitions = [{ partitionIndex: 0, replicas: replicas === null ? null : [...replicas] }]
    const request = {
      timeoutMs: 0,
      allowReplicationFactorChange: true,
      topics: [{ name: TOPIC, partitions }],
    }
    this.#commit(decideAlterPartitionReassignments(this.image, request, node))
  }

  elect(electionType: number): void {
    const topicPartitions = [{ topic: TOPIC, partitions: [0] }]
    this.#commit(decideElectLeaders(this.image, { electionType, topicPartitions, timeoutMs: 0 }, node))
  }

  set(name: string, value: string): void {
    const configs = [{ name, configOperation: 0, value }]
    const resources = [{ resourceType: 2, resourceName: TOPIC, configs }]
    this.#commit(decideIncrementalAlterConfigs(this.image, { resources, validateOnly: false }, node))
  }

  #commit<Reply>({ records, reply }: MetadataDecision<Reply>, byLeader = false): Reply {
    if (records.length === 0) return reply
    const before = this.partition
    this.images.push(applied(this.image, records))
    this.#committed(before, this.partition, byLeader)
    return reply
  }
}
