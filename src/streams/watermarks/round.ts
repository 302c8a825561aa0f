/** What one poll has found of the stages: their commits, and the ends of their inputs. */
import type { TopicPartition } from '../../client/index.ts'
import { partitionName } from '../../client/internal.ts'
import { type Advance, hasPresent, latestOf, type PartitionTime } from '../tasks/input-time.ts'
import { type Stage, timeSourcesOf } from './stages.ts'

/** By `partitionName`. A partition whose end could not be fetched is absent. */
export type Ends = ReadonlyMap<string, number>

/** A task's commit for one of its partitions. */
export interface Commit {
  readonly offset: number
  readonly streamTimeMs: number
  readonly watermarkMs: number
  /** Absent up to release 0.5.0. */
  readonly time?: PartitionTime | undefined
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

const NO_COMMIT: Commit = { offset: 0, streamTimeMs: -1, watermarkMs: -1 }

export class Round {
  readonly ends: Ends
  readonly wallMs: number
  readonly #facts: RoundFacts
  readonly #times = new Map<Stage, StageTime>()

  constructor(facts: RoundFacts) {
    this.ends = facts.ends
    this.wallMs = facts.wallMs
    this.#facts = facts
  }

  commitOf({ application }: Stage, partition: TopicPartition): Commit {
    return this.#facts.commits.get(application.applicationId)?.get(partitionName(partition)) ?? NO_COMMIT
  }

  /** The latest time that a record has brought to the stage, even if a task upstream has dropped that record. */
  timeOf(stage: Stage): StageTime {
    const time = this.#times.get(stage) ?? this.#findTime(stage)
    this.#times.set(stage, time)
    return time
  }

  /** The watermark at which the partition's task has emitted all results that are due. -1 if it holds none back. */
  dueMsOf(stage: Stage, partition: TopicPartition): number {
    if (!stage.holdsResults) return -1
    const { streamTimeMs, time } = this.commitOf(stage, partition)
    // An instance of an earlier release knows nothing of the times upstream.
    if (time === undefined) return streamTimeMs
    const { timeMs } = this.timeOf(stage)
    return stage.sharesTime ? timeMs : Math.min(streamTimeMs, timeMs)
  }

  #findTime(own: Stage): StageTime {
    const partitions = [...timeSourcesOf(own)].flatMap(([input, { stage, delayMs }]) =>
      input.partitions.map((partition) => {
        const running = this.#facts.running
          .get(stage.application.applicationId)
          ?.get(partitionName(partition))
        const { streamTimeMs, time = {} } = running ?? this.commitOf(stage, partition)
        return { input, partition, delayMs, time, streamTimeMs: stage === own ? streamTimeMs : -1 }
      }),
    )
    const isAhead =
      partitions.some(({ time }) => time.isAhead) && !partitions.some(({ time }) => hasPresent(time))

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
