/** Plans where replicas should be. Each goal keeps what the goals before it have achieved. */
import { evenLeaders } from './goals/leaders.ts'
import { evenBytes, evenReplicaCounts, spreadTopics } from './goals/load.ts'
import { relieveDisks, replaceLostBrokers, spreadOverHosts, spreadOverRacks } from './goals/placement.ts'
import {
  type BalancerLimits,
  type BrokerFacts,
  ClusterModel,
  type Goal,
  type MoveReason,
  type PartitionFacts,
} from './model.ts'

export interface Move {
  readonly topicId: string
  readonly partition: number
  readonly before: readonly number[]
  readonly after: readonly number[]
  readonly reason: MoveReason
  /** The bytes to copy. */
  readonly sizeBytes: number
}

export interface BrokerShare {
  readonly replicas: number
  readonly leaders: number
  readonly bytes: number
}

export interface Plan {
  /** The most urgent first. */
  readonly moves: readonly Move[]
  readonly brokers: readonly {
    readonly id: number
    readonly before: BrokerShare
    readonly after: BrokerShare
  }[]
}

export interface PlanInput {
  readonly brokers: readonly BrokerFacts[]
  readonly partitions: Iterable<PartitionFacts>
  readonly limits: BalancerLimits
  /** Only replaces lost brokers. The others may look uneven because one is about to return. */
  readonly onlyRepairs: boolean
}

const REASONS: readonly MoveReason[] = [
  'lost broker',
  'host',
  'rack',
  'disk',
  'topic spread',
  'replica count',
  'bytes',
  'leader',
]
const GOALS: readonly Goal[] = [
  replaceLostBrokers,
  spreadOverHosts,
  spreadOverRacks,
  relieveDisks,
  spreadTopics,
  evenReplicaCounts,
  evenBytes,
  evenLeaders,
]
/** A later goal can make room for an earlier one. What remains after these rounds is left to the next plan. */
const ROUNDS_MAX = 8

/** Yields between small steps, so that a large plan does not stall its host. */
export function* planBalance({ brokers, partitions, limits, onlyRepairs }: PlanInput): Generator<void, Plan> {
  const model = new ClusterModel(brokers, limits)
  yield* model.load(partitions)
  const before = yield* sharesOf(model)

  for (let round = 0, changeCount = -1; round < ROUNDS_MAX && changeCount < model.changeCount; round++) {
    changeCount = model.changeCount
    for (const goal of onlyRepairs ? [replaceLostBrokers] : GOALS) yield* goal(model)
  }
  const after = yield* sharesOf(model)

  const moves: Move[] = []
  for (const { facts, replicas, reason } of model.partitions) {
    if (reason === null || replicas.every((id, index) => id === facts.replicas[index])) continue
    const copies = replicas.filter((id) => !facts.replicas.includes(id)).length
    const { topicId, partition, sizeBytes } = facts
    moves.push({
      topicId,
      partition,
      before: facts.replicas,
      after: replicas,
      reason: copies === 0 ? 'leader' : reason,
      sizeBytes: copies * sizeBytes,
    })
    yield
  }

  return {
    moves: REASONS.flatMap((reason) => moves.filter((move) => move.reason === reason)),
    brokers: brokers.map(({ id }, index) => ({
      id,
      before: before[index] as BrokerShare,
      after: after[index] as BrokerShare,
    })),
  }
}

function* sharesOf(model: ClusterModel): Generator<void, BrokerShare[]> {
  const shares: BrokerShare[] = []
  for (const { facts, partitions, replicaBytes } of model.brokers.values()) {
    const leaders = partitions.filter(({ replicas }) => replicas[0] === facts.id).length
    shares.push({ replicas: partitions.length, leaders, bytes: replicaBytes })
    yield
  }
  return shares
}
