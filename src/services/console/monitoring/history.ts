/** The samples behind the charts. Rates come from the growth of offsets, so they need no metrics from the brokers. */

import { sum, sumOrNull } from '../../../admin-tools/partial-results.ts'
import type { Chart } from '../api/views.ts'
import { consoleLimits } from '../limits.ts'
import type { GroupSnapshot } from './groups.ts'
import { isUserTopic, type TopicsSnapshot } from './topics.ts'

/** A sink commits once a minute by default, so a shorter mean would mostly be zero. */
const RECENT_MS = 60_000

/** The highest of many named values. */
class Highest {
  readonly total: number
  readonly #values: ReadonlyMap<string, number | null>
  readonly #isComplete: boolean

  constructor(entries: readonly (readonly [string, number | null])[]) {
    const nonZero = entries.filter(([, value]) => value !== 0).sort(([, a], [, b]) => (b ?? 0) - (a ?? 0))
    this.total = sum(nonZero.map(([, value]) => value))
    this.#values = new Map(nonZero.slice(0, consoleLimits.seriesPerSampleMax))
    this.#isComplete = this.#values.size === nonZero.length
  }

  get entries(): [string, number | null][] {
    return [...this.#values]
  }

  get(name: string): number | null {
    return this.#values.has(name) || !this.#isComplete ? (this.#values.get(name) ?? null) : 0
  }
}

/** A field is absent if it could not be read. */
interface Sample {
  readonly timeMs: number
  /** Records per second, by topic. */
  readonly produced?: Highest | undefined
  /** By group. */
  readonly consumed?: Highest | undefined
  readonly lag?: Highest | undefined
  readonly totalLag?: number | undefined
  readonly diskBytes?: ReadonlyMap<number, number | null>
}

/** Sums of offsets. Only sums over equally many partitions can be compared. */
type Counters = ReadonlyMap<string, { readonly total: number | null; readonly count: number } | null>

function ratesOf(before: Counters, after: Counters, seconds: number): Highest {
  return new Highest(
    [...after].map(([name, counter]) => {
      const earlier = before.get(name)
      const from = earlier?.total ?? null
      const to = counter?.total ?? null
      const isComparable = from !== null && to !== null && earlier?.count === counter?.count
      return [name, isComparable ? Math.max(0, to - from) / seconds : null]
    }),
  )
}

/** A lag that leaves partitions out is a gap, because it would look as if the group had caught up. */
function lagsOf(groups: readonly GroupSnapshot[]): Pick<Sample, 'lag' | 'totalLag'> {
  const lag = new Highest(groups.map((group) => [group.groupId, group.lag]))
  return {
    lag,
    totalLag: groups.some(({ unknownBecause }) => unknownBecause === 'unavailable') ? undefined : lag.total,
  }
}

export class History {
  readonly #samples: Sample[] = []
  #previous: { readonly timeMs: number; readonly ends: Counters; readonly commits: Counters | null } | null =
    null

  add({ timeMs, topics, brokers }: TopicsSnapshot, groups: readonly GroupSnapshot[] | null): void {
    const previous = this.#previous
    if (previous !== null && timeMs <= previous.timeMs) return
    const ends: Counters = new Map(
      topics
        .filter(isUserTopic)
        .map(({ name, partitions }) => [
          name,
          { total: sumOrNull(partitions.map(({ endOffset }) => endOffset)), count: partitions.length },
        ]),
    )
    const commits = groups && new Map(groups.map(({ groupId, committed }) => [groupId, committed]))
    const seconds = (timeMs - (previous?.timeMs ?? 0)) / 1_000
    this.#previous = { timeMs, ends, commits }
    this.#append({
      timeMs,
      produced: previous ? ratesOf(previous.ends, ends, seconds) : undefined,
      consumed: previous?.commits && commits ? ratesOf(previous.commits, commits, seconds) : undefined,
      ...(groups && lagsOf(groups)),
      diskBytes: new Map(brokers.map(({ id, sizeBytes }) => [id, sizeBytes])),
    })
  }

  addGap(timeMs: number): void {
    this.#append({ timeMs })
  }

  throughput(): Chart {
    return this.#chart({
      Produced: ({ produced }) => produced?.total,
      Committed: ({ consumed }) => consumed?.total,
    })
  }

  topicThroughput(topic: string): Chart {
    return this.#chart({ Produced: ({ produced }) => produced?.get(topic) })
  }

  /** Null for an internal topic, and for one that has not been sampled twice. */
  topicRate(topic: string): number | null {
    return this.#previous?.ends.has(topic) ? this.#recentMean(({ produced }) => produced?.get(topic)) : null
  }

  groupRate(groupId: string): number | null {
    return this.#previous?.commits?.has(groupId)
      ? this.#recentMean(({ consumed }) => consumed?.get(groupId))
      : null
  }

  /** Of all groups, unless one is named. */
  lag(groupId?: string): Chart {
    return this.#chart({ Lag: ({ lag, totalLag }) => (groupId === undefined ? totalLag : lag?.get(groupId)) })
  }

  /** The parts of the last value of `lag()`. */
  latestLags(): { groupId: string; lag: number }[] {
    const lags = this.#samples.at(-1)?.lag?.entries ?? []
    return lags.flatMap(([groupId, lag]) => (lag === null ? [] : { groupId, lag }))
  }

  disk(): Chart {
    const ids = new Set(this.#samples.flatMap(({ diskBytes }) => [...(diskBytes?.keys() ?? [])]))
    return this.#chart(
      Object.fromEntries(
        [...ids].map((id) => [`Broker ${id}`, ({ diskBytes }: Sample) => diskBytes?.get(id)]),
      ),
    )
  }

  #recentMean(read: (sample: Sample) => number | null | undefined): number | null {
    const samples = this.#samples
    const sinceMs = (samples.at(-1)?.timeMs ?? 0) - RECENT_MS
    let weighted = 0
    let totalMs = 0
    for (let index = samples.length - 1; index > 0; index--) {
      const sample = samples[index] as Sample
      if (sample.timeMs <= sinceMs) break
      const rate = read(sample) ?? null
      const spanMs = rate === null ? 0 : sample.timeMs - (samples[index - 1] as Sample).timeMs
      weighted += (rate ?? 0) * spanMs
      totalMs += spanMs
    }
    return totalMs > 0 ? weighted / totalMs : null
  }

  #append(sample: Sample): void {
    if (this.#samples.push(sample) > consoleLimits.samplesMax) this.#samples.shift()
  }

  #chart(series: Readonly<Record<string, (sample: Sample) => number | null | undefined>>): Chart {
    return {
      timesMs: this.#samples.map(({ timeMs }) => timeMs),
      series: Object.entries(series).map(([label, read]) => ({
        label,
        values: this.#samples.map((sample) => read(sample) ?? null),
      })),
    }
  }
}
