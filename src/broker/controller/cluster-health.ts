/**
 * The health of the cluster as one node sees it.
 *
 * It asks no other node, so it answers at once, also without a quorum. The metadata may then be stale.
 */

import type { BrokenLinkReport } from '../../common/reports/broken-link.ts'
import { backupStatus, backupWarnings, keyChangeWarnings } from '../../coordination/backup/backup-status.ts'
import {
  type BrokerCorruption,
  corruptionsOf,
  lastRepairSources,
} from '../../coordination/health/corrupt-replicas.ts'
import { type Impairment, type Impairments, impairmentsOf } from '../../coordination/health/impairments.ts'
import type { NodeFacts } from '../../coordination/metadata/config-layers.ts'
import { countTopicsBelowTarget } from '../../coordination/metadata/decide/grow-topics.ts'
import { hostWarnings } from '../../coordination/metadata/describe/host-warnings.ts'
import {
  type PartitionHealth,
  partitionHealth,
} from '../../coordination/metadata/describe/partition-health.ts'
import { gatewayShares, gatewayTable } from '../../coordination/metadata/gateway-table.ts'
import { hostsOf } from '../../coordination/metadata/hosts.ts'
import type { MetadataImage } from '../../coordination/metadata/image/image.ts'
import {
  describeLeaderImbalance,
  type LeaderRebalancing,
} from '../../coordination/metadata/partitions/leader-imbalance.ts'
import { isCordoned } from '../../coordination/metadata/partitions/placement.ts'
import { bucketWarnings } from '../../coordination/object-store/bucket-status.ts'
import { tierWarnings } from '../../coordination/tiering/tier-state.ts'
import type { Timer } from '../../runtime/clock.ts'
import { limits } from '../../runtime/limits.ts'
import type { World } from '../../runtime/world.ts'
import type { ClusterQuorum } from '../quorum/metadata-quorum.ts'

const QUORUM_CHECK_MS = 1_500

export interface NodeHealth {
  readonly nodeId: number
  readonly hostId: string | null
  readonly isBroker: boolean
  readonly isVoter: boolean
  readonly isUp: boolean
  /** It has a new disk, and cannot vote yet. */
  readonly isRejoining: boolean
  readonly isCordoned: boolean
  readonly outOfSyncCount: number
  /** Null if the node is safe to restart. Names no topic. */
  readonly restartObstacle: string | null
  /** The topics whose writes with acks=all would stop while the node's host is down. */
  readonly interruptedTopics: readonly string[]
  readonly impairments: readonly Impairment[]
}

export interface HealthReport {
  /** Null while there is a quorum. */
  readonly quorumProblem: string | null
  /** What is left of a restore or recovery, and conflicts with nodes of another history. */
  readonly historyProblems: readonly string[]
  readonly addressProblems: readonly string[]
  readonly brokenLinks: readonly BrokenLinkReport[]
  readonly nodes: readonly NodeHealth[]
  readonly gatewayIds: readonly number[]
  readonly partitions: PartitionHealth['unhealthy']
  readonly corruptions: readonly BrokerCorruption[]
  readonly warnings: readonly string[]
  /** -1 if backups are off, or there is no restore point. */
  readonly newestRestorePointAgeMs: number
}

export interface LocalFacts {
  /** This node's impairments, including those that the controller could not record. */
  readonly impairments: () => readonly Impairment[]
  readonly brokenLinks: () => readonly BrokenLinkReport[]
  readonly addressProblems: () => readonly string[]
  readonly leaderRebalancing: () => LeaderRebalancing
}

const isMajority = (count: number, of: number): boolean => 2 * count > of

/** A node with a skewed clock still does all its work, so it does not make the cluster unhealthy. */
const isWarning = ({ cause }: Impairment): boolean => cause === 'clock-skewed'

/** A cluster may be restored on fewer hosts than it had. A single voter is, in a rehearsal, and needs no warning of it. */
function restoredReplicaReport(
  image: MetadataImage,
  voterCount: number,
): { problems: string[]; warnings: string[] } {
  const brokers = [...image.brokers.values()].filter((broker) => !isCordoned(broker))
  const hosts = new Set(brokers.map(({ id }) => hostsOf(image).get(id) ?? id))
  const copying = countTopicsBelowTarget(image, hosts.size)
  if (copying > 0)
    return {
      problems: [`Restored topics that do not have their saved replicas yet: ${copying}.`],
      warnings: [],
    }

  const limited = voterCount > 1 ? countTopicsBelowTarget(image, Number.POSITIVE_INFINITY) : 0
  const warning = `Restored topics that need more brokers for their saved replicas: ${limited}.`
  return { problems: [], warnings: limited > 0 ? [warning] : [] }
}

export class ClusterHealth {
  readonly #quorum: ClusterQuorum
  readonly #node: NodeFacts
  readonly #world: Pick<World, 'clock' | 'log'>
  readonly #local: LocalFacts
  /** `own` is this node's impairments, as text. */
  #cached: { readonly image: MetadataImage; readonly own: string; readonly health: PartitionHealth } | null =
    null
  /** Consecutive checks at which uncommitted metadata waited at this high watermark. */
  #uncommitted = { highWatermark: -1, checks: 0 }
  #timer: Timer | null = null
  /** This broker's epoch when it became ready. */
  #readyEpoch: bigint | null = null

  constructor(
    quorum: ClusterQuorum,
    node: NodeFacts,
    world: Pick<World, 'clock' | 'log'>,
    local: LocalFacts,
  ) {
    this.#local = local
    this.#quorum = quorum
    this.#node = node
    this.#world = world
  }

  /** The controller has said that this node's metadata is stale, so its own report would be wrong. */
  get isStale(): boolean {
    return this.#local.impairments().some(({ cause }) => cause === 'metadata-stalled')
  }

  /** Those in the metadata, with this node's own as it knows them. */
  get impairments(): Impairments {
    const recorded = impairmentsOf(this.#quorum.image)
    const own = this.#local.impairments()
    return own.length === 0 && !recorded.has(this.#node.nodeId)
      ? recorded
      : new Map(recorded).set(this.#node.nodeId, own)
  }

  /**
   * Whether the broker is registered and not fenced. If it is known to start after this node, an earlier registration
   * belongs to a crashed process whose session has not expired yet.
   */
  isRunning(brokerId: number, startsLater: boolean): boolean {
    const broker = this.#quorum.image.brokers.get(brokerId)
    if (broker === undefined || broker.fenced) return false
    return !startsLater || (this.#readyEpoch !== null && broker.epoch > this.#readyEpoch)
  }

  report(): HealthReport {
    const { image, status } = this.#quorum
    const { impairments } = this
    const { unhealthy, outOfSyncCounts, dependentCounts, interruptedTopics } = this.#partitionHealth(
      image,
      impairments,
    )
    const voters = status.voters.map(({ id }) => id)
    const { rejoiningIds } = status
    const downVoters = this.#downVoters()
    const ableVoters = voters.filter((id) => !downVoters.includes(id) && !rejoiningIds.includes(id))
    const quorumProblem = this.quorumProblem()
    const corruptions = corruptionsOf(image, impairments)
    const repairSources = lastRepairSources(image, corruptions)

    // Only what passes by waiting is an obstacle. A single voter or replica would otherwise never be safe to restart.
    const restartObstacle = (id: number): string | null => {
      if (quorumProblem !== null) return 'there is no controller quorum'
      if (ableVoters.includes(id) && !isMajority(ableVoters.length - 1, voters.length)) {
        if (downVoters.length > 0)
          return `the quorum needs it while these voters are down: ${downVoters.join(', ')}`
        if (rejoiningIds.length > 0)
          return `the quorum needs it until these nodes can vote again: ${rejoiningIds.join(', ')}`
      }
      if (repairSources.has(id))
        return 'it may have the last valid copy of records that are corrupt on another broker'
      const count = dependentCounts.get(id)
      return count === undefined ? null : `partitions that need it for their min ISR: ${count}`
    }

    const ids = [...new Set([...image.brokers.keys(), ...voters, ...rejoiningIds])].sort((a, b) => a - b)
    const nodes = ids.map((nodeId) => {
      const broker = image.brokers.get(nodeId)
      return {
        nodeId,
        hostId: hostsOf(image).get(nodeId) ?? null,
        isBroker: broker !== undefined,
        isVoter: voters.includes(nodeId),
        isUp: broker?.fenced !== true && !downVoters.includes(nodeId),
        isRejoining: rejoiningIds.includes(nodeId),
        isCordoned: broker !== undefined && isCordoned(broker),
        outOfSyncCount: outOfSyncCounts.get(nodeId) ?? 0,
        restartObstacle: restartObstacle(nodeId),
        interruptedTopics: interruptedTopics.get(nodeId) ?? [],
        impairments: (impairments.get(nodeId) ?? []).filter((one) => !isWarning(one)),
      }
    })

    const backup = backupStatus(image, this.#node, this.#world.clock.wallMs())
    const replicas = restoredReplicaReport(image, voters.length)
    return {
      quorumProblem,
      historyProblems: [...this.#quorum.historyProblems(), ...replicas.problems],
      addressProblems: this.#local.addressProblems(),
      brokenLinks: this.#local.brokenLinks(),
      nodes,
      gatewayIds: [...gatewayShares(gatewayTable(image)).keys()],
      partitions: unhealthy,
      corruptions,
      warnings: [
        ...this.#warnings(image, impairments),
        ...hostWarnings(image, voters),
        ...replicas.warnings,
        ...backupWarnings(image, backup),
        ...keyChangeWarnings(image, this.#node, this.#world.clock.wallMs()),
        ...tierWarnings(image),
        ...bucketWarnings(image),
      ],
      newestRestorePointAgeMs: (backup.isEnabled ? backup.newestPointAgeMs : null) ?? -1,
    }
  }

  #warnings(image: MetadataImage, impairments: Impairments): string[] {
    const ofNodes = [...impairments].flatMap(([nodeId, all]) =>
      all.filter(isWarning).map(({ message }) => `Node ${nodeId}: ${message}.`),
    )
    const imbalance = describeLeaderImbalance(image, this.#local.leaderRebalancing())
    return imbalance === null ? ofNodes : [...ofNodes, imbalance]
  }

  #partitionHealth(image: MetadataImage, impairments: Impairments): PartitionHealth {
    const own = JSON.stringify(impairments.get(this.#node.nodeId) ?? [])
    if (this.#cached?.image !== image || this.#cached.own !== own)
      this.#cached = { image, own, health: partitionHealth(image, this.#node, impairments) }
    return this.#cached.health
  }

  /** Call when the node becomes ready. */
  watch(): void {
    this.#readyEpoch = this.#quorum.image.brokers.get(this.#node.nodeId)?.epoch ?? -1n
    this.#watchQuorum(0)
  }

  /** Logs a lost quorum. An election is shorter than the interval, so it takes two checks to warn. */
  #watchQuorum(failedChecks: number): void {
    const { clock, log } = this.#world
    this.#timer = clock.schedule(QUORUM_CHECK_MS, () => {
      this.#checkCommits()
      const problem = this.quorumProblem()
      if (problem === null && failedChecks > 1) log.info('The controller quorum is available again')
      if (problem !== null && failedChecks % limits.quorumChecksPerWarning === 1) log.warn(problem)
      this.#watchQuorum(problem === null ? 0 : failedChecks + 1)
    })
  }

  close(): void {
    this.#timer?.cancel()
  }

  #checkCommits(): void {
    const { highWatermark, logEndOffset } = this.#quorum.status
    const isWaiting = logEndOffset > highWatermark && highWatermark === this.#uncommitted.highWatermark
    this.#uncommitted = { highWatermark, checks: isWaiting ? this.#uncommitted.checks + 1 : 0 }
  }

  /** A node's high watermark also waits for its own disk. That is an impairment of the node, not of the quorum. */
  #commitProblem(): string | null {
    const { highWatermark, checks } = this.#uncommitted
    if (checks < limits.quorumStalledChecksMin || highWatermark !== this.#quorum.status.highWatermark)
      return null
    if (this.#local.impairments().some(({ cause }) => cause.startsWith('disk-'))) return null
    return 'The controller quorum commits nothing: the disks of a majority of the voters are stalled or full.'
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

  quorumProblem(): string | null {
    const { status, leaderContactMs, peerVersions } = this.#quorum
    const total = status.voters.length
    const down = this.#downVoters()
    const hasQuorum =
      status.role === 'leader'
        ? isMajority(total - down.length, total)
        : peerVersions.has(status.leaderId) &&
          this.#world.clock.monotonicMs() - leaderContactMs <= limits.quorumSilenceMs
    if (hasQuorum) return this.#commitProblem()
    return isMajority(total - down.length, total)
      ? `No controller quorum: node ${this.#node.nodeId} hears from no controller. Voters may be frozen or electing one.`
      : `No controller quorum: node ${this.#node.nodeId} reaches ${total - down.length} of ${total} voters (down: ${down.join(', ')}).`
  }
}
