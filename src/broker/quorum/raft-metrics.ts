/**
 * Quorum metrics, under the exporter names of Kafka's `raft-metrics`, `broker-metadata-metrics` and
 * `MetadataLoader`.
 *
 * Most are read on each scrape. Latencies and rates are sampled from the Raft node's status after each batch
 * of events.
 */
import type { RaftRole, RaftStatus } from '../../coordination/raft/raft-machine.ts'
import type { Clock } from '../../runtime/clock.ts'
import { MetricWindow } from '../../runtime/metrics/metric-window.ts'
import type { MetricsRegistry } from '../../runtime/metrics/metrics.ts'
import type { ClusterQuorum, QuorumStatus } from './metadata-quorum.ts'

const RAFT = 'kafka_server_raftmetrics_'
const METADATA = 'kafka_server_brokermetadatametrics_'

const STATES = [
  'leader',
  'prospective',
  'prospective-voted',
  'candidate',
  'unattached-voted',
  'follower',
  'observer',
  'unattached',
] as const

/** Kafka's name for the state of this node. */
export function stateName(
  role: RaftRole,
  leaderIsKnown: boolean,
  hasVoted: boolean,
): (typeof STATES)[number] {
  switch (role) {
    case 'leader':
    case 'candidate':
      return role
    case 'pre-candidate':
      return hasVoted ? 'prospective-voted' : 'prospective'
    case 'follower':
    case 'observer':
      if (leaderIsKnown) return role
      return hasVoted ? 'unattached-voted' : 'unattached'
  }
}

export class RaftMetrics {
  readonly #clock: Clock
  readonly #elections: MetricWindow
  readonly #commits: MetricWindow
  readonly #appended: MetricWindow
  readonly #fetched: MetricWindow
  #role: RaftRole = 'observer'
  #logEndOffset: number
  /** When this node became a candidate, or null if no election is being timed. */
  #electionBeganMs: number | null = null
  /** The uncommitted entry that is being timed. */
  #uncommitted: { readonly endOffset: number; readonly sinceMs: number } | null = null
  /** Since when the applied offset has been behind the high watermark, or null. */
  #behindSinceMs: number | null = null

  constructor(registry: MetricsRegistry, quorum: ClusterQuorum, clock: Clock) {
    const nowMs = clock.monotonicMs()
    this.#clock = clock
    this.#elections = new MetricWindow(nowMs)
    this.#commits = new MetricWindow(nowMs)
    this.#appended = new MetricWindow(nowMs)
    this.#fetched = new MetricWindow(nowMs)
    this.#logEndOffset = quorum.status.logEndOffset
    this.#registerStatus(registry, () => quorum.status)
    this.#registerMeasured(registry)
    this.#registerApplied(registry, quorum)
    quorum.onStatus((status) => this.#sample(status, quorum.appliedOffset))
  }

  #registerStatus(registry: MetricsRegistry, status: () => QuorumStatus): void {
    const gauge = (name: string, help: string, read: (status: QuorumStatus) => number): void =>
      registry.gauge(`${RAFT}${name}`, help, () => read(status()))
    for (const state of STATES)
      registry.gauge(
        `${RAFT}current_state`,
        '1 for the current state of this node.',
        () => {
          const { role, leaderId, votedId } = status()
          return stateName(role, leaderId >= 0, votedId >= 0) === state ? 1 : 0
        },
        { current_state: state },
      )
    gauge('current_leader', 'The quorum leader, or -1 if unknown.', ({ leaderId }) => leaderId)
    gauge('current_vote', 'The node that this node voted for in this epoch, or -1.', ({ votedId }) => votedId)
    gauge('current_epoch', 'The epoch of the quorum.', ({ leaderEpoch }) => leaderEpoch)
    gauge('high_watermark', 'One past the last committed offset.', ({ highWatermark }) => highWatermark)
    gauge('log_end_offset', 'One past the last offset.', ({ logEndOffset }) => logEndOffset)
    gauge('log_end_epoch', 'Epoch of the last entry.', ({ logEndEpoch }) => logEndEpoch)
    gauge('number_of_voters', 'Voters of the quorum.', ({ voters }) => voters.length)
    gauge('number_of_observers', 'Observers known to the leader.', ({ observers }) => observers.length)
  }

  #registerMeasured(registry: MetricsRegistry): void {
    const gauge = (name: string, help: string, read: (nowMs: number) => number): void =>
      registry.gauge(`${RAFT}${name}`, help, () => read(this.#clock.monotonicMs()))
    gauge('election_latency_avg', 'Average election time in milliseconds.', (nowMs) =>
      this.#elections.average(nowMs),
    )
    gauge('election_latency_max', 'Maximum election time in milliseconds.', (nowMs) =>
      this.#elections.max(nowMs),
    )
    gauge('commit_latency_avg', 'Average commit time in milliseconds.', (nowMs) =>
      this.#commits.average(nowMs),
    )
    gauge('commit_latency_max', 'Maximum commit time in milliseconds.', (nowMs) => this.#commits.max(nowMs))
    gauge('append_records_rate', 'Records appended per second as the leader.', (nowMs) =>
      this.#appended.ratePerSecond(nowMs),
    )
    gauge('fetch_records_rate', 'Records received per second from the leader.', (nowMs) =>
      this.#fetched.ratePerSecond(nowMs),
    )
  }

  #registerApplied(registry: MetricsRegistry, quorum: ClusterQuorum): void {
    registry.gauge(
      `${METADATA}last_applied_record_offset`,
      'The last applied offset of the metadata log.',
      () => quorum.appliedOffset - 1,
    )
    registry.gauge(
      `${METADATA}last_applied_record_lag_ms`,
      'Milliseconds for which committed records have been waiting to be applied.',
      () => this.lagMs,
    )
    registry.gauge(
      'kafka_server_metadataloader_currentcontrollerid',
      'The active controller, or -1 if unknown.',
      () => quorum.status.leaderId,
    )
    registry.gauge(
      'kafka_server_metadataloader_currentmetadataversion',
      'Level of metadata.version.',
      () => quorum.image.features.get('metadata.version') ?? 0,
    )
  }

  /** How long committed records have been waiting to be applied. */
  get lagMs(): number {
    return this.#behindSinceMs === null ? 0 : this.#clock.monotonicMs() - this.#behindSinceMs
  }

  #sample(status: RaftStatus, appliedOffset: number): void {
    const nowMs = this.#clock.monotonicMs()
    this.#sampleElection(status, nowMs)
    this.#sampleRecords(status, nowMs)
    this.#sampleCommit(status, nowMs)
    if (appliedOffset >= status.highWatermark) this.#behindSinceMs = null
    else this.#behindSinceMs ??= nowMs
    this.#role = status.role
  }

  #sampleElection({ role, leaderId }: RaftStatus, nowMs: number): void {
    if (role === 'candidate' || role === 'pre-candidate') this.#electionBeganMs ??= nowMs
    if (leaderId === null || this.#electionBeganMs === null) return
    this.#elections.record(nowMs - this.#electionBeganMs, nowMs)
    this.#electionBeganMs = null
  }

  /** Log growth counts as appended on the leader and as fetched elsewhere. */
  #sampleRecords({ role, log }: RaftStatus, nowMs: number): void {
    const added = log.endOffset - this.#logEndOffset
    this.#logEndOffset = log.endOffset
    if (added > 0) (role === 'leader' ? this.#appended : this.#fetched).record(added, nowMs)
  }

  /** Times one entry at a time, from its append to its commit. */
  #sampleCommit({ role, log, highWatermark }: RaftStatus, nowMs: number): void {
    if (role !== 'leader' || this.#role !== 'leader') this.#uncommitted = null
    if (this.#uncommitted !== null && highWatermark >= this.#uncommitted.endOffset) {
      this.#commits.record(nowMs - this.#uncommitted.sinceMs, nowMs)
      this.#uncommitted = null
    }
    if (role === 'leader' && this.#uncommitted === null && log.endOffset > highWatermark)
      this.#uncommitted = { endOffset: log.endOffset, sinceMs: nowMs }
  }
}
