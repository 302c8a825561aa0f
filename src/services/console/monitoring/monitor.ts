/** Samples the cluster through one session's connection, so that the charts show only what that user's ACLs allow. */

import { fetchHealthVerdict, type HealthVerdict } from '../../../admin-tools/health.ts'
import { type BrokerProbe, probeBrokers } from '../../../admin-tools/stale-metadata.ts'
import { ClientError } from '../../../client/index.ts'
import type { Cluster } from '../../../client/internal.ts'
import { toError } from '../../../common/errors.ts'
import type { Clock } from '../../../runtime/clock.ts'
import type { Log } from '../../../runtime/log.ts'
import { pause } from '../../../runtime/scheduling/waiting.ts'
import type { Reading } from '../api/readings.ts'
import { attempt, orNull } from '../errors.ts'
import { consoleLimits } from '../limits.ts'
import { Cached } from './cached.ts'
import { type GroupSnapshot, loadGroups } from './groups.ts'
import { History } from './history.ts'
import { loadTopics, type TopicsSnapshot } from './topics.ts'

/** The first samples follow each other quickly, so that a new session soon has a line to draw. */
const FIRST_INTERVALS_MS = [1_500, 1_500, 2_000]
/** On a large cluster, sampling takes at most a tenth of the time. */
const INTERVAL_PER_LOAD_TIME = 9
const INTERVAL_MS_MAX = 60_000

function nullIfUnsupported(error: unknown): null {
  if (error instanceof ClientError && error.code === 'UNSUPPORTED') return null
  throw error
}

export class Monitor {
  /** Null on Apache Kafka. */
  readonly health: Cached<Reading<HealthVerdict | null>>
  readonly probe: Cached<Reading<BrokerProbe>>
  readonly topics: Cached<TopicsSnapshot>
  readonly groups: Cached<GroupSnapshot[]>
  readonly history = new History()
  readonly #clock: Clock
  readonly #log: Log
  readonly #stop = new AbortController()

  constructor(cluster: Cluster, clock: Clock, log: Log) {
    this.health = new Cached(clock, () => attempt(fetchHealthVerdict(cluster).catch(nullIfUnsupported)), 0)
    this.probe = new Cached(clock, () => attempt(probeBrokers(cluster)), 0)
    this.topics = new Cached(clock, () => loadTopics(cluster, null))
    this.groups = new Cached(clock, () => loadGroups(cluster))
    this.#clock = clock
    this.#log = log
  }

  start(): void {
    void this.#run(this.#stop.signal)
  }

  /** Call after a change, so that the next page shows it. */
  invalidate(): void {
    this.topics.invalidate()
    this.groups.invalidate()
  }

  close(): void {
    this.#stop.abort()
  }

  async #run(signal: AbortSignal): Promise<void> {
    for (let count = 0; !signal.aborted; count++) {
      const loadMs = await this.#sample()
      const intervalMs = Math.max(
        FIRST_INTERVALS_MS[count] ?? consoleLimits.sampleIntervalMs,
        Math.min(INTERVAL_MS_MAX, loadMs * INTERVAL_PER_LOAD_TIME),
      )
      await pause(this.#clock, intervalMs, signal)
    }
  }

  /** Resolves to the time that the topics took. Time spent waiting for a dead broker is no sign of a large cluster. */
  async #sample(): Promise<number> {
    const startMs = this.#clock.monotonicMs()
    try {
      const topics = await this.topics.get()
      const loadMs = this.#clock.monotonicMs() - startMs
      this.history.add(topics, await this.groups.get().catch(orNull))
      return topics.topics.some(({ recordCount }) => recordCount === null) ? 0 : loadMs
    } catch (error) {
      if (!(error instanceof ClientError))
        this.#log.error('Failed to sample the cluster', { error: toError(error).stack })
      this.history.addGap(this.#clock.wallMs())
      return 0
    }
  }
}
