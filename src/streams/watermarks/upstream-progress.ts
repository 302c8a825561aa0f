/**
 * Derives a sub-topology's watermark from what the tasks upstream have committed. No record carries it, so it needs nothing of those
 * tasks but their usual commits, and an idle one need not even run.
 *
 * 1. A probe notes the latest event time, and a round later the end of every input. Whatever is appended after that is newer.
 * 2. A task that has committed those ends holds nothing back. Any other holds the watermark at the time that it has committed.
 * 3. Each round fetches the commits first, and the ends after them. So what those commits wrote to a repartition topic is below that
 *    round's end, and the watermark applies to a task that has read up to there.
 */
import type { PartitionOffset } from '../../client/index.ts'
import { partitionName } from '../../client/internal.ts'
import { type CommitMetadata, decodeCommitMetadata } from '../runtime/commit-metadata.ts'
import type { Watermarks } from '../tasks/task-processor.ts'
import { isInternal, type TopicName } from '../topology/graph.ts'
import type { SubTopology } from '../topology/sub-topology.ts'
import type { Topology } from '../topology/topology.ts'
import { topicsReadBy, upstreamOf, writersOf } from '../topology/upstream.ts'

/** By `partitionName`. A partition whose end could not be fetched is absent. */
export type Ends = ReadonlyMap<string, number>

export interface Round {
  /** By `partitionName`. */
  readonly commits: ReadonlyMap<string, PartitionOffset>
  readonly ends: Ends
  /** For each sub-topology whose tasks close their windows together, the latest stream time among them. */
  readonly sharedMs: ReadonlyMap<SubTopology, number>
}

/** It applies to a task once that has read its repartition topics up to `ends`. */
export interface Progress {
  readonly ends: Ends
  readonly watermarks: Watermarks
  /** The tables had no unread input that is older than the streams' records below these offsets. */
  readonly joinable: Ends | null
}

interface UpstreamTask {
  readonly subTopology: SubTopology
  readonly inputs: readonly { readonly name: string; readonly topic: TopicName }[]
}

interface Probe {
  readonly latest: Watermarks
  readonly ends: Ends
  /** For each repartition topic, the ends after its writers had caught up with the probe. */
  readonly settled: Map<TopicName, Ends>
}

/** Instances commit at different moments, so a round rarely finds that all have caught up with the last probe. */
const PROBES_MAX = 8

export class UpstreamProgress {
  /** Those that write its streams. */
  readonly writers: readonly SubTopology[]
  /** By repartition topic, the tasks whose records reach it. */
  readonly #tasksBehind = new Map<TopicName, readonly UpstreamTask[]>()
  readonly #streamTasks: readonly UpstreamTask[]
  readonly #tableTasks: readonly UpstreamTask[]
  /** Those that it also feeds. Their watermarks wait for its own. */
  readonly #cycle: readonly SubTopology[]
  #probes: Probe[] = []
  #latest: Watermarks = { windows: -1, history: -1 }

  constructor(
    { graph, subTopologies: all }: Topology,
    own: SubTopology,
    partitionsOf: (topic: TopicName) => readonly { readonly topic: string; readonly partition: number }[],
  ) {
    const topics = topicsReadBy(own)
    const upstream = upstreamOf(all, topics)
    const tasks = upstream.flatMap((subTopology) => {
      const inputs = topicsReadBy(subTopology).flatMap((topic) =>
        partitionsOf(topic).map((one) => ({ name: partitionName(one), topic, partition: one.partition })),
      )
      const byTask = Map.groupBy(inputs, ({ partition }) => partition)
      return [...byTask.values()].map((ofTask): UpstreamTask => ({ subTopology, inputs: ofTask }))
    })
    const tasksBehind = (names: readonly TopicName[]): UpstreamTask[] => {
      const feeding = upstreamOf(all, names)
      return tasks.filter(({ subTopology }) => feeding.includes(subTopology))
    }

    const streams = topics.filter((topic) => !graph.lookups.has(topic))
    for (const topic of upstream.flatMap(topicsReadBy).filter(isInternal))
      this.#tasksBehind.set(topic, tasksBehind([topic]))
    this.#streamTasks = tasksBehind(streams)
    this.#tableTasks = tasksBehind(topics.filter((topic) => graph.lookups.has(topic)))
    this.writers = writersOf(all, streams)
    this.#cycle = upstream.filter((other) => upstreamOf(all, topicsReadBy(other)).includes(own))
  }

  /** `latest` has the latest event times of this instance's tasks. */
  onRound(round: Round, latest: Watermarks): Progress {
    const { commits, ends } = round
    const committed = this.#streamTasks.map((task) => ({
      task,
      ...decodeCommitMetadata(task.inputs.map(({ name }) => commits.get(name)?.metadata ?? '')),
    }))
    this.#probes.push({ latest: this.#latest, ends, settled: new Map() })

    const watermarks = { windows: -1, history: -1 }
    let joinable: Ends | null = null
    const open: Probe[] = []
    for (const probe of this.#probes) {
      const hasCaughtUp = (task: UpstreamTask): boolean => caughtUp(task, probe, round)
      for (const [topic, tasks] of this.#tasksBehind)
        if (!probe.settled.has(topic) && tasks.every(hasCaughtUp)) probe.settled.set(topic, ends)

      const heldMs = Math.min(
        ...committed.map((one) => this.#holdOf(one.task, one, hasCaughtUp(one.task), round)),
      )
      for (const kind of ['windows', 'history'] as const)
        watermarks[kind] = Math.max(watermarks[kind], Math.min(heldMs, probe.latest[kind]))
      if (this.#tableTasks.every(hasCaughtUp)) joinable = probe.ends
      if (joinable !== probe.ends || heldMs < probe.latest.history) open.push(probe)
    }
    // The oldest stays, so that a stream advances beside a table that never catches up with a recent probe.
    if (open.length > PROBES_MAX) open.splice(1, 1)
    this.#probes = open

    // The writers' times count too, so that the watermark can rise while this instance's tasks lag.
    const written = committed.filter(({ task }) => this.writers.includes(task.subTopology))
    const windows = Math.max(latest.windows, ...written.map(({ streamTimeMs }) => streamTimeMs))
    this.#latest = { windows, history: Math.max(windows, latest.history) }
    return { ends, watermarks, joinable }
  }

  /** A task whose watermark is behind its stream time, or a time that it shares, may still emit results, although it has no input. */
  #holdOf(
    { subTopology }: UpstreamTask,
    committed: CommitMetadata,
    hasCaughtUp: boolean,
    round: Round,
  ): number {
    const { streamTimeMs, watermarkMs } = committed
    if (this.#cycle.includes(subTopology)) return hasCaughtUp ? Number.POSITIVE_INFINITY : streamTimeMs
    const finalMs = Math.max(streamTimeMs, round.sharedMs.get(subTopology) ?? -1)
    return hasCaughtUp && watermarkMs >= finalMs ? Number.POSITIVE_INFINITY : watermarkMs
  }
}

function caughtUp({ inputs }: UpstreamTask, probe: Probe, round: Round): boolean {
  return inputs.every(({ name, topic }) => {
    const ends = isInternal(topic) ? (probe.settled.get(topic) ?? round.ends) : probe.ends
    // An end that was unknown is at most the present one.
    const end = ends.get(name) ?? round.ends.get(name) ?? Number.POSITIVE_INFINITY
    return (round.commits.get(name)?.offset ?? 0) >= end
  })
}
