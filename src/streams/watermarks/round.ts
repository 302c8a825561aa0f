/** What one poll has found of the stages: their commits, and the ends of their inputs. */
import type { TopicPartition } from '../../client/index.ts'
import { partitionName } from '../../client/internal.ts'
import { ALL_PARTITIONS, maskOf, type PartitionMask } from '../runtime/commit-metadata.ts'
import { type Advance, hasPresent, latestOf, type PartitionTime } from '../tasks/input-time.ts'
import { type Stage, type StageInput, type TimeSource, timeSourcesOf } from './stages.ts'

/** By `partitionName`. A partition whose end could not be fetched is absent. */
export type Ends = ReadonlyMap<string, number>

/** A task's commit for one of its partitions. */
export interface Commit {
  readonly offset: number
  readonly streamTimeMs: number
  readonly watermarkMs: number
  /** Absent up to release 0.5.0. */
  readonly time?: PartitionTime | undefined
  /** The partitions of its outputs that the task has written to. */
  readonly written?: PartitionMask
}

export interface StageTime {
  readonly timeMs: number
  /** All input so far was ahead of the clock. A record of the present takes this time back. */
  readonly isAhead: boolean
  /** The latest record outside the repartition topics. */
  readonly cause: Advance | null
}

export interface RoundFacts {
  /** By application id and `partitionName`. */
  readonly commits: ReadonlyMap<string, ReadonlyMap<string, Commit>>
  /** Likewise, the times of this instance's tasks, which are later than their commits. */
  readonly running: ReadonlyMap<string, ReadonlyMap<string, Pick<Commit, 'streamTimeMs' | 'time'>>>
  /** Fetched after the commits. */
  readonly ends: Ends
  readonly wallMs: number
}

export const NO_TIME: StageTime = { timeMs: -1, isAhead: false, cause: null }

/** What a round has found of the inputs whose time reaches a stage. */
interface Origins {
  readonly sources: ReadonlyMap<StageInput, TimeSource>
  readonly partitions: readonly Origin[]
  readonly isAhead: boolean
  /** By the partitions that count. After a repartitioning, they are the same for all tasks. */
  readonly times: Map<string, StageTime>
}

interface Origin {
  readonly input: StageInput
  readonly partition: TopicPartition
  readonly mask: PartitionMask
  readonly written: PartitionMask
  readonly delayMs: number
  readonly time: PartitionTime
  readonly streamTimeMs: number
}

const NO_COMMIT: Commit = { offset: 0, streamTimeMs: -1, watermarkMs: -1 }

export class Round {
  readonly ends: Ends
  readonly wallMs: number
  readonly #facts: RoundFacts
  readonly #origins = new Map<Stage, Origins>()

  constructor(facts: RoundFacts) {
    this.ends = facts.ends
    this.wallMs = facts.wallMs
    this.#facts = facts
  }

  commitOf({ application }: Stage, partition: TopicPartition): Commit {
    return this.#facts.commits.get(application.applicationId)?.get(partitionName(partition)) ?? NO_COMMIT
  }

  /** The latest time that a record has brought to the stage, or to one of its tasks, even if a task upstream has dropped that record. */
  timeOf(stage: Stage, task?: number): StageTime {
    const origins = this.#origins.get(stage) ?? this.#findOrigins(stage)
    this.#origins.set(stage, origins)

    const masks = task === undefined ? null : partitionsReaching(stage, task, origins)
    const key = masks === null ? '' : [...masks.values()].join()
    const counts = ({ input, mask }: Origin): boolean =>
      masks === null || ((masks.get(input) ?? 0n) & mask) !== 0n
    const time = origins.times.get(key) ?? this.#findTime(origins.partitions.filter(counts), origins.isAhead)
    origins.times.set(key, time)
    return time
  }

  /** The watermark at which the partition's task has emitted all results that are due. -1 if it holds none back. */
  dueMsOf(stage: Stage, partition: TopicPartition): number {
    if (!stage.holdsResults) return -1
    const { streamTimeMs, time } = this.commitOf(stage, partition)
    // An instance of an earlier release knows nothing of the times upstream.
    if (time === undefined) return streamTimeMs
    if (stage.sharesTime) return this.timeOf(stage, partition.partition).timeMs
    return Math.min(streamTimeMs, this.timeOf(stage).timeMs)
  }

  #findOrigins(own: Stage): Origins {
    const sources = timeSourcesOf(own)
    const partitions = [...sources].flatMap(([input, { stage, delayMs }]) =>
      input.partitions.map((partition): Origin => {
        const commit = this.commitOf(stage, partition)
        const running = this.#facts.running
          .get(stage.application.applicationId)
          ?.get(partitionName(partition))
        const { streamTimeMs, time = {} } = running ?? commit
        return {
          input,
          partition,
          mask: maskOf(partition.partition),
          written: commit.written ?? 0n,
          delayMs,
          time,
          streamTimeMs: stage === own ? streamTimeMs : -1,
        }
      }),
    )
    const isAhead =
      partitions.some(({ time }) => time.isAhead) && !partitions.some(({ time }) => hasPresent(time))
    return { sources, partitions, isAhead, times: new Map() }
  }

  #findTime(partitions: readonly Origin[], isAhead: boolean): StageTime {
    let timeMs = -1
    let cause: Advance | null = null
    let causeMs = -1
    for (const { input, partition, delayMs, time, streamTimeMs } of partitions) {
      const [timestampMs, offset] = latestOf(time, isAhead) ?? [-1, -1]
      // Stream time also advances without records. If it is ahead of the clock, it may yet be taken back.
      timeMs = Math.max(timeMs, timestampMs - delayMs, streamTimeMs > this.wallMs ? -1 : streamTimeMs)
      if (input.isInternal || offset < 0 || timestampMs - delayMs < causeMs) continue
      cause = { ...partition, offset, timestampMs }
      causeMs = timestampMs - delayMs
    }
    return { timeMs, isAhead, cause }
  }
}

/**
 * For each source, the partitions whose time reaches a task. A repartitioning takes time to all partitions. Without one, time goes only
 * where a task has written, so a producer that is an hour behind the others keeps its own time, as it does in a single query. That a writer
 * keeps the key says nothing of where it writes, because the producer of its input may hash in another way.
 */
function partitionsReaching(
  own: Stage,
  task: number,
  { sources, partitions }: Origins,
): ReadonlyMap<StageInput, PartitionMask> {
  const masks = new Map([...sources.keys()].map((input) => [input, 0n]))
  const visit = (input: StageInput, tasks: PartitionMask): void => {
    const repartitions = (writer: Stage): boolean =>
      input.isInternal || (writer.rekeyed?.includes(input.topic) ?? false)
    const writers = input.writers ?? []
    const known = masks.get(input) ?? 0n
    const reached = writers.length > 0 && writers.every(repartitions) ? ALL_PARTITIONS : known | tasks
    if (reached === known) return
    masks.set(input, reached)

    for (const { writer, input: previous } of sources.get(input)?.previous ?? []) {
      const hasWritten = (one: Origin): boolean => one.input === previous && (one.written & reached) !== 0n
      const feeding =
        reached === ALL_PARTITIONS || repartitions(writer)
          ? ALL_PARTITIONS
          : partitions.filter(hasWritten).reduce((all, { mask }) => all | mask, 0n)
      visit(previous, feeding)
    }
  }
  for (const input of own.inputs) if (sources.has(input)) visit(input, maskOf(task))
  return masks
}
