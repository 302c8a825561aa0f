/** Fetches the group's commits and the ends of its inputs, for as long as a task of this instance waits for a watermark. */
import type { TopicPartition } from '../../client/index.ts'
import { Admin, type Cluster, Condition, partitionName } from '../../client/internal.ts'
import { messageOf } from '../../common/errors.ts'
import type { ActiveTask } from '../runtime/active-task.ts'
import { decodeCommitMetadata } from '../runtime/commit-metadata.ts'
import type { StreamsConfig } from '../runtime/options.ts'
import { FUTURE_WARNING_MS } from '../tasks/future-guard.ts'
import { fetchOffsets, type TopicCatalog } from '../topics/catalog.ts'
import { isInternal, type TopicName, topicOf } from '../topology/graph.ts'
import type { SubTopology } from '../topology/sub-topology.ts'
import type { Topology } from '../topology/topology.ts'
import { needsWatermark, topicsReadBy, upstreamOf } from '../topology/upstream.ts'
import { Pacer } from './pacer.ts'
import { type Round, UpstreamProgress } from './upstream-progress.ts'

/** Also how much later than a newer record of another partition a record may be appended, and still count as unread. */
const ROUND_INTERVAL_MS = 150
/** How often an instance without input checks whether the tasks of another have advanced a shared time. */
const IDLE_ROUND_INTERVAL_MS = 1_000
const ROUND_TIMEOUT_MS = 10_000

const streamTimeOf = ({ processor }: ActiveTask): number => processor?.streamTimeMs ?? -1

/** No watermark covers a stream that is not repartitioned, so another task's time could make its records late. */
function canShareTime({ graph }: Topology, subTopology: SubTopology): boolean {
  return (
    subTopology.stores.some(({ holdsResults }) => holdsResults) &&
    topicsReadBy(subTopology).every((topic) => isInternal(topic) || graph.lookups.has(topic))
  )
}

export class WatermarkPoller {
  /** Why the last round failed. */
  failure: string | null = null
  readonly pacer: Pacer
  readonly #cluster: Cluster
  readonly #admin: Admin
  readonly #applicationId: string
  readonly #running: () => readonly ActiveTask[]
  readonly #lifetime: Condition
  readonly #progress: ReadonlyMap<SubTopology, UpstreamProgress>
  readonly #partitions: readonly TopicPartition[]
  /**
   * The input partitions of each sub-topology whose tasks close their windows together. Otherwise a task without later records would
   * hold its results for good, or until they are late downstream.
   */
  readonly #sharing: ReadonlyMap<SubTopology, readonly TopicPartition[]>
  #idleRoundDueMs = 0

  constructor(
    cluster: Cluster,
    topology: Topology,
    { applicationId, idleTimeoutMs }: StreamsConfig,
    catalog: TopicCatalog,
    running: () => readonly ActiveTask[],
  ) {
    const all = topology.subTopologies
    const partitionsOf = (name: TopicName): TopicPartition[] => {
      const topic = topicOf(applicationId, name)
      const length = catalog.get(topic)?.partitionCount ?? 0
      return Array.from({ length }, (_, partition) => ({ topic, partition }))
    }
    const taskCountOf = (subTopology: SubTopology): number =>
      Math.max(...topicsReadBy(subTopology).map((name) => partitionsOf(name).length))
    const followed = all.filter((one) => needsWatermark(all, one, taskCountOf))
    const involved = new Set([...followed, ...upstreamOf(all, followed.flatMap(topicsReadBy))])
    // With `idleTimeoutMs`, the clock closes an idle task's windows, and must not close those of a busy one.
    const sharing = idleTimeoutMs === undefined ? followed.filter((one) => canShareTime(topology, one)) : []

    this.#cluster = cluster
    this.#admin = new Admin(cluster)
    this.#applicationId = applicationId
    this.#running = running
    this.#lifetime = new Condition(cluster.world.clock)
    this.#progress = new Map(followed.map((one) => [one, new UpstreamProgress(topology, one, partitionsOf)]))
    this.pacer = new Pacer([...this.#progress.values()].map(({ writers }) => writers))
    this.#partitions = [...involved].flatMap(topicsReadBy).flatMap(partitionsOf)
    this.#sharing = new Map(sharing.map((one) => [one, topicsReadBy(one).flatMap(partitionsOf)]))
  }

  /** The tasks of any other sub-topology close windows by their stream time. */
  follows(subTopology: SubTopology): boolean {
    return this.#progress.has(subTopology)
  }

  /** Resolves after `close`, or at once if no sub-topology needs it. */
  async run(): Promise<void> {
    while (this.#progress.size > 0 && !this.#lifetime.isClosed) {
      try {
        if (this.#needsRound()) this.#apply(await this.#lifetime.race(this.#fetchRound(), ROUND_TIMEOUT_MS))
        this.failure = null
      } catch (error) {
        this.failure = messageOf(error)
      }
      await this.#lifetime.sleep(ROUND_INTERVAL_MS)
    }
  }

  async close(): Promise<void> {
    this.#lifetime.close()
  }

  #needsRound(): boolean {
    const isDue = this.#cluster.world.clock.monotonicMs() >= this.#idleRoundDueMs
    return this.#running().some(
      (task) => task.needsProgress || (isDue && this.#sharing.has(task.subTopology)),
    )
  }

  /** The ends are high watermarks, because a committed record may follow another instance's open transaction. */
  async #fetchRound(): Promise<Round> {
    const listed = await this.#admin.listGroupOffsets(this.#applicationId, { retryMs: 0 })
    const ends = await fetchOffsets(this.#cluster, this.#partitions, 'latest')
    const commits = new Map(listed.map((commit) => [partitionName(commit), commit]))
    return { commits, ends, sharedMs: this.#sharedTimes(commits) }
  }

  /** A record of the far future closes only the windows of its own task. */
  #sharedTimes(commits: Round['commits']): Round['sharedMs'] {
    const horizonMs = this.#cluster.world.clock.wallMs() + FUTURE_WARNING_MS
    const sharedMs = new Map<SubTopology, number>()
    for (const [subTopology, partitions] of this.#sharing) {
      const committed = partitions.map(
        (one) => decodeCommitMetadata([commits.get(partitionName(one))?.metadata ?? '']).streamTimeMs,
      )
      const times = [...committed, ...this.#tasksOf(subTopology).map(streamTimeOf)]
      sharedMs.set(subTopology, Math.max(-1, ...times.filter((timeMs) => timeMs <= horizonMs)))
    }
    return sharedMs
  }

  #tasksOf(subTopology: SubTopology): ActiveTask[] {
    return this.#running().filter((task) => task.subTopology === subTopology)
  }

  #apply(round: Round): void {
    this.#idleRoundDueMs = this.#cluster.world.clock.monotonicMs() + IDLE_ROUND_INTERVAL_MS
    for (const [subTopology, upstream] of this.#progress) {
      const tasks = this.#tasksOf(subTopology)
      const sharedMs = round.sharedMs.get(subTopology) ?? -1
      const progress = upstream.onRound(round, {
        windows: Math.max(sharedMs, ...tasks.map(streamTimeOf)),
        history: Math.max(...tasks.map(({ watermark }) => watermark?.latestLookupMs ?? -1)),
      })
      for (const { watermark } of tasks) watermark?.onProgress(progress, sharedMs)
    }
  }
}
