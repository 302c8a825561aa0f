/**
 * The health of the cluster as one node sees it.
 *
 * It asks no other node, so it answers at once, also without a quorum. The metadata may then be stale.
 */
import type { NodeFacts } from '../../coordination/metadata/config-layers.ts'
import {
  type PartitionHealth,
  partitionHealth,
} from '../../coordination/metadata/describe/partition-health.ts'
import type { MetadataImage } from '../../coordination/metadata/image/image.ts'
import { isCordoned } from '../../coordination/metadata/partitions/placement.ts'
import type { Timer } from '../../runtime/clock.ts'
import { limits } from '../../runtime/limits.ts'
import type { World } from '../../runtime/world.ts'
import type { ClusterQuorum } from '../quorum/metadata-quorum.ts'

export interface NodeHealth {
  readonly nodeId: number
  readonly isBroker: boolean
  readonly isVoter: boolean
  readonly isUp: boolean
  readonly isCordoned: boolean
  readonly outOfSyncCount: number
  /** Null if the node is safe to restart. Names no topic. */
  readonly restartObstacle: string | null
}

export interface HealthReport {
  /** Null while there is a quorum. */
  readonly quorumProblem: string | null
  readonly nodes: readonly NodeHealth[]
  readonly partitions: PartitionHealth['unhealthy']
}

const isMajority = (count: number, of: number): boolean => 2 * count > of

export class ClusterHealth {
  readonly #quorum: ClusterQuorum
  readonly #node: NodeFacts
  readonly #world: Pick<World, 'clock' | 'log'>
  #cached: { readonly image: MetadataImage; readonly health: PartitionHealth } | null = null
  #timer: Timer | null = null

  constructor(quorum: ClusterQuorum, node: NodeFacts, world: Pick<World, 'clock' | 'log'>) {
    this.#quorum = quorum
    this.#node = node
    this.#world = world
  }

  report(): HealthReport {
    const { image, status } = this.#quorum
    if (this.#cached?.image !== image) this.#cached = { image, health: partitionHealth(image, this.#node) }
    const { unhealthy, outOfSyncCounts, dependentCounts } = this.#cached.health
    const voters = status.voters.map(({ id }) => id)
    const downVoters = this.#downVoters()
    const quorumProblem = this.#quorumProblem()
    // Only what passes by waiting is an obstacle. A single voter or replica would otherwise never be safe to restart.
    const restartObstacle = (id: number): string | null => {
      const othersDown = downVoters.filter((other) => other !== id)
      const isQuorumAtRisk =
        othersDown.length > 0 && !isMajority(voters.length - othersDown.length - 1, voters.length)
      if (quorumProblem !== null) return 'there is no controller quorum'
      if (voters.includes(id) && !downVoters.includes(id) && isQuorumAtRisk)
        return `the quorum needs it while these voters are down: ${othersDown.join(', ')}`
      const count = dependentCounts.get(id)
      return count === undefined ? null : `partitions that need it for their min ISR: ${count}`
    }
    const ids = [...new Set([...image.brokers.keys(), ...voters])].sort((a, b) => a - b)
    const nodes = ids.map((nodeId) => {
      const broker = image.brokers.get(nodeId)
      return {
        nodeId,
        isBroker: broker !== undefined,
        isVoter: voters.includes(nodeId),
        isUp: broker?.fenced !== true && !downVoters.includes(nodeId),
        isCordoned: broker !== undefined && isCordoned(broker),
        outOfSyncCount: outOfSyncCounts.get(nodeId) ?? 0,
        restartObstacle: restartObstacle(nodeId),
      }
    })
    return { quorumProblem, nodes, partitions: unhealthy }
  }

  /** Starts to log a lost quorum. An election is shorter than the interval, so it takes two checks to warn. */
  watch(failedChecks = 0): void {
    const { clock, log } = this.#world
    this.#timer = clock.schedule(limits.quorumCheckMs, () => {
      const problem = this.#quorumProblem()
      if (problem === null && failedChecks > 1) log.info('The controller quorum is available again')
      if (problem !== null && failedChecks % limits.quorumChecksPerWarning === 1) log.warn(problem)
      this.watch(problem === null ? 0 : failedChecks + 1)
    })
  }

  close(): void {
    this.#timer?.cancel()
  }

  /** A frozen voter keeps its connection. The leader notices its silence, and the others that it is fenced. */
  #downVoters(): number[] {
    const { status, image, peerVersions } = this.#quorum
    const isSilent = ({ id, lastResponseMs }: (typeof status.voters)[number]): boolean =>
      status.role === 'leader'
        ? this.#world.clock.wallMs() - lastResponseMs > limits.quorumSilenceMs
        : id !== status.leaderId && image.brokers.get(id)?.fenced === true
    return status.voters
      .filter((voter) => voter.id !== this.#node.nodeId && (!peerVersions.has(voter.id) || isSilent(voter)))
      .map(({ id }) => id)
  }

  #quorumProblem(): string | null {
    const { status, leaderContactMs, peerVersions } = this.#quorum
    const [total, down] = [status.voters.length, this.#downVoters()]
    const hasQuorum =
      status.role === 'leader'
        ? isMajority(total - down.length, total)
        : peerVersions.has(status.leaderId) &&
          this.#world.clock.monotonicMs() - leaderContactMs <= limits.quorumSilenceMs
    if (hasQuorum) return null
    return isMajority(total - down.length, total)
      ? `No controller quorum: node ${this.#node.nodeId} hears from no controller. Voters may be frozen or electing one.`
      : `No controller quorum: node ${this.#node.nodeId} reaches ${total - down.length} of ${total} voters (down: ${down.join(', ')}).`
  }
}
