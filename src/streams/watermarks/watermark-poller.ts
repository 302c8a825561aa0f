/** Fetches the commits upstream and the ends of their inputs, for as long as a task of this instance waits for a watermark. */

import type { PartitionOffset, TopicPartition } from '../../client/index.ts'
import { Admin, type Cluster, Condition, partitionName } from '../../client/internal.ts'
import { assert } from '../../common/assert.ts'
import { messageOf } from '../../common/errors.ts'
import type { ActiveTask } from '../runtime/active-task.ts'
import { decodeCommitMetadata } from '../runtime/commit-metadata.ts'
import type { StreamsConfig } from '../runtime/options.ts'
import { STALL_MS } from '../runtime/status.ts'
import { fetchOffsets, type TopicCatalog } from '../topics/catalog.ts'
import { topicOf } from '../topology/graph.ts'
import type { SubTopology } from '../topology/sub-topology.ts'
import type { Topology } from '../topology/topology.ts'
import { topicsReadBy, writersOf } from '../topology/upstream.ts'
import { type Blocker, Blockers } from './blockers.ts'
import { Pacer } from './pacer.ts'
import { Pipeline } from './pipeline.ts'
import { type Commit, Round } from './round.ts'
import { hasWriters, type Stage, type StageShape, shapesOf, stagesBehind } from './stages.ts'
import type { Following } from './task-watermark.ts'
import { UpstreamProgress } from './upstream-progress.ts'

/** Also how much later than a newer record of another partition a record may be appended, and still count as unread. */
const ROUND_INTERVAL_MS = 150
/** How often an instance without input checks whether time has advanced upstream, or in the tasks of another instance. */
const IDLE_ROUND_INTERVAL_MS = 400
/** How often it checks on the writers if no result depends on that. */
const WATCH_INTERVAL_MS = 3_000
const ROUND_TIMEOUT_MS = 10_000

interface Follower {
  readonly stage: Stage
  readonly progress: UpstreamProgress
  readonly blockers: Blockers
}

function commitOf({ offset, metadata = '' }: PartitionOffset): Commit {
  return { ...decodeCommitMetadata([metadata]), offset }
}

export class WatermarkPoller {
  /** Why the last round failed. */
  failure: string | null = null
  /** What has held time back for so long that it is a problem. */
  blocker: string | null = null
  readonly pacer: Pacer
  readonly #cluster: Cluster
  readonly #admin: Admin
  readonly #config: StreamsConfig
  readonly #running: () => readonly ActiveTask[]
  readonly #lifetime: Condition
  readonly #pipeline: Pipeline
  /** Of the sub-topologies that follow the progress upstream. */
  readonly #shapes: ReadonlyMap<SubTopology, StageShape>
  /** The inputs that had writers when the instance started. */
  readonly #written: ReadonlySet<string>
  #followers = new Map<SubTopology, Follower>()
  #lastRoundMs = Number.NEGATIVE_INFINITY
  #absentSinceMs: number | null = null
  #explainDueMs = 0

  constructor(
    cluster: Cluster,
    topology: Topology,
    config: StreamsConfig,
    catalog: TopicCatalog,
    running: () => readonly ActiveTask[],
  ) {
    const { subTopologies: all, graph } = topology
    const countOf = (name: string): number =>
      catalog.get(topicOf(config.applicationId, name))?.partitionCount ?? 0
    const shapes = shapesOf(topology, config, (one) => Math.max(...topicsReadBy(one).map(countOf)))
    const followed = all.filter(({ id }) => shapes[id]?.hasWatermark || shapes[id]?.sharesTime)
    const streamsOf = (one: SubTopology): string[] =>
      topicsReadBy(one).filter((name) => !graph.lookups.has(name))

    this.#cluster = cluster
    this.#admin = new Admin(cluster)
    this.#config = config
    this.#running = running
    this.#lifetime = new Condition(cluster.world.clock)
    this.#pipeline = new Pipeline(cluster, config, catalog, shapes)
    this.#shapes = new Map(followed.map((one) => [one, shapes[one.id] as StageShape]))
    this.#written = new Set([...graph.sources.keys()].filter((name) => hasWriters(topology, config, name)))
    this.pacer = new Pacer(followed.map((one) => writersOf(all, streamsOf(one))))
  }

  /** Null if the sub-topology's tasks need only their own input. */
  followingOf(subTopology: SubTopology): Following | null {
    const shape = this.#shapes.get(subTopology)
    return shape === undefined ? null : { covered: this.#written, hasWatermark: shape.hasWatermark }
  }

  /** Resolves after `close`, or at once if no sub-topology needs it. */
  async run(): Promise<void> {
    while (this.#shapes.size > 0 && !this.#lifetime.isClosed) {
      try {
        if (this.#needsRound()) await this.#poll()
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

  get #nowMs(): number {
    return this.#cluster.world.clock.monotonicMs()
  }

  #needsRound(): boolean {
    const idleMs = this.#nowMs - this.#lastRoundMs
    const tasks = this.#running().filter(({ subTopology }) => this.#shapes.has(subTopology))
    if (tasks.length === 0) this.blocker = null
    return tasks.some(({ needsProgress, subTopology }) => {
      const { sharesTime, inputs } = this.#shapes.get(subTopology) as StageShape
      if (needsProgress || (sharesTime && idleMs >= IDLE_ROUND_INTERVAL_MS)) return true
      const hasOtherWriters = inputs.some(({ topic }) => this.#written.has(topic))
      return (hasOtherWriters || this.blocker !== null) && idleMs >= WATCH_INTERVAL_MS
    })
  }

  async #poll(): Promise<void> {
    const pipeline = this.#pipeline
    this.#lastRoundMs = this.#nowMs
    await this.#lifetime.race(pipeline.maybeRefresh(), ROUND_TIMEOUT_MS)
    this.#absentSinceMs = pipeline.absent === null ? null : (this.#absentSinceMs ?? this.#nowMs)
    if (this.#absentSinceMs !== null) {
      const isLong = this.#nowMs - this.#absentSinceMs >= STALL_MS
      this.blocker = isLong ? `it waits for ${pipeline.absent?.name} to start for the first time` : null
      return
    }
    if (!pipeline.isCurrent) return

    this.#follow(pipeline.stages)
    const round = await this.#lifetime.race(this.#fetchRound(), ROUND_TIMEOUT_MS)
    // A new writer may have older records.
    if (pipeline.isCurrent) await this.#lifetime.race(this.#explain(this.#apply(round)), ROUND_TIMEOUT_MS)
  }

  #follow(stages: readonly Stage[]): void {
    for (const subTopology of this.#shapes.keys()) {
      const stage = stages[subTopology.id]
      assert(stage !== undefined, 'a current pipeline has a stage for each sub-topology')
      if (this.#followers.get(subTopology)?.stage === stage) continue
      const follower = { stage, progress: new UpstreamProgress(stage), blockers: new Blockers(stage) }
      this.#followers.set(subTopology, follower)
    }
  }

  /** The ends are high watermarks, because a committed record may follow another instance's open transaction. */
  async #fetchRound(): Promise<Round> {
    const own = [...this.#followers.values()].map(({ stage }) => stage)
    const stages = [...own, ...stagesBehind(own.flatMap(({ inputs }) => inputs))]
    const ids = new Set(stages.map(({ application }) => application.applicationId))
    const partitions = stages.flatMap(({ inputs }) => inputs).flatMap((input) => input.partitions)

    const commits = await Promise.all(
      [...ids].map(async (id) => {
        const listed = await this.#admin.listGroupOffsets(id, { retryMs: 0 })
        return [id, new Map(listed.map((one) => [partitionName(one), commitOf(one)]))] as const
      }),
    )
    const ends = await fetchOffsets(this.#cluster, partitions, 'latest')

    const times = this.#running().flatMap(({ queues, processor }) =>
      queues.map((queue) => {
        const time = { time: queue.clock.time, streamTimeMs: processor?.streamTimeMs ?? -1 }
        return [partitionName(queue), time] as const
      }),
    )
    const running = new Map([[this.#config.applicationId, new Map(times)]])
    return new Round({ commits: new Map(commits), running, ends, wallMs: this.#cluster.world.clock.wallMs() })
  }

  /** Returns what holds up the results of this instance's tasks. */
  #apply(round: Round): Blocker[] {
    const limitMs = STALL_MS + this.#config.commitIntervalMs
    return [...this.#followers].flatMap(([subTopology, { stage, progress, blockers }]) => {
      const tasks = this.#running().filter((task) => task.subTopology === subTopology)
      const watermarks = tasks.flatMap(({ watermark }) => watermark ?? [])
      const progressOf = progress.onRound(round, Math.max(-1, ...watermarks.map((one) => one.latestLookupMs)))
      for (const { watermark, partition } of tasks) watermark?.onProgress(progressOf(partition))

      // Otherwise its results do not wait for the watermark, but they still lack what a writer has not written.
      const isWaiting = stage.holdsResults || watermarks.some(({ waitsForTable }) => waitsForTable)
      const found = blockers.onRound(round, this.#nowMs, limitMs)
      return tasks.length === 0 ? [] : found.filter((blocker) => isWaiting || !this.#isOwn(blocker))
    })
  }

  #isOwn({ stage }: Blocker): boolean {
    return stage.application.applicationId === this.#config.applicationId
  }

  /** A task of this application that is stuck for another reason reports that itself. */
  async #explain(blockers: readonly Blocker[]): Promise<void> {
    if (blockers.length === 0) this.blocker = null
    if (blockers.length === 0 || this.#nowMs < this.#explainDueMs) return
    this.#explainDueMs = this.#nowMs + WATCH_INTERVAL_MS

    const unread = blockers.filter(({ kind }) => kind === 'unread').map(({ partition }) => partition)
    const stable = await fetchOffsets(this.#cluster, unread, 'latest', { isolation: 'read_committed' })
    const isInTransaction = ({ kind, partition, offset }: Blocker): boolean =>
      kind === 'unread' && offset >= (stable.get(partitionName(partition)) ?? Number.POSITIVE_INFINITY)
    const isStopped = (blocker: Blocker): boolean => !this.#isOwn(blocker) && !blocker.isBusy
    const first = blockers.find((one) => one.kind === 'no-end' || isInTransaction(one) || isStopped(one))
    if (first === undefined) {
      this.blocker = null
      return
    }

    const { stage, partition, offset, kind } = first
    const name = partitionName(partition)
    const place = this.#isOwn(first) ? name : `${name}, an input of ${stage.application.name}`
    if (kind === 'no-end') this.blocker = `it cannot list the end of ${place}`
    else if (isInTransaction(first))
      this.blocker = `it waits for ${await this.#nameTransaction(partition)} at offset ${offset} of ${place}`
    else {
      const step =
        kind === 'held' ? `emit the results that are due for ${name}` : `read ${name} from offset ${offset}`
      this.blocker = `it waits for ${stage.application.name} to ${step}`
    }
  }

  async #nameTransaction(partition: TopicPartition): Promise<string> {
    try {
      const producers = await this.#admin.describeProducers([partition], { retryMs: 0 })
      const startOf = ({ startOffset }: (typeof producers)[number]): number =>
        startOffset ?? Number.MAX_SAFE_INTEGER
      const producerIds = producers
        .toSorted((a, b) => startOf(a) - startOf(b))
        .slice(0, 1)
        .map(({ producerId }) => producerId)
      const [found] =
        producerIds.length === 0 ? [] : await this.#admin.listTransactions({ producerIds, retryMs: 0 })
      if (found !== undefined) return `the open transaction ${JSON.stringify(found.transactionalId)}`
    } catch {
      // The application needs no right to describe it, and the partition is enough to find it.
    }
    return 'an open transaction'
  }
}
