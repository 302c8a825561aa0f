/** Runs this node's periodic checks of itself, and publishes their results as metrics. */
import type { BrokerReport } from '../../coordination/health/broker-report.ts'
import {
  type Impairment,
  impairmentCauses,
  impairmentsOf,
  METADATA_STALLED,
} from '../../coordination/health/impairments.ts'
import type { Clock, Timer } from '../../runtime/clock.ts'
import { limits } from '../../runtime/limits.ts'
import type { MetricsRegistry } from '../../runtime/metrics/metrics.ts'
import type { MetadataQuorum } from '../quorum/metadata-quorum.ts'
import type { DirectoryAssignments } from './directory-assignments.ts'
import type { MetadataState } from './fenced-producers.ts'
import type { LinkProbes } from './link-probes.ts'
import type { SelfCheck } from './self-check.ts'
import type { GuardedBroker, StaleMetadataGuard } from './stale-metadata-guard.ts'

/** Replaces `log.retention.check.interval.ms` while a disk in the cluster is full. */
const FULL_DISK_RETENTION_MS = 1_000

export interface NodeHealthParts {
  readonly nodeId: number
  readonly clock: Clock
  readonly metrics: MetricsRegistry
  readonly quorum: Pick<MetadataQuorum, 'image'>
  readonly selfCheck: SelfCheck
  readonly probes: LinkProbes
  readonly guard: StaleMetadataGuard
  readonly checkAccess: (connections: GuardedBroker['connections']) => void
  readonly assignments: DirectoryAssignments
  readonly hurryRetention: () => void
}

export interface ServingBroker extends GuardedBroker {
  readonly epoch: bigint
  heartbeatNow(): void
}

const STALE_METADATA: Partial<Record<MetadataState, Impairment>> = {
  fenced: METADATA_STALLED,
  'cut-off': {
    cause: 'broker-unreachable',
    message: 'it has no contact with the controller or its followers',
    directoryIds: [],
  },
}

export class NodeHealth {
  readonly guard: StaleMetadataGuard
  readonly #parts: NodeHealthParts
  #timer: Timer | null = null
  #retentionDueMs = 0

  constructor(parts: NodeHealthParts) {
    this.guard = parts.guard
    this.#parts = parts
    for (const cause of impairmentCauses)
      parts.metrics.gauge(
        'sluice_node_impaired',
        '1 while this node cannot do some of its work for this cause.',
        () => Number(this.impairments.some((one) => one.cause === cause)),
        { cause },
      )
  }

  get report(): BrokerReport {
    return this.#parts.selfCheck.report
  }

  /** What this node has found, and then what the controller has recorded about it. The first needs no quorum. */
  get impairments(): readonly Impairment[] {
    const { nodeId, quorum, selfCheck, guard } = this.#parts
    const stale = STALE_METADATA[guard.state]
    const own = stale === undefined ? selfCheck.problems : [...selfCheck.problems, stale]
    const recorded = impairmentsOf(quorum.image).get(nodeId) ?? []
    // This node knows before the controller does when the trouble of a single log has ended.
    const isOfLogs = ({ corruptions, partitions }: Impairment): boolean =>
      (corruptions ?? partitions) !== undefined
    return [
      ...own,
      ...recorded.filter((known) => !isOfLogs(known) && !own.some((one) => one.cause === known.cause)),
    ]
  }

  /** `serving` returns null on a dedicated controller, and while the broker is starting or stopping. */
  start(serving: () => ServingBroker | null): void {
    const { nodeId, clock, quorum, selfCheck, probes, guard, assignments } = this.#parts
    this.#timer = clock.schedule(limits.volumeTickMs, () => this.start(serving))
    const hasChanged = selfCheck.refresh()
    this.#maybeHurryRetention()
    const broker = serving()
    if (broker === null) return

    if (hasChanged) broker.heartbeatNow()
    guard.check(broker)
    this.#parts.checkAccess(broker.connections)
    probes.check()
    void assignments.send(quorum.image, broker.epoch, impairmentsOf(quorum.image).get(nodeId) ?? [])
  }

  /** A follower frees only what its leader has deleted, so a full disk on any broker hurries retention on all. */
  #maybeHurryRetention(): void {
    const { clock, quorum, selfCheck, hurryRetention } = this.#parts
    const all = [selfCheck.problems, ...impairmentsOf(quorum.image).values()].flat()
    if (clock.monotonicMs() < this.#retentionDueMs || !all.some(({ cause }) => cause === 'disk-full')) return
    this.#retentionDueMs = clock.monotonicMs() + FULL_DISK_RETENTION_MS
    hurryRetention()
  }

  stop(): void {
    this.#timer?.cancel()
  }
}
